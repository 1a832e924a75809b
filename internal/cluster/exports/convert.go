package exports

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// Convert translates a file of the format exports(5) into a policy that gives no address more
// rights. The notes say where the two differ.
func Convert(text string, lookup func(host string) ([]net.IPAddr, error)) (_ *config.ExportPolicy, notes []string, err error) {
	entries, err := parseEtc(text)
	if err != nil {
		return nil, nil, err
	}
	if len(entries) == 0 {
		return nil, nil, errors.New("it exports nothing; the files in /etc/exports.d may")
	}
	if most := fsop.ExportsMax * fsop.ExportListMax; len(entries) > most {
		return nil, nil, fmt.Errorf("it has %d clients, and a policy %d at most", len(entries), most)
	}
	c := conversion{lookup: lookup}
	if i := slices.IndexFunc(entries, func(e etcEntry) bool { return e.insecure }); i >= 0 {
		c.note(&entries[i], "no policy has the option insecure; if these hosts call from ports above 1023, give them a front end with --no-reserved-ports")
	}
	var paths []string
	byPath := map[string][]etcEntry{}
	for _, e := range entries {
		if byPath[e.path] == nil {
			paths = append(paths, e.path)
		}
		byPath[e.path] = append(byPath[e.path], e)
	}
	var p fsop.Policy
	for _, dir := range paths {
		p.Exports = append(p.Exports, c.directory(byPath[dir])...)
		c.noteOuterClients(byPath[dir], entries)
	}
	if _, err := fsop.CheckPolicy(&p); err != nil {
		return nil, nil, fmt.Errorf("no policy can hold it: %w", err)
	}
	const frontEnds = "The entries apply to all gateways and replicas, unless you add front_ends. A machine with its own gateway has the address 127.0.0.1 there."
	return Policy(new(config.Cluster), &p), append(c.notes, frontEnds), nil
}

type conversion struct {
	lookup func(string) ([]net.IPAddr, error)
	notes  []string
}

func (c *conversion) note(e *etcEntry, format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf("line %d, %s: %s", e.line, terminal.Quote(cmp.Or(e.client, "*")), fmt.Sprintf(format, args...)))
}

// noteOuterClients names the clients that lose a nested export. Linux admits them if both
// directories are on one file system. The file does not tell that, so adding them could give more.
func (c *conversion) noteOuterClients(inner, all []etcEntry) {
	dir := inner[0].path
	for _, outer := range all {
		if !isInside(dir, outer.path) {
			continue
		}
		keepsRights := func(e etcEntry) bool { return e.client == outer.client && givesNoMore(outer.rights(), e.rights()) }
		if !slices.ContainsFunc(inner, keepsRights) {
			c.note(&outer, "its rights end at %s of line %d; if it used that directory through %s, add an entry there", terminal.Quote(dir), inner[0].line, terminal.Quote(outer.path))
		}
	}
}

// omission is an entry that the policy lacks. Its machines now match later entries, so these must
// give no more than it did.
type omission struct {
	*etcEntry
	networks []netip.Prefix // nil: any machine may be among them
}

// directory converts the entries of one path.
func (c *conversion) directory(entries []etcEntry) (out []fsop.Export) {
	slices.SortStableFunc(entries, func(a, b etcEntry) int { return a.kind() - b.kind() })
	var omitted []omission
	for i := range entries {
		e := &entries[i]
		x := e.rights()
		networks, err := c.networks(e)
		if x == nil {
			err = fmt.Errorf("%s has no equivalent", terminal.Quote(cmp.Or(e.needs, "sec= without sys")))
		}
		if err == nil {
			err = c.limit(e, x, networks, omitted)
		}
		if err != nil {
			c.note(e, "left out: %v", err)
			omitted = append(omitted, omission{e, networks})
			continue
		}
		if e.isRoot && e.path != "/" {
			c.note(e, "fsid=0 has no equivalent; clients mount %s, not /", terminal.Quote(e.path))
		}
		for _, n := range networks {
			x.Machines = append(x.Machines, n.String())
		}
		out = appendMerged(out, x)
	}
	if out == nil { // without an entry, the export above it would apply
		return []fsop.Export{{Path: entries[0].path, FrontEnds: []fsop.FrontEnd{fsop.NoFrontEnd}}}
	}
	return out
}

