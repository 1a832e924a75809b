package parse

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

var (
	// A comma counts only between groups of three digits: elsewhere it is a decimal comma.
	decimal   = regexp.MustCompile(`^(\d*|\d+(_\d+)+|[1-9]\d{0,2}(,\d{3})+)(\.\d*)?$`)
	ungrouped = strings.NewReplacer(",", "", "_", "")

	// 1.5 lacks its unit, and 500.000 may group digits. A larger fraction is a script's result.
	unclearBytes = regexp.MustCompile(`^\d{0,3}\.`)
)

// Size reads a number of bytes, such as 8589934592, 8GiB or 1.5 TB. Units with an i are powers of
// 1024, and the others powers of 1000.
func Size(text string) (uint64, error) {
	bare := strings.ToLower(strings.TrimSpace(text))
	unit := strings.TrimLeft(bare, "0123456789.,_")
	number := strings.TrimSuffix(bare, unit)
	if unit = strings.TrimSpace(unit); unit == "b" || unit == "byte" || unit == "bytes" {
		unit = ""
	}
	switch valid := decimal.MatchString(number); {
	case !valid && strings.Contains(number, ","):
		return 0, fmt.Errorf("%.60q is not a size: write a fraction with a point, as in 1.5GiB", text)
	case unit == "" && unclearBytes.MatchString(strings.TrimSuffix(number, ".0")):
		return 0, fmt.Errorf("%.60q is not a size: add a unit, as in 1.5GiB, or write bytes without a point", text)
	case valid:
		if n, err := humanize.ParseBytes(ungrouped.Replace(number) + " " + unit); err == nil {
			return n, nil
		}
	}
	return 0, fmt.Errorf("%.60q is not a size: write 8GiB, 500MiB or a number of bytes, below 16EiB", text)
}

// Bytes is a size that decodes itself with Size.
type Bytes uint64

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) error {
	n, err := Size(string(text))
	*b = Bytes(n)
	return err
}

// Count reads a whole number of at most so many bits, such as 4000000, 4,000,000 or 0x2a. A leading
// zero does not make it octal.
func Count(text string, bits int) (uint64, error) {
	digits, base := strings.TrimPrefix(strings.TrimSpace(text), "+"), 0
	if decimal.MatchString(digits) {
		digits, base = ungrouped.Replace(digits), 10
	}
	n, err := strconv.ParseUint(digits, base, bits)
	if errors.Is(err, strconv.ErrRange) {
		return 0, fmt.Errorf("%.60q is too large: the most is %d", text, n)
	}
	if err != nil {
		return 0, fmt.Errorf("%.60q is not a whole number, such as 0, 4 or 500000", text)
	}
	return n, nil
}
