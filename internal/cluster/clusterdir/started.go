package clusterdir

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/internal/base/users"
	"bfsd/replica/auth"
)

// started records how a replica or bfsd up was last started. It is a hint: earlier releases wrote
// none, a read-only directory has none, and a damaged one counts as none. A replica that an attacker
// owns can write its own, so a command made of it quotes every word and runs as the file's owner.
type started struct {
	Flags []string `json:"flags,omitempty"` // each --NAME=VALUE; without those that name the paths below

	// Not for a replica whose data lie outside the cluster's directory.
	Place string `json:"place,omitempty"` // that directory, absolute and without symbolic links
	Birth uint64 `json:"birth,omitempty"` // its syscalls.Birth

	BirthIsTime bool `json:"birth_is_time,omitempty"` // otherwise Birth is an inode number

	// Only for bfsd up.
	Copy Copy `json:"copy,omitzero"`

	// Only for a replica.
	Dir     string         `json:"dir,omitempty"`      // its data directory: absolute, or "." beside the key
	Disk    string         `json:"disk,omitempty"`     // the mount point above its store; "": it had no store
	KeyFile string         `json:"key_file,omitempty"` // the name of --key, beside this record
	Key     auth.PublicKey `json:"key,omitzero"`       // what was in that file

	// Of the record's file.
	owner   uint32
	written time.Time
}

// startedMax bounds a record, in bytes.
const startedMax = 16 << 10

func readStarted(path string) (s started, ok bool) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return started{}, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return started{}, false
	}
	if err := json.NewDecoder(io.LimitReader(f, startedMax)).Decode(&s); err != nil {
		return started{}, false
	}
	for _, flag := range s.Flags {
		if !strings.HasPrefix(flag, "--") {
			return started{}, false
		}
	}
	s.owner, s.written = info.Sys().(*syscall.Stat_t).Uid, info.ModTime()
	return s, true
}

// write leaves an equal record alone, so that a restart needs no space and no sync.
func (s started) write(path string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if before, ok := readStarted(path); ok {
		old, err := json.Marshal(before)
		if err == nil && bytes.Equal(old, text) {
			return nil
		}
	}
	return atomicfile.Replace(path, append(text, '\n'), 0o644)
}

// command returns a shell's command line: the program, these arguments and the recorded flags.
func (s started) command(args ...string) string {
	var words []string
	if s.owner != 0 && os.Geteuid() == 0 {
		words = []string{"runuser", "-u", terminal.Quote(userName(s.owner)), "--"}
	}
	args = append(args, s.Flags...)
	words = append(words, "bfsd", terminal.QuoteAll(args...))
	return strings.Join(words, " ")
}

func userName(uid uint32) string {
	if name, err := users.ID(context.Background(), "-un", users.Number(uid)); err == nil {
		return name
	}
	return strconv.FormatUint(uint64(uid), 10)
}

// upStarted is the record of bfsd up, beside cluster.toml.
const upStarted = "started-up"

// RecordUp notes the flags with which bfsd up runs the cluster in a directory, for UpCommand, and
// what FindCopy has found.
func RecordUp(dir string, flags []string, found Copy) error {
	s := started{Flags: flags, Copy: found}.in(dir)
	if err := s.write(filepath.Join(dir, upStarted)); err != nil {
		return fmt.Errorf("recording how the cluster was started: %w", err)
	}
	return nil
}

// UpCommand returns the command that runs the cluster in a directory as bfsd up last did.
func UpCommand(dir string) string {
	s, _ := readStarted(filepath.Join(dir, upStarted))
	return s.command("up", "--dir", dir)
}
