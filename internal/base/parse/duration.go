package parse

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var term = regexp.MustCompile(`^([\d.]+)\s*(\pL+)\s*`)

// units are multiples of those of time.ParseDuration, and may be written in capitals. So m is none
// of them: M may mean minutes or months.
var units = map[string]struct {
	factor int
	of     string
}{
	"s": {1, "s"}, "sec": {1, "s"}, "secs": {1, "s"}, "second": {1, "s"}, "seconds": {1, "s"},
	"min": {1, "m"}, "mins": {1, "m"}, "minute": {1, "m"}, "minutes": {1, "m"},
	"h": {1, "h"}, "hr": {1, "h"}, "hrs": {1, "h"}, "hour": {1, "h"}, "hours": {1, "h"},
	"d": {24, "h"}, "day": {24, "h"}, "days": {24, "h"},
	"w": {168, "h"}, "week": {168, "h"}, "weeks": {168, "h"},
}

// Duration reads a time that is not negative, such as 400ms, 1.5h, 1d12h or 2 weeks. Only 0 needs no
// unit.
func Duration(text string) (time.Duration, error) {
	rest := strings.TrimPrefix(strings.TrimSpace(text), "+")
	if rest == "0" {
		return 0, nil
	}
	if strings.Contains(rest, ",") {
		return 0, fmt.Errorf("%.60q is not a duration: write it without a comma, as in 1.5h or 1h30m", text)
	}
	for sum := time.Duration(0); term.MatchString(rest); {
		m := term.FindStringSubmatch(rest)
		unit, ok := units[strings.ToLower(m[2])]
		if !ok {
			unit.factor, unit.of = 1, m[2]
		}
		d, err := time.ParseDuration(m[1] + unit.of)
		if err != nil {
			break
		}
		if d > (math.MaxInt64-sum)/time.Duration(unit.factor) {
			return 0, fmt.Errorf("%.60q is too long: the most is 292 years", text)
		}
		sum += d * time.Duration(unit.factor)
		if rest = rest[len(m[0]):]; rest == "" {
			return sum, nil
		}
	}
	return 0, fmt.Errorf("%.60q is not a duration: write 30s, 5m, 1h, 1d or 1w", text)
}
