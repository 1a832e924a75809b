package e2e

import (
	"fmt"
	"strings"

	"bfsd/internal/nfsclient"
	"bfsd/nfs/nfs3"
)

// limitFiles gives a user a quota of files through an administrator's commands, and lets the user reach it through a gateway.
func (u *upgradeSite) limitFiles(addr string) {
	const uid, most = 1234, 3
	u.T.Helper()
	if out := u.bfsd("quota show"); !strings.Contains(out, "there are no quotas") {
		u.T.Errorf("quota show says: %s", out)
	}
	if out := u.bfsd(fmt.Sprint("quota set --user ", uid, " --files ", most)); !strings.Contains(out, "1234     0 bytes  default   0      3\n") {
		u.T.Errorf("quota set says: %s", out)
	}
	c, err := nfsclient.Dial(u.T.Context(), addr)
	if err != nil {
		u.T.Fatal(err)
	}
	defer c.Close()
	root, err := c.Mount(u.T.Context(), "/")
	if err != nil {
		u.T.Fatal(err)
	}
	open := uint32(0o777)
	shared, err := c.Mkdir(u.T.Context(), root, "shared", nfs3.Sattr{Mode: &open})
	if err != nil {
		u.T.Fatal(err)
	}
	made := 0
	for ; err == nil && made <= most; made++ {
		_, err = c.As(uid, uid).WriteFile(u.T.Context(), shared.Object, fmt.Sprint(made), []byte("of a user"), 0o644)
	}
	if status, _ := nfsclient.Status(err); status != nfs3.ErrDQuot || made != most+1 {
		u.T.Errorf("file %d of %d: %v", made, most, err)
	}
	if out := u.bfsd("quota show"); !strings.Contains(out, "1234 ") || !strings.Contains(out, "default   3      3\n") {
		u.T.Errorf("quota show says: %s", out)
	}
	u.bfsd("quota off")
}
