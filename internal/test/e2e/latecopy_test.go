package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/base/child"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// The primary proposes small requests at once, so no sample shows that it is slow. The limits hold on
// an idle machine: a backup's own stalls do not count against the primary.
//
// Backups also tolerate three times their own answers' time. While cp saturates two cores, that is 50 ms
// on a fast host and over 150 ms on a slow one. So the shorter delay meets one write at a time.
func TestAPrimaryThatDelaysALargeCopyIsReplaced(t *testing.T) {
	tier.Hours(t)
	const most = 15 * time.Second
	for late, program := range map[string]string{
		"320ms": "cp /mnt/source copy",
		"150ms": "dd if=/mnt/source of=copy bs=1M oflag=direct status=none",
	} {
		t.Run(late, func(t *testing.T) {
			s, dir := harness.NewSite(t), t.TempDir()
			s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=0=slow-large:" + late}
			harness.StartUp(s, dir)
			guest := s.Guest()
			mnt := s.Mount(guest, harness.Port)
			harness.RunScript(t, guest, "head -c 64M /dev/urandom >/mnt/source; touch "+mnt+"/go")
			var copying errgroup.Group
			began := time.Now()
			copying.Go(func() error {
				script := fmt.Sprintf("cd %s; while [ -e go ]; do %s; done; cmp /mnt/source copy", mnt, program)
				_, err := guest.Output(t.Context(), kernelclient.Job{Args: []string{"sh", "-ec", script}})
				return err
			})
			harness.Await(t, "another primary", func() bool { return s.Status(dir).View > 0 }, func() string { return fmt.Sprintf("%+v", s.Status(dir)) })
			took := time.Since(began)
			harness.RunScript(t, guest, "rm "+mnt+"/go")
			harness.Must(t, copying.Wait())
			t.Logf("the primary is replaced after %v", took)
			if took > most {
				t.Errorf("want %v at most", most)
			}
			if status := s.Run("status", "--config", dir+"/cluster.toml"); !strings.Contains(status, "(term_over)") {
				t.Errorf("status does not give the reason:\n%s", status)
			}
		})
	}
}

// slowDown delays each sync of a process until the test ends.
func slowDown(t *testing.T, pid int, by time.Duration) {
	prereq.Program(t, "strace")
	inject := fmt.Sprintf("inject=fsync,fdatasync:delay_exit=%d", by.Microseconds())
	cmd := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", inject, "-p", fmt.Sprint(pid))
	tracer, err := child.Start("strace", cmd, nil)
	kit.Must(t, err)
	t.Cleanup(func() {
		kit.Must(t, tracer.Running())
		_ = tracer.Stop(time.Second) // the signal is its only end
	})
}

// Large writes wait for the primary all the time, but by no fault of it.
func TestASaturatingStreamEndsNoTerm(t *testing.T) {
	tier.Hours(t)
	for name, trouble := range map[string]func(t *testing.T, dir string){
		"healthy":      func(*testing.T, string) {},
		"slow disk":    func(t *testing.T, dir string) { slowDown(t, harness.ReadPid(t, dir, 2), 50*time.Millisecond) },
		"dead replica": func(t *testing.T, dir string) { harness.SignalReplica(t, dir, 2, syscall.SIGSTOP) },
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := harness.NewSite(t), t.TempDir()
			harness.StartUp(s, dir)
			guest := s.Guest()
			mnt := s.Mount(guest, harness.Port)
			harness.RunScript(t, guest, "head -c 64M /dev/urandom >/mnt/source")
			view, copies := s.Status(dir).View, 0
			trouble(t, dir)
			defer harness.SignalReplica(t, dir, 2, syscall.SIGCONT)
			for end := time.Now().Add(tier.Stretch(20*time.Second, 5*time.Minute)); time.Now().Before(end); copies += 4 {
				harness.RunScript(t, guest, "for i in 1 2 3 4; do cp /mnt/source "+mnt+"/$i; done")
			}
			ended := s.Status(dir).View - view
			t.Logf("%d MiB are written, and %d views end", 64*copies, ended)
			if ended != 0 {
				t.Error("want none")
			}
		})
	}
}
