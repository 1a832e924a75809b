package e2e

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// One volume rewrites a database after each snapshot, and another leaves empty files without end. A third
// builds a source tree beside them, through another gateway. The test takes the hourly snapshots itself.
func TestOneVolumeCannotStopTheOthers(t *testing.T) {
	tier.Long(t)
	prereq.Program(t, "sqlite3")
	prereq.Program(t, "gcc")
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init("--gateways", "first,second", "--max-bytes", "128MiB", "--max-files", "4000").start()
	secondPort := c.gatewayAt(1, c.program, "gateway")
	guest := c.Guest()
	run := func(script string) string {
		t.Helper()
		return harness.RunScript(t, guest, script)
	}
	first, second := c.Mount(guest, harness.Port)+"/volumes", c.Mount(guest, secondPort)+"/volumes"
	run("mkdir -p " + first + "/db " + first + "/sessions " + first + "/build")
	c.bfsd("quota set --each /volumes --max-bytes 40MiB")
	says(t, c.bfsd("doctor"), "one directory can take all 4000 files")
	c.bfsd("quota set --each /volumes --max-files 500")

	const table = "pragma journal_mode = memory; create table t (b); insert into t select randomblob(3000) from generate_series(1, 6000)"
	run(fmt.Sprintf("sqlite3 %s/db/data %q", first, table))
	hour := fmt.Sprintf(`
		cd %[1]s; sqlite3 db/data 'pragma journal_mode = off; update t set b = randomblob(3000)' >/mnt/db 2>&1 &
		(cd sessions; while touch $(seq -f "$(ls | wc -l).%%g" 99); do :; done) >/mnt/sessions 2>&1 &
		cd %[2]s/build; rm -f *
		for i in $(seq 10); do echo "int f$i(void) { return $i; }" >$i.c; gcc -c $i.c; done
		echo 'int f7(void); int main(void) { return f7() - 7; }' >main.c; gcc main.c *.o; ./a.out
		head -c 2M /dev/urandom | dd of=large conv=fsync status=none
		wait; cat /mnt/db`, first, second)
	hours := 0
	for refused := false; !refused; hours++ {
		if hours == 8 {
			t.Fatalf("the database is never refused: %+v", c.quotas())
		}
		c.bfsd(fmt.Sprint("snapshot create hour-", hours))
		refused = strings.Contains(run(hour), "rror")
	}
	run(hour)
	says(t, run("cat /mnt/sessions"), "quota exceeded")
	says(t, c.bfsd("quota show --dir /volumes/db"), "refused")
	c.quotaEqualsDu("/volumes/db")

	var advice string
	harness.Await(t, "the advice of doctor", func() bool {
		_, advice, _ = strings.Cut(c.bfsd("doctor"), "for ever: bfsd ")
		return advice != ""
	}, c.gateway.Output.String)
	command, _, _ := strings.Cut(advice, " --config")
	c.bfsd(command)
	harness.Await(t, "the end of the refusal", func() bool { return !strings.Contains(c.bfsd("quota show"), "refused") }, c.gateway.Output.String)
	run("dd if=/dev/urandom of=" + second + "/db/data bs=1M count=4 conv=notrunc,fsync status=none")
	c.AwaitEqualRoots(c.dir)
}
