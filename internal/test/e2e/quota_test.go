package e2e

import (
	"fmt"
	"strings"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
)

// limitFiles gives a user a quota of files through an administrator's commands, and lets the user reach it through a gateway.
func (c *cluster) limitFiles(addr string) {
	const uid, most = 1234, 3
	c.T.Helper()
	if out := c.bfsd("quota show"); !strings.Contains(out, "there are no quotas") {
		c.T.Errorf("quota show says: %s", out)
	}
	if out := c.bfsd(fmt.Sprint("quota set --user ", uid, " --max-files ", most)); !strings.Contains(out, "1234     0 bytes  default   0       3\n") {
		c.T.Errorf("quota set says: %s", out)
	}
	client, err := nfsclient.Dial(c.T.Context(), addr)
	kit.Must(c.T, err)
	defer client.Close()
	root, err := client.Mount(c.T.Context(), "/")
	kit.Must(c.T, err)
	open := uint32(0o777)
	shared, err := client.Mkdir(c.T.Context(), root, "shared", nfs3.Sattr{Mode: &open})
	kit.Must(c.T, err)
	made := 0
	for ; err == nil && made <= most; made++ {
		_, err = client.As(uid, uid).WriteFile(c.T.Context(), shared.Object, fmt.Sprint(made), []byte("of a user"), 0o644)
	}
	if status, _ := nfsclient.Status(err); status != nfs3.ErrDQuot || made != most+1 {
		c.T.Errorf("file %d of %d: %v", made, most, err)
	}
	if out := c.bfsd("quota show"); !strings.Contains(out, "1234 ") || !strings.Contains(out, "default   3       3\n") {
		c.T.Errorf("quota show says: %s", out)
	}
	c.bfsd("quota off")
}
