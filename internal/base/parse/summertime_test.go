package parse

import (
	"testing"
	"time"
	_ "time/tzdata"
)

// The page of recovery feeds a time from the table of bfsd audit log into --since.
func TestSinceIncludesTheHourBeforeSummerTimeEnds(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Date(2027, 10, 31, 0, 30, 0, 0, time.UTC).In(zone)
	first, last, err := Moment(began.Format(time.DateTime), began.Add(8*time.Hour))
	if err != nil || !first.Equal(began) || last.Sub(began) != time.Hour+time.Second-1 {
		t.Errorf("%v comes back as %v to %v: %v", began, first, last, err)
	}
}
