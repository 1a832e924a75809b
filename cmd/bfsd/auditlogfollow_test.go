package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// worldCommand is an operator's command that runs in a world, with the key of the last operator.
// The world itself uses that of the first.
type worldCommand struct {
	out, errs kit.Buffer
	cancel    func()
	ended     chan error
}

func openIn(ctx context.Context, w *world.World, from *simnet.Machine, owner *config.Client) *operator.Operator {
	o, err := operator.Open(ctx, operator.Options{
		Config: w.Config(), Timeout: 30 * time.Second, Log: slog.New(slog.DiscardHandler), Dial: from.Start().Dial,
		Key:     filepath.Join(clusterdir.Client(w.Dir, owner), "key"),
		ReadKey: func(path string) (auth.Identity, error) { return clusterdir.ReadKey(path, "") },
	})
	w.Must(err)
	return o
}

func startIn(w *world.World, from *simnet.Machine, line string) *worldCommand {
	parsed, _ := parseCommand(strings.Fields(line), io.Discard, w.T.Output())
	selected := parsed.Selected().Target.Interface().(operatorCommand)
	w.Must(selected.checkFlags())
	ctx, cancel := context.WithCancel(w.T.Context())
	o := openIn(ctx, w, from, &w.Cluster.Clients[len(w.Cluster.Clients)-1])
	c := &worldCommand{cancel: cancel, ended: make(chan error, 1)}
	go func() {
		err := selected.operate(&process{ctx: ctx, stdout: &c.out, stderr: &c.errs}, o)
		o.Close()
		c.ended <- err
	}()
	return c
}

func runIn(w *world.World, line string) string {
	c := startIn(w, w.Desk, line)
	defer c.cancel()
	w.Must(<-c.ended)
	return c.out.String()
}

// recordsIn returns the JSON lines of records, without their cursors.
func recordsIn(t testing.TB, out string) (records []map[string]any) {
	for line := range strings.Lines(out) {
		var r map[string]any
		kit.Must(t, json.Unmarshal([]byte(line), &r))
		delete(r, "cursor")
		if r["notice"] == nil && r["merged"] == nil {
			records = append(records, r)
		}
	}
	return records
}

