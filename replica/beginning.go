package replica

import "errors"

// loadBeginning restores the state that the log starts from. A new service is made from cluster.toml, which may have
// been edited since the log began; replay would then give other results than clients got. So the first start saves its
// state.
func (st *storage) loadBeginning() error {
	root, err := st.store.Beginning()
	if err != nil {
		return err
	}
	if root == nil {
		s := st.service.Snapshot()
		defer s.Release()
		return st.store.KeepBeginning(s.Root(), func(emit func(key, value []byte) error) error { return s.Diff(nil, emit) })
	}
	if err := st.service.Load(st.store.BeginningPages); errors.Is(err, ErrLevel) {
		return err
	} else if err != nil {
		return st.store.Unusable("the state that the log begins with: %w", err)
	}
	if got := rootOf(st.service); string(got[:]) != string(root) {
		return st.store.Unusable("the state that the log begins with: its root is %x, expected %x: the disk has changed it", got[:], root)
	}
	return nil
}
