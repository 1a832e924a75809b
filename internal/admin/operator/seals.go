package operator

import (
	"errors"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
)

// shortSeal is the seal_after below which a program that pauses finds its file sealed.
const shortSeal = 10 * fsop.Minute

// Seals returns the write-once directories and their exceptions. A cluster whose upgrade is
// unfinished has none.
func (o *Operator) Seals() (*fsop.GetSealsResult, error) {
	r, err := o.seals()
	if errors.Is(err, fsop.ErrNotUpgraded) {
		return new(fsop.GetSealsResult), nil
	}
	return r, err
}

func (o *Operator) seals() (*fsop.GetSealsResult, error) {
	r, err := invoke[*fsop.GetSealsResult](o, &fsop.GetSeals{})
	if err == nil && r.Status != fsop.OK {
		return nil, fmt.Errorf("reading the write-once exports: status %d", r.Status)
	}
	return r, err
}

// changedSeals returns the seals that a file asks for; nil if they are those in force. Unless open
// is set, it refuses to end or shorten a protection.
func (o *Operator) changedSeals(file string, now *fsop.Policy, wanted []config.Export, open bool) (*[]fsop.Seal, error) {
	before, err := o.seals()
	if errors.Is(err, fsop.ErrNotUpgraded) && len(exports.Seals(wanted, nil, nil)) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	seals := exports.Seals(wanted, before.Seals, now.Exports)
	if exports.SameSeals(seals, before.Seals) {
		return nil, nil
	}
	if dir := exports.Unsealed(before.Seals, seals); dir != "" && !open {
		return nil, fmt.Errorf("%s would let clients change and remove the sealed files in %s; nothing has changed. "+
			"An entry inherits nothing, so give that directory an [[export]] with seal_after and keep. If it should not be write-once, add --force",
			file, terminal.Quote(dir))
	}
	if dir := exports.Shortened(before.Seals, seals); dir != "" && !open {
		return nil, fmt.Errorf("%s would shorten keep for %s from %s to %s, so that clients can change and remove older files; nothing has changed. If you want that, add --force",
			file, terminal.Quote(dir), exports.Period(exports.SealAt(before.Seals, dir).Keep), exports.Period(exports.SealAt(seals, dir).Keep))
	}
	return &seals, nil
}

// SealWarnings says what may go wrong with the write-once directories.
func SealWarnings(r *fsop.GetSealsResult) (warnings []string) {
	for _, s := range r.Seals {
		if s.Protects() && s.After < shortSeal {
			warnings = append(warnings, fmt.Sprintf("WARNING: %s seals after %s, so a program that pauses for that long cannot finish its file. Except for a trial, take 1h",
				terminal.Quote(s.Path), exports.Period(s.After)))
		}
	}
	for _, dir := range r.Unlimited {
		warnings = append(warnings, fmt.Sprintf("WARNING: %s is write-once and has no quota, so one client can fill the file system with files that nobody can remove. %s",
			terminal.Quote(dir), ownQuotaAdvice(dir)))
	}
	return warnings
}
