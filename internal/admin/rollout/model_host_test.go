package rollout

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"bfsd/replica/config"
)

// modelFile is a cluster.toml. An edit makes a new one.
type modelFile struct {
	*config.Cluster
	text []byte
}

type modelKey struct {
	keyHeader
	text []byte
}

// modelFiles are the files that a host has installed or staged, or with which its process started.
type modelFiles struct {
	file    *modelFile
	program *program
	key     *modelKey
}

type hostFault string

const (
	refusesLogins hostFault = "refuses logins"
	hangs         hostFault = "hangs" // with its replica
	readOnly      hostFault = "has a read-only disk"
	forgesFile    hostFault = "shows a file with another operator"
	forgesEpoch   hostFault = "shows a later epoch with other settings"
	deniesRunning hostFault = "denies that its service runs"
	pretends      hostFault = "only pretends to take steps"
)

// modelHost is a machine with one member. TestTheModelAnswersLikeTheScripts keeps it true.
type modelHost struct {
	modelFiles
	stage, process *modelFiles
	genesis        bool   // beside cluster.toml
	ownGenesis     string // the name of the whole file in the data directory, or ""
	keysAside      []*modelKey
	stamp          string
	enabled, store bool

	// Its data is on another disk, which the edited unit or a drop-in names.
	moved, editedUnit, dropIn bool

	fetching bool // its replica does not catch up
	fault    hostFault
	amend    func(*facts) // adds what the model lacks; may be nil
}

func (h *modelHost) look(m *member) facts {
	now := time.Now()
	f := facts{said: make(map[string][]string, 24), asked: now, answered: now}
	f.set("system", "Linux")
	f.set("processor", "x86_64")
	f.set("clock", fmt.Sprint(now.UnixMilli()))
	f.set("stamp", h.stamp)
	for _, path := range []string{"/root", "/usr/local/bin", "/etc/bfsd", m.dataDir()} {
		f.set(path, "1 4096 99999 0 0")
	}
	tell := func(name string, holds bool) {
		if holds {
			f.set(name, "yes")
		}
	}
	tell("enabled", h.enabled)
	tell("store", h.store)
	tell("genesis", h.genesis)
	tell("own-genesis", h.ownGenesis != "")
	tell(h.ownGenesis, h.ownGenesis != "")
	tell("read-only", h.fault == readOnly)
	tell("mounted", m.role == roleGateway && h.enabled)
	tell("mirrored", m.role == roleMirror && h.process != nil)
	if h.file != nil {
		f.setFile(h.shownFile())
		f.set("program", h.program.digest)
		f.set("version", versionOf(h.program))
		if m.role == roleReplica {
			f.set("replica", m.name)
		}
	}
	if h.editedUnit {
		f.set("unit-of-"+m.name, base64.StdEncoding.EncodeToString([]byte(movedUnit())))
	}
	if h.dropIn {
		f.set("drop-ins-of-"+m.name, base64.StdEncoding.EncodeToString([]byte(movedDropIn)))
	}
	if h.moved && h.store {
		f.set("moved", "/big/"+m.name)
	}
	if h.key != nil {
		f.key = &h.key.keyHeader
		f.set("key", digest(h.key.text))
	}
	if h.process != nil && h.fault != deniesRunning {
		f.set("running", "installed")
	}
	if h.amend != nil {
		h.amend(&f)
	}
	return f
}

const movedDropIn = "[Service]\nExecStart=\nExecStart=/usr/local/bin/bfsd replica --dir /big/replica-%i\n"

func movedUnit() string {
	return strings.ReplaceAll(string(embedded()[unitFiles[roleReplica]]), "--dir /var/lib/bfsd/", "--dir /big/")
}

// moveData moves a replica's data, and names the new place in the unit itself.
func (h *modelHost) moveData() {
	h.moved = true
	h.editedUnit = true
}

func (f *facts) set(name string, values ...string) { f.said[name] = values }

func (f *facts) setFile(file *modelFile) {
	f.file = file.Cluster
	f.fileDigest = digest(file.text)
}

func (h *modelHost) shownFile() *modelFile {
	switch h.fault {
	case forgesFile:
		return h.file.edited(addStranger)
	case forgesEpoch:
		return h.file.edited(editShared).edited(func(c *config.Cluster) { c.Epoch.Number++ })
	default:
		return h.file
	}
}

func (h *modelHost) step(m *member, name string, args []string) (string, error) {
	switch {
	case h.fault == pretends:
	case name == "version":
		return versionOf(h.stage.program), nil
	case name == "stop":
		h.process = nil
	case name == "resume":
		h.boot()
	case h.fault == readOnly:
		return "", errors.New("read-only file system")
	case name == "set_aside":
		h.process = nil
		h.store = false
		h.genesis = false
		h.enabled = h.enabled && m.role == roleGateway
		h.keysAside = append(h.keysAside, h.key)
	case name == "start":
		h.install(m, args[0])
		if h.process == nil {
			h.stamp = ""
			return "", errors.New("it would begin empty")
		}
	case name == "expect_genesis":
		h.ownGenesis = ""
	case name == "accept_genesis":
		h.ownGenesis = args[0]
	case name == "drop_genesis":
		h.genesis = false
		h.ownGenesis = ""
	default:
		panic("the model has no step " + name)
	}
	return "", nil
}

func (h *modelHost) install(m *member, stamp string) {
	h.modelFiles = modelFiles{h.stage.file, cmp.Or(h.stage.program, h.program), cmp.Or(h.stage.key, h.key)}
	h.stage = nil
	h.editedUnit = false
	h.stamp = stamp
	h.enabled = true
	h.store = m.role != roleGateway
	h.boot()
}

func (h *modelHost) boot() {
	h.process = nil
	if !h.moved || h.editedUnit || h.dropIn {
		h.process = new(h.modelFiles)
	}
}

// modelProgram returns a script that answers like release 0.minor, as far as the scripts ask.
func modelProgram(minor, build int) *program {
	data := fmt.Appendf(nil, `#!/bin/sh
case $1 in
--version) echo 'bfsd 0.%d build %d' ;;
status) echo '0 yes 1 ' ;;
set-aside) mv "$3/store" "$3/store.old-1" ;;
esac
`, minor, build)
	return &program{data, digest(data), "linux/amd64", release{0, minor}}
}

func versionOf(p *program) string { return strings.Split(string(p.data), "'")[1] }

var filesMade atomic.Int64

// edited returns a changed copy. Its text is only a label, since encoding would take most of the time.
func (f *modelFile) edited(edit func(*config.Cluster)) *modelFile {
	c := *f.Cluster
	c.Clients = slices.Clone(c.Clients)
	c.Replicas = slices.Clone(c.Replicas)
	edit(&c)
	return &modelFile{&c, fmt.Append(nil, filesMade.Add(1))}
}

func editOwn(c *config.Cluster)    { c.Tunables.ViewChangeTimeoutMS++ }
func editShared(c *config.Cluster) { c.Tunables.BatchRequests++ }

func addStranger(c *config.Cluster) {
	c.Clients = append(c.Clients, config.Client{ID: 150, Name: "stranger", Operator: true})
}
