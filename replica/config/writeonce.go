package config

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"bfsd/internal/base/parse"
)

// Limits of a write-once export; must match those of the file system (fsstate).
const (
	sealAfterMin = time.Second
	keepMax      = 36525 * 24 * time.Hour
)

// Times returns seal_after and keep. Both are zero unless the export is write-once.
func (e *Export) Times() (after, keep time.Duration, err error) {
	if e.SealAfter == "" && e.Keep == "" {
		return 0, 0, nil
	}
	if e.SealAfter == "" || e.Keep == "" {
		return 0, 0, errors.New(`a write-once export needs both fields, such as seal_after = "1h" and keep = "2557d"`)
	}
	after, err = parse.Duration(e.SealAfter)
	if err != nil {
		return 0, 0, fmt.Errorf("seal_after: %w", err)
	}
	keep, err = parse.Duration(e.Keep)
	switch {
	case err != nil:
		return 0, 0, fmt.Errorf("keep: %w; seven years are 2557d", err)
	case after < sealAfterMin:
		return 0, 0, errors.New("seal_after must be a second at least, or no file could be written; 1h suits most programs")
	case keep <= after:
		return 0, 0, errors.New("keep must be longer than seal_after: both count from a file's last change")
	case keep > keepMax:
		return 0, 0, errors.New("keep is 36525d at most, a hundred years")
	}
	return after, keep, nil
}

// checkWriteOnce checks the times of a policy file's entries.
func checkWriteOnce(exports []Export) error {
	v := &validation{}
	for i, e := range exports[:min(len(exports), exportsMax)] {
		after, keep, err := e.Times()
		if err != nil {
			v.failf("[[export]] entry %d (%s): %w", i+1, clip(e.Path), err)
			continue
		}
		first := slices.IndexFunc(exports, func(o Export) bool { return o.Path == e.Path })
		firstAfter, firstKeep, err := exports[first].Times()
		if err == nil && (after != firstAfter || keep != firstKeep) {
			v.failf("[[export]] entries %d and %d (%s) differ in seal_after or keep: these hold for all clients, so give each entry of a path the same",
				first+1, i+1, clip(e.Path))
		}
	}
	return v.err()
}

// refuseWriteOnce is for cluster.toml, whose exports only say how a new cluster begins.
func refuseWriteOnce(v *validation, exports []Export) {
	if i := slices.IndexFunc(exports, func(e Export) bool { return e.SealAfter != "" || e.Keep != "" }); i >= 0 {
		v.failf("[[export]] entry %d (%s): cluster.toml cannot have seal_after and keep: start the cluster, and give them to bfsd export-policy set",
			i+1, clip(exports[i].Path))
	}
}
