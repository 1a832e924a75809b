package operator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/wire"
)

// seat is one client's connection to a file system without replicas.
type seat struct {
	fs *fsstate.FS
	id fsop.FrontEnd
}

func (s seat) Invoke(_ context.Context, op []byte, _ bool) ([]byte, error) {
	return s.fs.Execute(s.id, op, fsstate.Pages{}, fsop.Time(time.Now().UnixNano())), nil
}

func (seat) Close() {}

// council is a cluster with three operators.
type council struct {
	*testing.T

	fs            *fsstate.FS
	ann, bob, cat *Operator
}

func newCouncil(t *testing.T) *council {
	t.Helper()
	replicas := make([]config.Addresses, 4)
	for i := range replicas {
		replicas[i].Peer = fmt.Sprint("127.0.0.1:", 12051+i)
	}
	cluster, ids, err := config.Generate(config.Options{Replicas: replicas, Gateways: []string{"desk"}, Operators: []string{"ann", "bob", "cat"}, Durability: config.Memory})
	kit.Must(t, err)
	cfg := fsstate.Config{FeatureLevel: fsop.LevelNewest, AuditLog: true, Exports: []fsop.Export{{Path: "/", Machines: fsop.OwnHost()}}}
	fsservice.Configure(cluster, &cfg)
	c := &council{T: t, fs: fsstate.New(cfg)}
	for i := range fsop.FrontEnd(3) {
		_, _ = seat{c.fs, i}.Invoke(t.Context(), fsop.EncodeOp(&fsop.Op{Args: &fsop.VoteSettings{Configuration: fsservice.Configuration(cluster)}}), false)
	}
	operators := ids[len(ids)-3:]
	c.ann, c.bob, c.cat = c.open(cluster, operators[0]), c.open(cluster, operators[1]), c.open(cluster, operators[2])
	return c
}

func (c *council) open(cluster *config.Cluster, id auth.Identity) *Operator {
	path := filepath.Join(c.TempDir(), "cluster.toml")
	kit.Must(c.T, cluster.Save(path))
	o := &Operator{Cluster: inEpoch(cluster, cluster), client: seat{c.fs, fsop.FrontEnd(id.Principal.ID)}, ctx: c.Context()}
	o.options = Options{Config: path, Timeout: time.Minute, Tell: func(string) {}}
	o.self = epoch.Operator{ID: wire.ClientID(id.Principal.ID), Key: id.Key.Public()}
	var err error
	o.keys, err = cluster.Keyring(id)
	kit.Must(c.T, err)
	o.epochs, err = follow.Open(cluster, "")
	kit.Must(c.T, err)
	return o
}

func (c *council) requireTwo() error { return c.ann.Require(2, func() error { return nil }) }

func newGuardedCouncil(t *testing.T) *council {
	t.Helper()
	c := newCouncil(t)
	kit.Must(t, c.requireTwo())
	return c
}

// propose has ann propose a command.
func (c *council) propose(command func() error) *ProposalFile {
	c.Helper()
	c.ann.ProposeOnly()
	defer func() { c.ann.draft = nil }()
	if err := command(); !errors.Is(err, ErrProposed) {
		c.Fatalf("proposing: %v", err)
	}
	file, _ := c.ann.Proposal()
	return file
}

// approve has bob approve a proposal, and returns what he has read.
func (c *council) approve(file *ProposalFile) string {
	c.Helper()
	review, err := c.bob.Review(file)
	kit.Must(c.T, err)
	c.bob.Sign(file)
	kit.Must(c.T, c.bob.Submit(file))
	return strings.Join(review.Lines, "\n")
}

func (c *council) says(err error, want string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		c.Errorf("the error is %v, and does not say %q", err, want)
	}
}

func (c *council) ledger() *epoch.Ledger {
	l, err := c.ann.Ledger()
	kit.Must(c.T, err)
	return l
}

// plan is ann's command that plans a rotation of the keys, with an edit.
func (c *council) plan(edit func(*epoch.Change)) func() error {
	return func() error {
		plan, err := c.ann.Draft(c.ledger())
		kit.Must(c.T, err)
		edit(plan)
		return c.ann.Propose(c.ledger(), plan)
	}
}

func asDrafted(*epoch.Change) {}

func moveOne(plan *epoch.Change) { plan.Replicas[3].Peer = "127.0.0.9:1" }

