package rollout

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// A history is an installation and some changes. At any call a run may be interrupted, up to f
// hosts may become faulty, and the cluster directory may fill up or hang. The administrator does
// what the errors advise. These rules hold:
//
//  1. No key loses its last copy, and no key in use is gone.
//  2. A cluster keeps its quorum, except within --pause and --restore. A run that ends by itself
//     leaves every sound replica running.
//  3. A refusal has changed nothing. Success means that all the plan named is true.
//  4. The advice leads to the wanted state, and none rests on the word of f hosts.
//  5. A run that ends without a quorum says so, and the command that it advises restores the quorum.
//  6. No sound host is blamed.
//  7. A run with a flag that a refusal advised does no harm that another guard would have refused.
//
// BFSD_SIZE is the number of histories, and BFSD_SEED the first.
func TestHistories(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is tiny
	first := tier.Seed(t, 1)
	for i := range uint64(tier.Size(t, tier.Pick(50, 300))) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(first+i, 0))
			h := history{newModel(t, []int{4, 4, 7}[random.IntN(3)]), random}
			fmt.Fprintln(&h.log, "seed", first+i)
			h.underFaults(Options{})
			for range 3 {
				h.change()
			}
			h.keepAdvisedFlags()
		})
	}
}

type history struct {
	*model
	*rand.Rand
}

func (h history) change() {
	var o Options
	switch h.IntN(12) {
	case 0:
		h.programs = []*program{modelProgram(12, h.Int())}
	case 1:
		h.edit(editOwn)
		o.Pause = h.IntN(2) == 0
	case 2, 3:
		h.edit(editShared)
	case 4:
		h.importBackup()
		o.Restore = true
	case 5:
		h.addLaptop()
	case 6:
		if h.IntN(2) == 0 {
			h.addLaptop()
		}
		h.edit(dropLaptops)
	case 7:
		for range 3 {
			h.replicas[h.IntN(len(h.replicas))].process = nil
		}
	case 8:
		h.colleagueDeploys()
	case 9:
		name := fmt.Sprint("replica-", h.IntN(len(h.replicas)))
		h.dir = &modelDir{h.home.file, map[string]*modelKey{name: h.keys[name]}, []byte("{}"), name}
	case 10, 11:
		for _, r := range h.replicas[h.IntN(len(h.replicas)):] {
			r.moveData()
		}
		h.edit([]func(*config.Cluster){editOwn, editShared}[h.IntN(2)])
	}
	h.underFaults(o)
	h.dir = h.home
}

// colleagueDeploys outdates the directory from a copy of it, by an edit or by a rollback.
func (h history) colleagueDeploys() {
	theirs := &modelDir{file: h.dir.file.edited(editOwn)}
	if h.IntN(2) == 0 {
		theirs.file = h.dir.file
		h.edit(editOwn)
		h.obey(Options{Skip: []string{"desk"}})
	}
	theirs.notes = h.dir.notes
	h.dir = theirs
	h.obey(Options{})
	h.dir = h.home
	if err := h.deploy(Options{}); err == nil || !strings.Contains(err.Error(), outdatedAdvice) {
		h.failf("rule 4: the colleague's change is not noticed")
	}
	h.dir.file = theirs.file
	h.dir.notes = theirs.notes
}

// colleagueEdits deploys an edit from a copy of the directory.
func (w *model) colleagueEdits(edit func(*config.Cluster)) {
	w.dir = &modelDir{file: w.home.file.edited(edit), notes: w.home.notes}
	w.obey(Options{})
	w.dir = w.home
}

// hazard is a situation in which some guards object.
type hazard struct {
	arrange  func()
	problems []string // a part of each guard's message
}

// newHazard returns a random one. A client that it adds gets this number.
func (h history) newHazard(id wire.ClientID) hazard {
	const changed = "did not come from here"
	lacks := fmt.Sprintf("lacks the clients [%d]", id)
	isOperator := h.IntN(2) == 0
	add := func(c *config.Cluster) {
		c.Clients = append(c.Clients, config.Client{ID: id, Name: fmt.Sprint("client", id), Operator: isOperator})
	}
	hazards := []hazard{
		{func() { h.edit(editShared) }, []string{"must stop together"}},
		{func() { h.colleagueEdits(editOwn) }, []string{changed}},
		{func() { h.colleagueEdits(add) }, []string{changed, lacks}},
		{func() {
			h.edit(add)
			h.obey(Options{})
			h.edit(func(c *config.Cluster) { c.Clients = c.Clients[:len(c.Clients)-1] })
		}, []string{lacks}},
	}
	return hazards[h.IntN(len(hazards))]
}

