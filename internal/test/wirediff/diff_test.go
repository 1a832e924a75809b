package wirediff

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
)

func TestMain(m *testing.M) {
	kernelclient.Agent(nil)
	os.Exit(m.Run())
}

// judged maps replies that only bfsd gives, by procedure, field and value, to the reason why they are right.
var judged = map[string]string{
	"COMMIT status INVAL":     "not a regular file: as READ and WRITE, for which RFC 1813 has it",
	"COMMIT status OK":        "RFC 1813 §3.3.21 has no error for missing permission",
	"CREATE status EXIST":     "the existing object is not a regular file: §3.3.8 has no better error",
	"LINK status EXIST":       "like link(2) on Linux, which checks the name before the permission",
	"LINK status ISDIR":       "a directory cannot be linked whatever the name and the permission",
	"MKNOD status BADTYPE":    "checked first, because the call cannot succeed anywhere",
	"READ status INVAL":       "§3.3.6: \"incorrectly returned NFSERR_ISDIR\"",
	"RMDIR status EXIST":      "§3.3.13 on \"..\"",
	"RMDIR status INVAL":      "§3.3.13 on \".\"",
	"SETATTR status INVAL":    "the size of a directory: §3.3.2 has no ISDIR",
	"SETATTR status PERM":     "only the owner may set a single time to now (POSIX utimensat)",
	"SETATTR status NOT_SYNC": "§3.3.2: \"must return\"",
	"WRITE status INVAL":      "§3.3.7, like READ",
}

// answer holds the fields of a reply on which servers should agree.
type answer map[string]string

// TestAnswers sends the same calls to three servers. It fails where bfsd differs from both others without a reason in judged.
func TestAnswers(t *testing.T) {
	tier.Check(t)
	n := kerneltest.Network(t, missing)
	servers := []*server{startBfsd(t), startKnfsd(t, n), startGanesha(t, n)}
	t.Run("version 3", func(t *testing.T) { runSequences(t, servers, 0, judged, (*sequence).run) })
	t.Run("version 4.2", func(t *testing.T) {
		for _, srv := range servers {
			conn, err := srv.dial()
			if err != nil {
				t.Fatal(err)
			}
			srv.session = newSession(t, conn)
		}
		runSequences(t, servers, sequences(t), judged42, (*sequence).run42)
	})
}

// sequences is how many sequences of calls each version gets.
func sequences(t *testing.T) int { return tier.Size(t, tier.Stretch(40, 160)) }

// runSequences numbers its sequences from first on.
func runSequences(t *testing.T, servers []*server, first int, judged map[string]string, run func(*sequence, *rand.Rand, int) int) {
	r := rand.New(rand.NewPCG(tier.Seed(t, 1), 0))
	found := map[string][]string{}
	calls := 0
	for number := range sequences(t) {
		s := &sequence{t: t, servers: servers, judged: judged, found: found}
		for i, srv := range servers {
			s.handles = append(s.handles, make([]nfs3.FH, slots))
			s.handles[i][root] = srv.root
		}
		calls += run(s, r, first+number)
	}
	t.Logf("%d calls in %d sequences", calls, sequences(t))
	for _, what := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("%s, %d times, first:\n%s", what, len(found[what]), found[what][0])
	}
}

// sequence is a series of calls that build on each other, with their own objects.
type sequence struct {
	t         *testing.T
	servers   []*server
	handles   [][]nfs3.FH     // by server and slot
	handles42 [][slots]string // the same by version 4.2
	history   []string
	judged    map[string]string
	found     map[string][]string
}

// prepare sends calls that must succeed.
func (s *sequence) prepare(calls []call) {
	for _, c := range calls {
		s.history = append(s.history, c.String())
		for i, a := range s.send(&c) {
			if a["status"] != "OK" {
				s.t.Fatalf("%s: %v: %v", s.servers[i].name, c.proc, a)
			}
		}
	}
}

// length is the number of random calls in a sequence.
const length = 10

// run sends calls until the servers' states differ.
func (s *sequence) run(r *rand.Rand, number int) (calls int) {
	s.prepare(setup(r, number))
	for calls < length {
		c := someCall(r)
		calls++
		s.history = append(s.history, c.String())
		answers := s.send(c)
		s.compare(c.proc.String(), answers)
		changes := c.proc == nfs3.ProcSetAttr || c.proc >= nfs3.ProcWrite && c.proc <= nfs3.ProcLink
		if changes && !s.agree(c.proc.String(), answers) {
			break
		}
	}
	return calls
}

// agree reports whether a change had the same effect on all servers.
func (s *sequence) agree(after string, answers []answer) bool {
	for _, a := range answers {
		if (a["status"] == "OK") != (answers[0]["status"] == "OK") {
			return false
		}
	}
	same := true
	for i := top; i < gone; i++ {
		look := &call{proc: nfs3.ProcGetAttr, args: &nfs3.HandleArgs{Object: slot(i)}}
		if i == top || i == dir {
			look = &call{proc: nfs3.ProcReadDirPlus, args: &nfs3.ReadDirPlusArgs{Dir: slot(i), DirCount: 32768, MaxCount: 32768}}
		}
		answers := s.send(look)
		s.compare(fmt.Sprintf("%v after %v:", look.proc, after), answers)
		for _, a := range answers {
			same = same && maps.Equal(a, answers[0])
		}
	}
	return same
}

