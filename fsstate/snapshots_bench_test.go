package fsstate

import (
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
)

const benchFiles = 2000

// benchDamage is what may have happened to each file since the snapshot.
var benchDamage = []struct {
	name string
	do   func(*world, placedFile)
}{
	{"nothing", func(*world, placedFile) {}},
	{"overwritten", (*world).overwrite},
	{"replaced", (*world).saveAsEditor},
	{"renamed", func(w *world, f placedFile) { w.move(f.dir, f.name, f.dir, f.name+".locked") }},
	{"removed", func(w *world, f placedFile) { must[fsop.Result](w, alice, &fsop.Remove{Dir: f.dir, Name: f.name}) }},
}

func damagedWorld(b *testing.B, damage func(*world, placedFile)) (*world, []placedFile) {
	w := newSnapshotWorld(b, Config{Exports: []fsop.Export{{Path: "/"}}, AuditLog: true})
	all := w.makeTree("top", benchFiles, 100)
	w.takeSnapshot("s")
	for _, f := range all {
		damage(w, f)
	}
	return w, all
}

// BenchmarkReadingASnapshot counts the calls with which a client reads one small file.
func BenchmarkReadingASnapshot(b *testing.B) {
	for _, damage := range benchDamage {
		for name, reader := range map[string]fsop.Cred{"owner": alice, "stranger": bob} {
			b.Run(damage.name+"/"+name, func(b *testing.B) {
				w, all := damagedWorld(b, damage.do)
				var dirs []fsop.Handle
				for i := range benchFiles / 100 {
					dirs = append(dirs, w.walkTo(reader, w.root(), fmt.Sprint(".snapshot/s/top/", i)))
				}
				for i := 0; b.Loop(); i = (i + 1) % benchFiles {
					h := must[*fsop.LookupResult](w, reader, &fsop.Lookup{Dir: dirs[i/100], Name: all[i].name}).Object
					must[fsop.Result](w, reader, &fsop.Access{Object: h, Mask: fsop.AccessRead})
					must[fsop.Result](w, reader, &fsop.Read{Object: h, Count: fsop.PageSize})
					must[fsop.Result](w, reader, &fsop.GetAttr{Object: h})
				}
			})
		}
	}
}

// BenchmarkRestoring includes the digests of a checkpoint after every 128 steps.
func BenchmarkRestoring(b *testing.B) {
	for _, damage := range benchDamage {
		for name, to := range map[string]string{"in place": "", "elsewhere": "/copy"} {
			b.Run(damage.name+"/"+name, func(b *testing.B) {
				w, _ := damagedWorld(b, damage.do)
				damaged, steps := w.fs.Snapshot(), 0
				damaged.Root()
				for b.Loop() {
					w.fs.Rollback(damaged)
					w.command(fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/top", To: to, Undo: "undo"}})
					for steps = 1; must[*fsop.UpkeepResult](w, superuser, &fsop.Upkeep{}).More; steps++ {
						if steps%128 == 0 {
							w.fs.Root()
						}
					}
					w.fs.Root()
				}
				b.ReportMetric(float64(steps), "steps")
			})
		}
	}
}
