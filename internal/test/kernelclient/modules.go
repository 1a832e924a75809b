package kernelclient

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// moduleOrder reads a modules.dep file (lines "path: dependencies, separated by spaces"). It returns the paths of the named
// modules and their dependencies, each after its own dependencies. Names are file names without suffix, such as "nfsv3".
func moduleOrder(dep string, names ...string) ([]string, error) {
	needs := map[string][]string{}
	byName := map[string]string{}
	for line := range strings.Lines(dep) {
		file, rest, ok := strings.Cut(line, ":")
		if !ok {
			return nil, fmt.Errorf("modules.dep: line %q has no colon", line)
		}
		needs[file] = strings.Fields(rest)
		byName[moduleName(file)] = file
	}
	var order []string
	entered := map[string]bool{}
	var place func(file string) error
	place = func(file string) error {
		if slices.Contains(order, file) {
			return nil
		}
		if entered[file] {
			return fmt.Errorf("modules.dep: %s depends on itself", file)
		}
		entered[file] = true
		for _, need := range needs[file] {
			if err := place(need); err != nil {
				return err
			}
		}
		order = append(order, file)
		return nil
	}
	for _, name := range names {
		file, ok := byName[name]
		if !ok {
			return nil, fmt.Errorf("modules.dep: no module named %s", name)
		}
		if err := place(file); err != nil {
			return nil, err
		}
	}
	return order, nil
}

// moduleName returns the name of the module in a file: "kernel/fs/nfs/nfsv3.ko.xz" holds "nfsv3".
func moduleName(file string) string {
	name, _, _ := strings.Cut(path.Base(file), ".ko")
	return name
}

// moduleFiles returns the files to insert for the named modules, in order. dir is the kernel's module directory.
func moduleFiles(dir string, names ...string) ([]string, error) {
	dep, err := os.ReadFile(filepath.Join(dir, "modules.dep"))
	if err != nil {
		return nil, fmt.Errorf("read the order of kernel modules: %w", err)
	}
	order, err := moduleOrder(string(dep), names...)
	for i := range order {
		order[i] = filepath.Join(dir, order[i])
	}
	return order, err
}
