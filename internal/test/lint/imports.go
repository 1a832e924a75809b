package lint

import (
	"fmt"
	"slices"
	"strings"
)

// importRule lists the packages of this module that those under From may import. May has path prefixes; imports under
// From itself are always allowed.
type importRule struct {
	From string
	May  []string
	Why  string
}

// importRules is the section "Packages" of ARCHITECTURE.md as a table. The first row whose From is a prefix of a package
// applies.
var importRules = []importRule{
	{"internal/tree", []string{"internal/buffer"}, "the tree knows no meaning of its pairs"},
	{"internal/msgpack", nil, "the encoding knows neither messages nor operations"},
	{"internal/buffer", nil, "buffers know nothing of what is in them"},
	{"internal/resolve", nil, "look-ups know nothing of what is spoken"},
	{"internal/fsop", []string{"internal/tree", "internal/msgpack"}, "operations know no state"},
	{"fsstate/internal/layout", withTree(), "the layout knows no table"},
	{"fsstate/internal/inodes", withTree(), "files know no other table"},
	{"fsstate/internal/member", withTree(), "members know no other table"},
	{"fsstate/internal/replay", withTree(), "cached answers know no other table"},
	{"fsstate/internal/export", withTree("inodes"), "exports know only files"},
	{"fsstate/internal/lock", withTree("inodes", "export"), "locks know only files and exports"},
	{"fsstate/internal/posix", tables("inodes"), "operations change files only through inodes"},
	{"fsstate/internal/restore", withTree("inodes"), "restores know only files"},
	{"fsstate/internal/diff", withTree("inodes"), "comparisons know only files"},
	{"fsstate/internal/fsck", withTree("inodes"), "the other tables check themselves"},
	{"fsstate/internal/history", withTree("inodes", "member"), "the history only looks at files and members"},
	{"fsstate/internal/admin", tables("history", "inodes", "posix", "restore", "export", "member"), "commands change the tree only through its owners"},
	{"fsstate", withTree(), "the file system knows neither NFS nor PBFT"},
	{"replica/wire", []string{"internal/msgpack", "internal/buffer"}, "messages know no behaviour"},
	{"replica/auth", []string{"replica/wire", "internal/terminal"}, "keys know messages, not the protocol"},
	{"replica/peers", nil, "the table knows no questions"},
	{"replica/pbft/internal/pacemaker", []string{"replica/wire"}, "the pacemaker knows no votes"},
	{"replica/pbft", []string{"replica/wire", "replica/auth", "replica/internal/invariant", "replica/internal/missing"}, "the core sees verified messages and nothing else"},
	{"replica/config", []string{"replica/wire", "replica/auth", "internal/parse"}, "the configuration knows principals and keys"},
	{"replica/transport", []string{"replica/wire", "replica/auth", "replica/config", "internal/buffer", "internal/optional", "internal/resolve"}, "links know no message's meaning"},
	{"replica/store", []string{"replica/wire", "replica/auth/atomicfile", "internal/buffer", "internal/hole"}, "the log knows no protocol"},
	{"internal/epoch/follow", []string{"internal/epoch", "replica/wire", "replica/auth", "replica/config", "replica/transport", "internal/resolve"}, "following the chain needs no protocol"},
	{"internal/epoch", []string{"replica/wire", "replica/auth", "replica/config"}, "the rules of epochs know neither network nor service"},
	{"internal/optional", []string{"replica/wire"}, "interfaces know no implementation"},
	{"internal/lease", []string{"replica/wire"}, "the rules of leases know neither files nor PBFT"},
	{"internal/cache", []string{"fsstate", "internal/fsop", "internal/lease", "replica/client"}, "the cache knows neither NFS nor the replicas' side"},
	{"replica/sim", []string{"replica", "internal/defence", "internal/tree", "internal/epoch", "internal/lease", "internal/optional"}, "the simulator knows no file system"},
	{"replica", []string{"replica", "internal/buffer", "internal/tree", "internal/epoch", "internal/lease", "internal/optional", "internal/voted"}, "the protocol knows no file system"},
	{"internal/voted", []string{"replica/auth/atomicfile", "replica/observe", "replica/pbft", "replica/store", "replica/wire"}, "stores are examined without a service"},
	{"internal/audit", []string{"internal/fsop"}, "a search knows no replicas"},
	{"internal/sizing", []string{"replica/config", "internal/fsop", "internal/goruntime", "internal/listen", "internal/terminal"}, "sizes need no running cluster"},
	{"internal/server", []string{
		"fsstate", "nfs", "replica", "internal/callers", "internal/certs", "internal/clusterdir", "internal/epoch", "internal/exit", "internal/exports", "internal/fsclient", "internal/fsop", "internal/fsservice",
		"internal/groups", "internal/listen", "internal/metrics", "internal/resolve", "internal/sizing", "internal/snapshots", "internal/statuspage", "internal/terminal", "internal/verdict",
	}, "a server needs neither doctor nor the other commands"},
	{"internal/certs", []string{"nfs/rpc", "replica/auth", "internal/fsop", "internal/terminal"}, "certificates need no running cluster"},
	{"nfs/xdr", nil, "XDR knows no program"},
	{"nfs/rpc", []string{"nfs/xdr", "nfs/internal"}, "RPC knows no program"},
	{"nfs/nfs3", []string{"nfs/xdr"}, "RFC 1813's types know no backend"},
	{"nfs/mount", []string{"nfs/xdr", "nfs/nfs3"}, "RFC 1813's types know no backend"},
	{"nfs/rpcbind", []string{"nfs/xdr", "nfs/rpc"}, "finding ports knows no program"},
	{"nfs/nsm", []string{"nfs/xdr", "nfs/rpc"}, "news of restarts know no locks"},
	{"nfs/nfs4/internal/clients", []string{"nfs/rpc", "nfs/internal", "fsstate", "internal/fsop"}, "the state of clients knows no XDR"},
	{"nfs/gonfs", []string{"nfs", "fsstate", "internal/billyfs"}, "the front end knows no replicas"},
	{"nfs", []string{"nfs", "fsstate", "internal/ace", "internal/fsop"}, "the front end knows no replicas"},
	{"internal/billyfs", []string{"nfs", "internal/fsop"}, "paths and open files know no replicas"},
	{"internal/fsclient", []string{"fsstate", "internal/cache", "internal/epoch", "internal/fsop", "replica/client"}, "a client links no server"},
	{"internal/ace", []string{"internal/fsop"}, "lists know neither XDR nor files"},
	{"internal/put", []string{"nfs", "internal/ace", "internal/billyfs", "internal/exit", "internal/fsop", "internal/terminal"}, "a copy knows no replicas"},
	{"internal/connect", []string{
		"replica/auth", "replica/client", "replica/config", "replica/transport", "replica/wire", "internal/clusterdir", "internal/fsclient",
	}, "a client links no server"},
	{"files", []string{
		"replica/auth", "replica/promise", "replica/transport",
		"internal/billyfs", "internal/connect", "internal/fsclient", "internal/fsop",
	}, "a program needs no server or command"},
}

// tables returns some of the file system's packages, and those that all of them may import.
func tables(names ...string) []string {
	may := []string{"internal/fsop", "fsstate/internal/layout"}
	for _, name := range names {
		may = append(may, "fsstate/internal/"+name)
	}
	return may
}

func withTree(names ...string) []string { return append(tables(names...), "internal/tree") }

// checkImports reports every import of pkg (a path inside the module, such as "replica/pbft") that the rules forbid.
func checkImports(pkg string, imports []string) []string {
	i := slices.IndexFunc(importRules, func(r importRule) bool { return under(pkg, r.From) })
	if i < 0 {
		return nil
	}
	rule := importRules[i]
	var violations []string
	for _, imp := range imports {
		inside, ok := strings.CutPrefix(imp, "bfsd/")
		within := func(root string) bool { return under(inside, root) }
		if ok && !within(rule.From) && !slices.ContainsFunc(rule.May, within) {
			violations = append(violations, fmt.Sprintf("%s imports %s: %s", pkg, imp, rule.Why))
		}
	}
	return violations
}

func under(pkg, root string) bool { return pkg == root || strings.HasPrefix(pkg, root+"/") }