// keepAdvisedFlags is a script that gains each flag that a refusal advises, and loses none. A guard
// that has not advised its flag yet must still refuse.
func (h history) keepAdvisedFlags() {
	onNFS := h.IntN(2) == 0
	h.prepare = func(d *deployment) { d.dirOnNFS = onNFS }
	var script Options
	overridden := map[string]bool{}
	for i := range 3 {
		next := h.newHazard(wire.ClientID(200 + i))
		next.arrange()
		err := h.deploy(script)
		for _, problem := range next.problems {
			refused := isRefusal(err) && strings.Contains(err.Error(), problem)
			if !refused && !overridden[problem] {
				h.failf("rule 7: the flags of other guards have overridden %q", problem)
			}
			overridden[problem] = true
		}
		for tries := 0; err != nil; tries++ {
			if tries == 2 {
				h.failf("rule 4: the advice leads nowhere")
			}
			script.addFlagsIn(err.Error())
			h.removeAdvised(err.Error())
			err = h.deploy(script)
		}
	}
}

// underFaults deploys while hosts fail and runs are killed, and again once the hosts are repaired.
func (h history) underFaults(o Options) {
	faults := []hostFault{refusesLogins, hangs, readOnly, forgesFile, forgesEpoch, deniesRunning, pretends}
	events := map[int]func() error{} // by the number of the call
	span := 8 * len(h.hosts)
	for range h.IntN(3) {
		events[h.IntN(span)] = h.interrupt(h.IntN(2) == 0)
	}
	if h.IntN(3) == 0 {
		events[h.IntN(span)] = func() error {
			h.dirFault = []dirFault{dirIsFull, dirHangs, dirIsOnBfsd}[h.IntN(3)]
			fmt.Fprintln(&h.log, "! the directory", h.dirFault)
			return nil
		}
	}
	for _, id := range h.Perm(len(h.replicas))[:min(h.IntN(4), h.dir.file.F())] {
		events[h.IntN(1+h.IntN(span))] = func() error {
			h.unseen = true
			h.replicas[id].fault = faults[h.IntN(len(faults))]
			fmt.Fprintln(&h.log, "! the host of replica", id, h.replicas[id].fault)
			return nil
		}
	}
	calls := 0
	h.onCall = func(string, string) error {
		calls++
		if event := events[calls-1]; event != nil {
			h.events++
			return event()
		}
		return nil
	}
	h.obey(o)
	h.onCall = nil
	h.dirFault = ""
	if slices.ContainsFunc(h.replicas, func(r *modelHost) bool { return r.fault != "" }) {
		for _, r := range h.replicas {
			r.fault = ""
		}
		h.obey(o)
	}
}

// interrupt returns Ctrl-C during a call, which may take effect all the same.
func (w *model) interrupt(takesEffect bool) func() error {
	return func() error {
		fmt.Fprintln(&w.log, "! Ctrl-C, and the call takes effect:", takesEffect)
		w.kill()
		if takesEffect {
			return nil
		}
		return context.Canceled
	}
}

// addLaptop is bfsd gateway add.
func (w *model) addLaptop() {
	w.clients.Highest++
	id := w.clients.Highest
	w.clients.Added = append(w.clients.Added, id)
	w.edit(func(c *config.Cluster) {
		c.Clients = append(c.Clients, config.Client{ID: wire.ClientID(id), Name: fmt.Sprint("laptop", id)})
	})
}

func dropLaptops(c *config.Cluster) { c.Clients = c.Clients[:3] }

var advicePattern = regexp.MustCompile(`--skip (\S+)|gateway remove (\d+)|systemctl edit bfsd-replica@(\d)`)

// addFlagsIn sets each override that a message names.
func (o *Options) addFlagsIn(message string) {
	o.Pause = o.Pause || strings.Contains(message, "--pause")
	o.ReplaceConfig = o.ReplaceConfig || strings.Contains(message, "--replace-config")
}

// obey deploys from a current directory, and follows the advice until a run succeeds.
func (w *model) obey(o Options) {
	for range 12 {
		err := w.deploy(o)
		if w.advisesRestoring() {
			err = w.restoreQuorum()
		}
		if err == nil {
			return
		}
		said := err.Error()
		lacksLaptop := strings.Contains(said, "lacks the clients") && !strings.Contains(said, "150")
		if strings.Contains(said, outdatedAdvice) && !lacksLaptop {
			w.failf("rule 4: a current directory is called outdated")
		}
		if w.run.dirFailure != nil {
			w.dirFault = ""
		}
		o.addFlagsIn(said)
		for _, advice := range advicePattern.FindAllStringSubmatch(said, -1) {
			if host := w.hosts[advice[1]]; host != nil && host.fault != "" && !slices.Contains(o.Skip, advice[1]) {
				o.Skip = append(o.Skip, advice[1])
			}
			if host := w.hosts["replica-"+advice[3]]; host != nil {
				host.dropIn = true
			}
		}
		w.removeAdvised(said)
	}
	w.failf("rule 4: the advice leads nowhere")
}

