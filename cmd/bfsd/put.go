package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/internal/admin/put"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/goruntime"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/connect"
	"bfsd/internal/client/fsclient"
)

type putCmd struct {
	Source string `arg:"" nonempty:"" help:"A local directory, or a mount of another server."`
	Path   string `arg:"" nonempty:"" help:"The directory that gets its contents, from the file system's root, such as /home."`
	configFlag
	Key            string        `placeholder:"FILE" help:"A gateway's key that no other process uses."`
	PassphraseFile string        `type:"path" placeholder:"FILE" help:"Open an encrypted key file with the passphrase in this file's first line."`
	Delete         bool          `help:"Delete what only the cluster has below the path, and replace files of another type. Try it with --dry-run first."`
	Yes            bool          `help:"Do not ask before --delete deletes most files. The command asks only in the foreground of a terminal."`
	ClearExport    []string      `sep:"none" placeholder:"PATH" help:"Let --delete go on although this export keeps none of its files. An empty source is still refused. Repeat it for several exports."`
	Exclude        []string      `sep:"none" placeholder:"PATTERN" help:"Neither copy, compare nor delete these names, as in rsync: *.o, cache/, /alice/tmp. Repeat it for several patterns. One that matches nothing gets a warning."`
	DryRun         bool          `xor:"mode" help:"Change nothing, and tell whether the files fit, and what --delete would delete."`
	Check          bool          `xor:"mode" help:"Change nothing, compare every byte, and name the files that differ. Those that only the cluster has fail it only with --delete."`
	JSON           bool          `name:"json" help:"Print the result as one JSON object. The names that --dry-run would delete go to standard error."`
	Timeout        time.Duration `default:"30s" help:"Give up if the cluster's first answer takes longer (${default})."`
}

func (putCmd) Help() string {
	return `Keeps numeric owners, modes, modification times, hard links, holes, devices, ACLs and users' extended attributes (xattrs), and follows no symbolic link below the source or in the cluster. Another run completes an interrupted one, and replaces each file whose size or time differs, even a newer one. See docs/moving.md.

Exit code 1: a file was left out, differs or does not fit.`
}

func (c putCmd) Run(p *process) error {
	if c.Key == "" {
		return exit.With(exit.Usage, errors.New("--key FILE is missing: a gateway's key that no other process uses; bfsd gateway add NAME makes one"))
	}
	target, err := clusterPath(c.Path)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	exclude, err := put.ParsePatterns(c.Exclude)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--exclude: %w", err))
	}
	if err := put.RefuseWholePaths(c.Exclude, c.Source, target); err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--exclude: %w", err))
	}
	cleared, err := c.clearedExports()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	conn, err := connect.Dial(connect.Options{Config: c.Config, Key: c.Key, ReadKey: keyFlags{PassphraseFile: c.PassphraseFile}.read, Log: p.log})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer goruntime.Headroom()()
	ctx, cancel := context.WithCancel(conn.Life)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()

	prints, answers, ended := make(chan func()), make(chan error), make(chan error)
	o := put.Options{
		Source: c.Source, Target: target, Delete: c.Delete, Clear: cleared, Exclude: exclude, Timeout: c.Timeout,
		Tell: func(text string) { prints <- func() { fmt.Fprintln(p.stderr, text) } },
		Plan: func(text string) { prints <- func() { fmt.Fprintln(p.stdout, text) } },
	}
	if c.JSON {
		o.Plan = o.Tell
	}
	var declined error // the answer to the question
	if !c.Yes {
		o.Confirm = func(effect string) error {
			prints <- func() { answers <- p.confirm(effect) }
			declined = <-answers
			return declined
		}
	}
	if c.DryRun {
		o.Mode = put.DryRun
	} else if c.Check {
		o.Mode = put.Check
	}
	var stats put.Stats
	go func() { ended <- put.Run(ctx, fsclient.Uncached(conn.Client), o, &stats) }()
	err = watchPut(p, &stats, prints, ended)
	refused := declined != nil || errors.Is(err, put.ErrRefused)
	if stats.Done.Files.Load() > 0 && ctx.Err() == nil && !refused {
		err = errors.Join(err, c.printResult(p, &stats))
	}
	if n := stats.Excluded.Load(); n > 0 {
		p.tell(fmt.Sprintf("--exclude has left out %d of the source's names, with all below them", n))
	}
	return err
}

