package groups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"bfsd/fsstate/fsop"
)

// LookUp returns all groups of a user, or nil and an error.
type LookUp func(ctx context.Context, uid uint32) ([]uint32, error)

// Machine returns the look-up of this machine. It runs id(1), because only the C library knows all
// sources in nsswitch.conf, such as LDAP and SSSD, and bfsd is linked without it.
func Machine() (LookUp, error) {
	id, err := exec.LookPath("id")
	if err != nil {
		return nil, fmt.Errorf("looking up groups needs the program id of coreutils: %w", err)
	}
	return func(ctx context.Context, uid uint32) ([]uint32, error) {
		cmd := exec.CommandContext(ctx, id, "-G", fmt.Sprintf("%+d", uid)) // without the sign it could be another user's name
		cmd.WaitDelay = time.Second
		out, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%w: %s", errors.Join(err, ctx.Err()), bytes.TrimSpace(exit.Stderr))
		}
		if err != nil {
			return nil, fmt.Errorf("running %v: %w", cmd, err)
		}
		return parse(string(out))
	}, nil
}

// parse reads the output of id -G. It takes no part of a list that is too long: the missing groups
// could be those that a file denies.
func parse(out string) ([]uint32, error) {
	fields := strings.Fields(out)
	if len(fields) == 0 || len(fields) > fsop.LookedUpMax {
		return nil, fmt.Errorf("id names %d groups; bfsd takes 1 to %d", len(fields), fsop.LookedUpMax)
	}
	gids := make([]uint32, len(fields))
	for i, field := range fields {
		gid, err := strconv.ParseUint(field, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("id names the group %q, which is no number", fsop.Clipped(field))
		}
		gids[i] = uint32(gid)
	}
	return gids, nil
}
