package lint

import (
	"bytes"
	"fmt"
)

// largestFile is the size in bytes of the largest file that the repository may hold. Every clone carries all files for ever.
const largestFile = 1 << 20

// binaries are the ones that have a reason.
var binaries = map[string]string{
	".ci/released/api.zip.xz":           "the exported Go names of the last release, for .ci/api",
	"cmd/bfsd/testdata/backup-1.tar.gz": "a backup in format 1, which must always open",
	"docs/status-page.png":              "a picture",

	"internal/test/e2e/testdata/released/ee8dc4c.tar.zst": "what release 0.1 stored, which must always open",
	"internal/test/e2e/testdata/released/22e4d6d.tar.zst": "the same of release 0.2",
	"internal/test/e2e/testdata/released/542be88.tar.zst": "the same of release 0.3",
	"internal/test/e2e/testdata/released/c4df344.tar.zst": "the same of release 0.4",
	"internal/test/e2e/testdata/released/5f76f99.tar.zst": "the same of release 0.5",
	"internal/test/e2e/testdata/released/3953119.tar.zst": "the same of release 0.6",
	"internal/test/e2e/testdata/released/8f0212f.tar.zst": "the same of release 0.7",
}

// checkFile reports a file that does not belong in the repository: a program, an archive, or another binary or large one.
func checkFile(name string, content []byte) string {
	switch {
	case binaries[name] == "" && bytes.IndexByte(content, 0) >= 0:
		return name + " is a binary file: let a test or a Makefile make it"
	case len(content) > largestFile:
		return fmt.Sprintf("%s has %d bytes: let a test make it, or keep it elsewhere", name, len(content))
	}
	return ""
}
