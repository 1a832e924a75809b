package workload

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

// Phase names a part of a workload that is timed by itself. No two workloads share a name.
type Phase = string

// The phases of Andrew, Postmark, Sequential, LargeCopy, Cold, Everyday, SQLite and Writers.
const (
	PhaseMakeDir Phase = "MakeDir"
	PhaseCopy    Phase = "Copy"
	PhaseScanDir Phase = "ScanDir"
	PhaseReadAll Phase = "ReadAll"
	PhaseMake    Phase = "Make"

	PhaseCreate       Phase = "Create"
	PhaseTransactions Phase = "Transactions"
	PhaseDelete       Phase = "Delete"

	PhaseWrite Phase = "Write"
	PhaseRead  Phase = "Read"

	PhaseCp Phase = "Cp"

	PhaseFind Phase = "Find"
	PhaseLs   Phase = "Ls"
	PhaseGrep Phase = "Grep"
	PhaseRm   Phase = "Rm"

	PhaseUntar        Phase = "Untar"
	PhaseListTree     Phase = "ListTree"
	PhaseReadTree     Phase = "ReadTree"
	PhaseCopyTree     Phase = "CopyTree"
	PhaseGitCommit    Phase = "GitCommit"
	PhaseRemoveTree   Phase = "RemoveTree"
	PhaseWriteLarge   Phase = "WriteLarge"
	PhaseReadLarge    Phase = "ReadLarge"
	PhaseCopyLarge    Phase = "CopyLarge"
	PhaseRandomReads  Phase = "RandomReads"
	PhaseWarmReads    Phase = "WarmReads"
	PhaseRandomWrites Phase = "RandomWrites"
	PhaseAppends      Phase = "Appends"
	PhaseLocks        Phase = "Locks"

	PhaseInserts Phase = "Inserts"
	PhaseQueries Phase = "Queries"

	PhasePlainCopy   Phase = "PlainCopy"
	PhaseSparseCopy  Phase = "SparseCopy"
	PhaseConvert     Phase = "Convert"
	PhasePieces      Phase = "Pieces"
	PhaseDirectLarge Phase = "DirectLarge"
	PhaseDirect1     Phase = "Direct1"
	PhaseDirect4     Phase = "Direct4"
	PhaseDirect32    Phase = "Direct32"
)

// Names of the workloads.
const (
	Andrew     = "andrew"
	Postmark   = "postmark"
	Sequential = "sequential"
	LargeCopy  = "cp"
	Cold       = "cold"
	Everyday   = "everyday"
	SQLite     = "sqlite"
	Writers    = "writers"
)

// phaseKind describes a phase.
type phaseKind struct {
	name Phase
	// after lists the phases that must have run before it.
	after []Phase
	// unit is the unit of its rate, without "per second"; "" if it has none.
	unit string
}

// Kind describes a workload: its phases in order, and the one in whose middle faults strike.
type Kind struct {
	name   string
	phases []phaseKind
	Struck Phase
}

