//go:build !byzantine

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

var byzantine = testbin.Variant{Tag: "byzantine"}

// play runs the demo, and checks that it leaves nothing behind.
func play(ctx context.Context, t *testing.T, variant testbin.Variant, watch io.Writer) (string, error) {
	t.Helper()
	bfsd, temp := testbin.Build(t, variant), t.TempDir()
	t.Setenv("TMPDIR", temp)
	t.Setenv("BFSD_CONFIG", filepath.Join(temp, "another.toml"))
	t.Setenv("BFSD_BYZANTINE", "1=mute,2=mute")
	var out strings.Builder
	result := run(ctx, bfsd, io.MultiWriter(&out, watch))
	t.Log(out.String())
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
	if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); !errors.Is(err, syscall.ECHILD) {
		t.Errorf("a child process is left: %v", err)
	}
	return out.String(), result
}

func wantMatches(t *testing.T, out, pattern string, want int) {
	t.Helper()
	if got := len(regexp.MustCompile(pattern).FindAllString(out, -1)); got != want {
		t.Errorf("the output matches %q %d times, want %d", pattern, got, want)
	}
}

const honestRow = `[1-9]\d* right, +0 wrong`

func TestAllFilesSurviveTheThreeFaults(t *testing.T) {
	tier.Long(t)
	out, err := play(t.Context(), t, byzantine, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	wantMatches(t, out, `[1-9]\d* intact, 0 missing, 0 wrong`, 3)
	wantMatches(t, out, `bfsd status\n\| \S`, 3)
	wantMatches(t, out, ` 0 right, +[1-9]\d* wrong`, 1)
	wantMatches(t, out, honestRow, replicas-1)
	wantMatches(t, out, `(?s)Operation not permitted.*reason=sealed.*until[\s|]+\d{4}-\d\d-\d\d`, 1)
	wantMatches(t, out, `.{81}`, 0)
}

func TestTheReleasedProgramDoesNotLieWhenToldTo(t *testing.T) {
	tier.Long(t)
	out, err := play(t.Context(), t, testbin.Variant{}, io.Discard)
	if !errors.Is(err, errNeverLied) {
		t.Errorf("the demo ended with %v, want: %v", err, errNeverLied)
	}
	wantMatches(t, out, honestRow, replicas)
}

func TestTheReleasedProgramLacksTheSwitchForFaults(t *testing.T) {
	program, err := os.ReadFile(testbin.Bfsd(t))
	if err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]bool{"BFSD_LIFELINE": true, "BFSD_BYZANTINE": false} {
		if got := bytes.Contains(program, []byte(variable)); got != want {
			t.Errorf("the program contains %s: %v, want %v", variable, got, want)
		}
	}
}

func TestAnInterruptedDemoLeavesNothingBehind(t *testing.T) {
	tier.Long(t)
	ctx, cancel := context.WithCancel(t.Context())
	running := &harness.LineWatch{Line: "== 1 of 4: The primary is killed ==", Seen: make(chan struct{})}
	go func() {
		defer cancel()
		select {
		case <-running.Seen:
		case <-ctx.Done():
		}
	}()
	if _, err := play(ctx, t, byzantine, running); !errors.Is(err, context.Canceled) {
		t.Errorf("the demo ended with %v, want an interruption", err)
	}
}

func TestReadingBackNoticesLostAndWrongData(t *testing.T) {
	ctx, site := t.Context(), harness.Local(t)
	addr := fmt.Sprint(site.Host(), ":", harness.FreePort(t))
	site.Start("plain", "--nfs", addr)
	root, client := harness.MountLibrary(t, addr)
	flipped := content(1)
	flipped[fileSize-1] ^= 1

	for name, data := range map[string][]byte{
		"removed": nil, "empty": {}, "one bit": flipped, "another file": content(0),
		"shorter": content(1)[:fileSize-1], "longer": append(content(1), 0),
	} {
		t.Run(name, func(t *testing.T) {
			f := files{addr: addr}
			if err := errors.Join(f.writeNext(ctx), f.writeNext(ctx)); err != nil {
				t.Fatal(err)
			}
			var want findings
			var err error
			if data == nil {
				want.missing = []string{fileName(1)}
				_, err = client.Remove(ctx, root, fileName(1))
			} else {
				want.wrong = []string{fileName(1)}
				_, err = client.WriteFile(ctx, root, fileName(1), data, 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			got, err := f.readBack(ctx)
			if err != nil || got.intact != 1 || !slices.Equal(got.missing, want.missing) || !slices.Equal(got.wrong, want.wrong) {
				t.Errorf("found %+v, %v; want one intact, missing %v, wrong %v", got, err, want.missing, want.wrong)
			}
			if got.err() == nil {
				t.Error("the damage is no error")
			}
		})
	}
}
