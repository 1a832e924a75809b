package wire

import "bytes"

// A digest in a FETCH or CLIENT-FETCH comes after a place: a key on the way from the root to its node. So the source needs no table of all
// digests of its state. A place has the form of a digest. The root needs none.
const placeMark = "bfsd: node place"

// PlaceLen is the length of the key in a place.
const PlaceLen = len(Digest{}) - len(placeMark)

// Place returns the place with a key of PlaceLen bytes.
func Place(key []byte) (place Digest) {
	copy(place[copy(place[:], placeMark):], key)
	return place
}

// PlaceKey returns the key of a place; false if d is a digest.
func PlaceKey(d Digest) (key []byte, ok bool) { return bytes.CutPrefix(d[:], []byte(placeMark)) }
