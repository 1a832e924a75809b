package main

import (
	"net"
	"testing"
)

func TestListenersAskForNoKernelModule(t *testing.T) {
	if new(net.ListenConfig).MultipathTCP() {
		t.Error("listeners ask for Multipath TCP")
	}
}
