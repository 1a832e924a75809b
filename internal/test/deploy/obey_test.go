package deploy_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netlab"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/nfs/nfs3"
)

// obedient is an administrator who types what messages say. One machine has the installed services
// of all four replicas, and the operator's directory /root/cluster, in which root types.
type obedient struct {
	*lab
	reader  commandReader
	created message           // by bfsd init
	gateway string            // the address at which the files are compared
	files   map[string]string // what the file system must hold, by path

	stopGateway func()
}

const (
	obedientHost = "e.example"
	// The machine also has the addresses 10.99.0.15 to 10.99.0.19, for newcomers.
	obedientHosts = "10.99.0.11,10.99.0.12,10.99.0.13,10.99.0.14"
)

func newObedient(t *testing.T) *obedient {
	t.Helper()
	prereq.Kernel(t, netns.Available())
	net, err := netlab.New(t.Context(), netip.MustParsePrefix("10.99.0.254/24"))
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, net.Close()) })
	host, err := net.AddHost(t.Context(), netip.MustParseAddr("10.99.0.1"))
	kit.Must(t, err)
	l := &lab{t: t, dir: t.TempDir(), hosts: map[string]*labHost{}, hub: net.Hub()}
	h := &labHost{Host: host, name: obedientHost, files: filepath.Join(l.dir, obedientHost)}
	l.hosts[obedientHost] = h
	l.install(h, "")
	outputOf(t, "mkdir", h.files+"/root/bfsd", h.files+"/root/cluster")
	outputOf(t, "cp", testbin.Bfsd(t), deployDir+"install", deployDir+"bfsd-replica@.service", h.files+"/root/bfsd")
	l.boot(h)
	o := &obedient{lab: l, reader: newCommandReader(t), gateway: "127.0.0.1:12049", files: map[string]string{}}
	o.do("for i in $(seq 11 19); do ip address add 10.99.0.$i/24 dev eth0; done")
	o.created = o.do("../bfsd/bfsd init --dir /root/cluster --max-bytes 64MiB --hosts " + obedientHosts)
	o.do("for i in 0 1 2 3; do cp cluster.toml ../bfsd; mv replica-$i ../bfsd; ../bfsd/install replica $i; done")
	return o
}

// shell runs a script, which ends at its first failure.
func (o *obedient) shell(script string) (m message, exit int) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), harness.Patience)
	defer cancel()
	out, exit, err := o.run(ctx, obedientHost, "set -e -o pipefail; cd cluster\n"+script, nil)
	o.t.Logf("$ %s\n%.1500s", script, out)
	kit.Must(o.t, err, ctx.Err())
	return message{o, speaker.ReplaceAllString(out, "")}, exit
}

// speaker matches the name of the command with which its errors begin. That is no advice.
var speaker = regexp.MustCompile(`(?m)^bfsd [a-z -]+: `)

// do runs a script that must succeed.
func (o *obedient) do(script string) message {
	o.t.Helper()
	m, exit := o.shell(script)
	if exit != 0 {
		o.t.Fatalf("%s exits with %d", script, exit)
	}
	return m
}

// fail runs a script that must fail.
func (o *obedient) fail(script string) message {
	o.t.Helper()
	m, exit := o.shell(script)
	if exit == 0 {
		o.t.Fatalf("%s succeeds", script)
	}
	return m
}

// await runs a script until it succeeds.
func (o *obedient) await(script string) (m message) {
	o.t.Helper()
	harness.Await(o.t, script, func() bool {
		o.t.Helper()
		var exit int
		m, exit = o.shell(script)
		return exit == 0
	}, func() string { return m.text })
	return m
}

// wrapped matches the line breaks that the terminal's width puts into a help text.
var wrapped = regexp.MustCompile(`(?m)([^\n])\n(?: {8,})?([^\s])`)

func (o *obedient) help(command string) message {
	o.t.Helper()
	return message{o, wrapped.ReplaceAllString(outputOf(o.t, testbin.Bfsd(o.t), append(strings.Fields(command), "--help")...), "$1 $2")}
}

// source stands for a message whose situation costs too much to bring about here.
func (o *obedient) source() message {
	o.t.Helper()
	texts := productLiterals(o.t)
	var all strings.Builder
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		all.WriteString(texts[path])
	}
	return message{o, all.String()}
}

// mount returns a client of the gateway, which the caller must close, and the root.
func (o *obedient) mount(ctx context.Context) (c *nfsclient.Client, root nfs3.FH) {
	o.t.Helper()
	var err error
	harness.Await(o.t, "the gateway", func() bool {
		conn, failed := o.hosts[obedientHost].Dial(ctx, o.gateway)
		if err = failed; err == nil {
			c = nfsclient.New(conn).As(0, 0)
		}
		return err == nil
	}, func() string { return fmt.Sprint(err) })
	root, err = c.Mount(ctx, "/")
	kit.Must(o.t, err)
	return c, root
}

