// Package genesis writes and parses the file with a cluster's initial state. It checks neither
// signatures nor the root. Start reading at Write.
//
// The genesis file is the same for all replicas. All numbers are 4 bytes, big-endian: Magic; the
// number of signatures, and for each the length of its CHECKPOINT frame and the frame; the state's
// pairs, each as the length of the key, the length of the value, the key and the value; endMark in
// place of a key's length.
package genesis

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"bfsd/replica/wire"
)

// Magic begins the file.
const Magic = "bfsd genesis 1\n"

const (
	endMark = ^uint32(0)

	keyMax   = 1 << 10
	valueMax = wire.MaxNode
)

// Write writes the genesis file of a new cluster.
func Write(w io.Writer, proof [][]byte, pairs func(emit func(key, value []byte) error) error) error {
	out := bufio.NewWriterSize(w, 1<<20)
	head := binary.BigEndian.AppendUint32([]byte(Magic), uint32(len(proof)))
	for _, frame := range proof {
		head = append(binary.BigEndian.AppendUint32(head, uint32(len(frame))), frame...)
	}
	if _, err := out.Write(head); err != nil {
		return fmt.Errorf("writing the first state of a cluster: %w", err)
	}
	var lengths [8]byte
	err := pairs(func(key, value []byte) error {
		binary.BigEndian.PutUint32(lengths[:], uint32(len(key)))
		binary.BigEndian.PutUint32(lengths[4:], uint32(len(value)))
		for _, part := range [][]byte{lengths[:], key, value} {
			if _, err := out.Write(part); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		binary.BigEndian.PutUint32(lengths[:], endMark)
		_, err = out.Write(lengths[:4])
	}
	if err = errors.Join(err, out.Flush()); err != nil {
		return fmt.Errorf("writing the first state of a cluster: %w", err)
	}
	return nil
}

// Reader parses an untrusted genesis file, on one goroutine. It checks each length before it reads
// that many bytes.
type Reader struct {
	in  *bufio.Reader
	buf bytes.Buffer
}

// Open reads the frames of the certificate, which the caller must verify.
func Open(r io.Reader) (g *Reader, frames [][]byte, err error) {
	g = &Reader{in: bufio.NewReaderSize(r, 1<<20)}
	magic := make([]byte, len(Magic))
	if _, err := io.ReadFull(g.in, magic); err != nil || string(magic) != Magic {
		return nil, nil, errors.New("it is not a file that bfsd backup restore wrote as genesis")
	}
	count, err := g.number(wire.MaxReplicas)
	if err != nil {
		return nil, nil, err
	}
	for range count {
		size, err := g.number(wire.MaxNode)
		if err != nil {
			return nil, nil, err
		}
		frame, err := g.bytes(size)
		if err != nil {
			return nil, nil, err
		}
		frames = append(frames, bytes.Clone(frame))
	}
	return g, frames, nil
}

// Pairs reads the rest of the file, once. yield must keep neither key nor value.
func (g *Reader) Pairs(yield func(key, value []byte) error) error {
	for {
		size, err := g.number(endMark)
		if err != nil {
			return err
		}
		if size == endMark {
			break
		}
		if size > keyMax {
			return fmt.Errorf("a key of %d bytes, at most %d are allowed", size, keyMax)
		}
		length, err := g.number(valueMax)
		if err != nil {
			return err
		}
		pair, err := g.bytes(size + length)
		if err != nil {
			return err
		}
		if err := yield(pair[:size], pair[size:]); err != nil {
			return err
		}
	}
	if _, err := g.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.New("it goes on after its end")
	}
	return nil
}

func (g *Reader) number(limit uint32) (uint32, error) {
	b, err := g.bytes(4)
	if err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(b)
	if n > limit {
		return 0, fmt.Errorf("a length of %d bytes, at most %d are allowed", n, limit)
	}
	return n, nil
}

// bytes reads n bytes, valid until the next call.
func (g *Reader) bytes(n uint32) ([]byte, error) {
	g.buf.Reset()
	if _, err := io.CopyN(&g.buf, g.in, int64(n)); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, errors.New("it ends too early: it was cut off")
		}
		return nil, err
	}
	return g.buf.Bytes(), nil
}
