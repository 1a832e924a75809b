package workload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
)

// programEnvironment keeps the user's and the system's settings from a program's work and output.
// Without HOME, Git reads no settings of the user.
var programEnvironment = []string{"LC_ALL=C", "GIT_CONFIG_NOSYSTEM=1", "GIT_DEFAULT_HASH=sha1"}

// findProgram fails if this machine lacks a program that a phase runs.
func findProgram(p Phase, program string) error {
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("the phase %s needs %s: install it, or choose others with --phases", p, program)
	}
	return nil
}

// runProgram runs one of this machine's programs in dir, and returns its output. input may be nil.
func runProgram(ctx context.Context, dir string, input io.Reader, program string, args ...string) (string, error) {
	var complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = programEnvironment
	cmd.Stdin = input
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, &complaints)
	}
	return string(out), nil
}
