//go:build !linux

package rpc

import "net"

// ackedBytes is unknown on other systems: the end of a whole write counts instead.
func ackedBytes(net.Conn) (uint64, bool) { return 0, false }

// closedByPeer is unknown on other systems.
func closedByPeer(net.Conn) bool { return false }

// unreadBytes is unknown on other systems, so calls that waited in the socket of a frozen server look new.
func unreadBytes(net.Conn) uint64 { return 0 }
