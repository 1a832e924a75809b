package spill

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"bfsd/internal/base/tree"
)

// packer compresses single pages, and counts what that saves.
type packer struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	page    []byte // the last one that was expanded

	given, kept uint64 // bytes of values, before and after compression
}

// Pack compresses the pages that go to the temporary file from now on. That takes CPU time, and
// such pages share blocks, so that Release frees less of them.
func (p *Pages) Pack() error {
	if p.packer != nil {
		return nil
	}
	encoder, err := zstd.NewWriter(nil,
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(tree.ValueMax))
	if err != nil {
		return err
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*tree.ValueMax))
	if err != nil {
		return err
	}
	p.packer = &packer{encoder: encoder, decoder: decoder}
	return nil
}

// Packed returns the bytes that Put has got since Pack, and the space that they take.
func (p *Pages) Packed() (given, kept uint64) {
	if p.packer == nil {
		return 0, 0
	}
	return p.packer.given, p.packer.kept
}

// count notes a value, if pages are packed.
func (c *packer) count(given, kept int) {
	if c != nil {
		c.given += uint64(given)
		c.kept += uint64(kept)
	}
}

func (c *packer) expand(packed []byte) (page []byte, err error) {
	c.page, err = c.decoder.DecodeAll(packed, c.page[:0])
	if err != nil {
		return nil, fmt.Errorf("expanding a page of a temporary file: %w", err)
	}
	return c.page, nil
}

// placeValue encodes where the file has a page.
func placeValue(tag byte, page extent) []byte {
	value := binary.BigEndian.AppendUint64([]byte{tag}, uint64(page.at))
	return binary.BigEndian.AppendUint16(value, uint16(page.size))
}
