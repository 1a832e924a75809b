// Command pgo records the profile that guides the compiler. It runs a command, and profiles each bfsd
// server that the command starts. make profile runs it on the benchmarks.
//
//	pgo [-whole] FILE COMMAND [ARG]...
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/google/pprof/profile"

	"bfsd/internal/server/profiles"
)

func main() {
	whole := flag.Bool("whole", false, "keep whole stacks and file names, for go tool pprof")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: pgo [-whole] FILE COMMAND [ARG]...")
		os.Exit(2)
	}
	if err := run(context.Background(), flag.Arg(0), flag.Args()[1:], *whole); err != nil {
		fmt.Fprintln(os.Stderr, "pgo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, file string, command []string, whole bool) error {
	parts, err := record(ctx, command)
	if err != nil {
		return err
	}
	if len(parts) == 0 {
		return errors.New("no server of the command has run for a second")
	}
	p, err := profile.Merge(parts)
	if err != nil {
		return err
	}
	if !whole {
		p = forCompiler(p)
	}
	var b bytes.Buffer
	if err := p.Write(&b); err != nil {
		return err
	}
	return os.WriteFile(file, b.Bytes(), 0o644)
}

// recorder collects short profiles, because a server's last one is lost when the server ends.
type recorder struct {
	servers sync.WaitGroup
	mu      sync.Mutex
	parts   []*profile.Profile
}

func record(ctx context.Context, command []string) ([]*profile.Profile, error) {
	dir, err := os.MkdirTemp("", "pgo")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithCancel(ctx)
	var r recorder
	r.servers.Go(func() { r.watch(ctx, dir) })
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), profiles.Variable+"="+dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	err = cmd.Run()
	cancel()
	r.servers.Wait()
	if err != nil {
		return nil, fmt.Errorf("running %s: %w", command[0], err)
	}
	return r.parts, nil
}

// watch follows each server that makes a socket in dir.
func (r *recorder) watch(ctx context.Context, dir string) {
	known := map[string]bool{}
	for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
		sockets, _ := os.ReadDir(dir) // run reports an empty result
		for _, s := range sockets {
			if !known[s.Name()] {
				known[s.Name()] = true
				r.servers.Go(func() { r.follow(ctx, filepath.Join(dir, s.Name())) })
			}
		}
	}
}

// follow profiles a server until it ends.
func (r *recorder) follow(ctx context.Context, socket string) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	c := &http.Client{Transport: &http.Transport{DialContext: dial}}
	for {
		p, err := fetch(ctx, c)
		if err != nil {
			return
		}
		r.mu.Lock()
		r.parts = append(r.parts, p)
		r.mu.Unlock()
	}
}

func fetch(ctx context.Context, c *http.Client) (*profile.Profile, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/debug/pprof/profile?seconds=1", nil)
	if err != nil {
		return nil, err
	}
	answer, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	return profile.Parse(answer.Body)
}

// forCompiler keeps what the compiler reads: the names and lines of each sample's last two frames.
// The rest is large, and has this machine's paths.
func forCompiler(p *profile.Profile) *profile.Profile {
	for _, s := range p.Sample {
		s.Location = s.Location[:min(2, len(s.Location))]
		s.Label = nil
	}
	// With its callees inlined, sha256.New is too large to inline, and every digest and its input go to the heap.
	p.FilterSamplesByName(nil, regexp.MustCompile(`^crypto/.*sha256\.`), nil, nil)
	for _, l := range p.Location {
		l.Mapping, l.Address = nil, 0
	}
	for _, f := range p.Function {
		f.Filename = ""
	}
	p.Mapping, p.TimeNanos = nil, 0
	return p.Compact()
}
