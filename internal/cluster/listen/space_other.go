//go:build !linux

package listen

import "errors"

func (Space) enter() error { return errors.New("--netns: only Linux has network namespaces") }