// changeFiles makes, writes, renames and removes files in the background, until stop is called.
func changeFiles(w *world.World, rng *rand.Rand) (stop func()) {
	c, root := w.Gateways[0].Mount()
	ctx, cancel := context.WithCancel(w.T.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		calls, dirs := w.T.Context(), []nfs3.FH{root}
		for ctx.Err() == nil { // calls may fail: the audit log is the reference
			dir, name := dirs[rng.IntN(len(dirs))], fmt.Sprint(rng.IntN(6))
			switch rng.IntN(6) {
			case 0:
				_, _ = c.Mkdir(calls, dir, name, nfs3.Sattr{})
				if found, err := c.Walk(calls, dir, name); err == nil {
					dirs = append(dirs, found.Object)
				}
			case 1:
				_, _ = c.Remove(calls, dir, name)
			case 2, 3:
				_, _ = c.Rename(calls, dir, name, dirs[rng.IntN(len(dirs))], fmt.Sprint(rng.IntN(6)))
			default:
				_, _ = c.WriteFile(calls, dir, name, []byte(name), 0o644)
			}
			time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func TestAFollowerOutlastsOutagesWithoutAGapOrARepeat(t *testing.T) {
	tier.Long(t)
	world.Run(t, world.Options{Empty: true, Gateways: []string{"a"}, Operators: []string{"first", "last"}}, func(t *testing.T, w *world.World) {
		rng := rand.New(rand.NewPCG(tier.Seed(t, 1), 0))
		runIn(w, "audit policy --on --max-bytes 8MiB")
		since := " --since " + time.Now().Add(-time.Hour).Format("2006-01-02T15:04:05")
		line := "audit log --follow --json --cursor-file " + filepath.Join(t.TempDir(), "cursor") + since
		host := w.Net.Machine("10.9.9.9")
		follower, earlier := startIn(w, host, line), ""
		stop := changeFiles(w, rng)
		disconnect := func(down bool) {
			for _, r := range w.Replicas {
				w.Net.Set(host, r.Machine, func(l *simnet.Line) { l.Cut = down })
			}
		}
		restart := func(replicas ...*world.Replica) {
			for _, r := range replicas {
				r.Kill()
			}
			time.Sleep(40 * time.Second) // longer than --timeout
			for _, r := range replicas {
				r.Launch()
			}
		}
		outages := map[string]func(){
			"of the primary": func() { restart(w.Replicas[int(w.Replicas[0].Status().View)%4]) },
			"of the quorum":  func() { restart(w.Replicas[2:]...) },
			"of all":         func() { restart(w.Replicas...) },
			"of connections": func() {
				disconnect(true)
				defer disconnect(false)
				w.Until("the follower says that it waits", func() bool { return strings.HasSuffix(follower.errs.String(), "still waiting\n") })
			},
			"of the follower": func() {
				follower.cancel()
				w.Must(<-follower.ended)
				earlier += follower.out.String()
				time.Sleep(3 * time.Second)
				follower = startIn(w, host, line)
			},
			"of its key":             func() { runIn(w, "audit policy --days 40") },
			"by a change of members": func() { w.Change(w.Replicas[0], w.Replicas[1], w.Replicas[2], w.Newcomer(3)) },
		}
		awaitChanges := func() {
			shown := len(follower.out.String())
			w.Until("more changes", func() bool { return strings.Count(follower.out.String()[shown:], `"change"`) > 20 })
		}
		awaitChanges()
		for _, name := range shuffled(rng, outages) {
			w.Tracef("an outage %s", name)
			outages[name]()
			awaitChanges()
		}
		stop()
		want := recordsIn(t, runIn(w, "audit log --json"))
		w.Until("the follower has caught up", func() bool { return len(recordsIn(t, earlier+follower.out.String())) >= len(want) })
		follower.cancel()
		w.Must(<-follower.ended)
		if diff := cmp.Diff(want, recordsIn(t, earlier+follower.out.String())); diff != "" {
			t.Errorf("the follower differs from the audit log:\n%s", diff)
		}
	})
}

func shuffled(rng *rand.Rand, outages map[string]func()) []string {
	names := slices.Sorted(maps.Keys(outages))
	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

func TestAFollowerPrintsATableAndEndsAtItsTime(t *testing.T) {
	tier.Slow(t)
	world.Run(t, world.Options{Empty: true, Even: true, Gateways: []string{"a"}}, func(t *testing.T, w *world.World) {
		runIn(w, "audit policy --on")
		c, root := w.Gateways[0].Mount()
		until := time.Now().Add(20 * time.Second).Format("2006-01-02T15:04:05")
		follower := startIn(w, w.Desk, "audit log -f /f --user 0 --front-end a --front-end typo --until "+until)
		defer follower.cancel()
		w.Until("it has started", func() bool { return strings.Contains(follower.errs.String(), "following") })
		_, err := c.WriteFile(w.Context(), root, "other", []byte("1"), 0o644)
		w.Must(err)
		file, err := c.WriteFile(w.Context(), root, "f", []byte("1"), 0o644)
		w.Must(err)
		written := time.Now()
		w.Until("the write shows", func() bool { return strings.Contains(follower.out.String(), "wrote") })
		if delay := time.Since(written); delay > time.Second {
			t.Errorf("the write shows after %v", delay)
		}
		w.Must(c.WriteAt(w.Context(), file, 0, []byte("2")))
		w.Must(<-follower.ended)
		out, errs := follower.out.String(), follower.errs.String()
		if !strings.HasPrefix(out, "TIME ") || !strings.HasSuffix(out, " wrote        /f (again)\n") || strings.Contains(out, "other") {
			t.Errorf("it prints:\n%s", out)
		}
		if !strings.Contains(errs, "/f does not exist yet") || !strings.Contains(errs, "front end typo yet") {
			t.Errorf("it says:\n%s", errs)
		}

		var policy logPolicyJSON
		w.Must(json.Unmarshal([]byte(runIn(w, "audit policy --max-bytes 1MiB --days 7 --json")), &policy))
		if !policy.On || policy.Days != 7 || policy.MaxBytes != 1<<20 || policy.UsedBytes == 0 || policy.SetBy != "operator" {
			t.Errorf("the policy is %+v", policy)
		}
	})
}

func TestAFollowerEndsWhenItsPipeIsClosed(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	config := "--config=" + dir + "/cluster.toml"
	cmd := s.Command(t.Context(), "audit", "log", "--follow", "--json", config)
	r, w, err := os.Pipe()
	kit.Must(t, err)
	cmd.Stdout = w
	kit.Must(t, cmd.Start(), w.Close())
	lines := bufio.NewScanner(r)
	expect := func(want string) {
		for lines.Scan() && !strings.Contains(lines.Text(), want) {
			t.Log(lines.Text())
		}
		if !strings.Contains(lines.Text(), want) {
			t.Fatalf("no line has %s", want)
		}
	}
	expect(`"notice":"started"`)
	bfsd := cmd.Path + " audit policy "
	typeOnTerminal(t, dir, bfsd+"--off", "n\n", exit.Usage, "This stops the recording")
	typeOnTerminal(t, dir, bfsd+"--off --yes", "", exit.OK, "the audit log is off")
	expect(`"notice":"off"`)
	kit.Must(t, r.Close(), cmd.Wait())
}

func TestWrongFlagsOfTheAuditLogAreRefusedAtOnce(t *testing.T) {
	notes := kit.Write(t, filepath.Join(t.TempDir(), "notes"), "keep me", 0o644)
	for line, want := range map[string]string{
		"--follow --summary":                    "leave out --follow",
		"--cursor-file c":                       "needs --follow",
		"--follow --after-cursor x":             "not a cursor",
		"--follow --cursor-file " + notes:       "not a cursor",
		"--follow --cursor-file " + t.TempDir(): "not a small regular file",
		"--follow --interval 0s":                "the shortest is",
		"--follow home//ann":                    "such as /home/ann",
	} {
		if code, _, errs := cliRun(t, strings.Fields("audit log "+line)...); code != exit.Usage || !strings.Contains(errs, want) {
			t.Errorf("%s ends with %d: %s", line, code, errs)
		}
	}
}

func TestAuditPolicyAsksOnlyBeforeALoss(t *testing.T) {
	now := &fsop.GetAuditLogResult{Used: 1 << 20, Size: 128 << 20}
	now.AuditLog.Settings = fsop.AuditLogSettings{On: true, Bytes: now.Size, Days: 30}
	for flags, want := range map[string]string{
		"--off":                             "stops the recording",
		"--days 1":                          "older than 1 day,",
		"--max-bytes 64KiB":                 "beyond 64.0 KiB",
		"--max-bytes 0":                     "beyond the default size",
		"--on --days 30 --max-bytes 128MiB": "",
	} {
		c, _ := parseCommand(strings.Fields("audit policy "+flags), io.Discard, t.Output())
		if got := strings.Join(c.Audit.Policy.losses(now), ""); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s asks %q", flags, got)
		}
	}
}

func TestTheCursorFileWinsOverTheFlagOnceItHasAPosition(t *testing.T) {
	const earlier, later = "ago4hvoqz3goj6yyaaaaaae46cdw2", "agyzv2nh3pgoj6yyaaajjv4t24gabvusr2ja"
	flags := followFlags{AfterCursor: earlier, CursorFile: filepath.Join(t.TempDir(), "cursor")}
	for _, step := range []struct{ saved, want string }{{"", earlier}, {later + "\n", later}} {
		kit.Write(t, flags.CursorFile, step.saved, 0o644)
		if cursor, err := flags.startCursor(); err != nil || cursorText(cursor) != step.want {
			t.Errorf("with %q in the file, it resumes after %q: %v", step.saved, cursorText(cursor), err)
		}
	}
}
