package proposal

import (
	"errors"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
)

var errBadKey = errors.New("the proposal has an invalid key")

func role(operator, backup bool) string {
	switch {
	case operator:
		return "OPERATOR"
	case backup:
		return "backup key"
	}
	return "gateway"
}

// member names a present member with its role.
func (t *text) member(id fsop.FrontEnd) string {
	c := t.client(id)
	if c == nil {
		return t.Name(id)
	}
	return fmt.Sprintf("the %s %s (%d)", role(c.Operator, c.Backup), terminal.QuoteASCII(c.Name), id)
}

func (t *text) settings(o *fsop.SettingsCommand) error {
	now, err := ask[*fsop.GetSettingsResult](t.Situation, &fsop.GetSettings{})
	if err != nil {
		return err
	}
	if o.MaxBytes != 0 {
		t.say("Resize the file system from %s to %s.", terminal.Size(now.MaxBytes), terminal.Size(o.MaxBytes))
	}
	if o.MaxInodes != 0 {
		t.say("Resize the file system from %d to %s.", now.MaxInodes, terminal.Count(o.MaxInodes, "inode"))
	}
	for _, id := range o.Remove {
		t.say("Revoke %s for good.", t.member(id))
	}
	for _, m := range o.Add {
		t.say("Add the %s %s (%d).", role(m.Operator, m.Backup), terminal.QuoteASCII(m.Name), m.ID)
		if m.Backup {
			t.say("  It can read all files.")
		}
		if err := t.newKey(m.Key, m.Number, m.Operator); err != nil {
			return err
		}
	}
	return nil
}

func (t *text) key(o *fsop.KeyCommand) error {
	t.say("Replace the key of %s. The present one stops working at once.", t.member(o.Member))
	c := t.client(o.Member)
	return t.newKey(o.Key, o.Number, c != nil && c.Operator)
}

func (t *text) newKey(encoded []byte, number uint32, operator bool) error {
	key, err := auth.ParsePublicKey(encoded)
	if err != nil {
		return errBadKey
	}
	t.say("  The new key has the number %d, and is %v", number, key)
	if operator {
		t.say("  WARNING: whoever has this key counts as one operator. Ask that person whether it is theirs.")
	}
	return nil
}
