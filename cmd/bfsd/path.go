package main

import (
	"fmt"
	"path"

	"bfsd/internal/base/terminal"
)

// clusterPath checks and cleans a path in the cluster's file system. An empty path stays empty.
// Every command checks its paths here, so that all have one rule and one wording.
func clusterPath(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if !path.IsAbs(text) {
		return "", fmt.Errorf("%s is a relative path: give the path from the cluster's root, such as %s", terminal.Quote(text), terminal.Quote(path.Clean("/"+text)))
	}
	return path.Clean(text), nil
}
