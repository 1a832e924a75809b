package rollout

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"bfsd/deploy"
	"bfsd/replica/config"
)

var embedded = sync.OnceValue(func() map[string][]byte {
	files := map[string][]byte{}
	names, _ := fs.Glob(deploy.Files, "*") // embedded files can always be read
	for _, name := range names {
		files[name], _ = deploy.Files.ReadFile(name)
	}
	return files
})

// shipped returns install and, unless the host has them from the package, the units.
func shipped(m *member) map[string][]byte {
	if m.host.has("packaged") {
		return map[string][]byte{"install": embedded()["install"]}
	}
	return maps.Clone(embedded())
}

// stamp identifies the files with which a service is to start. The host keeps it for each member,
// because the members of one machine share those files.
func (d *deployment) stamp(m *member) string {
	return digest(slices.Concat(d.text, shipped(m)[unitFiles[m.role]]))
}

var unitFiles = map[string]string{roleReplica: "bfsd-replica@.service", roleGateway: "bfsd-gateway.service", roleMirror: "bfsd-mirror.service"}

// changesProgram reports whether the member's next start runs another program than its last. That
// is unknown for a stopped member, whose program may have been replaced since.
func (m *member) changesProgram() bool {
	return (m.program != nil && m.program.digest != m.host.get("program")) || m.host.get("running") == "other"
}

// differences says why a member must be installed; nil if it is as the directory wants it.
func (d *deployment) differences(m *member) (found []string) {
	note := func(differs bool, what string) {
		if differs {
			found = append(found, what)
		}
	}
	note(m.changesProgram(), "program")
	note(m.host.fileDigest != digest(d.text), "cluster.toml")
	for _, name := range slices.Sorted(maps.Keys(m.secrets)) {
		note(m.host.get(name) != digest(m.secrets[name]), name)
	}
	note(m.role == roleGateway && !m.host.has("mounted"), "mount")
	starts := m.runs() && m.host.has("enabled")
	note(found == nil && (!starts || m.host.get("stamp") != d.stamp(m)), "service")
	return found
}

func (d *deployment) differs(m *member) bool { return d.differences(m) != nil }

func (d *deployment) genesisPath() string { return filepath.Join(d.dir, "genesis") }

// needsGenesis reports whether a replica must begin with the files of an imported backup.
func (d *deployment) needsGenesis(m *member) bool {
	if d.file.Genesis == nil || !m.votes() || d.file.Epoch.Number > 0 {
		return false
	}
	if d.foreignCluster(m) != "" {
		return true
	}
	canFetch := d.report.Verdict.Serves() && d.file.Durability != config.Memory
	return !m.host.has("store") && !m.host.has("genesis") && !canFetch
}

// unpack leaves nothing behind if the archive, whose last file is "whole", does not arrive whole.
const unpack = `umask 077; rm -rf "$1" && mkdir -p "$1" && tar -xmf - -C "$1" && test -e "$1/whole" || { rm -rf "$1"; exit 1; }`

// send copies a member's files to its host, where they wait for the step start.
func (d *machines) send(m *member) error {
	archive, writer := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := d.pack(m, tar.NewWriter(writer))
		packed <- err
		writer.CloseWithError(err)
	}()
	_, err := ssh(d.ctx, m.login, d.Timeout+stepSlack, archive, "sh", "-c", unpack, "sh", "/root/.bfsd-deploy/"+m.installedAs())
	archive.Close()
	if packErr := <-packed; errors.As(packErr, new(localError)) {
		return packErr
	}
	return err
}

// sendsProgram also holds for a host that must set another cluster's data aside with it.
func (d *deployment) sendsProgram(m *member) bool {
	return m.program != nil && (m.program.digest != m.host.get("program") || d.foreignCluster(m) != "")
}

func (d *machines) pack(m *member, w *tar.Writer) error {
	files := shipped(m)
	files["cluster.toml"] = d.text
	if d.sendsProgram(m) {
		files["bfsd"] = m.program.data
	}
	home := filepath.Base(m.home)
	if m.role == roleGateway { // also a first release's only gateway, which may make backups
		home = "gateway-own"
	}
	for name, data := range m.secrets {
		files[home+"/"+name] = data
	}
	for name, data := range files {
		if err := add(w, name, int64(len(data)), bytes.NewReader(data)); err != nil {
			return err
		}
	}
	if d.needsGenesis(m) {
		if err := d.addFile(w, d.genesisPath()); err != nil {
			return err
		}
	}
	if err := add(w, "whole", 0, bytes.NewReader(nil)); err != nil {
		return err
	}
	return w.Close()
}

func (d *machines) addFile(w *tar.Writer, path string) error {
	var f *os.File
	var info fs.FileInfo
	err := AccessFiles(d.ctx, path, d.Timeout, func() (err error) {
		if info, err = os.Stat(path); err != nil {
			return err
		}
		f, err = os.Open(path)
		return err
	})
	if err != nil {
		return err
	}
	defer f.Close()
	return add(w, info.Name(), info.Size(), localFile{d, f})
}

func add(w *tar.Writer, name string, size int64, content io.Reader) error {
	if err := w.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o700}); err != nil {
		return err
	}
	_, err := io.Copy(w, content)
	return err
}