func TestAPlanNeedsApprovalAndCarryingItOutDoesNot(t *testing.T) {
	c := newGuardedCouncil(t)
	needsApproval := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, ErrNeedsApproval) {
			t.Errorf("%s: %v", what, err)
		}
	}
	needsApproval("a plan", c.plan(asDrafted)())
	needsApproval("an endorsement", c.ann.endorse(&config.Client{ID: 200, Operator: true, Key: auth.GenerateKey().Public()}))
	c.approve(c.propose(c.plan(asDrafted)))
	kit.Must(t, c.cat.Propose(c.ledger(), nil))
	needsApproval("a plan that was dropped", c.plan(asDrafted)())
	c.approve(c.propose(c.plan(asDrafted)))
	needsApproval("another plan", c.plan(moveOne)())
	kit.Must(t, c.plan(asDrafted)())
	kit.Must(t, c.ann.Throttle(4))
	for i := range fsop.FrontEnd(4) {
		offer := &epoch.Offer{Version: c.ledger().Version, Key: auth.GenerateKey().Public()}
		kit.Must(t, fsclient.ApplyEpochs(t.Context(), seat{c.fs, i}, &epoch.Command{Offer: offer}))
	}
	change, err := c.ledger().Next()
	kit.Must(t, err)
	kit.Must(t, c.ann.SubmitChange(change))
	c.fs.EnterEpoch(1, 4)
	needsApproval("a throttle without a plan", c.ann.Throttle(1))
	kit.Must(t, c.ann.Throttle(0))
}

func TestNoPlanOfOneOperatorOutlastsTheRequirement(t *testing.T) {
	c := newCouncil(t)
	kit.Must(t, c.plan(moveOne)())
	c.says(c.requireTwo(), "bfsd member cancel")
	kit.Must(t, c.bob.Propose(c.ledger(), nil))
	kit.Must(t, c.requireTwo())
}

func TestAPlanThatLiesAboutThePresentIsNotShown(t *testing.T) {
	c := newGuardedCouncil(t)
	own := auth.GenerateKey().Public()
	for _, lie := range []func(*epoch.Change){
		func(plan *epoch.Change) { plan.From[3], plan.Replicas[3].Key = own, own },
		func(plan *epoch.Change) { plan.Replicas[3].KeyNumber = 9 },
		func(plan *epoch.Change) { plan.Operators = append(plan.Operators, epoch.Operator{ID: 200, Key: own}) },
	} {
		_, err := c.bob.Review(c.propose(c.plan(lie)))
		c.says(err, "outdated or forged")
	}
	if shown := c.approve(c.propose(c.plan(moveOne))); !strings.Contains(shown, "Replica 3 gets NEW addresses: peers 127.0.0.9:1") {
		t.Errorf("bob has read:\n%s", shown)
	}
}

func TestNoOperatorMakesTheKeyOfAnother(t *testing.T) {
	c := newGuardedCouncil(t)
	c.ann.ProposeOnly()
	_, _, err := c.ann.AddClient(config.Client{Name: "eve", Operator: true}, nil)
	c.says(err, "bfsd operator make-key")
	c.says(c.ann.ReplaceKey(&Replacement{Member: "bob"}), "bfsd key make")
}

func TestANewGatewayAndItsExportsAreOneProposal(t *testing.T) {
	c := newGuardedCouncil(t)
	add := func() error {
		_, _, err := c.ann.AddGranted(config.Client{Name: "laptop"}, nil, Grant{Dirs: []string{"/"}, ReadOnly: true})
		return err
	}
	shown := c.approve(c.propose(add))
	for _, want := range []string{"NEW:   /, read-only", "through the new laptop", "Add the gateway laptop"} {
		if !strings.Contains(shown, want) {
			t.Errorf("bob has not read %q:\n%s", want, shown)
		}
	}
	kit.Must(t, add())
	_, err := c.cat.RemoveClient("laptop")
	kit.Must(t, err)
}

func (c *council) proposeSnapshots(command fsop.SnapshotSetCommand) *ProposalFile {
	return c.propose(func() error {
		_, err := c.ann.ChangeSnapshots(func(now *fsop.GetSnapshotsResult, next *fsop.SnapshotSetCommand) error {
			*next = command
			next.Replaces = now.Version
			return nil
		})
		return err
	})
}

func TestARefusedProposalSaysWhy(t *testing.T) {
	c, other := newGuardedCouncil(t), newGuardedCouncil(t)
	refuses := func(by *Operator, file ProposalFile, want string) {
		t.Helper()
		_, err := by.Review(&file)
		c.says(err, want)
	}
	first, second := c.proposeSnapshots(fsop.SnapshotSetCommand{Create: "a"}), c.proposeSnapshots(fsop.SnapshotSetCommand{Create: "b"})
	refuses(other.bob, *first, "is for the cluster")
	refuses(other.bob, ProposalFile{other.bob.Cluster.ID, first.Proposal, first.Approvals}, "a signature is invalid")
	refuses(c.bob, ProposalFile{first.Cluster, second.Proposal, first.Approvals}, "the file was changed")
	c.approve(first)
	refuses(c.cat, *first, "has been executed before")
	refuses(c.bob, *second, "outdated: another command has changed the snapshots")

	gone := c.proposeSnapshots(fsop.SnapshotSetCommand{Delete: []string{"b"}})
	c.bob.Sign(gone)
	c.says(c.bob.Submit(gone), "a snapshot that it names is gone")
}

