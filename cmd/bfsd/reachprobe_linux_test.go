package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
)

// This file asks the front ends by NFS who can reach what, and compares that with the record.

const (
	firstUser  = 1001 // also the account that opens its own sockets
	secondUser = 1002
)

var (
	reachDirs  = []string{"/", "/homes", "/payroll"} // everybody may make files in each
	reachUsers = []uint32{0, firstUser, secondUser}  // each has a private file in each directory
)

// plantedDir has the handles of a directory. They are no secret, so refused hosts use them, too.
type plantedDir struct {
	dir, public nfs3.FH
	private     map[uint32]nfs3.FH
}

// plant finds the directories and their files through the first gateway, and makes those that are missing.
func (h *reachHistory) plant() {
	nc, err := h.dial(origin{address: serverAddress, reserved: true}, sharedNFS)
	kit.Must(h.t, err)
	c, ctx := nfsclient.New(nc).As(0, 0), h.t.Context()
	defer c.Close()
	root, err := c.Mount(ctx, "/")
	kit.Must(h.t, err)
	h.planted = map[string]plantedDir{}
	for _, path := range reachDirs {
		p := plantedDir{dir: root, private: map[uint32]nfs3.FH{}}
		if path != "/" {
			_, err = c.Mkdir(ctx, root, path[1:], nfs3.Sattr{})
			if status, _ := nfsclient.Status(err); status != nfs3.ErrExist {
				kit.Must(h.t, err)
			}
			p.dir, err = c.Mount(ctx, path)
			kit.Must(h.t, err)
		}
		_, err = c.SetAttr(ctx, p.dir, nfs3.Sattr{Mode: new(uint32(0o1777))}, nil)
		kit.Must(h.t, err)
		file := func(name string, mode, owner uint32) nfs3.FH {
			made, err := c.Create(ctx, p.dir, name, nfs3.Unchecked, nfs3.Sattr{Mode: &mode, UID: &owner})
			kit.Must(h.t, err)
			return made.Object
		}
		p.public = file("public", 0o644, 0)
		for _, user := range reachUsers {
			p.private[user] = file(fmt.Sprint("of-", user), 0o600, user)
		}
		h.planted[path] = p
	}
}

// visitor is a connection to a front end.
type visitor struct {
	way
	origin

	certificate *tls.Config
}

func (v visitor) String() string {
	port := "a reserved port"
	if !v.reserved {
		port = fmt.Sprint("a port of account ", v.account)
	}
	return fmt.Sprintf("%s (%s, %s) at %s", v.host, v.address, port, v.frontEnd)
}

func (h *reachHistory) visitors() (all []visitor) {
	hosts := map[string]string{"127.0.0.1": ownHost, serverAddress: ownHost, officeAddress: officeNetwork, labAddress: labNetwork, strangerAddress: strangerHost}
	for frontEnd := range h.nfs {
		add := func(host, address string, certificate *tls.Config) {
			w := way{frontEnd, host}
			all = append(all, visitor{w, origin{address, true, 0}, certificate}, visitor{w, origin{address, false, firstUser}, certificate})
		}
		for address, host := range hosts {
			add(host, address, nil)
		}
		for name, certificate := range h.certificates {
			if slices.Contains(h.withTLS, frontEnd) {
				add(name, strangerAddress, certificate)
			}
		}
	}
	return all
}

// outcome is what a user could do in a directory.
type outcome struct {
	mounts, reads bool
	readsPrivate  string // the owners
	writesAs      string // the owner of a new file
}

// expected is the outcome that the record promises.
func (h *reachHistory) expected(v visitor, dir string, user uint32) (o outcome) {
	t, admitted := h.named.in(dir)[v.way]
	if !admitted || (!v.reserved && v.host != ownHost) {
		return o
	}
	if !v.reserved {
		user = v.account
	}
	actor := t.actor(user)
	o.mounts, o.reads = true, true
	for _, owner := range reachUsers {
		if actor == 0 || actor == owner {
			o.readsPrivate += fmt.Sprint(owner, " ")
		}
	}
	if !t.readOnly {
		o.writesAs = fmt.Sprint(actor)
	}
	return o
}

