package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// outsider is a module outside the tree that follows docs/go.md.
type outsider struct {
	t         *testing.T
	tree, dir string
	env       []string
}

func newOutsider(t *testing.T) *outsider {
	tree, err := filepath.Abs("../../..")
	kit.Must(t, err)
	o := &outsider{t: t, tree: tree, dir: t.TempDir()}
	o.env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOSUMDB=off", "GOBIN="+o.dir, "TREE="+tree)
	kit.Write(t, filepath.Join(o.dir, "main.go"), o.block("package main"), 0o644)
	return o
}

// block returns the page's block of code that has a text.
func (o *outsider) block(with string) string {
	for i, part := range strings.Split(kit.Read(o.t, filepath.Join(o.tree, "docs/go.md")), "```") {
		if _, code, _ := strings.Cut(part, "\n"); i%2 == 1 && strings.Contains(code, with) {
			return code
		}
	}
	o.t.Fatalf("the page has no block with %q", with)
	return ""
}

func (o *outsider) prepare(cmd *exec.Cmd) *exec.Cmd {
	cmd.Dir, cmd.Env = o.dir, o.env
	return cmd
}

func (o *outsider) sh(script string) string {
	o.t.Helper()
	return kit.Output(o.t, o.prepare(exec.CommandContext(o.t.Context(), "sh", "-euc", script)))
}

// addKey gives the programs a key of the cluster in dir.
func (o *outsider) addKey(s *harness.Site, dir string) {
	config := filepath.Join(dir, "cluster.toml")
	s.Run(append(strings.Fields(o.block("gateway add"))[1:], "--config", config)...)
	keys, err := filepath.Glob(filepath.Join(dir, "gateway-*/key"))
	kit.Must(o.t, err)
	o.env = append(o.env, "BFSD_CONFIG="+config, "BFSD_KEY="+keys[len(keys)-1])
}

// lockingProgram writes a large file, and holds its lock until SIGTERM.
const lockingProgram = `package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"bfsd/files"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	c := must(files.Open(ctx, files.Options{Config: os.Getenv("BFSD_CONFIG"), Key: os.Getenv("BFSD_KEY")}))
	defer c.Close()
	f := must(c.Billy(ctx, files.User{}).Create("large"))
	must(0, f.Lock())
	must(f.Write(bytes.Repeat([]byte("abc"), 1<<20)))
	fmt.Println("ready")
	<-ctx.Done()
}
`

