package main

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
)

const (
	recordsEntry = "[[export]]\npath = '/site/records'\n"
	sealedEntry  = recordsEntry + "seal_after = '1s'\nkeep = '2557d'\n"
)

var (
	sealedPaths = []string{"/site/records/index", "/site/records/2026/contract"}
	sealFields  = regexp.MustCompile(`(?m)^ *(seal_after|keep) =.*\n`)
)

// archive is a cluster with sealed files, and the operators ann, bob and eve, of whom two must sign.
type archive struct {
	*machines

	t     *testing.T
	files *nfsclient.Client // of the honest gateway
	root  nfs3.FH
	bob   *client.Client
	want  map[string]any
}

func newArchive(t *testing.T) *archive {
	a := &archive{machines: deploy(t, "--operators", "ann,bob,eve", "--gateways", "gateway,stolen"), t: t}
	a.awaitSettled(0, 1, 2, 3)
	a.root, a.files = harness.MountLibrary(t, a.nfs)
	for _, dir := range []string{"/site", "/site/records", "/site/records/2026"} {
		_, err := a.files.Mkdir(t.Context(), a.lookUp(path.Dir(dir)).Object, path.Base(dir), nfs3.Sattr{})
		kit.Must(t, err)
	}
	for _, line := range []string{
		"snapshot create early", "gateway add spare", "tls enable spare files.example", "machine add kiosk --export /", "operator require 2",
	} {
		a.asAnn(line)
	}
	// If this proposal worked again, it would end the seals that come after it.
	a.approveExports("executed", a.asAnn("export-policy show")+sealedEntry)
	a.approveExports("executed", sealFields.ReplaceAllString(a.asAnn("export-policy show"), ""))
	a.approveExports("other", strings.Replace(a.asAnn("export-policy show"), recordsEntry, sealedEntry, 1))

	for _, name := range sealedPaths {
		_, err := a.files.WriteFile(t.Context(), a.lookUp(path.Dir(name)).Object, path.Base(name), []byte(name), 0o644)
		kit.Must(t, err)
	}
	sealed := time.Now().Add(time.Second)
	a.connectBob()
	a.want = a.look()
	harness.Await(t, "the time of the seals", func() bool { return time.Now().After(sealed) }, sealed.String)
	return a
}

func (a *archive) asAnn(line string) string { return a.as("operator-103", line) }

func (a *archive) as(operator, line string) string {
	a.t.Helper()
	flags := []string{"--config", filepath.Join(a.admin, "cluster.toml"), "--key", filepath.Join(a.admin, operator, "key")}
	return cliOK(a.t, append(strings.Fields(line), flags...)...)
}

func (a *archive) approveExports(proposal, policy string) {
	file, proposal := kit.Write(a.t, filepath.Join(a.admin, "policy.toml"), policy, 0o600), filepath.Join(a.admin, proposal)
	a.as("operator-105", fmt.Sprintf("export-policy set %s --force --propose %s", file, proposal))
	a.asAnn("approve --yes " + proposal)
}

func (a *archive) connectBob() {
	cluster, err := config.Load(filepath.Join(a.admin, "cluster.toml"))
	kit.Must(a.t, err)
	id, err := (keyFlags{}).read(filepath.Join(a.admin, "operator-104", "key"))
	kit.Must(a.t, err)
	keys, err := cluster.Keyring(id)
	kit.Must(a.t, err)
	a.bob, err = client.Dial(cluster, keys, client.DialOptions{})
	kit.Must(a.t, err)
	a.t.Cleanup(func() { a.bob.Close() })
}

func (a *archive) lookUp(name string) *nfs3.LookupRes {
	a.t.Helper()
	found, err := a.files.Walk(kit.Within(a.t, harness.Patience), a.root, name)
	if err != nil {
		a.t.Fatalf("%s has left its path: %v", name, err)
	}
	return found
}

func askBob[R fsop.Result](a *archive, args fsop.Args) R {
	r, err := a.bob.Invoke(kit.Within(a.t, harness.Patience), fsop.EncodeOp(&fsop.Op{Args: args}), true)
	kit.Must(a.t, err)
	result, err := fsop.DecodeResult(args.Kind(), r)
	kit.Must(a.t, err)
	return result.(R)
}

// look returns the sealed files, and all by which eve could end their seals.
func (a *archive) look() map[string]any {
	ledger, err := epoch.DecodeLedger(askBob[*fsop.GetLedgerResult](a, &fsop.GetLedger{}).Ledger)
	kit.Must(a.t, err)
	members := askBob[*fsop.GetSettingsResult](a, &fsop.GetSettings{}).Settings.Members
	seen := map[string]any{
		"seals":         askBob[*fsop.GetSealsResult](a, &fsop.GetSeals{}).Seals,
		"required":      askBob[*fsop.GetRequirementResult](a, &fsop.GetRequirement{}).Operators,
		"replaced keys": askBob[*fsop.GetKeysResult](a, &fsop.GetKeys{}).Keys,
		"operators":     slices.DeleteFunc(members, func(m fsop.Member) bool { return !m.Operator }),
		"plan":          ledger.Plan,
	}
	for _, name := range sealedPaths {
		file := a.lookUp(name)
		data, err := a.files.ReadFile(kit.Within(a.t, harness.Patience), file.Object)
		kit.Must(a.t, err)
		seen[name] = []any{file.Attr, string(data)}
	}
	return seen
}

func (a *archive) check() {
	if d := cmp.Diff(a.want, a.look()); d != "" {
		a.t.Fatalf("the last command has changed the archive (-before +now):\n%s", d)
	}
}