// attempt tries everything in a directory. It fails on any other error than a refusal.
func (h *reachHistory) attempt(ctx context.Context, c *nfsclient.Client, dir string) (o outcome, failed error) {
	succeeds := func(_ any, err error) bool {
		if err != nil && !isRefusal(err) {
			failed = errors.Join(failed, err)
		}
		return err == nil
	}
	p := h.planted[dir]
	o.mounts = succeeds(c.Mount(ctx, dir))
	o.reads = succeeds(c.Read(ctx, p.public, 0, 1))
	for _, owner := range reachUsers {
		if o.reads && succeeds(c.Read(ctx, p.private[owner], 0, 1)) {
			o.readsPrivate += fmt.Sprint(owner, " ")
		}
	}
	made, err := c.Create(ctx, p.dir, fmt.Sprint("new-", h.files.Add(1)), nfs3.Guarded, nfs3.Sattr{})
	if succeeds(made, err) {
		o.writesAs = fmt.Sprint(made.Attr.UID)
	}
	return o, failed
}

func isRefusal(err error) bool {
	status, _ := nfsclient.Status(err)
	mounting, isMount := errors.AsType[*nfsclient.MountError](err)
	if isMount {
		status = nfs3.Status(mounting.Status)
	}
	_, isDenied := errors.AsType[*rpc.DeniedError](err)
	return isDenied || status == nfs3.ErrAcces || status == nfs3.ErrROFS
}

// visit returns the differences from the record.
func (h *reachHistory) visit(ctx context.Context, v visitor, users []uint32) (wrong []string) {
	nc, err := h.dial(v.origin, h.nfs[v.frontEnd])
	if err != nil {
		return []string{fmt.Sprintf("%v: %v", v, err)}
	}
	defer nc.Close()
	if v.certificate != nil {
		nc, err = rpc.StartTLS(ctx, nc, nfs3.Program, nfs3.Version, v.certificate)
	}
	if err != nil {
		return []string{fmt.Sprintf("%v: %v", v, err)}
	}
	c := nfsclient.New(nc)
	defer c.Close()
	if !v.reserved {
		users = []uint32{0, secondUser} // the account names others
	}
	for _, dir := range reachDirs {
		for _, user := range users {
			got, err := h.attempt(ctx, c.As(user, user), dir)
			want := h.expected(v, dir, user)
			if err != nil || got != want {
				wrong = append(wrong, fmt.Sprintf("%v, as user %d in %s: %+v (error: %v), but the commands named %+v", v, user, dir, got, err, want))
			}
		}
	}
	return wrong
}

// ask lets each visitor call as these users.
func (h *reachHistory) ask(visitors []visitor, users ...uint32) {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), harness.Patience)
	defer cancel()
	found := make([][]string, len(visitors))
	var calls sync.WaitGroup
	for i, v := range visitors {
		calls.Go(func() { found[i] = h.visit(ctx, v, users) })
	}
	calls.Wait()
	wrong := slices.Sorted(slices.Values(slices.Concat(found...)))
	if len(wrong) > 0 {
		h.failf("%d answers are wrong, such as:\n%s", len(wrong), strings.Join(wrong[:min(len(wrong), 12)], "\n"))
	}
}

// askMembers compares the gateways and operators that the replicas accept with those that commands have made.
func (h *reachHistory) askMembers() {
	h.t.Helper()
	_, list := h.exit("gateway", "list", "--config", h.config())
	for _, name := range slices.Sorted(maps.Keys(h.members)) {
		if slices.Contains(strings.Fields(list), name) != h.members[name] {
			h.failf("%s should be a member: %v. The replicas accept:\n%s", name, h.members[name], list)
		}
	}
}