// send makes a call to every server.
func (s *sequence) send(c *call) []answer {
	answers := make([]answer, len(s.servers))
	for i, srv := range s.servers {
		args := reflect.New(reflect.TypeOf(c.args).Elem())
		args.Elem().Set(reflect.ValueOf(c.args).Elem())
		fill(args.Elem(), s.handles[i])
		res := nfs3.NewRes(c.proc)
		err := srv.c.As(c.by.uid, c.by.gid, c.by.gids...).Call(s.t.Context(), c.proc, args.Interface().(nfs3.Message), res)
		var accept *rpc.AcceptError
		if _, ok := nfsclient.Status(err); !ok && !errors.As(err, &accept) {
			s.t.Fatalf("%s: %v\n%s", srv.name, err, strings.Join(s.history, "\n"))
		}
		answers[i] = answer{"status": "none"}
		if accept == nil {
			answers[i].add("", reflect.ValueOf(res).Elem())
		}
		if made, ok := res.(*nfs3.CreateRes); ok && c.keep != 0 {
			s.handles[i][c.keep] = made.Object
		}
	}
	return answers
}

// fill replaces slot numbers by handles.
func fill(v reflect.Value, handles []nfs3.FH) {
	switch x := v.Interface().(type) {
	case nfs3.FH:
		if len(x) == 2 && x[0] == slotMark {
			v.Set(reflect.ValueOf(handles[x[1]]))
		}
	case nfs3.DirOpArgs:
		fill(v.Field(0), handles)
	default:
		if v.Kind() == reflect.Struct {
			for i := range v.NumField() {
				if f := v.Field(i); f.Type() == reflect.TypeFor[nfs3.FH]() || f.Type() == reflect.TypeFor[nfs3.DirOpArgs]() {
					fill(f, handles)
				}
			}
		}
	}
}

// add adds the fields of a result or of a part of it.
func (a answer) add(name string, v reflect.Value) {
	switch x := v.Interface().(type) {
	case nfs3.Status:
		a["status"] = strings.TrimPrefix(strings.TrimPrefix(x.String(), "NFS3ERR_"), "NFS3_")
	case nfs3.Fattr:
		a.attributes(name, &x)
	case *nfs3.Fattr:
		if x != nil {
			a.attributes(name, x)
		}
	case nfs3.Wcc:
		a.add(name, reflect.ValueOf(x.After))
	case nfs3.FH:
		a[name] = fmt.Sprint(len(x) > 0)
	case []nfs3.Entry:
		names := make([]string, len(x))
		for i, e := range x {
			names[i] = e.Name
		}
		slices.Sort(names)
		a[name] = fmt.Sprintf("%q", names)
	case nfs3.FSStatRes, nfs3.FSInfoRes, nfs3.PathConfRes: // figures differ between servers
		a.add("", v.FieldByName("Status"))
	case [8]byte, nfs3.StableHow: // verifiers and stability
	default:
		if v.Kind() != reflect.Struct {
			a[name] = fmt.Sprintf("%.100v", x)
			return
		}
		for i := range v.NumField() {
			a.add(v.Type().Field(i).Name, v.Field(i))
		}
	}
}

func (a answer) attributes(name string, x *nfs3.Fattr) {
	a[name+".type"] = fmt.Sprint(x.Type)
	a[name+".links"] = fmt.Sprint(x.Nlink)
	a[name+".owner"] = fmt.Sprintf("%d:%d", x.UID, x.GID)
	if x.Type != nfs3.TypeDir {
		a[name+".size"] = fmt.Sprint(x.Size)
	}
	if x.Type == nfs3.TypeBlock || x.Type == nfs3.TypeChar {
		a[name+".device"] = fmt.Sprint(x.Rdev)
	}
	if x.Type == nfs3.TypeSymlink {
		return // not every file system stores a symbolic link's other attributes
	}
	a[name+".mode"] = fmt.Sprintf("%o", x.Mode)
	a[name+".mtime"] = "now"
	if x.Mtime.Sec < 1_000_000_000 || x.Mtime.Sec >= 1<<31 { // set by a call
		a[name+".mtime"] = fmt.Sprint(x.Mtime)
	}
}

// compare records where the first server differs from all others. Additional attributes in its replies are allowed.
func (s *sequence) compare(what string, answers []answer) {
	ours, last := answers[0], answers[len(answers)-1]
	for _, field := range slices.Sorted(maps.Keys(answers[1])) {
		others := [2]string{answers[1][field], last[field]}
		if slices.Contains(others[:], ours[field]) || slices.Contains(others[:], "none") {
			continue
		}
		if field != "status" && (answers[1]["status"] != ours["status"] || last["status"] != ours["status"]) {
			continue
		}
		key := fmt.Sprintf("%s %s %s", what, field, ours[field])
		if s.judged[key] != "" || s.judged[key+", but "+others[0]] != "" {
			continue
		}
		key += fmt.Sprintf(", but %s from knfsd", others[0])
		if len(answers) > 2 {
			key += fmt.Sprintf(" and %s from ganesha", others[1])
		}
		s.found[key] = append(s.found[key], strings.Join(s.history, "\n"))
	}
}