// Kinds lists the workloads. A phase follows all that it requires, and lists them all.
var Kinds = []Kind{
	{Andrew, []phaseKind{
		{name: PhaseMakeDir},
		{name: PhaseCopy, after: []Phase{PhaseMakeDir}},
		{name: PhaseScanDir, after: []Phase{PhaseMakeDir, PhaseCopy}},
		{name: PhaseReadAll, after: []Phase{PhaseMakeDir, PhaseCopy}},
		{name: PhaseMake, after: []Phase{PhaseMakeDir, PhaseCopy}},
	}, PhaseCopy},
	{Postmark, []phaseKind{
		{name: PhaseCreate, unit: "files/s"},
		{name: PhaseTransactions, after: []Phase{PhaseCreate}, unit: "transactions/s"},
		{name: PhaseDelete, after: []Phase{PhaseCreate, PhaseTransactions}, unit: "files/s"},
	}, PhaseTransactions},
	{Sequential, []phaseKind{
		{name: PhaseWrite, unit: "MiB/s"},
		{name: PhaseRead, after: []Phase{PhaseWrite}, unit: "MiB/s"},
	}, PhaseWrite},
	{LargeCopy, []phaseKind{{name: PhaseCp, unit: "MiB/s"}}, PhaseCp},
	{Cold, []phaseKind{
		{name: PhaseFind, unit: "files/s"},
		{name: PhaseLs, unit: "files/s"},
		{name: PhaseGrep, unit: "files/s"},
		{name: PhaseRm, unit: "files/s"},
	}, PhaseGrep},
	{Everyday, []phaseKind{
		{name: PhaseUntar, unit: "files/s"},
		{name: PhaseListTree, after: []Phase{PhaseUntar}, unit: "files/s"},
		{name: PhaseReadTree, after: []Phase{PhaseUntar}, unit: "files/s"},
		{name: PhaseCopyTree, after: []Phase{PhaseUntar}, unit: "files/s"},
		{name: PhaseGitCommit, after: []Phase{PhaseUntar}, unit: "files/s"},
		{name: PhaseRemoveTree, after: []Phase{PhaseUntar}, unit: "files/s"},
		{name: PhaseWriteLarge, unit: "MiB/s"},
		{name: PhaseRandomReads, after: []Phase{PhaseWriteLarge}, unit: "pages/s"}, // before a gateway has read the file
		{name: PhaseReadLarge, after: []Phase{PhaseWriteLarge}, unit: "MiB/s"},
		{name: PhaseCopyLarge, after: []Phase{PhaseWriteLarge}, unit: "MiB/s"},
		{name: PhaseWarmReads, after: []Phase{PhaseWriteLarge, PhaseReadLarge}, unit: "pages/s"},
		{name: PhaseRandomWrites, after: []Phase{PhaseWriteLarge}, unit: "pages/s"},
		{name: PhaseAppends, unit: "appends/s"},
		{name: PhaseLocks, unit: "locks/s"},
	}, PhaseWriteLarge},
	{SQLite, []phaseKind{
		{name: PhaseInserts, unit: "inserts/s"},
		{name: PhaseQueries, after: []Phase{PhaseInserts}, unit: "queries/s"},
	}, PhaseInserts},
	{Writers, []phaseKind{
		{name: PhasePlainCopy, unit: "MiB/s"},
		{name: PhaseSparseCopy, unit: "MiB/s"},
		{name: PhaseConvert, unit: "MiB/s"},
		{name: PhasePieces, unit: "MiB/s"},
		{name: PhaseDirectLarge, unit: "MiB/s"},
		{name: PhaseDirect1, unit: "MiB/s"},
		{name: PhaseDirect4, unit: "MiB/s"},
		{name: PhaseDirect32, unit: "MiB/s"},
	}, PhasePlainCopy},
}

// KindOf finds a workload by its name.
func KindOf(name string) (Kind, error) {
	i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.name == name })
	if i < 0 {
		return Kind{}, fmt.Errorf("no workload is called %s; there are %s, %s, %s, %s, %s, %s, %s and %s",
			terminal.Quote(name), Andrew, Postmark, Sequential, LargeCopy, Cold, Everyday, SQLite, Writers)
	}
	return Kinds[i], nil
}

// Names returns the phases in the order in which they run.
func (k Kind) Names() (all []Phase) {
	for _, p := range k.phases {
		all = append(all, p.name)
	}
	return all
}

// Choose finds phases by name, in any case and order; an empty list means all.
func (k Kind) Choose(names []string) ([]Phase, error) {
	if len(names) == 0 {
		return k.Names(), nil
	}
	all, chosen := k.Names(), map[Phase]bool{}
	for _, name := range names {
		i := slices.IndexFunc(all, func(p Phase) bool { return strings.EqualFold(strings.TrimSpace(name), p) })
		if i < 0 {
			return nil, fmt.Errorf("no phase of the workload %s is called %s; there are %v", k.name, terminal.Quote(name), all)
		}
		chosen[all[i]] = true
	}
	return slices.DeleteFunc(all, func(p Phase) bool { return !chosen[p] }), nil
}

// Unit is the unit of a phase's rate.
func (k Kind) Unit(p Phase) string { return k.Units()[p] }

// Units maps the phases that have a rate to their units.
func (k Kind) Units() map[Phase]string {
	units := map[Phase]string{}
	for _, p := range k.phases {
		if p.unit != "" {
			units[p.name] = p.unit
		}
	}
	return units
}

