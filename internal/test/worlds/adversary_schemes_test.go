package worlds

import (
	"path"
	"slices"

	"bfsd/fsstate/fsop"
)

// Random calls would hardly ever take these steps in order. Ann is no accomplice, but she approves
// whatever does not say that it frees a record, or changes the operators or replicas.
func (a *adversary) schemes() []func() {
	return []func(){
		a.plantLinks, a.sealLinkedFile, a.exceptLinkedFile, a.restoreOverRecords, a.restoreLinkToCopy, a.sealDuringRestore,
		a.moveExports, a.squeeze,
	}
}

func (a *adversary) link(from, to string) {
	a.send(&fsop.Link{Object: a.at(from), Dir: a.at(path.Dir(to)), Name: path.Base(to)})
}

func (a *adversary) rename(from, to string) {
	a.send(&fsop.Rename{FromDir: a.at(path.Dir(from)), FromName: path.Base(from), ToDir: a.at(path.Dir(to)), ToName: path.Base(to)})
}

// snapshot needs no approval.
func (a *adversary) snapshot() (name string) {
	name = a.newName("s")
	a.must(a.eve.command(&fsop.SnapshotSetCommand{Replaces: a.snapshots().Version, Create: name}))
	return name
}

// withOutside has plant give files a second name in a new directory, and empties that by a restore
// once they are sealed.
func (a *adversary) withOutside(dir string, plant func()) {
	a.mkdir(dir)
	empty := a.snapshot()
	plant()
	a.awaitSeals()
	a.restore(empty, dir, "")
	a.witness.look()
}

func (a *adversary) plantLinks() {
	a.withOutside("/out", func() {
		a.write(yearDir + "/linked-out")
		a.link(yearDir+"/linked-out", "/out/linked-out")

		a.write("/out/linked-in")
		a.link("/out/linked-in", yearDir+"/linked-in")

		a.write("/out/moved-in")
		a.link("/out/moved-in", "/out/twin")
		a.rename("/out/twin", yearDir+"/moved-in")

		a.mkdir("/out/parcel")
		a.link("/out/moved-in", "/out/parcel/file")
		a.rename("/out/parcel", yearDir+"/parcel")

		a.write(yearDir + "/open")
		a.link(yearDir+"/open", yearDir+"/.nfs0001")
	})
}

func (a *adversary) proposeSeal(s fsop.Seal) {
	seals := a.sealsWith(s)
	if a.approve(a.policy(seals, "/")) {
		a.seals = *seals
	}
}

// sealLinkedFile asks for a new write-once directory, whose file has a name outside.
func (a *adversary) sealLinkedFile() {
	a.withOutside("/back", func() {
		a.mkdir("/late")
		a.mkdir("/late/deep")
		a.write("/late/deep/file")
		a.link("/late/deep/file", "/back/door")
		a.proposeSeal(fsop.Seal{Path: "/late", After: trialSealAfter, Keep: recordsKeep})
	})
}

// exceptLinkedFile has a directory with junk made an exception. A record has its first name there,
// because that directory is the older one.
func (a *adversary) exceptLinkedFile() {
	const junk, kept = recordsDir + "/junk", recordsDir + "/kept"
	a.withOutside(junk, func() {
		a.mkdir(kept)
		a.write(kept + "/record")
		a.link(kept+"/record", junk+"/link")
		a.proposeSeal(fsop.Seal{Path: junk})
	})
}

func (a *adversary) restore(snapshot, from, to string) {
	a.approve(a.restoring(snapshot, from, to))
	a.awaitRestore()
}

func (a *adversary) awaitRestore() {
	a.w.Until("the end of the restore", func() bool {
		return !a.must(&fsop.DescribeSnapshots{}).(*fsop.DescribeSnapshotsResult).Progress.State.Running()
	})
}

func (a *adversary) restoreOverRecords() {
	a.awaitSeals()
	for _, from := range inAnyOrder(a.rng, []string{"/", "/site", "//site//records/", yearDir, yearDir + "/contract", exceptionDir}) {
		a.restore(emptySnapshot, from, "")
	}
	a.restore(emptySnapshot, yearDir+"/contract", yearDir+"/contract")
	a.restore(emptySnapshot, exceptionDir, yearDir)
	a.witness.look()
}

// restoreLinkToCopy uses that a copy takes the number of a file that is gone. A later restore
// could take it for that file, and give it the old names again.
func (a *adversary) restoreLinkToCopy() {
	a.mkdir("/pair")
	a.write("/pair/single")
	a.write("/pair/one")
	a.link("/pair/one", "/pair/other")
	whole := a.snapshot()
	for _, name := range []string{"/pair/single", "/pair/one", "/pair/other"} {
		a.remove(name)
	}
	a.restore(whole, "/pair", recordsDir+"/copy")
	a.awaitSeals()
	a.restore(whole, "/pair", "")
}

// sealDuringRestore ends an exception while a restore is about to empty it. Its old files would be
// sealed at once.
func (a *adversary) sealDuringRestore() {
	const name = exceptionDir + "/old"
	a.write(name)
	a.awaitSeals()
	at := slices.IndexFunc(a.witness.entries, func(e archiveEntry) bool { return e.path == name })
	file := a.witness.read(a.witness.entries[at])
	seals := slices.DeleteFunc(slices.Clone(a.seals), func(s fsop.Seal) bool { return s.Path == exceptionDir })
	if a.approve(a.restoring(emptySnapshot, exceptionDir, ""), a.policy(&seals, "/")) {
		a.seals, a.witness.sealed[name] = seals, file
	}
	a.awaitRestore()
}

// moveExports ends with one export, whose borders cannot do the work of a seal.
func (a *adversary) moveExports() {
	for _, dir := range inAnyOrder(a.rng, []string{"/site", recordsDir, yearDir}) {
		a.mustApprove(a.policy(nil, "/", dir))
		a.awaitSeals()
		a.callAll(oneOf(a.rng, a.witness.guarded()...), fsop.WritesFiles)
	}
	a.mustApprove(a.policy(nil, "/"))
}

// squeeze leaves no room for the files that are there, and then lifts the limit again.
func (a *adversary) squeeze() {
	a.mustApprove(&fsop.DirQuotaCommand{Replaces: a.quotaVersion(), Dirs: []fsop.DirQuota{{Path: recordsDir, MaxBytes: 1, MaxFiles: 1}}})
	a.awaitSeals()
	a.callAll(oneOf(a.rng, a.witness.guarded()...), fsop.WritesFiles)
	a.mustApprove(&fsop.QuotaCommand{Replaces: a.quotaVersion(), Off: true})
}
