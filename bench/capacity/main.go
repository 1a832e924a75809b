// Command capacity measures a cluster whose files are larger than the memory of its replicas: how fast it writes and reads them, how much
// memory and disk each process takes, and how long small calls take meanwhile. It checks every byte that it reads.
//
// Start reading at run. files.go says what the files contain, cluster.go runs bfsd, and processes.go watches it.
// life.go and fileset.go have the steps of --life. Package scale measures generated clusters, for --scale.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/alecthomas/kong"
	"github.com/dustin/go-humanize"

	"bfsd/bench/capacity/internal/generate"
	"bfsd/bench/capacity/internal/scale"
	"bfsd/bench/internal/launch"
)

type options struct {
	Bfsd    string `help:"The program." required:"" type:"existingfile" placeholder:"FILE"`
	Size    string `help:"How much to write (${default})." default:"16GiB"`
	Memory  string `help:"The memory of each process (${default}). Its heap gets the soft limit that bfsd chooses on such a machine; taking more than all of it is a failure." default:"2GiB"`
	Threads int    `help:"How many threads of each process may compute at a time, as on a machine of its own with so many cores (${default}). With 1, which bfsd up chooses on two cores, small calls wait behind large ones." default:"4"`
	Random  int    `help:"How much of each page is random, in percent; disks hold the rest in little room (${default})." default:"100"`
	Calls   int    `help:"Random reads, and changes of parts of pages (${default})." default:"2000"`
	Dir     string `help:"A new directory for the cluster; it is removed after a success." required:"" placeholder:"DIR"`
	Small   int    `help:"The number of small files, for --life and --scale." placeholder:"N"`
	Cold    bool   `help:"Measure only a read of all files after a restart, when neither the replicas nor the kernel have them in memory."`
	Backup  bool   `help:"Also export the files, import them into a new cluster, and read all of them there."`
	Life    bool   `help:"Write --size in files of 4 MiB and --small files of 3,000 bytes, replace a disk, and read, mirror and remove the files. Prints the processor time of each step."`
	Addr    string `help:"Where the gateway listens (${default})." default:"127.0.0.1:12049"`

	Scale    bool     `help:"Generate a cluster with --size and --small files, and one with a tenth of that, and measure each operation on both. Replicas get the advised memory. It needs root, and --dir on bench/capacity/sparse-disk, where the generated clusters stay for the next run."`
	CopySize string   `help:"With --scale: the size for operations that touch every byte (${default}). The real disk must hold it twice." default:"4GiB"`
	Only     []string `help:"With --scale: measure only these operations." placeholder:"NAME"`
	Runs     int      `help:"With --scale: runs of the Andrew benchmark (${default})." default:"5"`
	Out      string   `help:"With --scale: the directory for the observations (${default})." default:"observations/capacity" placeholder:"DIR"`
}

func main() {
	scale.Agent()
	var o options
	kong.Parse(&o, kong.Name("capacity"), kong.Description("Measures a cluster with more files than memory."))
	launch.Main("capacity", func(ctx context.Context) error { return o.run(ctx, os.Stdout) })
}

// step is a part of the benchmark. It returns what it has measured beside its time.
type step struct {
	name string
	do   func(context.Context) (string, error)
}

