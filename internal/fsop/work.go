package fsop

// Work bounds the bytes that an operation writes without carrying them. Replicas and front ends
// count them like the data of a Write.
func (op *Op) Work() int {
	switch a, copies := op.Args.(*CopyRange); {
	case !copies:
		return 0
	case a.Length == 0:
		return CopyMax
	default:
		return int(min(a.Length, CopyMax))
	}
}

// EncodedWork is Op.Work for an encoded operation, which may have an arrival. An invalid one has
// none.
func EncodedWork(b []byte) int {
	const arrayOf5, fixintMax = 0x95, 0x7f
	// Replicas ask this of every request. Its kind is the third byte, unless a faulty client has
	// chosen another encoding.
	_, b = CutArrival(b)
	if len(b) > 2 && b[1] == arrayOf5 && b[2] <= fixintMax && Kind(b[2]) != KindCopyRange {
		return 0
	}
	op, err := DecodeOp(b)
	if err != nil {
		return 0
	}
	return op.Work()
}
