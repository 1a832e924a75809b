package dump

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"bfsd/internal/base/terminal"
)

// symlinksMax is the number of links that Linux follows in one path.
const symlinksMax = 40

// followOwnLinks returns the file to which a path leads, which need not exist. Like Linux with
// fs.protected_symlinks, it stops at a link of another user than root: that user could otherwise
// make the backup replace any file of ours.
func followOwnLinks(path string, warn func(reason string)) (string, error) {
	for range symlinksMax {
		info, err := os.Lstat(path)
		isLink := err == nil && info.Mode()&fs.ModeSymlink != 0
		if !isLink {
			return path, nil
		}
		owner := int(info.Sys().(*syscall.Stat_t).Uid)
		if owner != 0 && owner != os.Geteuid() {
			warn("the symbolic link " + terminal.Quote(path) + " belongs to another user, so the backup replaces the link, not its target")
			return path, nil
		}
		path, err = linkTarget(path)
		if err != nil {
			return "", err
		}
	}
	return "", syscall.ELOOP
}

// linkTarget returns the path that a symbolic link names. Its directory must exist.
func linkTarget(link string) (string, error) {
	target, err := os.Readlink(link)
	if err != nil {
		return "", err
	}
	// Nothing is cleaned before the directory is resolved, because ".." may follow another link.
	if !filepath.IsAbs(target) {
		linkDir, _ := filepath.Split(link)
		target = linkDir + target
	}
	dir, name := filepath.Split(target)
	dir, err = filepath.EvalSymlinks(dir + ".")
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, name), nil
}
