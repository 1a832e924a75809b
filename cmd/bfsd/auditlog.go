package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/audit"
)

type logCmd struct {
	Path     string   `arg:"" optional:"" nonempty:"" placeholder:"PATH" help:"Only this file or tree, by its path in the cluster, such as /home/ann."`
	Since    string   `nonempty:"" placeholder:"TIME" help:"Only from this time on, such as 2h (ago), 14:30, yesterday or '2027-01-31 14:30 UTC'."`
	Until    string   `nonempty:"" placeholder:"TIME" help:"Only up to this time."`
	User     []string `sep:"none" nonempty:"" placeholder:"USER" help:"Only by this user: a number, or a name on this machine. Repeat it for several."`
	FrontEnd []string `sep:"none" nonempty:"" placeholder:"NAME" help:"Only through this gateway, or by this operator; replica-N for a replica's own NFS port. Repeat it for several."`
	Summary  bool     `help:"Count the changes of each gateway, client host and user, and name the newest snapshot before them. It may hold earlier damage."`
	JSON     bool     `name:"json" help:"Print one JSON object a line instead of a table."`
	followFlags
	operatorFlags
}

func (logCmd) Help() string {
	return `Needs the key of an operator or a backup. Paths are shown as they were at the time. If records are missing, the command says so first, on standard error. See docs/history.md.

  bfsd audit log /home/ann --since 2h
  bfsd audit log --summary --since 1d
  bfsd audit log --follow /projects/site --json

--follow begins with the next change, or at --since. In JSON, a line with "notice" instead of "change" says that it has started, or that changes may be missing.`
}

func (c logCmd) checkFlags() error {
	if _, _, err := c.query(); err != nil {
		return err
	}
	return c.checkFollow()
}

func (c logCmd) timeRange(now time.Time) (since, until time.Time, err error) {
	since, until = time.Unix(0, 0), time.Unix(0, math.MaxInt64)
	if c.Since != "" {
		since, _, err = parse.Moment(c.Since, now)
	}
	if err != nil || c.Until == "" {
		return since, until, err
	}
	until, err = parse.Until(c.Until, c.Since, now)
	if err == nil && c.Since != "" && until.Before(since) {
		err = fmt.Errorf("--until %s lies before --since %s", c.Until, c.Since)
	}
	return since, until, err
}

func (c logCmd) query() (q audit.Query, until time.Time, err error) {
	q.Path, err = clusterPath(c.Path)
	if err != nil {
		return q, until, err
	}
	since, until, err := c.timeRange(time.Now())
	if err != nil {
		return q, until, err
	}
	uids := make([]uint32, len(c.User))
	for i, user := range c.User {
		uids[i], err = userNumber(user, c.Timeout)
		if err != nil {
			return q, until, err
		}
	}
	q.Since, q.NoPaths = fsop.Time(max(since.UnixNano(), 0)), c.Summary
	q.Wants = func(e *audit.Entry) bool {
		_, byUser := e.Source.ID.FrontEnd()
		if (c.Summary && !byUser) || (len(uids) > 0 && (!byUser || !slices.Contains(uids, e.UID))) {
			return false
		}
		return int64(e.Time) <= until.UnixNano() && (len(c.FrontEnd) == 0 || slices.ContainsFunc(c.FrontEnd, namesGatewayOf(e)))
	}
	return q, until, nil
}

func sourceName(s fsop.AuditLogSource) string {
	number, _ := s.ID.FrontEnd()
	switch {
	case s.ID == fsop.SourceCommands:
		return "(commands)"
	case s.ID == fsop.SourceRestores:
		return "(restore)"
	case number < fsop.FirstGateway:
		return fmt.Sprint("replica-", number)
	case s.Name == "":
		return fmt.Sprint("#", number)
	}
	return s.Name
}

func gatewayOf(e *audit.Entry) string {
	if e.Change == fsop.Commanded {
		return cmp.Or(e.Name, "(replicas)")
	}
	return sourceName(e.Source)
}

func namesGatewayOf(e *audit.Entry) func(string) bool {
	signers := strings.Split(gatewayOf(e), fsop.SignerSeparator)
	return func(name string) bool {
		return name == gatewayOf(e) || name == sourceName(e.Source) || slices.Contains(signers, name)
	}
}

// author is who has made a change.
type author struct {
	Gateway string         `json:"gateway"`
	ID      *fsop.FrontEnd `json:"gateway_id,omitempty"`
	Removed bool           `json:"gateway_removed,omitempty"`
	Machine string         `json:"machine,omitempty"`
	User    *uint32        `json:"user,omitempty"`
}

func authorOf(e *audit.Entry, machines map[string]string) author {
	a := author{Gateway: gatewayOf(e), Removed: e.Source.Removed, Machine: cmp.Or(machines[e.Machine], e.Machine)}
	if number, is := e.Source.ID.FrontEnd(); is {
		a.ID, a.User = &number, new(e.UID)
	}
	return a
}

