package deploy_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/transport"
)

// Each package contains everything that a working cluster needs.
func TestPackagesHoldAWorkingProgram(t *testing.T) {
	tier.Long(t)
	out := buildPackages(t)
	for _, tt := range []struct{ pattern, prefix, program, zshDir string }{
		{"*.deb", "usr", "/usr/bin/bfsd", "vendor-completions"},
		{"*.tar.gz", "local", "bfsd", "site-functions"}, // unpacked below /usr/local or /usr
	} {
		t.Run(tt.pattern, func(t *testing.T) {
			archive := onlyFile(t, out, tt.pattern)
			root := t.TempDir()
			if tt.prefix == "usr" {
				outputOf(t, "dpkg-deb", "--extract", archive, root)
			} else {
				kit.Must(t, os.Mkdir(root+"/local", 0o755))
				unpack := strings.ReplaceAll(guide(t, map[string]int{"tar": 1})["tar"][0], "/usr/", `"$2"/`)
				outputOf(t, "sh", "-ec", `cd "$1"; `+unpack, "sh", out, root)
			}
			prefix := onlyFile(t, root, tt.prefix)
			for _, file := range []string{
				"lib/systemd/system/bfsd-replica@.service", "share/man/man1/bfsd-up.1.gz", "share/doc/bfsd/examples/cluster.toml",
				"lib/systemd/system/bfsd-gateway.service.wants/bfsd-shutdown.service", "lib/systemd/system/bfsd-mirror.service",
				"share/bfsd/install", "share/bfsd/prometheus/prometheus.yml", "share/doc/bfsd/deploy/prometheus/alerts.yml", "share/doc/bfsd/deploy/grafana/bfsd.json",
			} {
				if _, err := os.Stat(filepath.Join(prefix, file)); err != nil {
					t.Error(err)
				}
			}
			for _, name := range []string{"replica@", "gateway", "mirror"} {
				unit := kit.Read(t, filepath.Join(prefix, "lib/systemd/system/bfsd-"+name+".service"))
				if !strings.Contains(unit, "\nExecStart="+tt.program+" ") {
					t.Errorf("this unit does not run %s:\n%s", tt.program, unit)
				}
			}
			checkLinks(t, strings.Fields(outputOf(t, "find", prefix, "-name", "*.md")))
			checkManual(t, prefix)
			checkInstalledCompletion(t, prefix, tt.zshDir)
			useCluster(t, filepath.Join(prefix, "bin/bfsd"))
		})
	}
}

// Otherwise apt would not upgrade to it. As text, 0.10 comes before 0.9.
func TestThePackageIsLaterThanThoseOfAllReleases(t *testing.T) {
	tier.Long(t)
	archive := onlyFile(t, buildPackages(t), "bfsd_"+transport.Release+"_*.deb")
	version := strings.TrimSpace(outputOf(t, "dpkg-deb", "--field", archive, "Version"))
	if version != transport.Release {
		t.Errorf("the package has version %s, want %s", version, transport.Release)
	}
	for _, earlier := range releases.Numbers() {
		if err := exec.CommandContext(t.Context(), "dpkg", "--compare-versions", version, "gt", earlier).Run(); err != nil {
			t.Errorf("dpkg does not take %s for later than %s: %v", version, earlier, err)
		}
	}
}

// checkManual compares the manual pages below prefix with the help of each command.
func checkManual(t *testing.T, prefix string) {
	t.Helper()
	program := filepath.Join(prefix, "bin/bfsd")
	commands := regexp.MustCompile(`(?m)^  ([a-z][a-z-]* )+[ (]`).FindAllString(outputOf(t, program, "--help"), -1)
	if len(commands) < 30 {
		t.Fatalf("found only the commands %q", commands)
	}
	// A subcommand's name leads to the page of audit, whose examples have a line each.
	if page := outputOf(t, "zcat", filepath.Join(prefix, "share/man/man1/bfsd-audit-log.1.gz")); !strings.Contains(page, "\n.br\nbfsd audit log ") {
		t.Errorf("the page bfsd-audit-log has no example of bfsd audit log on a line of its own:\n%s", page)
	}
	flags := regexp.MustCompile(`--[a-z][a-z-]+`)
	for _, command := range commands {
		words := strings.Fields(strings.TrimSuffix(command, "("))
		wanted := flags.FindAllString(outputOf(t, program, append(words, "--help")...), -1)
		for _, name := range []string{words[0], strings.Join(words, "-")} {
			page := strings.ReplaceAll(outputOf(t, "zcat", filepath.Join(prefix, "share/man/man1/bfsd-"+name+".1.gz")), `\-`, "-")
			for _, flag := range wanted {
				if !strings.Contains(page, flag) {
					t.Errorf("the page bfsd-%s lacks %s of %v", name, flag, words)
				}
			}
		}
	}
}

// outputOf returns what a program prints. It must succeed.
func outputOf(t *testing.T, program string, args ...string) string {
	t.Helper()
	return kit.Output(t, exec.CommandContext(t.Context(), program, args...))
}

// packages is the result of buildPackages, which TestMain removes.
var packages struct {
	sync.Mutex
	dir string
}

// buildPackages returns a directory with a Debian package and a tar archive. It builds them once.
func buildPackages(t *testing.T) string {
	t.Helper()
	for _, tool := range []string{"help2man", "dpkg-deb"} {
		prereq.Program(t, tool)
	}
	packages.Lock()
	defer packages.Unlock()
	if packages.dir != "" {
		return packages.dir
	}
	dir, err := os.MkdirTemp("", "bfsd-packages-") // it outlives this test
	kit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), deployDir+"package/build", testbin.Bfsd(t), dir)
	cmd.Env = append(os.Environ(), "DPKG_DEB_COMPRESSOR_TYPE=none") // xz would add seconds to each installation
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building the packages: %v\n%s", errors.Join(err, os.RemoveAll(dir)), out)
	}
	packages.dir = dir
	return dir
}

// onlyFile returns the path of the one file in a directory whose name matches a pattern.
func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s holds %d files %s (%v), want one", dir, len(found), pattern, err)
	}
	return found[0]
}

// useCluster runs bfsd up and creates a directory in its file system.
func useCluster(t *testing.T, program string) {
	t.Helper()
	s := harness.Local(t)
	addr := s.Addr(s.NFSPort())
	s.Launch(exec.Command(program, "up", "--dir", t.TempDir(), "--nfs", addr)).AwaitReady()
	root, c := harness.MountLibrary(t, addr)
	if _, err := c.Mkdir(t.Context(), root, "made", nfs3.Sattr{}); err != nil {
		t.Fatal(err)
	}
}