// Spec determines everything that a run does. It is sent to the guest as JSON, which generates the
// files again from the seed.
type Spec struct {
	Name     string   `json:"name"`
	Seed     uint64   `json:"seed"`
	Scale    int      `json:"scale"`
	Phases   []Phase  `json:"phases"`            // measured ones; required earlier ones run unmeasured
	Warm     int      `json:"warm,omitempty"`    // times that it runs before the measurement
	Steps    bool     `json:"steps,omitempty"`   // it reports steps, at which its observer may let it wait
	Aged     bool     `json:"aged,omitempty"`    // Age has made its files
	Compiler compiler `json:"compiler"`          // of andrew
	Outputs  []Output `json:"outputs,omitempty"` // of one copy of andrew's tree
}

// Output is a file that Make writes, with its expected contents. Data is nil if only the digest is
// known.
type Output struct {
	Path   string `json:"path"` // relative to the root of a copy
	SHA256 string `json:"sha256"`
	Data   []byte `json:"-"` // a guest runs the compiler, so digests are enough there
}

// script runs and verifies a workload's phases. Each of the two uses a new instance.
type script interface {
	// run runs phase p below r.root, which is empty at first. Phases come in order. It returns the
	// count for the phase's rate.
	run(ctx context.Context, r *phaseRun, p Phase) (things float64, err error)
	// verify compares everything below root with what the phases wrote.
	verify(ctx context.Context, fs FileSystem, root string) (Verification, error)
	// size is the approximate number and total size of the files.
	size() (files int, bytes int64)
}

// preparer is a script whose first phase needs files.
type preparer interface {
	prepare(ctx context.Context, fs FileSystem, root string) error
}

// phasePreparer is a script with work before each phase that no observer should count.
type phasePreparer interface {
	preparePhase(r *phaseRun, p Phase) error
}

// WithCompiler completes w, whose Seed and Phases must be set. If Make is measured, it finds the
// named compiler ("auto": any) and builds the tree once, for the expected outputs.
func (w Spec) WithCompiler(ctx context.Context, name string) (Spec, error) {
	w.Compiler = compiler{Language: langC}
	if !slices.Contains(w.Phases, PhaseMake) {
		return w, nil
	}
	var err error
	if w.Compiler, err = findCompiler(ctx, name); err != nil {
		return w, err
	}
	w.Outputs, err = w.Compiler.referenceOutputs(ctx, generateTree(w.Seed, w.Compiler.Language))
	return w, err
}

// Size returns the approximate number and total size of the files.
func (w Spec) Size() (files int, bytes int64) { return w.script().size() }

// Space is like Size, but counts all that a run stores: outputs, copies and directories, too.
func (w Spec) Space() (inodes int, bytes int64) {
	inodes, bytes = w.Size()
	switch s := w.script().(type) {
	case largeCopy:
		return 2 * inodes, 2 * bytes
	case *andrew:
		inodes += w.Scale * (1 + len(s.tree.Dirs) + len(w.Outputs))
		for _, o := range w.Outputs {
			bytes += int64(w.Scale) * int64(len(o.Data))
		}
	}
	return inodes, bytes
}

func (w Spec) script() script {
	switch w.Name {
	case Postmark:
		return newPostmark(w)
	case Sequential:
		return newSequential(w)
	case LargeCopy:
		return largeCopy{newSequential(w)}
	case Cold:
		return newCold(w)
	case Everyday:
		return newEveryday(w)
	case SQLite:
		return database{w}
	case Writers:
		return newWriters(w)
	default:
		return newAndrew(w)
	}
}

// Kind describes the workload. w.Name must be one that KindOf accepts.
func (w Spec) Kind() Kind {
	k, err := KindOf(w.Name)
	if err != nil {
		panic(err.Error()) // the name was checked before
	}
	return k
}

// Needs reports whether p runs, measured or not.
func (w Spec) Needs(p Phase) bool {
	return slices.ContainsFunc(w.Kind().phases, func(k phaseKind) bool {
		return slices.Contains(w.Phases, k.name) && (k.name == p || slices.Contains(k.after, p))
	})
}

// copyDir is the directory of a copy of andrew's tree below root.
func copyDir(root string, i int) string { return path.Join(root, fmt.Sprintf("copy%04d", i)) }