func (c logCmd) operate(p *process, o *operator.Operator) error {
	if c.Follow {
		return c.follow(p, o)
	}
	q, _, err := c.query() // it asks about the users again, which may fail now
	if err != nil {
		return err
	}
	machines, err := o.MachineNames()
	if err != nil {
		return err
	}
	rebuilds, err := audit.ReadRebuilds(o.Ask)
	if err != nil {
		return err
	}
	// A reader of only the first lines must not take a part of the history for all of it.
	q.Begin = func(head *fsop.GetAuditLogResult) { tellGaps(p, head, rebuilds, q.Since) }
	w, found, groups := bufio.NewWriterSize(p.stdout, 64<<10), 0, summary{}
	unseen, isLink := slices.Clone(c.FrontEnd), false
	head, err := audit.Search(o.Ask, q, func(e *audit.Entry) error {
		found++
		unseen = slices.DeleteFunc(unseen, namesGatewayOf(e))
		isLink = isLink || (e.Type == fsop.TypeSymlink && slices.Contains([]string{e.Name, e.ToName}, path.Base(q.Path)))
		if c.Summary {
			groups.count(e, machines)
			return nil
		}
		if found == 1 && !c.JSON {
			printLogHeadings(w)
		}
		return c.print(w, e, authorOf(e, machines), "")
	})
	unknown, isUnknown := errors.AsType[*audit.UnknownPathError](err)
	if isUnknown { // like a gap, it leaves the exit code alone
		err = nil
	}
	if err == nil && c.Summary && found > 0 {
		err = groups.print(w, o, &head.AuditLog, q.Since, c.JSON)
	}
	err = cmp.Or(err, w.Flush())
	if err != nil {
		return err
	}
	// A typing error must not look like an all-clear.
	saysNone := found == 0 && !c.JSON
	if isUnknown {
		p.tell(unknown.Error())
	} else if saysNone {
		p.tell("the audit log has no such change")
	}
	if isUnknown || isLink || (saysNone && c.Path != "") {
		p.tell(pathAdvice)
		p.tell(linkAdvice)
	}
	tellUnseen(p, head, unseen)
	return nil
}

const pathAdvice = "a path begins at the cluster's root, not at the mount point"

const linkAdvice = "the search follows no symbolic link, and expands no pattern"

func tellUnseen(p *process, head *fsop.GetAuditLogResult, gateways []string) {
	var names []string
	for _, s := range head.Sources {
		if name := terminal.Printable(sourceName(s)); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range gateways {
		p.tell(fmt.Sprintf("the audit log shows nothing for --front-end %s; it has records of %s", terminal.Quote(name), cmp.Or(strings.Join(names, ", "), "none")))
	}
}

// logLine has fixed widths, because a terminal.Table would hold back millions of rows.
const logLine = "%-24s  %-10s  %-15s  %-5s  %-11s  %s\n"

func printLogHeadings(w *bufio.Writer) {
	fmt.Fprintf(w, logLine, "TIME", "GATEWAY", "MACHINE", "USER", "CHANGE", "PATH")
}

// recordJSON has its paths as changeJSON does.
type recordJSON struct {
	Time time.Time `json:"time"`
	author
	Change     string `json:"change"`
	Command    string `json:"command,omitempty"`
	Type       string `json:"type,omitempty"`
	Inode      uint64 `json:"inode,omitempty"`
	Path       string `json:"path,omitempty"`
	To         string `json:"to,omitempty"`
	PathBase64 []byte `json:"path_base64,omitempty"`
	ToBase64   []byte `json:"to_base64,omitempty"`
	Uncertain  bool   `json:"path_uncertain,omitempty"`
	Merged     bool   `json:"merged,omitempty"`
	Cursor     string `json:"cursor,omitempty"`
}

func (c logCmd) print(w *bufio.Writer, e *audit.Entry, by author, cursor string) error {
	when, command, user, slash := time.Unix(0, int64(e.Time)), "", "-", ""
	if e.Change == fsop.Commanded {
		command = e.ToName
	}
	if c.JSON {
		return terminal.PrintJSON(w, recordJSON{when, by, e.Change.String(), command, typeWords[e.Type], e.Ino, e.Path, e.To, unlessText(e.Path), unlessText(e.To), e.Uncertain, e.Merged, cursor}, "")
	}
	if by.User != nil {
		user = strconv.FormatUint(uint64(e.UID), 10)
	}
	if e.Type == fsop.TypeDirectory && e.Path != "/" {
		slash = "/"
	}
	what := terminal.Printable(command)
	if e.Path+slash != "" {
		what += terminal.Quote(e.Path + slash)
	}
	if e.To != "" {
		what += " -> " + terminal.Quote(e.To+slash)
	}
	if e.Merged {
		what += " (again)"
	}
	if e.Uncertain {
		what += " (uncertain)"
	}
	_, err := fmt.Fprintf(w, logLine, terminal.Time(when), terminal.Printable(by.Gateway), terminal.Quote(cmp.Or(by.Machine, "-")), user, e.Change, what)
	return err
}
