package operator

import (
	"fmt"
	"os"
	"path/filepath"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// NewPassphrase returns the passphrase that encrypts a client's new key file; nil leaves it in clear
// text. If the command names none, and does not ask for clearText, the key is protected like the old
// ones: if those are encrypted, it gets the operator's passphrase, and fails without one.
func (o *Operator) NewPassphrase(c *config.Client, named []byte, clearText bool) ([]byte, error) {
	if named != nil || clearText {
		return named, nil
	}
	refusal := clusterdir.KeepEncrypted("--encrypt", o.oldKeys(c)...)
	if refusal == nil || o.options.PassphraseFile == "" {
		return nil, refusal
	}
	passphrase, err := clusterdir.ReadNewPassphrase(o.options.PassphraseFile)
	if err != nil {
		return nil, fmt.Errorf("the new key cannot have the operator's passphrase, so name another with --encrypt FILE: %w", err)
	}
	return passphrase, nil
}

// oldKeys lists the files that tell whether a client's key is encrypted: its own or, if that is not on
// this machine, those of its kind.
func (o *Operator) oldKeys(c *config.Client) []string {
	if o.Is(c.ID) {
		return []string{o.keyFile}
	}
	old := clusterdir.ClientKeyFiles(filepath.Dir(o.options.Config), c, o.Cluster.Clients)
	_, err := os.Lstat(filepath.Join(o.home(c), "key"))
	if err != nil && !c.IsGateway() {
		return append(old, o.keyFile)
	}
	return old
}

// encryptKey gives a passphrase, unless it is nil, to the key file that an earlier attempt has left in
// clear text.
func encryptKey(path string, id auth.Identity, passphrase []byte) error {
	if passphrase == nil || clusterdir.IsEncrypted(path) {
		return nil
	}
	encrypted, err := auth.EncodeKeyFile(id, passphrase)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, encrypted, 0o600)
}

// home is the directory of a client's key on this machine.
func (o *Operator) home(c *config.Client) string {
	return clusterdir.Client(filepath.Dir(o.options.Config), c)
}
