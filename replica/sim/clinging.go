package sim

// Clingers are faulty clients that take leases and never let go. Each change of another client
// then waits until the leases of one of them have ended; meanwhile the next one has got its own.

// clinging is the number of clingers. One alone is refused for 32 times as long as it has delayed others.
const clinging = 36

// watching is the number of watchers (watcher.go) beside them.
const watching = 12

// watchAll lets further faulty clients earn leases and watch every key, before the correct clients
// begin. Each may delay those once, and here they all do it together.
func (s *siege) watchAll() {
	w := s.w
	number := uint64(0)
	next := func() uint64 {
		number++
		return number
	}
	for i := range watching {
		v := newWatcher(w.faultyClient(clinging+i), s.rng, next)
		v.renew()
		for key := range watchedKeys {
			v.watch(key, int64(1+key)*millisecond)
		}
		w.after(2*millisecond, func() { s.keepWatching(v) })
	}
	w.pass(10 * millisecond)
}

func (s *siege) keepWatching(v *watcher) {
	if s.silent {
		return
	}
	v.renew()
	v.watch(s.rng.IntN(watchedKeys), 0)
	s.w.after(s.w.plan.term/5, func() { s.keepWatching(v) })
}

// cling lets the next clinger ask for leases.
func (s *siege) cling() {
	round := uint64(s.clung / clinging)
	s.clung++
	s.w.faultyClient(s.clung%clinging).askLeases(round+1, 0, 0)
}
