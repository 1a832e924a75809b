package terminal

import "time"

// Time shows an instant in this machine's zone, which it names. parse.Moment reads the text.
func Time(t time.Time) string { return t.Local().Format(time.DateTime + " MST") }