// limit narrows an export to the rights of the omitted entries whose machines it may match.
func (c *conversion) limit(e *etcEntry, x *fsop.Export, networks []netip.Prefix, omitted []omission) error {
	for _, o := range omitted {
		shared := slices.ContainsFunc(networks, func(n netip.Prefix) bool { return slices.ContainsFunc(o.networks, n.Overlaps) })
		apart := networks != nil && o.networks != nil && !shared
		most := o.rights()
		if apart || givesNoMore(x, most) {
			continue
		}
		if most != nil {
			x.ReadOnly = x.ReadOnly || most.ReadOnly
			if x.Squash == fsop.SquashNone {
				x.Squash, x.AnonUID, x.AnonGID = most.Squash, most.AnonUID, most.AnonGID
			}
		}
		if !givesNoMore(x, most) {
			return fmt.Errorf("it could give more to %s of line %d", terminal.Quote(o.client), o.line)
		}
		c.note(e, "limited to the rights of %s of line %d, which it may include", terminal.Quote(o.client), o.line)
	}
	return nil
}

// appendMerged lets neighbours with equal rights share an entry, because a policy has few.
func appendMerged(out []fsop.Export, x *fsop.Export) []fsop.Export {
	if len(out) > 0 && x.Machines != nil {
		before := &out[len(out)-1]
		if sameRights(before, x) && len(before.Machines)+len(x.Machines) <= fsop.ExportListMax {
			before.Machines = append(before.Machines, x.Machines...)
			return out
		}
	}
	return append(out, *x)
}

// networks returns the addresses of a client; nil: all, or unknown ones.
func (c *conversion) networks(e *etcEntry) (networks []netip.Prefix, err error) {
	n, err := etcPrefix(e.client)
	switch kind := e.kind(); {
	case kind == etcAnybody:
		if e.client == "" {
			c.note(e, "no client is named, so every client host is allowed, as before; is there a space before a parenthesis?")
		}
		return nil, nil
	case kind > etcNetwork:
		return nil, errors.New("wildcards, netgroups and Kerberos have no equivalent; name addresses or networks")
	case err == nil:
		networks = append(networks, n)
	case kind == etcNetwork:
		return nil, err
	default:
		found, _ := c.lookup(e.client) // the error would repeat the name unquoted
		for _, a := range found {
			if n, err := config.Network(a.String()); err == nil {
				networks = append(networks, n)
			}
		}
		if networks == nil {
			return nil, errors.New("no address was found for this name")
		}
		// Debian gives a machine's own name the address 127.0.1.1. The server knows it by another.
		if slices.ContainsFunc(networks, onLoopback) && !localhost.MatchString(e.client) {
			return nil, errors.New("this name has a loopback address here; write the address by which the server knows it")
		}
		c.note(e, "replaced by its present addresses %v", networks)
	}
	if slices.ContainsFunc(networks, onLoopback) {
		return networks, errors.New("a loopback address would allow the machine of every gateway")
	}
	return networks, nil
}

var localhost = regexp.MustCompile(`(?i)^(ip6-)?(localhost|loopback)[46]?(\.|$)`)

func onLoopback(n netip.Prefix) bool { return n.Addr().IsLoopback() }

// etcPrefix is config.Network, but also takes a dotted mask, and bits beyond the mask.
func etcPrefix(text string) (netip.Prefix, error) {
	address, mask, _ := strings.Cut(text, "/")
	if ones, bits := net.IPMask(net.ParseIP(mask).To4()).Size(); bits > 0 && !strings.Contains(address, ":") {
		text = address + "/" + strconv.Itoa(ones)
	}
	if n, err := netip.ParsePrefix(text); err == nil {
		text = n.Masked().String()
	}
	return config.Network(text)
}
