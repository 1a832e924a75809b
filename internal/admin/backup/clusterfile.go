package backup

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
)

// The replicas sign the state, but not the cluster.toml beside it: a wrong bit there could give a gateway another's
// name, and so its exports. Nor does a wrong signature reveal damage: the replica's key may have been replaced. So the
// copy of cluster.toml contains a digest of itself and of the manifest, in two comments, so that it stays a valid cluster.toml.
// A wrong bit can hit only one of them; the other tells a sealed copy from one of an earlier release, which has none.
// The seal reveals damage, not forgery: only a trusted cluster.toml says whose signatures count.
// An archive's chain counts as the end of its manifest.

const (
	sealHead = "# Copied by bfsd export. The last line has the SHA-256 of manifest.toml and of all lines before it."
	sealTail = "# SHA-256 "
)

func seal(manifest, file []byte) []byte {
	sealed := append([]byte(sealHead+"\n"), file...)
	if !bytes.HasSuffix(sealed, []byte("\n")) {
		sealed = append(sealed, '\n')
	}
	return append(sealed, digestLine(manifest, sealed)...)
}

// unseal returns the sealed cluster.toml, or an error if it or the manifest has changed.
func unseal(manifest, copied []byte) (file []byte, err error) {
	last := bytes.LastIndexByte(bytes.TrimSuffix(copied, []byte("\n")), '\n') + 1
	lines := copied[:last]
	if !bytes.HasPrefix(copied, []byte(sealHead)) && !bytes.HasPrefix(copied[last:], []byte(sealTail)) {
		return copied, nil
	}
	if !bytes.Equal(copied[last:], digestLine(manifest, lines)) {
		return nil, damaged("%s, which has the certificate, or %s was changed", manifestPath, clusterPath)
	}
	return bytes.TrimPrefix(lines, []byte(sealHead+"\n")), nil
}

func digestLine(manifest, lines []byte) []byte {
	return fmt.Appendf(nil, "%s%x\n", sealTail, sha256.Sum256(slices.Concat(manifest, lines)))
}