func (o options) run(ctx context.Context, out io.Writer) (err error) {
	size, err1 := humanize.ParseBytes(o.Size)
	memory, err2 := humanize.ParseBytes(o.Memory)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if o.Scale {
		return o.runScale(ctx, size, out)
	}
	if o.Small > 0 && !o.Life {
		return errors.New("--small needs --life or --scale")
	}
	if o.Life && (o.Small <= 0 || o.Cold || o.Backup) {
		return errors.New("--life needs --small N, and takes neither --cold nor --backup")
	}
	if _, err := os.Stat(o.Dir); err == nil {
		return fmt.Errorf("--dir %s exists: name a new directory", o.Dir)
	}
	fileSize := min(max(size/besidesFiles/piece, 1)*piece, fileMost)
	f := &files{
		count: int(max(1, size/fileSize)), size: int(fileSize), random: o.Random * pageSize / 100,
		written: map[int]uint64{}, changed: map[[2]int][]change{},
	}
	c := &cluster{addr: o.Addr, size: size + size/4 + 2*fileSize, files: f, Group: launch.Group{
		Command: exec.CommandContext, Binary: o.Bfsd, Dir: filepath.Join(o.Dir, "cluster"),
		Env: []string{fmt.Sprintf("GOMEMLIMIT=%.0f", heapShare*float64(memory)), fmt.Sprint("GOMAXPROCS=", o.Threads)},
	}}
	defer func() {
		if err = errors.Join(err, c.stop()); err == nil {
			err = os.RemoveAll(o.Dir)
		}
	}()
	written, missed := float64(f.count*f.size), (f.count+15)/16
	reads := func(ctx context.Context) (string, error) { return f.reads(ctx, o.Calls) }
	readAll := step{"read everything", func(ctx context.Context) (string, error) {
		return rate(written, func() error { return f.verifyFiles(ctx, f.count) })
	}}
	steps := []step{
		{"start", c.start},
		{"write " + humanize.IBytes(uint64(written)), func(ctx context.Context) (string, error) {
			return rate(written, func() error { return f.write(ctx, f.count) })
		}},
		{"read at random", reads},
		{"change parts of pages", func(ctx context.Context) (string, error) { return f.changes(ctx, o.Calls) }},
		{"read large files", func(ctx context.Context) (string, error) { return f.besides(ctx, o.Addr) }},
		{"rewrite " + humanize.IBytes(uint64(missed)*fileSize) + " without a replica", func(ctx context.Context) (string, error) {
			if err := c.Kill(ctx, awayID); err != nil {
				return "", err
			}
			return "", f.write(ctx, missed)
		}},
		{"the replica returns", c.startReplica},
		{"stop", func(context.Context) (string, error) { return "", c.stop() }},
		{"start again", c.start},
		{"read at random", reads},
	}
	if o.Backup {
		tar := filepath.Join(o.Dir, "backup.tar")
		steps = append(steps,
			step{"export", func(ctx context.Context) (string, error) {
				return "", c.Run(ctx, "backup", "create", "--config", c.Config(), "--output", tar)
			}},
			step{"import into a new cluster", func(ctx context.Context) (string, error) { return c.restore(ctx, tar) }},
			step{"start it", c.start},
			readAll)
	}
	if o.Cold {
		steps = append(steps[:2],
			step{"pass some checkpoints", func(ctx context.Context) (string, error) { return f.changes(ctx, 300) }},
			step{"stop", func(context.Context) (string, error) { return "", errors.Join(c.stop(), launch.Uncache(c.Dir)) }},
			step{"start again", c.start},
			readAll)
	}
	if o.Life {
		steps = o.lifeSteps(c, size)
	}
	w := &watch{out: out, dir: o.Dir, store: filepath.Join(c.Dir, "replica-0", "store"), limit: float64(memory)}
	for _, s := range steps {
		if err := w.step(s.name, func() (string, error) { return s.do(ctx) }); err != nil {
			return fmt.Errorf("%w; %s has the replicas' directories", err, o.Dir)
		}
	}
	return nil
}

func (o options) runScale(ctx context.Context, size uint64, out io.Writer) error {
	copySize, err := humanize.ParseBytes(o.CopySize)
	if err != nil {
		return err
	}
	if o.Small <= 0 || size == 0 || o.Life || o.Cold || o.Backup {
		return errors.New("--scale needs a --size and --small N, and takes none of --life, --cold and --backup")
	}
	bfsd, err1 := filepath.Abs(o.Bfsd)
	dir, err2 := filepath.Abs(o.Dir)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	return scale.Run(ctx, scale.Options{
		Bfsd: bfsd, Dir: dir, Out: o.Out, Shape: generate.Shape{Bytes: size, Files: o.Small}, CopySize: copySize,
		Only: o.Only, Calls: o.Calls, Runs: o.Runs, Threads: o.Threads,
	}, out)
}

func rate(bytes float64, do func() error) (string, error) {
	began := time.Now()
	err := do()
	return fmt.Sprintf("%.0f MiB/s", bytes/(1<<20)/time.Since(began).Seconds()), err
}
