package deploy_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

const (
	slowestScrape = time.Minute // Prometheus's default
	// scrapeLead is the time from a scrape to the next evaluation. If both coincided, Prometheus 2
	// would find a sample at each end of a window, which a real server never does.
	scrapeLead = 5 * time.Second
)

var (
	seriesValues = regexp.MustCompile(`values: '([^']*)'`)
	valueRun     = regexp.MustCompile(`^(_|[\d.e]+)([+-][\d.e]+)?x(\d+)$`)
)

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	kit.Must(t, err)
	return d
}

// scrapedEvery rewrites promtool's tests for a Prometheus that scrapes and evaluates at an interval.
func scrapedEvery(t *testing.T, interval time.Duration, tests string) string {
	t.Helper()
	var out strings.Builder
	var written time.Duration // between the values of the present test
	for line := range strings.Lines(tests) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case key == "evaluation_interval":
			line = strings.Replace(line, value, interval.String(), 1)
		case key == "interval":
			written = duration(t, value)
			line = strings.Replace(line, value, scrapeLead.String(), 1)
		case strings.Contains(line, "values:"):
			m := seriesValues.FindStringSubmatch(line)
			if m == nil {
				t.Fatalf("these values lack single quotes: %s", line)
			}
			line = strings.Replace(line, m[0], "values: '"+scrape(expandValues(t, m[1]), written, interval)+"'", 1)
		}
		out.WriteString(line)
	}
	return out.String()
}

// scrape returns the samples of a series, in steps of scrapeLead.
func scrape(values []string, written, interval time.Duration) string {
	steps := slices.Repeat([]string{"_"}, len(values)*int(written/scrapeLead))
	for at := time.Duration(0); int(at/written) < len(values); at += interval {
		steps[max(at-scrapeLead, 0)/scrapeLead] = values[at/written]
	}
	return strings.Join(steps, " ")
}

// expandValues spells out promtool's notation: 1+2x2 is 1 3 5, and _x2 is two missing samples.
func expandValues(t *testing.T, notation string) (values []string) {
	t.Helper()
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(text, 64)
		kit.Must(t, err)
		return n
	}
	for word := range strings.FieldsSeq(notation) {
		m := valueRun.FindStringSubmatch(word)
		switch {
		case m == nil:
			values = append(values, word)
		case m[1] == "_":
			values = append(values, slices.Repeat([]string{"_"}, int(number(m[3])))...)
		default:
			for i := range int(number(m[3])) + 1 {
				values = append(values, fmt.Sprintf("%f", number(m[1])+float64(i)*number(cmp.Or(m[2], "0"))))
			}
		}
	}
	return values
}
