package nfs4_test

import (
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/fsstate/fsop"
)

// RFC 7862 §15.1.3.
func TestAWriteIntoAnAllocatedRangeFindsSpace(t *testing.T) {
	const part = 600 << 10
	c, reserved := start42(t)
	quota := &fsop.QuotaCommand{Users: []fsop.UserQuota{{UID: 1000, MaxBytes: 1 << 20}}}
	c.conn.(direct).invoke(&fsop.SetQuota{Command: fsop.EncodeQuotaCommand(quota)})
	c.do(okay, reserved, allocating(anonymous, 0, part))
	data := strings.Repeat("x", part)
	c.do(nfsv4.NFS4ERR_DQUOT, c.newFile("other"), write(anonymous, 0, data))
	c.do(okay, reserved, write(anonymous, 0, data))
}
