package fsstate

// CopyAnswers reports whether a copy may be able to answer an encoded operation.
//
// Deprecated: use Op.CopyMayAnswer.
func CopyAnswers(op []byte) bool {
	o, err := DecodeOp(op)
	return err == nil && o.CopyMayAnswer()
}

// LargeRead decodes an operation if it is a large read, and returns nil otherwise.
//
// Deprecated: use Read.Large.
func LargeRead(op []byte) (*Op, *Read) {
	if o, err := DecodeOp(op); err == nil {
		if a, ok := o.Args.(*Read); ok && a.Large() {
			return o, a
		}
	}
	return nil, nil
}

// PageLabels returns the labels of the pages in which an encoded write ends.
//
// Deprecated: use Op.PageLabels.
func PageLabels(op []byte) []byte {
	_, op = CutArrival(op)
	o, err := DecodeOp(op)
	if err != nil {
		return nil
	}
	return o.PageLabels()
}
