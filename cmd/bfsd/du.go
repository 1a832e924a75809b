package main

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/snapshots"
)

type duCmd struct {
	Path  string  `arg:"" optional:"" nonempty:"" placeholder:"PATH" help:"A directory, by its path in the cluster, such as /home (default: /)."`
	Depth *uint32 `placeholder:"N" help:"List so many levels of directories below PATH (1)."`
	By    string  `enum:"path,user" default:"path" placeholder:"WHAT" help:"Print a row for each path (default) or user."`
	Sort  string  `enum:"bytes,files" default:"bytes" placeholder:"WHAT" help:"Begin with the most bytes (default), or with the most files and directories."`
	JSON  bool    `name:"json" help:"Print the result as one JSON object."`
	operatorFlags
}

func (duCmd) Help() string {
	return `A directory's row includes everything below it. Removed files count where the newest snapshot has them. A hard-linked file counts once, and a hole not at all. The replicas scan all files, whatever the path, and change nothing.`
}

func (c duCmd) checkFlags() error {
	if c.By == "user" && c.Depth != nil {
		return errors.New("--by user sums all levels below the path: leave out --depth")
	}
	return nil
}

// usageRow has either a path or a user.
type usageRow struct {
	Path       string  `json:"path,omitempty"`
	PathBase64 []byte  `json:"path_base64,omitempty"` // as in changeJSON
	UID        *uint32 `json:"uid,omitempty"`
	Files      uint64  `json:"files"`
	Live       uint64  `json:"live_bytes"`
	Held       uint64  `json:"snapshot_bytes"`
}

// usageReport is the output of bfsd du --json.
type usageReport struct {
	Total usageRow   `json:"total"`
	Rows  []usageRow `json:"rows"`
}

func newUsageRow(dir string, uid *uint32, u fsop.Usage) usageRow {
	return usageRow{dir, unlessText(dir), uid, u.Files, u.Live, u.Held}
}

func (c duCmd) operate(p *process, o *operator.Operator) error { return c.show(p, o.Ask) }

func (c duCmd) show(p *process, with snapshots.Ask) error {
	if _, err := clusterPath(c.Path); err != nil { // du changes nothing, so it may guess the root
		p.tell("WARNING: " + err.Error())
	}
	top := path.Clean("/" + c.Path)
	report, err := c.measure(p, with, top)
	if errors.Is(err, snapshots.ErrNoDirectory) {
		return fmt.Errorf("%s: %w; for a file, give its directory. Paths begin at the cluster's root, not at a mount, and bfsd du lists the first level", terminal.Quote(top), err)
	}
	if err != nil {
		return err
	}
	slices.SortFunc(report.Rows, c.compare)
	if c.JSON {
		return p.printJSON(report)
	}
	table := terminal.NewTable(p.stdout, "files and dirs", "live", "only in snapshots", c.By)
	for _, row := range report.Rows {
		name := terminal.Quote(row.Path)
		if row.UID != nil {
			name = countText(uint64(*row.UID))
		}
		table.Row(row.Files, terminal.Size(row.Live), terminal.Size(row.Held), name)
	}
	return table.Flush()
}

func (c duCmd) measure(p *process, with snapshots.Ask, top string) (r usageReport, err error) {
	set, finish := p.progress("counting")
	defer finish()
	space, err := snapshots.Measure(with, set)
	if err != nil {
		return r, err
	}
	if c.By == "user" {
		users, err := space.ByUser(top)
		var total fsop.Usage
		for uid, u := range users {
			r.Rows = append(r.Rows, newUsageRow("", &uid, u))
			total = total.Plus(u)
		}
		r.Total = newUsageRow(top, nil, total)
		return r, err
	}
	paths, err := space.ByPath(top, uint(*cmp.Or(c.Depth, new(uint32(1)))))
	for dir, u := range paths {
		r.Rows = append(r.Rows, newUsageRow(dir, nil, u))
	}
	r.Total = newUsageRow(top, nil, paths[top])
	return r, err
}

func (c duCmd) compare(a, b usageRow) int {
	larger := cmp.Compare(b.Live+b.Held, a.Live+a.Held)
	if c.Sort == "files" {
		larger = cmp.Or(cmp.Compare(b.Files, a.Files), larger)
	}
	if a.UID != nil {
		return cmp.Or(larger, cmp.Compare(*a.UID, *b.UID))
	}
	return cmp.Or(larger, cmp.Compare(a.Path, b.Path))
}
