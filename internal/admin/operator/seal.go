package operator

import (
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

// passphraseFor returns the passphrase that seals a client's new key file; nil leaves it in clear text. If the command names
// none, the new key is protected like the old ones: with the operator's passphrase if those are sealed.
func (o *Operator) passphraseFor(c *config.Client, named []byte) []byte {
	if named != nil || !o.sealed(c) {
		return named
	}
	if o.options.Passphrase == nil {
		o.options.Log.Warn("the new key file is in clear text, although the old ones are encrypted with a passphrase: --encrypt FILE encrypts it", "client", c.Name)
	}
	return o.options.Passphrase
}

// sealed reports whether a client's key is sealed or, if it is not on this machine, one of its kind. Gateways are a kind of
// their own: services may start without a passphrase.
func (o *Operator) sealed(c *config.Client) bool {
	key := func(c *config.Client) string { return filepath.Join(o.home(c), "key") }
	if _, err := os.Lstat(key(c)); err == nil {
		return clusterdir.Sealed(key(c))
	}
	return !c.IsGateway() && clusterdir.Sealed(o.options.Key) || slices.ContainsFunc(o.Cluster.Clients, func(other config.Client) bool {
		return other.IsGateway() == c.IsGateway() && clusterdir.Sealed(key(&other))
	})
}

// home is the directory of a client's key on this machine.
func (o *Operator) home(c *config.Client) string {
	return clusterdir.Client(filepath.Dir(o.options.Config), c)
}
