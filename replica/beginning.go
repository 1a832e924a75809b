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
	s := st.service.Snapshot()
	defer func() { s.Release() }()
	if root == nil {
		return st.store.KeepBeginning(s.Root(), func(emit func(key, value []byte) error) error { return s.Diff(nil, emit) })
	}
	if err := st.service.Load(st.store.BeginningPages); errors.Is(err, ErrRules) {
		return err
	} else if err != nil {
		return st.store.Unusable("the state that the log begins with: %w", err)
	}
	s.Release()
	s = st.service.Snapshot()
	if got := s.Root(); string(got[:]) != string(root) {
		return st.store.Unusable("the state that the log begins with: its root is %x, expected %x: the disk has changed it", got[:], root)
	}
	return nil
}
