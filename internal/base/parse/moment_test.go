package parse

import (
	"testing"
	"time"
)

func TestMoments(t *testing.T) {
	now := time.Date(2027, 1, 31, 9, 0, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"2h": "31 07:00:00 1ns", "1 day ago": "30 09:00:00 1ns", "8:30": "31 08:30:00 1m0s", "23:30:05": "30 23:30:05 1s",
		"2027-01-05": "05 00:00:00 24h0m0s", "2027-01-05 14:30": "05 14:30:00 1m0s", "2027-01-05 14:30:05 CET": "05 14:30:05 1s",
		"today": "31 00:00:00 24h0m0s", "yesterday": "30 00:00:00 24h0m0s", "yesterday 8:30": "30 08:30:00 1m0s",
		"2027-01-05 14:30:05.25 +0000": "05 15:30:05 1ns",
		"2027-01-05T14:30:05.25Z":      "05 15:30:05 1ns",
		"":                             "", "5": "", "25:00": "", "-2h": "", "9999-01-01": "", "2027-01-05 14:30:05 PST": "",
	} {
		got := ""
		if first, last, err := Moment(text, now); err == nil {
			got = first.In(now.Location()).Format("02 15:04:05 ") + (last.Sub(first) + 1).String()
		}
		if got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}

func TestUntilATimeThatIsStillToCome(t *testing.T) {
	noon := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	for since, want := range map[string]string{"": "31 18:00", "9:00": "31 18:00", "2d": "31 18:00", "17:00": "30 18:00"} {
		got, err := Until("18:00", since, noon)
		if err != nil || got.Format("02 15:04") != want {
			t.Errorf("since %q it is %v, want %s: %v", since, got, want, err)
		}
	}
}
