package deploy_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// papers is a script that puts a word into each place where a file system keeps users' text.
func papers(dir, word string) string {
	return fmt.Sprintf(`mkdir -p %[1]s/papers/%[2]s-directory
cd %[1]s/papers
echo %[2]s-small >%[2]s-name
yes %[2]s-large | head -c 300000 >large
ln -s %[2]s-target link`, dir, word)
}

// The commands of docs/encryption.md keep clear text from all replicas, and gocryptfs behaves on
// two machines as the page says.
func TestEncryptedFilesStaySecretFromReplicas(t *testing.T) {
	tier.Long(t)
	page := guide(t, map[string]int{"vault_create": 1, "vault_open": 1, "vault_close": 1, "vault_lock": 1, "vault_snapshot": 1, "vault_restore": 1})
	open, shut, lock := page["vault_open"][0], page["vault_close"][0], page["vault_lock"][0]
	o := newOffice(t)
	a, b := o.workstation(100), o.workstation(101)
	a.types(page["vault_create"][0] + open + papers("~/clear", "confidential"))
	a.types(papers("/mnt/bfsd", "published"))
	const readPapers = "cd ~/clear/papers; cat confidential-name; yes confidential-large | head -c 300000 | cmp - large"
	b.types(open)
	b.sees("the other machine's files", readPapers, "confidential-small")

	checkLeaks(a)
	checkLocks(a, b)
	a.types(lock)
	b.types(lock)
	a.types(lock)
	b.sees("lines written in turns", "grep -cx 'one at a time' ~/clear/journal", "3")

	o.operate("bfsd snapshot create monday")
	a.types("test ! -e ~/clear/.snapshot\nrm -r ~/clear/papers\n" + page["vault_snapshot"][0])
	a.sees("files copied from a snapshot", readPapers, "confidential-small")
	a.types("rm -r ~/clear/papers\n" + shut)
	b.types(shut)
	if diff := o.operate("bfsd snapshot diff monday"); !strings.Contains(diff, "/vault/") || strings.Contains(diff, "papers") {
		t.Errorf("want only encrypted names:\n%s", diff)
	}
	o.operate(page["vault_restore"][0])
	a.types(open)
	a.sees("restored files", readPapers, "confidential-small")
	a.types(shut)

	o.operate("bfsd backup create --key backup-102/key --output backup.tar\nbfsd wait")
	o.stop()
	for _, place := range []string{"replica-0", "replica-1", "replica-2", "replica-3", "backup.tar"} {
		stored := bytesBelow(t, filepath.Join(o.dir, place))
		for _, secret := range []string{"confidential", vaultPassword} {
			if bytes.Contains(stored, []byte(secret)) {
				t.Errorf("%s contains %q", place, secret)
			}
		}
		for _, kind := range []string{"directory", "name", "small", "large", "target"} {
			if !bytes.Contains(stored, []byte("published-"+kind)) {
				t.Errorf("the search proves nothing: it misses the unencrypted published-%s in %s", kind, place)
			}
		}
	}
}

// checkLeaks tries what the page says can be seen and done without the password.
func checkLeaks(w workstation) {
	// Their modes tell the encrypted files apart.
	const find = "one=$(find /mnt/bfsd/vault -perm 604) two=$(find /mnt/bfsd/vault -perm 606)\n"
	w.types(`cd ~/clear; mkdir 1 2
head -c 5000 /dev/zero | tee 1/same >2/same
chmod 604 1/same; chmod 606 2/same; touch -d @1000000000 1/same`)
	w.sees("size, owner and time", find+`stat -c '%s %u %Y' "$one"`, fmt.Sprint(5000+18+2*32, officeUser, 1000000000))
	w.sees("equal files", find+`test "${one##*/}" != "${two##*/}"; cmp -s "$one" "$two" || echo differ`, "differ")
	w.sees("a replaced file", find+`echo other >~/clear/2/same; cp "$two" "$one"; cat ~/clear/1/same`, "other")
	w.sees("changed bytes", find+`printf 12345678 | dd of="$one" bs=8 seek=4 conv=notrunc status=none
cat ~/clear/1/same 2>&1 | grep -o 'Input/output error'`, "Input/output error")
}

// checkLocks tries locks inside and outside the encrypted directory.
func checkLocks(a, b workstation) {
	// This takes each kind of lock on a file of its own. With "hold", a child keeps them.
	const locks = `python3 -Sc '
import fcntl, os, signal, sys
done, tell = os.pipe()
if child := os.fork():
    os.close(tell)
    os.read(done, 1)
    print(child, file=open(sys.argv[1], "w"))
    sys.exit()
for dir in "clear", "/mnt/bfsd":
    for lock in fcntl.flock, fcntl.lockf:
        try:
            lock(os.open(dir + "/" + lock.__name__, os.O_RDWR | os.O_CREAT, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
            print("granted", end=" ", flush=True)
        except BlockingIOError:
            print("refused", end=" ", flush=True)
if sys.argv[1] == "hold":
    os.close(tell)
    signal.pause()
' `
	a.sees("the first locks", locks+"hold", "granted granted granted granted")                             //nolint:dupword // one word for each lock
	a.sees("locks on the same machine", locks+"try", "refused refused refused refused")                    //nolint:dupword // the same
	b.sees("locks on another machine, inside and outside", locks+"try", "granted granted refused refused") //nolint:dupword // the same
	a.types(`kill "$(cat hold)"`)
}

// bytesBelow returns the contents of a file, or of all files in a tree.
func bytesBelow(t *testing.T, root string) (all []byte) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		all = append(all, data...)
		return err
	})
	kit.Must(t, err)
	return all
}
