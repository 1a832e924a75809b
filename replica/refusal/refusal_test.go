package refusal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// site has a client, and the listening ends of replicas that execute nothing.
type site struct {
	*testing.T
	network *simnet.Network
	cluster *config.Cluster
	ids     []auth.Identity // of the replicas, then of the client
	client  *client.Client
	watched context.Context
}

func inSite(t *testing.T, replicas int, test func(*site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, network: simnet.New()}
		o := config.Options{Gateways: []string{"user"}}
		for i := range replicas {
			o.Replicas = append(o.Replicas, config.Addresses{Peer: fmt.Sprintf("192.0.2.%d:12050", i+1)})
		}
		var err error
		s.cluster, s.ids, err = config.Generate(o)
		kit.Must(t, err)
		keys, err := s.cluster.Keyring(s.ids[replicas])
		kit.Must(t, err)
		s.client, err = client.Dial(s.cluster, keys, client.DialOptions{Log: slog.New(slog.DiscardHandler), Network: s.network.Dial})
		kit.Must(t, err)
		defer s.client.Close()
		watched, stop := Watch(t.Context(), s.client)
		defer stop()
		s.watched = watched
		test(s)
	})
}

// listen answers at a replica's address, with an identity and in an epoch. It refuses all clients
// until accept is called.
func (s *site) listen(id auth.Identity, epoch uint64) (accept, stop func()) {
	user := s.ids[len(s.ids)-1]
	members := []auth.Member{{Principal: user.Principal, Key: user.Key.Public()}}
	for _, r := range s.ids[:len(s.ids)-1] {
		if r.Principal == id.Principal {
			r = id
		}
		members = append(members, auth.Member{Principal: r.Principal, Key: r.Key.Public()})
	}
	keys, err := auth.NewKeyring(id, members, epoch)
	kit.Must(s, err)
	kit.Must(s, keys.Replace(nil, true))
	links, err := transport.New(transport.Config{
		Self: id.Principal, Keys: keys, Peers: []transport.Peer{{Principal: user.Principal}}, Log: slog.New(slog.DiscardHandler),
		Listener: s.network.Listen(s.cluster.Replicas[id.Principal.ID].Peer), Handler: func(wire.Principal, []byte) {},
	})
	kit.Must(s, err)
	links.Start()
	s.Cleanup(links.Close)
	return func() { kit.Must(s, keys.Replace(nil, false)) }, links.Close
}

// endsWithin reports whether the watch ends with a refusal in that time.
func (s *site) endsWithin(d time.Duration) bool {
	select {
	case <-s.watched.Done():
	case <-time.After(d):
	}
	return errors.Is(context.Cause(s.watched), ErrKeyRefused)
}

func TestOnlyAQuorumCanRefuseAKey(t *testing.T) {
	for _, c := range []struct {
		replicas, refusing int
		ends               bool
	}{{4, 1, false}, {4, 2, false}, {4, 3, true}, {7, 4, false}, {7, 5, true}} {
		inSite(t, c.replicas, func(s *site) {
			for _, id := range s.ids[:c.refusing] { // liars, and those that lag; the others are down
				s.listen(id, 0)
			}
			if s.endsWithin(2*graceMin) != c.ends || Now(s.client) != c.ends {
				s.Errorf("%d of %d replicas refuse the key, and the watch has the cause %v", c.refusing, c.replicas, context.Cause(s.watched))
			}
		})
	}
}

func TestReplicasThatCatchUpEndNothing(t *testing.T) {
	inSite(t, 4, func(s *site) {
		s.listen(s.ids[0], 0)
		s.listen(s.ids[1], 0)
		accept, _ := s.listen(s.ids[2], 0)
		if s.endsWithin(graceMin-time.Second) || !Now(s.client) {
			s.Fatal("recent refusals must show, and end nothing")
		}
		accept()
		if s.endsWithin(time.Minute) || Now(s.client) {
			s.Error("a replica's refusal counts after it has accepted the key")
		}
	})
}

func TestRefusalsBetweenRestartsDoNotAddUp(t *testing.T) {
	inSite(t, 4, func(s *site) {
		s.listen(s.ids[0], 0)
		s.listen(s.ids[1], 0)
		for range 5 {
			_, stop := s.listen(s.ids[2], 0)
			time.Sleep(graceMin / 2)
			stop()
			if s.endsWithin(graceMin) {
				s.Fatal("short refusals have added up")
			}
		}
	})
}

func TestImpostorsCannotRefuseAKey(t *testing.T) {
	inSite(t, 4, func(s *site) {
		for _, id := range s.ids[:4] {
			id.Key = auth.GenerateKey()
			s.listen(id, 0)
		}
		if s.endsWithin(time.Minute) || Now(s.client) {
			s.Error("refusals count without the replicas' keys")
		}
	})
}

func TestReplicasOfAnotherEpochRefuseNoKey(t *testing.T) {
	inSite(t, 4, func(s *site) {
		for _, id := range s.ids[:4] {
			s.listen(id, 1)
		}
		if s.endsWithin(time.Minute) || Now(s.client) {
			s.Error("a change of epoch counts as a refusal")
		}
	})
}
