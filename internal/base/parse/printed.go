package parse

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	clockPattern = `(?P<clock>\d?\d:\d\d(?::\d\d(?:[.,]\d+)?)?)`
	halfAndZone  = `(?P<half> [AP]M)?(?P<zone> [A-Z][A-Za-z]*| [+-][\d:]+)?`
)

var (
	weekday        = regexp.MustCompile(`^(Mon|Tue|Wed|Thu|Fri|Sat|Sun),? (\d{4}-|(?:\d\d? )?[A-Z][a-z]{2} )`) // only before a date
	attachedOffset = regexp.MustCompile(clockPattern + `(Z|[+-]\d\d(:?\d\d)?)$`)
	unixTime       = regexp.MustCompile(`^@\d+(\.\d+)?$`)

	// The forms with a month's name: those of date in the locales C and en_US and of journalctl, then
	// those of date -R and of date in en_GB.
	namedMonths = []*regexp.Regexp{
		regexp.MustCompile(`^(?P<month>[A-Z][a-z]{2}) (?P<day>\d\d?) ` + clockPattern + halfAndZone + `(?P<year> \d{4})?$`),
		regexp.MustCompile(`^(?P<day>\d\d?) (?P<month>[A-Z][a-z]{2})(?P<year> \d{4}) ` + clockPattern + halfAndZone + `$`),
		regexp.MustCompile(`^(?P<day>\d\d?) (?P<month>[A-Z][a-z]{2}) ` + clockPattern + halfAndZone + `(?P<year> \d{4})$`),
	}
)

// inOurForm rewrites a time that date, journalctl, systemctl or a database has printed, so that dated
// can read it. Other texts only lose needless spaces.
func inOurForm(text string, now time.Time) string {
	text = strings.Join(strings.Fields(text), " ")
	if text == "now" {
		return "0s"
	}
	if unixTime.MatchString(text) {
		if since, err := time.ParseDuration(text[1:] + "s"); err == nil {
			return time.Unix(0, 0).Add(since).UTC().Format("2006-01-02 15:04:05.999999999 MST")
		}
	}
	text = weekday.ReplaceAllString(text, "$2")
	text = attachedOffset.ReplaceAllString(text, "$1 $2")
	for _, form := range namedMonths {
		if m := form.FindStringSubmatch(text); m != nil {
			return withNumbers(func(name string) string { return m[form.SubexpIndex(name)] }, now)
		}
	}
	return text
}

// withNumbers joins the parts of a time that names its month. Without a year, it is the last such day.
// The result is "" if the parts are no time.
func withNumbers(part func(name string) string, now time.Time) string {
	dayIn := func(year string) (time.Time, error) {
		return time.Parse("Jan 2 2006", part("month")+" "+part("day")+year)
	}
	day, err := dayIn(cmp.Or(part("year"), now.Format(" 2006")))
	if part("year") == "" && (err != nil || day.Format(time.DateOnly) > now.Format(time.DateOnly)) {
		day, err = dayIn(" " + strconv.Itoa(now.Year()-1))
	}
	if err != nil {
		return ""
	}
	clock := part("clock")
	if half := part("half"); half != "" {
		hour, rest, _ := strings.Cut(clock, ":")
		t, err := time.Parse("3 PM", hour+half)
		if err != nil {
			return ""
		}
		clock = t.Format("15:") + rest
	}
	return day.Format(time.DateOnly) + " " + clock + part("zone")
}
