package main

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
	"bfsd/replica/wire"
)

type lockCmd struct {
	List lockListCmd `cmd:"" aliases:"show" help:"Print who holds locks, and who waits for them."`
}

type lockListCmd struct {
	Path string `arg:"" optional:"" nonempty:"" placeholder:"PATH" help:"Only in this file or tree, by its path in the cluster, such as /home/ann."`
	JSON bool   `name:"json" help:"Print the result as one JSON object."`
	operatorFlags
}

func (c lockListCmd) checkFlags() error {
	_, err := clusterPath(c.Path)
	return err
}

type lockJSON struct {
	State      string  `json:"state"`
	Mode       string  `json:"mode"`
	First      uint64  `json:"first"`
	Last       *uint64 `json:"last,omitempty"` // nil: to the end of the file
	Gateway    string  `json:"gateway,omitempty"`
	Machine    string  `json:"machine"`
	Path       string  `json:"path"`
	PathBase64 []byte  `json:"path_base64,omitempty"`
}

func (c lockListCmd) operate(p *process, o *operator.Operator) error {
	path, _ := clusterPath(c.Path)
	locks, err := audit.Locks(o.Ask, path)
	unknown, isUnknown := errors.AsType[*audit.UnknownPathError](err)
	if isUnknown { // scripts still get an empty list
		p.tell(fmt.Sprintf("cannot look for locks at that path: there is no %s; %s; %s", terminal.Quote(unknown.Name), pathAdvice, linkAdvice))
	} else if err != nil {
		return err
	}
	if _, err := o.Clients(); err != nil { // the names in cluster.toml may be outdated
		return err
	}
	machines, err := o.MachineNames()
	if err != nil {
		return err
	}
	list := make([]lockJSON, len(locks))
	for i, l := range locks {
		list[i] = describeLock(o, l, machines)
	}
	if c.JSON {
		return p.printJSON(map[string]any{"locks": list})
	}
	if len(list) == 0 && path != "" && !isUnknown {
		p.tell("no locks there; " + pathAdvice + "; " + linkAdvice)
	}
	table := terminal.NewTable(p.stdout, "state", "mode", "bytes", "gateway", "machine", "path")
	for _, l := range list {
		last := "end"
		if l.Last != nil {
			last = strconv.FormatUint(*l.Last, 10)
		}
		table.Row(l.State, l.Mode, fmt.Sprintf("%d-%s", l.First, last), terminal.Quote(cmp.Or(l.Gateway, "-")), terminal.Quote(cmp.Or(l.Machine, "-")), terminal.Quote(l.Path))
	}
	return table.Flush()
}

func describeLock(o *operator.Operator, l audit.Lock, machines map[string]string) lockJSON {
	d := lockJSON{State: "holds", Mode: "read", First: l.First, Machine: cmp.Or(machines[l.Machine], l.Machine), Path: l.Path, PathBase64: unlessText(l.Path)}
	switch {
	case l.Waits:
		d.State = "waits"
	case l.Lapsed:
		d.State = "expired"
	case l.IsCover():
		d.State = "covers"
	}
	if l.Exclusive {
		d.Mode = "write"
	}
	if l.Last < fsop.SizeMax {
		d.Last = &l.Last
	}
	if l.Front == fsop.NoFrontEnd { // by version 3 the table knows only a gateway on the client's own machine
		_, _ = fmt.Sscanf(l.Via, "gateway-%d", &l.Front)
	}
	if l.Front != fsop.NoFrontEnd {
		d.Gateway = o.Cluster.FrontEndName(wire.ClientID(l.Front))
	}
	return d
}