// admits reports whether another host, the hub, may mount a path at an address.
func (o *obedient) admits(address, dir string) bool {
	o.t.Helper()
	ctx := kit.Within(o.t, harness.Patience)
	conn, err := o.hub.Dial(ctx, address)
	kit.Must(o.t, err)
	c := nfsclient.New(conn).As(0, 0)
	defer c.Close()
	_, err = c.Mount(ctx, dir)
	if err != nil && !strings.Contains(err.Error(), "ACCES") {
		o.t.Fatalf("mounting %s: %v", dir, err)
	}
	return err == nil
}

// write makes or replaces a file in an existing directory, or in a new one below the root. Without
// text it removes the file.
func (o *obedient) write(file, text string) {
	o.t.Helper()
	ctx := kit.Within(o.t, harness.Patience)
	c, root := o.mount(ctx)
	defer c.Close()
	_, _ = c.Mkdir(ctx, root, path.Base(path.Dir(file)), nfs3.Sattr{}) // it may exist
	dir, err := c.Walk(ctx, root, path.Dir(file))
	kit.Must(o.t, err)
	if _, ok := o.files[file]; ok {
		_, err = c.Remove(ctx, dir.Object, path.Base(file))
		delete(o.files, file)
	}
	if err == nil && text != "" {
		_, err = c.WriteFile(ctx, dir.Object, path.Base(file), []byte(text), 0o644)
		o.files[file] = text
	}
	kit.Must(o.t, err)
}

// compare fails unless the file system has exactly o.files.
func (o *obedient) compare() {
	o.t.Helper()
	ctx := kit.Within(o.t, harness.Patience)
	c, root := o.mount(ctx)
	defer c.Close()
	found := map[string]string{}
	var walk func(dir nfs3.FH, at string)
	walk = func(dir nfs3.FH, at string) {
		entries, err := c.ReadDirAll(ctx, dir)
		kit.Must(o.t, err)
		for _, e := range entries {
			if e.Name == "." || e.Name == ".." {
				continue
			}
			file, err := c.Lookup(ctx, dir, e.Name)
			kit.Must(o.t, err)
			if file.Attr.Type == nfs3.TypeDir {
				walk(file.Object, at+"/"+e.Name)
				continue
			}
			text, err := c.ReadFile(ctx, file.Object)
			kit.Must(o.t, err)
			found[at+"/"+e.Name] = string(text)
		}
	}
	walk(root, "")
	if !maps.Equal(o.files, found) {
		o.t.Fatalf("the files have changed (-want +got):\n%.2000s", cmp.Diff(o.files, found))
	}
}

// message is what a command has printed.
type message struct {
	o    *obedient
	text string
}

// command returns the longest command with that name in the message: see printed.
// TestEveryPrintedCommandIsTyped looks for the calls of this method.
func (m message) command(name string) typed {
	m.o.t.Helper()
	line := ""
	for _, command := range m.o.reader.read(m.text) {
		if command.name == name && len(command.line) > len(line) {
			line = command.line
		}
	}
	if line == "" {
		m.o.t.Fatalf("the message has no command %q:\n%.3000s", name, m.text)
	}
	return typed{m.o, line}
}

// typed is a command line that the administrator is about to type.
type typed struct {
	o    *obedient
	line string
}

// with fills in placeholders: pairs of a word and its value.
func (c typed) with(pairs ...string) typed {
	for pair := range slices.Chunk(pairs, 2) {
		c.line = regexp.MustCompile(`(^|[ @-])`+regexp.QuoteMeta(pair[0])+`($| )`).ReplaceAllString(c.line, "${1}"+pair[1]+"${2}")
	}
	return c
}

// and adds what the message leaves to its reader.
func (c typed) and(more string) typed { return typed{c.o, c.line + " " + more} }

// obey types a command that must succeed, and then compares the files.
func (c typed) obey() message {
	c.o.t.Helper()
	m := c.o.do(c.line)
	c.o.compare()
	return m
}

// do types a command that must succeed, while the files cannot be compared.
func (c typed) do() message {
	c.o.t.Helper()
	return c.o.do(c.line)
}

// fail types a command that must fail.
func (c typed) fail() message {
	c.o.t.Helper()
	return c.o.fail(c.line)
}

// start types the command of a server, and returns how to end it.
func (c typed) start() (stop func()) {
	c.o.t.Helper()
	stop = c.background()
	c.o.await("grep -x ready /root/server.log || ! cat /root/server.log")
	return stop
}

// background types a command that runs until it is ended. Its output goes to /root/server.log.
func (c typed) background() (stop func()) {
	c.o.t.Helper()
	pid := strings.TrimSpace(c.o.do(": >/root/server.log; " + c.line + " >/root/server.log 2>&1 </dev/null & echo $!").text)
	return func() {
		c.o.t.Helper()
		c.o.do("kill " + pid)
		c.o.await("! grep -s '^State:.[^Z]' /proc/" + pid + "/status")
	}
}

// through compares the files at another gateway than the usual one.
func (o *obedient) through(gateway string) {
	o.t.Helper()
	other := *o
	other.gateway = gateway
	other.compare()
}
