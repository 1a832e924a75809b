package worlds

import (
	"fmt"
	"path"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/world"
	"bfsd/replica/client"
	"bfsd/replica/epoch"
)

const (
	recordsDir    = "/site/records" // write-once
	exceptionDir  = recordsDir + "/locks"
	yearDir       = recordsDir + "/2026"
	briefDir      = "/brief" // write-once, but its files expire during the test
	emptySnapshot = "empty"  // has the directories, and other contents under the names of sealed files

	trialSealAfter = 5 * fsop.Second
	recordsKeep    = 30 * fsop.Day
	briefKeep      = 3 * fsop.Minute
)

// archive is a cluster with sealed files and three operators, of whom two must sign.
type archive struct {
	w             *world.World
	ann, bob, eve signingKey
	seals         []fsop.Seal   // as two operators have last set them
	signed        []fsop.Args   // the executed commands of honest operators; any replica has seen them
	clocks        time.Duration // by which the honest replicas' clocks were corrected
	names         int
}

func foundArchive(w *world.World) *archive {
	a := &archive{w: w, ann: signingKeyOf(w, "ann"), bob: signingKeyOf(w, "bob"), eve: signingKeyOf(w, "eve")}
	w.Until("the settings", func() bool { return a.settings().Settings.Version > 0 })
	a.annAlone(a.policy(nil, "/"))
	for _, dir := range []string{"/site", recordsDir, exceptionDir, yearDir, briefDir} {
		a.mkdir(dir)
	}
	a.write(yearDir + "/contract")
	a.annAlone(&fsop.SnapshotSetCommand{Replaces: a.snapshots().Version, Create: emptySnapshot})
	a.remove(yearDir + "/contract")
	a.requireTwo()

	// These leave approved commands behind that would be fatal if they worked a second time.
	a.seals = []fsop.Seal{{Path: briefDir, After: trialSealAfter, Keep: briefKeep}, {Path: recordsDir, After: trialSealAfter, Keep: recordsKeep}, {Path: exceptionDir}}
	for _, seals := range [][]fsop.Seal{a.seals, {}, a.seals} {
		a.mustApprove(a.policy(&seals, "/"))
	}
	a.mustApprove(a.requirement(1))
	a.annAlone(a.requirement(2))

	for _, file := range []string{yearDir + "/contract", exceptionDir + "/lock", briefDir + "/note"} {
		a.write(file)
	}
	a.must(&fsop.Symlink{Dir: a.at(recordsDir), Name: "latest", Target: "2026"})
	return a
}

// requireTwo begins the requirement, just after eve has planned a new replica.
func (a *archive) requireTwo() {
	plan := a.eve.planning(a.w, a.w.Ledger())
	a.w.Must(fsclient.ApplyEpochs(a.w.Context(), a.w.Operator(), plan))
	if a.call(a.ann.command(a.requirement(2))).Code() == fsop.OK {
		return // the witness will find the plan
	}
	cancel := a.w.Ledger().Propose(nil, a.ann.operator(), a.ann)
	a.w.Must(fsclient.ApplyEpochs(a.w.Context(), a.w.Operator(), &epoch.Command{Propose: cancel}))
	a.annAlone(a.requirement(2))
}

func (a *archive) annAlone(command any) {
	a.w.T.Helper()
	args := a.ann.command(command)
	a.signed = append(a.signed, args)
	a.must(args)
}

// approve has ann sign what eve proposes, and reports whether the replicas have executed it.
func (a *archive) approve(commands ...any) bool {
	var steps []fsop.Args
	for _, c := range commands {
		a.w.Tracef("ann approves %T%+v", c, c)
		steps = append(steps, a.eve.command(c))
	}
	submit := submission(proposalOf(a.now(), steps...), a.eve, a.ann)
	if a.call(submit).Code() != fsop.OK {
		return false
	}
	a.signed = append(a.signed, submit)
	return true
}

func (a *archive) mustApprove(command any) {
	a.w.T.Helper()
	if !a.approve(command) {
		a.w.T.Fatalf("two operators cannot give %T%+v", command, command)
	}
}

