package terminal

import (
	"os"
	"os/exec"
)

// OwnName is the name that starts this program from the user's shell, so that printed commands can
// be copied.
func OwnName() string {
	self, err := os.Executable()
	if err != nil {
		return "bfsd"
	}
	if found, err := exec.LookPath("bfsd"); err == nil && sameFile(found, self) {
		return "bfsd"
	}
	return Quote(self)
}

func sameFile(a, b string) bool {
	first, err1 := os.Stat(a)
	second, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(first, second)
}
