// Package terminal formats text for people at a terminal.
package terminal

import "fmt"

// Size formats a number of bytes, such as "1.5 GiB".
func Size(n uint64) string {
	const unit = 1024
	if n < unit {
		return Count(n, "byte")
	}
	value, units := float64(n)/unit, "KMGTPE"
	for value >= unit-0.05 && len(units) > 1 { // it would be rounded to 1024.0
		value, units = value/unit, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, units[0])
}
