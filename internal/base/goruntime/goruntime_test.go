package goruntime

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEnviron(t *testing.T) {
	for _, tt := range []struct {
		threads, debug   string // the user's settings
		processes, cores int
		want             []string
	}{
		{"", "", 5, 2, []string{"GOMAXPROCS=1", "GODEBUG=" + awake}},
		{"", "", 5, 4, []string{"GOMAXPROCS=2", "GODEBUG=" + awake}},
		{"", "", 11, 2, []string{"GOMAXPROCS=1", "GODEBUG=" + awake}},
		{"", "", 5, 5, nil},
		{"3", "gctrace=1", 5, 2, []string{"GODEBUG=gctrace=1," + awake}},
		{"3", "gctrace=1,schedtrace=0", 5, 2, nil},
	} {
		t.Setenv("GOMAXPROCS", tt.threads)
		t.Setenv("GODEBUG", tt.debug)
		if diff := cmp.Diff(tt.want, environ(nil, tt.processes, tt.cores)); diff != "" {
			t.Errorf("%+v: %s", tt, diff)
		}
	}
}

// A server that has the setting, or whose user has refused it, goes on as it is.
func TestASettingOfTheUserIsKept(t *testing.T) {
	for _, debug := range []string{awake, "schedtrace=0", "gctrace=1,schedtrace=1000"} {
		t.Setenv("GODEBUG", debug)
		if err := StayAwake(); err != nil {
			t.Errorf("GODEBUG=%s: %v", debug, err)
		}
	}
}