// removeAdvised is each bfsd gateway remove that a message advises.
func (w *model) removeAdvised(message string) {
	for _, advice := range advicePattern.FindAllStringSubmatch(message, -1) {
		named := func(id uint32) bool { return fmt.Sprint(id) == advice[2] }
		w.clients.Added = slices.DeleteFunc(w.clients.Added, named)
		w.clients.Configured = slices.DeleteFunc(w.clients.Configured, named)
	}
}

const restoreAdvice = "Restore it with:\n  bfsd deploy --config cluster.toml"

func (w *model) advisesRestoring() bool { return strings.Contains(w.said, restoreAdvice) }

// restoreQuorum types the command that the last run has advised. Only a fault that the advice could
// not know excuses a failure. The result is an error, so that the caller repeats its own command.
func (w *model) restoreQuorum() error {
	_, line, _ := strings.Cut(w.said, restoreAdvice)
	line, _, _ = strings.Cut(line, "\n")
	var o Options
	o.addFlagsIn(line)
	o.Restore = strings.Contains(line, "--restore")
	for word := range strings.FieldsSeq(strings.NewReplacer("--skip ", "--skip=").Replace(line)) {
		if name, ok := strings.CutPrefix(word, "--skip="); ok {
			o.Skip = append(o.Skip, name)
		} else if !strings.HasPrefix(word, "--") {
			o.Members = append(o.Members, word)
		}
	}
	unknown := false
	for name, h := range w.hosts {
		unknown = unknown || (h.fault != "" && !slices.Contains(o.Skip, name))
	}
	events := w.events
	err := w.deploy(o)
	if !w.serves() && !unknown && w.events == events {
		w.failf("rule 5: the advised command does not restore the quorum")
	}
	return errors.Join(err, errors.New("the quorum was lost"))
}

// checkOutage runs at the end of each run, also of an interrupted one.
func (w *model) checkOutage(served bool) {
	neverDeployed := !served && w.changes == 0 && w.run.notes.Last == ""
	saysSo := strings.Contains(w.said, "the file system is unavailable") && strings.Contains(w.said, "estore it with:")
	if !w.serves() && !saysSo && !w.run.DryRun && !w.unseen && !neverDeployed {
		w.failf("rule 5: the run ends without a quorum, and does not say so")
	}
	if w.events == 0 { // the test has made the hosts fail in its own way
		return
	}
	for _, m := range w.run.members {
		blamed := strings.Contains(w.said, "faulty host") && m.failed && len(w.run.problems) == 0
		if blamed && w.hosts[m.name].fault == "" {
			w.failf("rule 6: %s is sound", m.name)
		}
	}
}

func (w *model) checkStep(served bool) {
	for name, key := range w.keys {
		h := w.hosts[name]
		inUse := h.process != nil && h.process.key == key
		if h.key != key && (inUse || w.home.keys[name] != key) {
			w.failf("rule 1: %s has lost its key", name)
		}
	}
	for key, h := range w.oldKeys {
		if h.key != key && !slices.Contains(h.keysAside, key) {
			w.failf("rule 1: the key of %s of an old cluster is lost", key.Principal)
		}
	}
	if w.home.keys["backup"] == nil {
		w.failf("rule 1: bfsd backup create has lost its key")
	}
	if served && !w.serves() && !w.run.Pause && !w.run.Restore {
		w.failf("rule 2: the cluster has lost its quorum")
	}
}

func (w *model) checkEnd(err error, served bool) {
	if w.run.DryRun || isRefusal(err) || (w.run.dirFailure != nil && w.changes == 0) {
		if w.changes > 0 {
			w.failf("rule 3: it has changed something")
		}
		return
	}
	if served && !w.serves() {
		w.failf("rule 2: the run leaves the cluster without a quorum")
	}
	for _, m := range w.run.members {
		h := w.hosts[m.name]
		if h.fault != "" {
			continue
		}
		if m.votes() && h.process == nil {
			w.failf("rule 2: %s is sound, and stays down", m.name)
		}
		wanted := h.process != nil && h.process.file == w.dir.file && h.process.program == w.programs[0] && h.process.key == w.keys[m.name]
		if err == nil && (!wanted || h.genesis || h.ownGenesis != "") {
			w.failf("rule 3: %s is not as the directory wants it", m.name)
		}
	}
	for _, id := range slices.Concat(w.clients.Configured, w.clients.Added) {
		if err == nil && !slices.ContainsFunc(w.dir.file.Clients, func(c config.Client) bool { return uint32(c.ID) == id }) {
			w.failf("rule 3: client %d is dropped, and its key still works", id)
		}
	}
}

func isRefusal(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "nothing was changed")
}
