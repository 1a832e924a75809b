package lint

import (
	"fmt"
	"slices"
	"strings"
)

// layers has the folders of each layer, the lowest first. A package may import only its own layer
// and those below: so fsstate, nfs and replica import nothing of internal/ but base. Tests may import anything.
var layers = [][]string{
	{"internal/base"},
	{"fsstate", "nfs", "replica"},
	{"internal/cluster"},
	{"internal/client", "files"},
	{"internal/server"},
	{"internal/admin", "deploy"},
	{"cmd", "docs"},
	{"internal/test", "bench"},
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(pkg string) int {
	return slices.IndexFunc(layers, func(folders []string) bool {
		return slices.ContainsFunc(folders, func(folder string) bool { return under(pkg, folder) })
	})
}

// checkLayers reports a package outside the layers, and each import of a higher layer.
func checkLayers(pkg string, imports []string) []string {
	own := layerOf(pkg)
	if own < 0 {
		return []string{fmt.Sprintf("%s lies in no layer: move it into one of %v", pkg, layers)}
	}
	var violations []string
	for _, imp := range imports {
		inside, ok := strings.CutPrefix(imp, "bfsd/")
		if ok && layerOf(inside) > own {
			violations = append(violations, fmt.Sprintf("%s imports %s, which lies in a higher layer", pkg, inside))
		}
	}
	return violations
}
