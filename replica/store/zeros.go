package store

var zeroSum = sumOf(make([]byte, blockSize))

// AdoptZeros is Put for a whole page of zeros, which it leaves in a block that the caller knows to be
// a hole. It does nothing unless it returns true: the checkpoint may have that block already. The
// caller extends the file to that block before the store is opened again.
//
// It lets a benchmark make a store that is larger than its disk. A replica has no use for it.
func (w *Writer) AdoptZeros(key []byte, block uint64) (bool, error) {
	return w.c.places.adopt(key, place{block, zeroSum})
}
