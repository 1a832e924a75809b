package operator

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// OwnKey is the public half of a key that a future operator has made. A key file names its owner's
// number, so that comes with it.
type OwnKey struct {
	ID  wire.ClientID
	Key auth.PublicKey
}

// String returns what UnmarshalText reads.
func (k OwnKey) String() string { return fmt.Sprintf("%d:%v", k.ID, k.Key) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *OwnKey) UnmarshalText(text []byte) error {
	number, key, _ := strings.Cut(string(text), ":")
	id, err := strconv.ParseUint(number, 10, 32)
	if err != nil || k.Key.UnmarshalText([]byte(key)) != nil {
		return errors.New("want all that bfsd operator make-key has printed after --public")
	}
	k.ID = wire.ClientID(id)
	return nil
}

func makeKeyAdvice(id wire.ClientID) string {
	return fmt.Sprintf("The new operator runs this with a copy of cluster.toml, and it prints the --public for your command:\n  bfsd operator make-key %d --output operator-%[1]d/key", id)
}

// AddOperator is AddClient for an operator whose key this machine never sees.
func (o *Operator) AddOperator(name string, key OwnKey) error {
	now, err := o.settingsForNew(name)
	if err != nil {
		return err
	}
	c := config.Client{ID: key.ID, Name: name, Operator: true, Key: key.Key}
	if !slices.Contains(o.Cluster.Clients, c) { // or else the command is repeated
		if next := o.nextID(&now.Settings); c.ID != next {
			return fmt.Errorf("the key is for the number %d, but the next member gets %d; nothing has changed. %s", c.ID, next, makeKeyAdvice(next))
		}
		if err := o.enter(c); err != nil {
			return err
		}
	}
	if now.Settings.Member(fsop.FrontEnd(c.ID)) == nil {
		if err := o.announce(&c, &now.Settings, exports.Grant{}); err != nil {
			return err
		}
	}
	if err := o.Cluster.Save(o.options.Config); err != nil {
		return fmt.Errorf("the replicas accept %s, but %s could not be updated, which the same command does when you repeat it: %w", name, terminal.Quote(o.options.Config), err)
	}
	return nil
}
