package follow_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/chaintest"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

func simulate(t *testing.T, test func(*testing.T, *simnet.Network)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // for what is still on the lines
		test(t, simnet.New())
	})
}

func serve(t *testing.T, n *simnet.Network, answer func(net.Conn), replicas ...config.Replica) {
	for _, r := range replicas {
		go transport.ServeChain(t.Context(), n.Listen(r.Peer), answer, nil)
	}
}

// watch runs Watch for a gateway that gets no link, for a minute at most.
func watch(t *testing.T, n *simnet.Network, h *chaintest.History, k *follow.Keeper) time.Duration {
	keys, err := k.Chain().Cluster().Keyring(h.Gateway)
	h.Must(err)
	links, err := transport.New(transport.Config{Self: keys.Self(), Keys: keys, Handler: func(wire.Principal, []byte) {}})
	h.Must(err)
	defer links.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	k.Watch(ctx, n.Dial, links)
	return time.Since(began)
}

func endless(text []byte) func(net.Conn) {
	return func(conn net.Conn) {
		for err := error(nil); err == nil; {
			_, err = conn.Write(text)
		}
	}
}

func TestOneRetiredReplicaAmongLiarsLeadsToTheNewestEpoch(t *testing.T) {
	tier.Slow(t)
	h := moved(t, 5)
	forged := *h.Links[0]
	forged.Seq++
	for name, lie := range map[string]func(net.Conn){
		"mute":            func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) },
		"endless line":    endless(bytes.Repeat([]byte("x"), 16<<10)),
		"the same link":   endless(lines(h.Links[0])),
		"forged":          endless(lines(&forged)),
		"nothing new":     h.Keeper(0).Answer,
		"another cluster": moved(t, 1).Keeper(1).Answer,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *simnet.Network) {
				serve(t, n, lie, h.In(0).Replicas[0], h.In(0).Replicas[2], h.In(0).Replicas[3])
				alone := h.Keeper(0)
				_ = alone.Refresh(t.Context(), n.Dial) // it must end
				if c := alone.Chain(); c.Epoch() > 0 && c.Cluster().Epoch != h.In(1).Epoch {
					t.Errorf("liars have led to %+v", c.Cluster().Epoch)
				}
				serve(t, n, h.Keeper(2).Answer, h.In(0).Replicas[1])
				serve(t, n, h.Keeper(5).Answer, h.In(5).Replicas...)
				k, began := h.Keeper(0), time.Now()
				if err := k.Refresh(t.Context(), n.Dial); err != nil || time.Since(began) > 100*time.Millisecond {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				expectChain(t, k, 5, 0)
				if took := watch(t, n, h, h.Keeper(0)); took > 300*time.Millisecond {
					t.Errorf("Watch took %v", took)
				}
			})
		})
	}
}

func TestRefreshFetchesMissingLinksFromAGivenAddress(t *testing.T) {
	simulate(t, func(t *testing.T, n *simnet.Network) {
		h := moved(t, 5)
		k, other := open(h, 3, ""), h.In(5).Replicas[0]
		serve(t, n, h.Keeper(5).Answer, other)
		if k.Refresh(t.Context(), n.Dial) == nil {
			t.Error("no error, although nobody has answered")
		}
		h.Must(k.Refresh(t.Context(), n.Dial, other.Peer))
		expectChain(t, k, 5, 0)
	})
}

func TestWatchTriesFormerAddressesWithoutAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T, n *simnet.Network) {
		h := moved(t, 2)
		serve(t, n, h.Keeper(2).Answer, h.In(0).Replicas[0])
		k := h.Keeper(1)
		watch(t, n, h, k)
		expectChain(t, k, 2, 0)
	})
}

// outdated returns a file with other keys for some replicas, and perhaps without its operator.
func outdated(file config.Cluster, replicas int, operator bool) *config.Cluster {
	file.Replicas = slices.Clone(file.Replicas)
	for i := range replicas {
		file.Replicas[i].Key = auth.GenerateKey().Public()
	}
	if operator {
		file.Clients = file.Clients[:1]
	}
	return &file
}

func TestARefusedLinkIsLoggedOnce(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(t *testing.T, n *simnet.Network) {
		h := moved(t, 1)
		var log bytes.Buffer
		k, err := follow.Open(outdated(*h.In(0), 0, true), "", follow.Log(slog.New(slog.NewTextHandler(&log, nil))))
		h.Must(err)
		var asked atomic.Int64
		ahead, replicas := h.Keeper(1), h.In(0).Replicas
		serve(t, n, func(conn net.Conn) { asked.Add(1); ahead.Answer(conn) }, replicas[0])
		serve(t, n, h.Keeper(0).Answer, replicas[1])
		if err := k.Refresh(t.Context(), n.Dial); err != nil {
			t.Errorf("one replica, which may lie, fails a command: %v", err)
		}
		watch(t, n, h, k)
		serve(t, n, ahead.Answer, replicas[2])
		if err := k.Refresh(t.Context(), n.Dial); !errors.Is(err, epoch.ErrUntrusted) {
			t.Errorf("got %v, want ErrUntrusted", err)
		}
		expectChain(t, k, 0, 0)
		if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "advice") || asked.Load() > 75 {
			t.Errorf("after %d questions in a minute, the log has:\n%s", asked.Load(), &log)
		}
	})
}

func TestOnlyAQuorumOfKnownKeysStandsInForAnOperator(t *testing.T) {
	for unknown, want := range map[int]uint64{0: 2, 2: 0, 4: 0} {
		simulate(t, func(t *testing.T, n *simnet.Network) {
			h := moved(t, 2)
			k, err := follow.Open(outdated(*h.In(0), unknown, true), "", follow.Log(slog.New(slog.DiscardHandler)))
			h.Must(err)
			serve(t, n, h.Keeper(2).Answer, h.In(0).Replicas[1:]...)
			if err := k.Refresh(t.Context(), n.Dial); errors.Is(err, epoch.ErrUntrusted) != (want == 0) {
				t.Errorf("with %d unknown replicas: %v", unknown, err)
			}
			expectChain(t, k, want, 0)
		})
	}
}

func TestAStrangerThatAsksNothingIsSentAway(t *testing.T) {
	simulate(t, func(t *testing.T, n *simnet.Network) {
		h := moved(t, 1)
		serve(t, n, h.Keeper(1).Answer, h.In(0).Replicas[0])
		conn, err := transport.DialChain(t.Context(), n.Dial, h.In(0).Replicas[0].Peer)
		h.Must(err)
		defer conn.Close()
		began := time.Now()
		if got, _ := io.ReadAll(conn); len(got) > 0 || time.Since(began) > 3*time.Second {
			t.Errorf("it got %d bytes in %v", len(got), time.Since(began))
		}
	})
}

func TestWouldAcceptForetellsWhatAClientDoes(t *testing.T) {
	h := moved(t, 1)
	link := h.Links[0]
	for replicas := range 4 {
		for _, operator := range []bool{false, true} {
			chain := epoch.Begin(outdated(*h.In(0), replicas, operator))
			_, does := chain.Extend(link)
			if said := follow.WouldAccept(follow.Knows(chain), &link.Change); !errors.Is(said, errors.Unwrap(does)) {
				t.Errorf("%d unknown replicas, unknown operator %v: foretold %v, got %v", replicas, operator, said, does)
			}
		}
	}
	if err := follow.WouldAccept("", &link.Change); !errors.Is(err, epoch.ErrUntrusted) {
		t.Errorf("got %v, want ErrUntrusted", err)
	}
}
