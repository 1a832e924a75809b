package helm_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
)

// drain drains a node with a replica, a gateway, and a program that writes through that gateway.
// The program must finish and unmount while the node is still cordoned, also if the gateway restarts.
func drain(k *kubelet, node *kernelclient.Network) {
	t := k.t
	evict := func(pod string) int {
		code, _ := k.call(http.MethodPost, core+"pods/"+pod+"/eviction",
			fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod))
		return code
	}
	replica, gateway := k.sandboxes["bfsd-0-0"], k.sandboxes["node-1"]
	finish := startWriter(k, node)

	before := gateway.process
	script := k.start(documented(t, "drain"))
	k.await("the end of the drain", script.ended)
	if script.err != nil || replica.process != nil {
		t.Fatalf("the drain left pods (%v):\n%s", script.err, &script.output)
	}
	if gateway.process != before {
		t.Fatalf("the drain has evicted the gateway:\n%s", &script.output)
	}
	if code := evict("bfsd-1-0"); code != http.StatusTooManyRequests {
		t.Fatalf("the eviction of a second replica got %d", code)
	}

	k.held = []string{"node-1"} // so that the program misses its gateway for certain
	k.must(http.MethodDelete, core+"pods/"+gateway.pod.Metadata.Name, "")
	k.await("the gateway to end", func() bool { return gateway.process == nil })
	k.held = nil
	k.await("the gateway to return to the cordoned node", func() bool { return gateway.ready })
	finish()
	if replica.process != nil {
		t.Fatal("the replica has returned to the cordoned node")
	}

	k.applyFSGroup(replica, replica.root+"/data", "rw") // as at each start of a pod of release 0.4
	k.run("kubectl uncordon node-1")
	k.await("the next eviction", func() bool { return evict("bfsd-2-0") == http.StatusCreated })
	k.held = []string{"bfsd-2-0"}
	k.await("three ready replicas", func() bool { return k.ready("bfsd") == 3 })
	if said := k.refuses("deploy/kubernetes/restart bfsd 1", "not ready after 1 s: bfsd-2-0"); strings.Contains(said, "deleted") {
		t.Fatalf("restart took a second replica: %s", said)
	}

	// The quorum now needs the first replica, at its new address.
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	client := k.nfs("node-2")
	root, err := client.Mount(ctx, "/")
	kit.Must(t, err)
	_, err = client.WriteFile(ctx, root, "later", []byte("words"), 0o644)
	kit.Must(t, err)
	k.held = nil
	k.await("all pods to be ready after the drains", func() bool { return k.ready("") == 6 })
}

// writer counts until the file stop has a line. It prints each number and appends it to two files:
// one it closes each time, the other it keeps locked, with the writes in the kernel's cache.
const writer = `exec 3>locked
flock 3
i=0
until read -r line <stop; do
	i=$((i + 1))
	echo $i >&3
	echo $i >>closed
	echo $i
	sleep 0.1
done`

// startWriter runs writer on a Linux client, by NFS 4.2. finish ends it, unmounts, and compares what
// it has printed with what another node reads.
func startWriter(k *kubelet, node *kernelclient.Network) (finish func()) {
	t, ctx := k.t, k.t.Context()
	other := k.nfs("node-2")
	root, err := other.Mount(ctx, "/")
	kit.Must(t, err)
	stop, err := other.WriteFile(ctx, root, "stop", nil, 0o644)
	kit.Must(t, err)

	k.forward(node.Namespace(), kernelclient.Address, "12049", k.sandboxes["node-1"]) // a guest has its own loopback
	guest, err := node.StartGuest(ctx, kernelclient.GuestOptions{Modules: []string{"nfsv4"}})
	kit.Must(t, err)
	dir, err := guest.Mount(ctx, kernelclient.MountOptions{Server: kernelclient.Address, Port: 12049, Version: 4})
	kit.Must(t, err)
	var printed, complaints kit.Buffer
	ended := make(chan error, 1)
	go func() {
		switch code, err := guest.Script(ctx, "set -e; cd "+dir+"\n"+writer, &printed, &complaints); {
		case err != nil:
			ended <- err
		case code != 0 || complaints.String() != "":
			ended <- fmt.Errorf("the writer exited with %d: %s", code, &complaints)
		default:
			ended <- guest.Unmount(ctx, dir)
		}
	}()
	awaitWrites := func() {
		before := len(printed.String())
		k.await("writes to succeed", func() bool {
			if len(ended) > 0 {
				t.Fatalf("the writer has ended early: %v", <-ended)
			}
			return strings.Count(printed.String()[before:], "\n") >= 2
		})
	}
	awaitWrites()

	return func() {
		awaitWrites()
		kit.Must(t, other.WriteAt(ctx, stop, 0, []byte("now\n")))
		k.await("the writer to end and unmount", func() bool { return len(ended) > 0 })
		kit.Must(t, <-ended)
		for _, name := range []string{"locked", "closed"} {
			file, err := other.Lookup(ctx, root, name)
			kit.Must(t, err)
			if got, err := other.ReadFile(ctx, file.Object); err != nil || string(got) != printed.String() {
				t.Errorf("the file %s has %q (%v), want %q", name, got, err, &printed)
			}
		}
	}
}
