package rollout

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

// program is a build of bfsd.
type program struct {
	data     []byte
	digest   string
	platform string  // such as linux/arm64
	release  release // nil if the program does not run on this machine
}

// loadPrograms returns the named programs, and then this one.
func loadPrograms(ctx context.Context, paths []string) (programs []*program, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for _, path := range append(slices.Clone(paths), self) {
		p, err := loadProgram(ctx, path)
		if err != nil {
			return nil, fmt.Errorf("reading the program %s: %w", path, err)
		}
		programs = append(programs, p)
	}
	return programs, nil
}

func loadProgram(ctx context.Context, path string) (*program, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.Read(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	if info.Path != "bfsd/cmd/bfsd" {
		return nil, fmt.Errorf("it is %s, and not bfsd", terminal.Quote(info.Path))
	}
	built := map[string]string{}
	for _, s := range info.Settings {
		built[s.Key] = s.Value
	}
	version, _ := exec.CommandContext(ctx, path, "--version").Output() // it may be for another processor
	return &program{data, digest(data), built["GOOS"] + "/" + built["GOARCH"], releaseIn(string(version))}, nil
}

// goarch translates the output of uname -m where Go has another name.
var goarch = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "loongarch64": "loong64"}

// release is a major and a minor number.
type release []int

// releaseIn reads the output of bfsd --version, and returns nil if that names no release.
func releaseIn(version string) release {
	version = strings.TrimSpace(version)
	switch { // the first releases tell no number
	case strings.HasSuffix(version, "protocol version 2"):
		return release{0, 1}
	case strings.HasSuffix(version, "protocol versions 2 to 4"):
		return release{0, 2}
	}
	r := release{0, 0}
	if _, err := fmt.Sscanf(version, "bfsd %d.%d", &r[0], &r[1]); err != nil {
		return nil
	}
	return r
}

// before is false if either release is unknown.
func (r release) before(other release) bool { return r != nil && slices.Compare(r, other) < 0 }

func (r release) String() string { return fmt.Sprintf("%d.%d", r[0], r[1]) }

// firstWithLevel has the release that brought each feature level. Earlier ones do not start at it.
var firstWithLevel = map[uint32]release{10: {0, 11}, 11: {0, 12}}

var (
	oldestDeployed       = firstWithLevel[uint32(fsop.LevelOldest)] // also the oldest that this release serves beside
	oldestLinked         = release{0, 10}
	firstWithoutOldLinks = release{0, 12} // to releases before oldestLinked
)
