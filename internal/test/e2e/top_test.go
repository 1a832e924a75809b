package e2e

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/server/statuspage"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// One of two machines behind a gateway only reads an SQLite database, while a replica lies.
func TestTopNamesTheMachineThatQueriesSQLite(t *testing.T) {
	tier.Long(t)
	prereq.Program(t, "sqlite3")
	takeTurn(t)
	s := harness.NewSite(t)
	s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=2=lie"}
	c := newCluster(s).init("--gateways", "office").start()
	writer, reader := c.Guest(), c.Guest()
	harness.RunScript(t, writer, "cd "+c.Mount(writer, harness.Port)+"; sqlite3 db 'create table t(n); insert into t values (1)'")
	mnt, address := c.Mount(reader, harness.Port), reader.Address()
	counter := regexp.MustCompile(`kind="lock",machine="` + regexp.QuoteMeta(address) + `"\} (\d+)`)
	counted := 0
	locksOf := func(first, mode string) int {
		harness.RunScript(t, reader, fmt.Sprintf("cd %s; (echo '%s'; yes 'select n from t;' | head -n 300) | sqlite3 -bail 'file:db?%s'", mnt, first, mode))
		c.wait(0)
		found := counter.FindStringSubmatch(c.metrics(0))
		if found == nil {
			t.Fatal("the metrics lack", address)
		}
		before := counted
		counted, _ = strconv.Atoi(found[1])
		return counted - before
	}
	// The figure and the advice of docs/locks.md.
	each, together, immutable := locksOf("", "mode=ro"), locksOf("begin;", "mode=ro"), locksOf("", "immutable=1")
	if each/300 != 4 || together > 20 || immutable > 0 {
		t.Errorf("300 queries make %d calls for locks, %d in one transaction, and %d if the file is immutable", each, together, immutable)
	}

	harness.RunScript(t, reader, "cd "+mnt+"; (yes 'select n from t;' | sqlite3 -readonly db) </dev/null >/dev/null 2>&1 &")
	awaitSuspicion(c.Site, c.dir, 2)
	c.awaitBusiest(address)
	table := c.bfsd("top --timeout 1m")
	rowOf(t, strings.Split(table, "\n")[1], "office "+address+` 0\.0 [1-9]`)
	for _, advice := range regexp.MustCompile(`: bfsd (.*)`).FindAllStringSubmatch(table, -1) {
		c.Run(strings.Fields(advice[1])...)
	}

	// A terminal gets one table after the other, until Ctrl-C.
	var screen kit.Buffer
	terminal := c.Program(t.Context(), "script", "-qec", "stty rows 9; exec "+c.program+" top --config "+c.config(), "/dev/null")
	terminal.Stdout = &screen
	keyboard, err := terminal.StdinPipe()
	kit.Must(t, err, terminal.Start())
	frame := regexp.MustCompile(`\x1b\[2J.*\n.*\nGATEWAY.*\noffice +` + address)
	harness.Await(t, "two tables", func() bool { return len(frame.FindAllString(screen.String(), 2)) == 2 }, screen.String)
	_, err = keyboard.Write([]byte("\x03"))
	kit.Must(t, err, terminal.Wait())

	c.running[2].Kill()
	c.awaitBusiest(address)
	says(t, c.bfsd("top --timeout 1m"), "Without replica 2")
}

func (c *cluster) awaitBusiest(machine string) {
	c.T.Helper()
	ask := func() string { return c.bfsd("top --json --timeout 1m") }
	harness.Await(c.T, "the locks of "+machine, func() bool {
		var top statuspage.Top
		c.must(json.Unmarshal([]byte(ask()), &top))
		return len(top.Rows) > 0 && top.Rows[0].Machine == machine && top.Rows[0].Locks > 10 && top.Rows[0].Changes == 0
	}, ask)
}
