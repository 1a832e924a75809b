package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// A cross-build takes minutes. This go of an x86-64 machine builds a file with the processor's name.
const goStandIn = `#!/bin/bash
GOOS=linux GOARCH=${GOARCH:-amd64} GOHOSTOS=linux GOHOSTARCH=amd64
case $1 in
env) echo "${!2}" ;;
build) out=${*: -2:1}; mkdir -p "${out%/*}"; echo $GOARCH >"$out" ;;
version) printf '\tbuild\t%s\n' GOOS=linux "GOARCH=$(cat "$3")" ;;
esac
`

func TestAForeignBuildKeepsTheProgramOfThisMachine(t *testing.T) {
	tree := t.TempDir()
	kit.Write(t, tree+"/tools/go", goStandIn, 0o755)
	copyMakefiles(t, tree)
	kit.Write(t, tree+"/deploy/package/platform", kit.Read(t, deployDir+"package/platform"), 0o755)
	kit.Write(t, tree+"/deploy/package/build", "#!/bin/sh\ngrep arm64 $1 && grep amd64 $3\n", 0o755)
	kit.Write(t, tree+"/deploy/container/image", "#!/bin/sh\ngrep arm64 $1\n", 0o755)
	_, copied, _ := strings.Cut(kit.Read(t, deployDir+"container/Dockerfile"), "\nCOPY ")
	copied = strings.ReplaceAll(strings.Fields(copied)[1], "*", "") // it overwrites the first source

	for _, step := range []struct{ args, program, docker string }{
		{"release GOARCH=arm64", "arm64", "arm64"}, // there is no program to keep yet
		{"package image GOARCH=arm64", "amd64", "arm64"},
		{"release", "amd64", "amd64"},
		{"release GOARCH=arm64", "amd64", "arm64"},
	} {
		cmd := exec.CommandContext(t.Context(), prereq.Program(t, "make"), strings.Fields(step.args)...)
		cmd.Dir = tree
		cmd.Env = []string{"PATH=" + tree + "/tools:" + os.Getenv("PATH")}
		kit.Output(t, cmd)
		for file, want := range map[string]string{"bin/release/bfsd": step.program, "bin/release/linux-arm64/bfsd": "arm64", copied: step.docker} {
			if got := kit.Read(t, filepath.Join(tree, file)); got != want+"\n" {
				t.Errorf("after make %s, %s is for %q, want %s", step.args, file, got, want)
			}
		}
	}
}
