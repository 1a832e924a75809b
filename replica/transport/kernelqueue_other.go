//go:build !linux

package transport

import (
	"net"
	"time"
)

// kernelQueue is unknown: what the operating system has taken counts as sent.
func kernelQueue(net.Conn) int { return 0 }

// limitUnsent does nothing: the operating system's buffer stays as it is.
func limitUnsent(net.Conn) {}

func kernelRoundTrip(net.Conn) time.Duration { return 0 }

func kernelDelivered(net.Conn) (segments uint64, known bool) { return 0, false }
