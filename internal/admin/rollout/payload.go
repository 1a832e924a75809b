package rollout

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"bfsd/deploy"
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
	note(d.loadWasInterrupted(m), "restored files")
	starts := m.runs() && m.host.has("enabled")
	note(found == nil && (!starts || m.host.get("stamp") != d.stamp(m)), "service")
	return found
}

func (d *deployment) differs(m *member) bool { return d.differences(m) != nil }

// unpack leaves nothing behind if the archive, whose last file is "whole", does not arrive whole.
const unpack = `umask 077; rm -rf "$1" && mkdir -p "$1" && tar -xmf - -C "$1" && test -e "$1/whole" || { rm -rf "$1"; exit 1; }`

// send copies a member's files to its host, where they wait for the step start.
func (d *machines) send(m *member) error {
	pack := func(w io.Writer) error { return d.pack(m, tar.NewWriter(w)) }
	return d.stream(m, pack, "sh", "-c", unpack, "sh", "/root/.bfsd-deploy/"+m.installedAs())
}

// stream runs a command on a member's host, and feeds it what write produces. A failure of this
// machine's files outranks the host's, which it has caused.
func (d *machines) stream(m *member, write func(io.Writer) error, command ...string) error {
	input, writer := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := write(writer)
		written <- err
		writer.CloseWithError(err)
	}()
	_, err := ssh(d.ctx, m.login, d.Timeout+stepSlack, input, command...)
	input.Close()
	writeErr := <-written
	if errors.As(writeErr, new(localError)) {
		return writeErr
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
	if m.role == roleGateway { // also a gateway whose key may make backups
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
	if err := add(w, "whole", 0, bytes.NewReader(nil)); err != nil {
		return err
	}
	return w.Close()
}

func add(w *tar.Writer, name string, size int64, content io.Reader) error {
	if err := w.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o700}); err != nil {
		return err
	}
	_, err := io.Copy(w, content)
	return err
}
