package measure

import (
	"os"
	"path/filepath"
	"strings"
)

// Command is this process's command line in a form that readers can repeat; program is the package for go run. Absolute
// paths lose their directories, which mean nothing on other machines.
func Command(program string) []string {
	command := []string{"go", "run", program}
	for _, arg := range os.Args[1:] {
		command = append(command, Portable(arg))
	}
	return command
}

// Portable reduces an absolute path to its last element, also after the equals sign of a flag.
func Portable(arg string) string {
	flag, value, found := strings.Cut(arg, "=")
	if !found || !strings.HasPrefix(flag, "-") {
		flag, value = "", arg
	} else {
		flag += "="
	}
	if filepath.IsAbs(value) && value != "/var/tmp" && value != "/dev/shm" { // every machine has these
		value = filepath.Base(value)
	}
	return flag + value
}