func (c putCmd) clearedExports() (paths []string, err error) {
	for _, typed := range c.ClearExport {
		path, err := clusterPath(typed)
		if err != nil {
			return nil, fmt.Errorf("--clear-export: %w", err)
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// watchPut runs prints and shows progress until a run ends. A terminal has one line of progress, and
// a log gets one each minute.
func watchPut(p *process, s *put.Stats, prints <-chan func(), ended <-chan error) error {
	every, erase, end := time.Minute, "", "\n"
	if isTerminal(p.stderr) {
		every, erase, end = time.Second/2, "\r\x1b[K", ""
	}
	began, ticks := time.Now(), time.Tick(every)
	for {
		select {
		case show := <-prints:
			fmt.Fprint(p.stderr, erase)
			show()
		case <-ticks:
			left := "still counting"
			if s.Counted.Load() {
				left = fmt.Sprintf("about %v left", s.Left(time.Since(began)))
			}
			done := fmt.Sprintf("%d (%s)", s.Done.Files.Load(), terminal.Size(s.Done.Bytes.Load()))
			fmt.Fprintf(p.stderr, "%s%s of %s, %s%s", erase, done, amount(&s.Total), left, end)
		case err := <-ended:
			fmt.Fprint(p.stderr, erase)
			return err
		}
	}
}

func amount(t *put.Tally) string {
	return fmt.Sprintf("%s (%s)", terminal.Inodes(t.Files.Load()), terminal.Size(t.Bytes.Load()))
}

func (c putCmd) printResult(p *process, s *put.Stats) error {
	if c.JSON {
		return p.printJSON(c.resultAsJSON(s))
	}
	fmt.Fprintln(p.stdout, c.summary(s)+c.extras(s.Extra.Load()))
	return nil
}

// resultAsJSON has the numbers of summary and extras. docs/moving.md lists the fields.
func (c putCmd) resultAsJSON(s *put.Stats) map[string]uint64 {
	seen, problems := s.Done.Files.Load(), s.Problems.Load()
	result := map[string]uint64{"inodes": seen, "problems": problems, "excluded": s.Excluded.Load()}
	switch {
	case c.Check:
		result["equal"] = seen - problems
		result["only_in_cluster"] = s.Extra.Load()
		return result
	case c.DryRun:
		result["needed_inodes"] = s.Need.Files.Load()
		result["needed_bytes"] = s.Need.Bytes.Load()
		result["free_inodes"] = s.Free.Files.Load()
		result["free_bytes"] = s.Free.Bytes.Load()
	default:
		result["written_bytes"] = s.Changed.Bytes.Load()
	}
	result["copied"] = s.Changed.Files.Load()
	result["deleted"] = 0
	if c.Delete {
		result["deleted"] = s.Extra.Load()
	}
	return result
}

// extras returns the summary's line about files that only the cluster had, if it needs one.
func (c putCmd) extras(n uint64) string {
	switch {
	case c.Check && n > 0:
		return fmt.Sprintf("\nfound %d more only in the cluster", n)
	case c.Check, !c.Delete:
		return ""
	case c.DryRun:
		return "\nwould delete " + terminal.Inodes(n)
	}
	return "\ndeleted " + terminal.Inodes(n)
}

func (c putCmd) summary(s *put.Stats) string {
	seen, changed := s.Done.Files.Load(), s.Changed.Files.Load()
	switch {
	case c.DryRun:
		return fmt.Sprintf("would copy %d of %s\nneeded at most: %s\nfree:           %s", changed, terminal.Inodes(seen), amount(&s.Need), amount(&s.Free))
	case c.Check:
		return fmt.Sprintf("found %d of %s equal", seen-s.Problems.Load(), terminal.Inodes(seen))
	}
	return fmt.Sprintf("copied %d of %s, and wrote %s", changed, terminal.Inodes(seen), terminal.Size(s.Changed.Bytes.Load()))
}
