// Package users asks this machine about its users. It runs id(1), because only the C library knows all
// sources in nsswitch.conf, such as LDAP and SSSD, and bfsd is linked without it. Start at ID.
package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// ID returns what id prints of a user with an option, such as -u, -un or -G.
func ID(ctx context.Context, option, user string) (string, error) {
	cmd := exec.CommandContext(ctx, "id", option, "--", user)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", errors.Join(err, ctx.Err()), bytes.TrimSpace(exit.Stderr))
	}
	if err != nil {
		return "", fmt.Errorf("running %v: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// Number returns a user's number as ID takes it. Without the sign it could be another user's name.
func Number(uid uint32) string { return fmt.Sprintf("%+d", uid) }