func TestNamesInAProposalStayText(t *testing.T) {
	c := newGuardedCouncil(t)
	review, err := c.bob.Review(c.proposeSnapshots(fsop.SnapshotSetCommand{Delete: []string{"x\x1b[2K\rTake\n\u202e"}}))
	kit.Must(t, err)
	if want := `Delete the snapshot $'x\x1b[2K\x0dTake\x0a\xe2\x80\xae' for good.`; len(review.Lines) != 1 || review.Lines[0] != want {
		t.Errorf("bob reads %q", review.Lines)
	}
}

func TestAProposalSaysWhichDirectoriesStopBeingWriteOnce(t *testing.T) {
	c := newGuardedCouncil(t)
	root := c.fs.Apply(&fsop.Op{Args: &fsop.Resolve{Path: "/"}}, 1).(*fsop.LookupResult).Object
	c.fs.Apply(&fsop.Op{Args: &fsop.Mkdir{Dir: root, Name: "a"}}, 1)
	archive, brief := fsop.Seal{Path: "/", After: fsop.Hour, Keep: 2557 * fsop.Day}, fsop.Seal{Path: "/a", After: fsop.Hour, Keep: 2 * fsop.Hour}
	for version, step := range []struct {
		seals []fsop.Seal
		want  string
	}{
		{[]fsop.Seal{archive}, "/ becomes write-once: files are sealed after 1h, and kept for 2557d."},
		{[]fsop.Seal{archive, brief}, "WARNING: /a gets other times: files are sealed after 1h, and kept for 2h."},
		{[]fsop.Seal{}, "WARNING: / stops being write-once"},
	} {
		shown := c.approve(c.propose(func() error {
			_, err := c.ann.sendPolicy("", &fsop.PolicyCommand{Replaces: uint64(version), Exports: []fsop.Export{{Path: "/"}, {Path: "/a"}}, Seals: &step.seals})
			return err
		}))
		if !strings.Contains(shown, step.want) {
			t.Errorf("bob has not read %q:\n%s", step.want, shown)
		}
	}
}

// The proposer signs whatever bytes it likes, so the replicas' check does not protect the reader.
func TestNoDamagedProposalPanics(t *testing.T) {
	c := newGuardedCouncil(t)
	policy := c.propose(func() error {
		_, _, err := c.ann.AddGranted(config.Client{Name: "laptop"}, nil, Grant{Dirs: []string{"/"}})
		return err
	})
	for at := range policy.Proposal {
		for _, b := range []byte{0x1b, 0xdd} { // an escape, and the start of a huge array
			file := &ProposalFile{Cluster: policy.Cluster, Proposal: slices.Clone(policy.Proposal)}
			file.Proposal[at] = b
			if _, _, err := fsop.DecodeProposal(file.Proposal); err != nil {
				continue
			}
			c.ann.Sign(file)
			review, err := c.bob.Review(file)
			if err == nil && strings.Contains(strings.Join(review.Lines, ""), "\x1b") {
				t.Errorf("with byte %d changed, bob reads %q", at, review.Lines)
			}
		}
	}
}

func TestOnlyAProposalIsReadOrReplaced(t *testing.T) {
	c, path := newGuardedCouncil(t), filepath.Join(t.TempDir(), "p")
	kit.Must(t, c.proposeSnapshots(fsop.SnapshotSetCommand{Create: "a"}).Write(path))
	good := kit.Read(t, path)
	kit.Write(t, path, "\ufeff"+strings.ReplaceAll(good, "\n", "\r\n"), 0o600)
	kit.Must(t, CheckProposalPath(path))
	for _, bad := range []string{"", "{}", "null", good[:len(good)/2], good + good, strings.Repeat(" ", proposalFileMax) + good, strings.Replace(good, `"proposal": "`, `"proposal": "AAAA`, 1)} {
		kit.Write(t, path, bad, 0o600)
		_, err := ReadProposal(path)
		c.says(err, "is no valid proposal")
		c.says(CheckProposalPath(path), "choose another name")
	}
}

func TestARefusedRestoreNamesTheSealAsItsCause(t *testing.T) {
	c := newGuardedCouncil(t)
	c.approve(c.proposeSnapshots(fsop.SnapshotSetCommand{Create: "a"}))
	c.approve(c.propose(func() error {
		seals := []fsop.Seal{{Path: "/", After: fsop.Hour, Keep: fsop.Day}}
		_, err := c.ann.sendPolicy("", &fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/"}}, Seals: &seals})
		return err
	}))
	command := fsop.AppendValue(nil, &fsop.SnapshotCommand{Replaces: 1, Restore: &fsop.RestoreCommand{Snapshot: "a", Path: "/", Undo: "undo"}})
	restore := c.propose(func() error {
		_, err := invoke[*fsop.CommandSnapshotsResult](c.ann, &fsop.CommandSnapshots{Command: command, Signature: c.ann.sign(fsop.SnapshotCommandDomain, command)})
		return err
	})
	c.bob.Sign(restore)
	c.says(c.bob.Submit(restore), "it would change a write-once directory")
}
