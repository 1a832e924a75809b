package epoch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// EncodedMax bounds an encoded link, command or ledger, in bytes.
const EncodedMax = 256 << 10

// encode returns one line of JSON, so that people can read a stored chain. These bytes are signed
// and hashed: a new field must be left out while it is empty.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("epoch: encoding a %T: %v", v, err))
	}
	return b
}

// decode accepts only what encode writes, so releases with different JSON parsers agree.
func decode[T any](b []byte) (*T, error) {
	if len(b) > EncodedMax {
		return nil, fmt.Errorf("it has %d bytes, at most %d are allowed", len(b), EncodedMax)
	}
	v := new(T)
	if err := json.Unmarshal(b, v); err != nil {
		return nil, err
	}
	if !bytes.Equal(encode(v), b) {
		return nil, errors.New("it was edited, or written by a later release")
	}
	return v, nil
}

// message returns what is signed of v. The purpose keeps a signature from serving another one.
func message(purpose string, v any) []byte {
	return append([]byte("bfsd/epoch/"+purpose+"/1 "), encode(v)...)
}

// Signer signs as a member of the cluster. *auth.Keyring implements it.
type Signer interface{ Sign(msg []byte) []byte }
