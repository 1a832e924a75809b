package ace

import (
	"testing"

	"bfsd/fsstate/fsop"
)

// nfs4_setfacl -a D:fd:1003:RWX 2 DIR, on a directory of mode 755. No inherited entry names the
// owner, so owners of new files keep what the directory gives its owner, as with Linux's server.
func TestAnInheritedDenialAfterTheOwnerSparesOwnersOfNewFiles(t *testing.T) {
	shown := Show(fsop.ACLs{Access: fsop.ACL("").WithMode(0o755)}, true)
	denial := Entry{Type: Deny, Flags: inherit, Mask: needsOf(true).mask(7), Who: fsop.ACLUser, ID: 1003}
	lists, ok := Take(append([]Entry{shown[0], denial}, shown[1:]...), true)
	if owner := lists.Default.Mode() >> 6; !ok || owner != 7 {
		t.Errorf("new files give their owners %o, by the default list\n%v", owner, lists.Default)
	}
}
