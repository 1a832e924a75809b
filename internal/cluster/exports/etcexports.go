package exports

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// etcEntry is one client of one directory in a file of the format exports(5).
type etcEntry struct {
	line         int
	path, client string
	etcOptions
}

// etcFlags are the options that may differ between security flavors.
type etcFlags struct{ writable, trustRoot, squashAll bool }

// etcOptions follows exportfs. A flavor takes the flags that precede its first sec=, and then only
// those that follow a sec= with its name in the same list.
type etcOptions struct {
	flags, sys       etcFlags // the latest ones, and those of AUTH_SYS
	hasSec, hasSys   bool
	anonUID, anonGID uint32
	insecure, isRoot bool   // isRoot: fsid=0
	needs            string // an option without which the client gets no files
}

// harmless are the options that do not say who may use which files.
var harmless = strings.Fields(`sync async wdelay no_wdelay hide nohide crossmnt nocrossmnt subtree_check no_subtree_check
	secure_locks insecure_locks auth_nlm no_auth_nlm acl no_acl mountpoint mp nordirplus replicas pnfs no_pnfs security_label reexport`)

func (f *etcFlags) set(option string) (known bool) {
	switch option {
	case "ro", "rw":
		f.writable = option == "rw"
	case "root_squash", "no_root_squash":
		f.trustRoot = option == "no_root_squash"
	case "all_squash", "no_all_squash":
		f.squashAll = option == "all_squash"
	default:
		return false
	}
	return true
}

func (o *etcOptions) parse(list string) (err error) {
	forSys := false
	for option := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(option, "=")
		values := strings.Split(value, ":")
		if forSys {
			o.sys.set(option)
		}
		isFlag := o.flags.set(option)
		switch {
		case isFlag, option == "", slices.Contains(harmless, name):
		case name == "sec":
			o.hasSec, forSys = true, slices.Contains(values, "sys") || slices.Contains(values, "unix")
			if forSys && !o.hasSys {
				o.sys, o.hasSys = o.flags, true
			}
		case name == "anonuid":
			o.anonUID, err = anonymousID(value)
		case name == "anongid":
			o.anonGID, err = anonymousID(value)
		case option == "secure", option == "insecure":
			o.insecure = option == "insecure"
		case name == "fsid":
			o.isRoot = value == "0" || value == "root"
		case name == "xprtsec" && slices.Contains(values, "none"):
		case name == "xprtsec", name == "refer":
			o.needs = option
		default:
			err = fmt.Errorf("unknown option %s", terminal.Quote(fsop.Clipped(option)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func anonymousID(text string) (uint32, error) {
	id, err := strconv.ParseInt(text, 10, 33) // -2 is a traditional one
	if err != nil || uint32(id) == fsop.NoID {
		return 0, fmt.Errorf("%s is not the number of a user or group", terminal.Quote(fsop.Clipped(text)))
	}
	return uint32(id), nil
}

var (
	// etcToken is a continuation, the end of a line, a comment, a word, or a stray character.
	etcToken  = regexp.MustCompile(`\\\n|\n|#.*|(?:"[^"\n]*"|\\[^\s"]|[^\s"\\])+|\S`)
	etcOctal  = regexp.MustCompile(`\\[0-3][0-7][0-7]`)
	etcClient = regexp.MustCompile(`^([^()/][^()]*)?(?:\(([^()]*)\))?$`)
)

func unquote(word string) string {
	return etcOctal.ReplaceAllStringFunc(strings.ReplaceAll(word, `"`, ""), func(escape string) string {
		return string([]byte{(escape[1]-'0')<<6 | (escape[2]-'0')<<3 | (escape[3] - '0')})
	})
}

// parseEtc returns the entries of a file in its order. Like exportfs it stops at the first error.
func parseEtc(text string) (entries []etcEntry, err error) {
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n")
	if before, _, found := strings.Cut(strings.TrimRight(text, "\r"), "\r"); found {
		return nil, fmt.Errorf("line %d: a carriage return without a line feed", 1+strings.Count(before, "\n"))
	}
	defaults := etcEntry{line: 1}
	lacksClient := false // a line that ends so is for everybody
	for _, token := range etcToken.FindAllString(text+"\n\n", -1) {
		switch word := unquote(token); {
		case token[0] == '#':
		case token == "\\\n":
			defaults.line++
		case token == "\n":
			if lacksClient {
				entries = append(entries, defaults)
			}
			defaults, lacksClient = etcEntry{line: defaults.line + 1}, false
		case word == "", token == `\`:
			err = errors.New("a stray quote or backslash")
		case defaults.path == "":
			if !path.IsAbs(word) || !utf8.ValidString(word) {
				err = fmt.Errorf("%s is not an absolute path in UTF-8", terminal.Quote(fsop.Clipped(word)))
			}
			defaults.path, lacksClient = path.Clean(word), true
			defaults.anonUID, defaults.anonGID = config.Nobody, config.Nobody
		case word[0] == '-':
			lacksClient = true
			err = defaults.parse(word[1:])
		case !etcClient.MatchString(word):
			err = fmt.Errorf("%s is not a client with options, such as 10.0.0.0/8(rw,sync)", terminal.Quote(fsop.Clipped(word)))
		default:
			e, parts := defaults, etcClient.FindStringSubmatch(word)
			e.client, lacksClient = parts[1], false
			err = e.parse(parts[2])
			entries = append(entries, e)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", defaults.line, err)
		}
	}
	return entries, nil
}

// The kinds of clients, in the order in which they are matched.
const (
	etcHost = iota
	etcNetwork
	etcWildcard
	etcNetgroup
	etcAnybody
	etcKerberos
)

func (e *etcEntry) kind() int {
	switch {
	case cmp.Or(e.client, "*") == "*":
		return etcAnybody
	case strings.HasPrefix(e.client, "gss/"):
		return etcKerberos
	case e.client[0] == '@':
		return etcNetgroup
	case strings.ContainsAny(e.client, "*?["):
		return etcWildcard
	case strings.Contains(e.client, "/"):
		return etcNetwork
	}
	return etcHost
}

// rights returns what the client may do by AUTH_SYS without TLS; nil: nothing.
func (e *etcEntry) rights() *fsop.Export {
	if e.needs != "" || (e.hasSec && !e.hasSys) {
		return nil
	}
	flags := e.flags
	if e.hasSys {
		flags = e.sys
	}
	x := &fsop.Export{Path: e.path, ReadOnly: !flags.writable, Squash: fsop.SquashRoot, AnonUID: e.anonUID, AnonGID: e.anonGID}
	if flags.squashAll {
		x.Squash = fsop.SquashAll
	} else if flags.trustRoot {
		x.Squash = fsop.SquashNone
	}
	return x
}
