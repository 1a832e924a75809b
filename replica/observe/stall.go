package observe

import "time"

// Stall says for how long a replica has been stuck. A part that is stuck cannot report on itself, so
// these times are read from outside, without the event loop or the disk.
type Stall struct {
	DiskMs int64 `json:"disk_ms"` // age of the log records that wait for the disk; 0: none do
	LoopMs int64 `json:"loop_ms"` // time since the event loop's last turn
}

// StallMax is the longest stall of a replica that counts as working. A sound loop turns 20 times a
// second, and a busy disk may take seconds for a sync. deploy/prometheus/alerts.yml repeats it.
const StallMax = 5 * time.Second

// Hangs reports whether the disk or the event loop hangs. The replica then sends no votes.
func (s Stall) Hangs() bool { return s.DiskHangs() || s.LoopMs >= StallMax.Milliseconds() }

// DiskHangs reports whether the disk hangs. Sooner or later that stops the loop, too.
func (s Stall) DiskHangs() bool { return s.DiskMs >= StallMax.Milliseconds() }
