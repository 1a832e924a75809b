package parse

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func TestMoments(t *testing.T) {
	now := time.Date(2027, 1, 31, 9, 0, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"2h": "31 07:00:00 1ns", "1 day ago": "30 09:00:00 1ns", "8:30": "31 08:30:00 1m0s", "23:30:05": "30 23:30:05 1s",
		"2027-01-05": "05 00:00:00 24h0m0s", "2027-01-05 14:30": "05 14:30:00 1m0s", "2027-01-05 14:30:05 CET": "05 14:30:05 1s",
		"today": "31 00:00:00 24h0m0s", "yesterday": "30 00:00:00 24h0m0s", "yesterday 8:30": "30 08:30:00 1m0s",
		"2027-01-05 14:30:05.25 +0000": "05 15:30:05 1ns",
		"2027-01-05-140007":            "05 15:00:07 1s",
		"2027-01-05-1400":              "05 15:00:00 1m0s", "7:30 UTC": "31 08:30:00 1m0s", "8:30 UTC": "30 09:30:00 1m0s", "8:30:05 CET": "31 08:30:05 1s",
		"2027-01-05T14:30:05.25Z": "05 15:30:05 1ns",
		"":                        "", "5": "", "25:00": "", "-2h": "", "9999-01-01": "", "2027-01-05 14:30:05 PST": "",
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

func TestTimesThatOtherProgramsPrint(t *testing.T) {
	now := time.Date(2027, 1, 31, 9, 0, 0, 0, time.FixedZone("CET", 3600))
	const want = "2027-01-05 14:30:05"
	for text, want := range map[string]string{
		"Tue Jan  5 14:30:05 CET 2027":        want, // date
		"Tue Jan  5 02:30:05 PM CET 2027":     want,
		"Tue 05 Jan 2027 01:30:05 PM UTC":     want,
		"Tue  5 Jan 14:30:05 CET 2027":        want,
		"Tue Jan  5 10:30:05 -03 2027":        want,
		"Tue, 05 Jan 2027 14:30:05 +0100":     want,
		"2027-01-05T14:30:05,123456789+01:00": want,
		"2027-01-05 13:30:05+00:00":           want,
		"2027-01-05T14:30+01:00":              "2027-01-05 14:30:00",
		"Tue Jan  5 12:30:05 AM CET 2027":     "2027-01-05 00:30:05",
		"@1799155805":                         want,
		"@1799155805.25\n":                    want,
		"Jan 05 14:30:05":                     want, // journalctl
		"Jan 05 14:30:05.123456":              want,
		"Dec 24 14:30:05":                     "2026-12-24 14:30:05",
		"2027-01-05T14:30:05+0100":            want,
		"Tue 2027-01-05 13:30:05 UTC":         want,
		"now":                                 "2027-01-31 09:00:00",
		"2027-01-05 14:30:05+01":              want, // psql

		"Tue Jan  5 14:30:05 PST 2027": "", "Feb 30 14:30:05": "", "Jan 05 14:30:05 PM": "", "@99999999999999": "", "@": "", "Tue": "",
	} {
		got := ""
		if first, _, err := Moment(text, now); err == nil {
			got = first.In(now.Location()).Format(time.DateTime)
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

// Each printed time means its own second, also in the hour that repeats, and whatever the season is now.
func TestEveryPrintedTimeIsAccepted(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Asia/Kathmandu", "America/Sao_Paulo", "Europe/Dublin", "UTC"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		now := time.Date(2027, 1, 31, 9, 0, 0, 0, zone)
		for at := now.AddDate(-1, 0, 0); at.Before(now); at = at.Add(43 * time.Minute) {
			if began, ends := at.ZoneBounds(); at.Sub(began) > 26*time.Hour && (ends.IsZero() || ends.Sub(at) > 52*time.Hour) {
				at = at.Add(25 * time.Hour) // only the days of a change need every hour
			}
			for _, text := range []string{at.Format(time.DateTime + " MST"), at.UTC().Format(time.DateTime + " MST"), at.Format(time.RFC3339)} {
				if first, last, err := Moment(text, now); err != nil || !first.Equal(at) || last.Sub(first) >= time.Second {
					t.Fatalf("in %s, %q is %v to %v: %v", name, text, first, last, err)
				}
			}
		}
	}
}

// On a Saturday, "Mon 14:30" must not pass for today.
func TestAWeekdayNeedsItsDate(t *testing.T) {
	now := time.Date(2027, 1, 9, 16, 0, 0, 0, time.UTC)
	for _, text := range []string{"Mon 14:30", "Mon, 14:30 UTC", "Mon yesterday", "Fri 2h", "Fri 2 weeks"} {
		if first, _, err := Moment(text, now); err == nil {
			t.Errorf("%q is %v", text, first)
		}
	}
}

func TestRarePrintedTimesAreAccepted(t *testing.T) {
	guam, err := time.LoadLocation("Pacific/Guam")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2029, 1, 9, 16, 0, 0, 0, guam)
	for _, text := range []string{"Tue Feb 29 11:20:00 ChST 2028", "Tue 29 Feb 2028 11:20:00 AM ChST", "Feb 29 11:20:00"} {
		if first, _, err := Moment(text, now); err != nil || first.Unix() != 1835400000 {
			t.Errorf("%q is %v: %v", text, first, err)
		}
	}
}
