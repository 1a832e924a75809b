//go:build !linux

package put

import (
	"errors"

	"bfsd/fsstate/fsop"
)

// A copy without its source's access control list could be open to more users.
var errSystem = errors.New("this command needs Linux, to read ACLs")

type descriptors struct{}

func openSource(string) (*source, error) { return nil, errSystem }

func (*source) close()                             {}
func (*source) open(string, bool) (*source, error) { return nil, errSystem }
func (*source) readNames() ([]string, error)       { return nil, errSystem }
func (*source) readRawNames() ([]string, error)    { return nil, errSystem }
func (*source) lstat(string) (fsop.Attr, error)    { return fsop.Attr{}, errSystem }
func (*source) describe() error                    { return errSystem }
func (*source) openData() error                    { return errSystem }
func (*source) read([]byte, uint64) error          { return errSystem }
func (*source) unchanged() error                   { return errSystem }
func (*source) nextData(offset uint64) uint64      { return offset }
func (s *source) nextHole(uint64) uint64           { return s.Size }
func (*source) dataSpace() (uint64, error)         { return 0, errSystem }
