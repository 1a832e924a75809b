// Package nosources keeps the program from looking for Go's sources when it starts. Start at init.
//
// A library of Pebble's looks at $HOME/go/src and GOROOT/src in its own init. Those may be on a mount of
// bfsd that waits for this very process. Go initializes this package first, because both import go/build,
// and this one's path sorts first. So it must import nothing else.
package nosources

import "go/build"

func init() { build.Default.GOROOT, build.Default.GOPATH = "", "" }