func TestGoProgramWritesBesideALiarAndAKernelMountReads(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s, dir, o := harness.NewSite(t), t.TempDir(), newOutsider(t)
	asProgram := strings.NewReplacer("package files_test", "package main", "func Example", "func main")
	if asProgram.Replace(kit.Read(t, filepath.Join(o.tree, "files/example_test.go"))) != o.block("package main") {
		t.Error("the page's program is not the package's Example")
	}
	// The build cache knows packages by their directory. The site has no way to a module proxy.
	o.sh(strings.Replace(o.block("=../bfsd"), "../bfsd", `"$TREE"`, 1) + "go list -mod=mod -deps .")

	s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=2=lie"}
	harness.StartUp(s, dir)
	o.addKey(s, dir)
	if out := kit.Output(t, o.prepare(s.Program(t.Context(), "sh", "-euc", o.block("go run")))); strings.TrimSpace(out) != "hello" {
		t.Errorf("the program printed %q", out)
	}
	g := s.Guest()
	mnt := s.Mount(g, harness.Port)
	if out := harness.RunScript(t, g, "cd "+mnt+"/notes; stat -c %a . hello.txt; cat hello.txt"); strings.TrimSpace(out) != "755\n644\nhello" {
		t.Errorf("the mount has %q", out)
	}
	awaitSuspicion(s, dir, 2)

	t.Run("a large file and its lock", func(t *testing.T) {
		tier.Long(t)
		kit.Write(t, filepath.Join(o.dir, "main.go"), lockingProgram, 0o644)
		kit.Output(t, o.prepare(exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", ".")))
		program := s.Launch(o.prepare(s.Program(t.Context(), filepath.Join(o.dir, "hello")))).AwaitReady()
		out := harness.RunScript(t, g, "cd "+mnt+"; sha256sum <large; flock -n -E 9 large true || echo $?")
		if want := fmt.Sprintf("%x  -\n9", sha256.Sum256([]byte(strings.Repeat("abc", 1<<20)))); strings.TrimSpace(out) != want {
			t.Errorf("the sum and flock's exit code are %q, want %q", out, want)
		}
		program.Stop()
		harness.RunScript(t, g, "flock -n "+mnt+"/large true")
	})
}

const goGit = "github.com/go-git/go-git/v5@v5.19.5"

// go-git is no dependency of ours, so its program has a module of its own. It repacks no symbolic
// links, on any file system.
func TestGoGitClonesCommitsAndRepacks(t *testing.T) {
	tier.Long(t)
	prereq.Program(t, "git")
	takeTurn(t)
	s, dir, o := harness.NewSite(t), t.TempDir(), newOutsider(t)
	o.sh(strings.Replace(o.block("=../bfsd"), "../bfsd", `"$TREE"`, 1) + "go build -mod=mod .")
	first, err := os.Stat(filepath.Join(o.dir, "hello"))
	kit.Must(t, err)
	if first.Size() >= 18e6 { // the whole server has three times as much
		t.Errorf("the page's first program has %d bytes", first.Size())
	}
	o.sh(`cp "$TREE/internal/test/e2e/testdata/gogit/main.go" .
go mod edit -require ` + goGit + `
go build -mod=mod -ldflags=-s .
git init -q origin; cd origin
commit() { git add .; git -c user.name=test -c user.email=test@example.com commit -qm "$1"; }
mkdir d; echo text >d/x; commit first
head -c 3000000 /dev/urandom >large; chmod +x large; commit second`)

	harness.StartUp(s, dir)
	o.addKey(s, dir)
	kit.Output(t, o.prepare(s.Program(t.Context(), "sh", "-euc", "umask 027; ./hello origin")))
	g := s.Guest()
	out := harness.RunScript(t, g, "cd "+s.Mount(g, harness.Port)+`/clone
git fsck --strict --no-progress; git status --short; git log --format=%s; stat -c %a .git; git count-objects; ls .git/objects/pack | wc -l`)
	if want := "third\nsecond\nfirst\n750\n0 objects, 0 kilobytes\n2"; strings.TrimSpace(out) != want {
		t.Errorf("git says on a mount:\n%s\nwant:\n%s", out, want)
	}
}

func TestGoGitAgreesWithALocalDirectoryWheneverContextsEnd(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s, dir, o := harness.NewSite(t), t.TempDir(), newOutsider(t)
	kit.Write(t, filepath.Join(o.dir, "main.go"), o.block("git.Open"), 0o644)
	o.sh(strings.Replace(o.block("=../bfsd"), "../bfsd", `"$TREE"`, 1) + `go mod edit -require ` + goGit + `
go build -mod=mod -ldflags=-s -o example .
cp "$TREE/internal/test/e2e/testdata/wiki/main.go" .
go build -mod=mod -ldflags=-s -o wiki .`)

	harness.StartUp(s, dir)
	o.addKey(s, dir)
	script := fmt.Sprintf("./example; ./example; ./wiki direct %d; ./wiki buffered %[1]d", tier.Seed(t, 1))
	out := kit.Output(t, o.prepare(s.Program(t.Context(), "sh", "-euc", script)))
	if commits := strings.Fields(out); len(commits) != 2 || commits[0] == commits[1] {
		t.Errorf("two runs of the page's program print %q", out)
	}
}

func TestGoInstallsBfsdFromADirectory(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	o := newOutsider(t)
	o.sh(strings.Replace(o.block("=../bfsd"), "../bfsd", `"$TREE"`, 1) + o.block("go install") + "./bfsd version")
}

// A module cache of its own keeps the made-up repository out of the user's. With -trimpath and
// the profile, the dependencies come from the release's build cache all the same.
func TestGoInstallsBfsdFromAGitURL(t *testing.T) {
	tier.Hours(t)
	takeTurn(t)
	o := newOutsider(t)
	o.env = append(o.env, "SCRATCH="+t.TempDir(), "GIT_ALLOW_PROTOCOL=file:https")
	o.sh(`export GIT_CONFIG_GLOBAL="$SCRATCH/gitconfig"
git config --global "url.file://$SCRATCH/.insteadOf" https://git.example.com/you/
git init -q --bare -b main "$SCRATCH/bfsd"
(
	cd "$TREE"
	export GIT_DIR="$SCRATCH/bfsd" GIT_WORK_TREE=.
	git add .
	git -c user.name=test -c user.email=test@example.com commit -qm test
)
export GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"
export GOMODCACHE="$SCRATCH/modules" GOFLAGS="-modcacherw -trimpath '-pgo=$TREE/cmd/bfsd/default.pgo'"
` + o.block("GOPRIVATE") + "go build -mod=mod .\n" + o.block("go install") + "./bfsd version")
}
