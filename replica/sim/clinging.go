package sim

// Clingers are faulty clients that follow the group and never let go. Each change of another client
// then waits until the promises to one of them have ended; meanwhile the next one has got its own.

// clinging is the number of clingers. One alone is refused for 32 times as long as it has delayed others.
const clinging = 36

// cling lets the next clinger ask for promises.
func (s *siege) cling() {
	round := uint64(s.clung / clinging)
	s.clung++
	s.w.faultyClient(s.clung%clinging).askPromises(round+1, 0, 0)
}
