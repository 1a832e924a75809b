package fsop

// Renews reports whether an encoded operation only renews leases: those of locks, or of removed
// files that are open. Front ends send these for as long as an idle program keeps either.
func Renews(b []byte) bool {
	kind, ok := peekKind(b)
	return ok && (kind == KindLockRenew || kind == KindKeepRemoved)
}

// peekKind returns the kind of an ordered operation without decoding it. That is its third byte,
// unless a faulty client has chosen another encoding.
func peekKind(b []byte) (kind Kind, ok bool) {
	_, b = splitArrival(b)
	return peekBareKind(b)
}

// peekBareKind is peekKind after the arrival.
func peekBareKind(b []byte) (kind Kind, ok bool) {
	const arrayOf5 = 0x95
	_, b = CutGroups(b)
	if len(b) < 3 || b[1] != arrayOf5 || Kind(b[2]) >= KindEnd {
		return 0, false
	}
	return Kind(b[2]), true
}
