package parse

import (
	"fmt"
	"regexp"
	"strings"
)

var nameForm = regexp.MustCompile(`^[0-9A-Za-z_.-]{1,64}$`)

// Name reads the name of a gateway, backup or operator. It drops the spaces around it, which lists
// such as "desk, laptop" leave.
func Name(text string) (string, error) {
	name := strings.TrimSpace(text)
	if !nameForm.MatchString(name) {
		return "", fmt.Errorf("%.70q is not a name: it must be 1 to 64 letters, digits and . _ -", text)
	}
	return name, nil
}
