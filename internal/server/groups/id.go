package groups

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/users"
)

// LookUp returns all groups of a user, or nil and an error.
type LookUp func(ctx context.Context, uid uint32) ([]uint32, error)

// Machine returns the look-up of this machine.
func Machine() (LookUp, error) {
	if _, err := exec.LookPath("id"); err != nil {
		return nil, fmt.Errorf("looking up groups needs the program id of coreutils: %w", err)
	}
	return func(ctx context.Context, uid uint32) ([]uint32, error) {
		out, err := users.ID(ctx, "-G", users.Number(uid))
		if err != nil {
			return nil, err
		}
		return parse(out)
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