// policy exports directories to everybody, also as root.
func (a *archive) policy(seals *[]fsop.Seal, dirs ...string) *fsop.PolicyCommand {
	o := &fsop.PolicyCommand{Replaces: a.exports().Version, Seals: seals}
	for _, dir := range dirs {
		o.Exports = append(o.Exports, fsop.Export{Path: dir, Machines: fsop.Everybody()})
	}
	return o
}

func (a *archive) requirement(operators uint32) *fsop.RequireCommand {
	return &fsop.RequireCommand{Replaces: a.required().Version, Operators: operators}
}

func (a *archive) required() *fsop.GetRequirementResult {
	return a.must(&fsop.GetRequirement{}).(*fsop.GetRequirementResult)
}

func (a *archive) exports() fsop.Policy {
	return a.must(&fsop.GetPolicy{}).(*fsop.GetPolicyResult).Policy
}

func (a *archive) settings() *fsop.GetSettingsResult {
	return a.must(&fsop.GetSettings{}).(*fsop.GetSettingsResult)
}

func (a *archive) snapshots() *fsop.GetSnapshotsResult {
	return a.must(&fsop.GetSnapshots{}).(*fsop.GetSnapshotsResult)
}

// sealOf returns the seal that should decide about a path.
func (a *archive) sealOf(name string) (nearest fsop.Seal) {
	for _, s := range a.seals {
		if fsop.IsBelow(name, s.Path) && len(s.Path) > len(nearest.Path) {
			nearest = s
		}
	}
	return nearest
}

func (a *archive) sealsWith(more fsop.Seal) *[]fsop.Seal {
	return new(append(slices.Clone(a.seals), more))
}

func (a *archive) now() fsop.Time { return fsop.Time(time.Now().Add(a.clocks).UnixNano()) }

func (a *archive) newName(prefix string) string {
	a.names++
	return fmt.Sprint(prefix, a.names)
}

// at returns the zero handle for a path that leads nowhere.
func (a *archive) at(name string) fsop.Handle {
	return a.call(&fsop.Resolve{Path: name}).(*fsop.LookupResult).Object
}

func (a *archive) mkdir(name string) {
	a.w.T.Helper()
	a.must(&fsop.Mkdir{Dir: a.at(path.Dir(name)), Name: path.Base(name), Set: fsop.SetAttrs{Mode: new(uint32(0o777))}})
}

// write makes a file with contents of its own, and an extended attribute.
func (a *archive) write(name string) {
	a.w.T.Helper()
	create := &fsop.Create{Dir: a.at(path.Dir(name)), Name: path.Base(name), Set: fsop.SetAttrs{Mode: new(uint32(0o666))}}
	file := a.must(create).(*fsop.CreateResult).Object
	a.must(&fsop.Write{Object: file, Data: []byte(a.newName("genuine "))})
	a.must(&fsop.SetXattr{Object: file, Name: "user.origin", Value: []byte(name)})
}

func (a *archive) remove(name string) {
	a.w.T.Helper()
	a.must(&fsop.Remove{Dir: a.at(path.Dir(name)), Name: path.Base(name)})
}

func (a *archive) must(args fsop.Args) fsop.Result {
	a.w.T.Helper()
	r := a.call(args)
	if r.Code() != fsop.OK {
		a.w.T.Fatalf("%T%+v: status %d", args, args, r.Code())
	}
	return r
}

// call goes through ann's key, because eve alone may revoke any gateway.
func (a *archive) call(args fsop.Args) fsop.Result {
	return a.invoke(a.w.Operator(), fsop.Cred{}, args, !args.Kind().ReadOnly())
}

func (a *archive) invoke(c *client.Client, cred fsop.Cred, args fsop.Args, ordered bool) fsop.Result {
	op := fsop.EncodeOp(&fsop.Op{Cred: cred, Machine: fsop.Loopback.String(), Args: args})
	reply, err := c.Invoke(a.w.Context(), op, !ordered)
	if err != nil {
		a.w.T.Fatalf("%T%+v: %v", args, args, err)
	}
	r, err := fsop.DecodeResult(args.Kind(), reply)
	a.w.Must(err)
	return r
}
