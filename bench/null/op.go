package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// size describes a null operation: the bytes of its argument and of its result.
type size struct{ args, result int }

// parseSize reads "4k/0".
func parseSize(text string) (size, error) {
	args, result, ok := strings.Cut(text, "/")
	if !ok {
		return size{}, fmt.Errorf("operation %q: want ARGUMENT/RESULT in bytes, such as 0/0 or 4k/0", text)
	}
	in, inErr := parseBytes(args)
	out, outErr := parseBytes(result)
	if err := cmp.Or(inErr, outErr); err != nil {
		return size{}, fmt.Errorf("operation %q: %w", text, err)
	}
	return size{in, out}, nil
}

// bytesMax limits arguments and results, as in NFS.
const bytesMax = 1 << 20

func parseBytes(text string) (int, error) {
	digits, unit := strings.TrimSuffix(text, "k"), 1
	if digits != text {
		unit = 1 << 10
	}
	n, err := strconv.Atoi(digits)
	if err != nil || n < 0 || n > bytesMax/unit {
		return 0, fmt.Errorf("%q is not a number of bytes up to 1024k", text)
	}
	return n * unit, nil
}

// String formats a size as parseSize reads it.
func (s size) String() string { return formatBytes(s.args) + "/" + formatBytes(s.result) }

func formatBytes(n int) string {
	if n > 0 && n%1024 == 0 {
		return strconv.Itoa(n/1024) + "k"
	}
	return strconv.Itoa(n)
}

// A null operation is nullTag, the length of its result (4 bytes, big-endian) and an argument, which is ignored.
const (
	nullTag  = 0xc1 // msgpack never uses this byte, so this is no operation of fsstate
	nullHead = 5
)

func (s size) op() []byte {
	op := make([]byte, nullHead+s.args)
	op[0] = nullTag
	binary.BigEndian.PutUint32(op[1:], uint32(s.result))
	for i := range op[nullHead:] {
		op[nullHead+i] = pattern(i)
	}
	return op
}

// check verifies a result of this operation.
func (s size) check(result []byte) error {
	if len(result) != s.result {
		return fmt.Errorf("the result of operation %v has %d bytes", s, len(result))
	}
	for i, b := range result {
		if b != pattern(i) {
			return errors.New("the result of operation " + s.String() + " differs from what the service answers at byte " + strconv.Itoa(i))
		}
	}
	return nil
}

// pattern generates the contents of arguments and results.
func pattern(i int) byte { return byte(i*31 + i>>8) }
