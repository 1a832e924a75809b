package audit

import (
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/refusal"
)

func TestARecentRefusalDoesNotEndAFollower(t *testing.T) {
	answers := []error{refusal.RecentError{Refusal: refusal.ErrKeyRefused}, nil}
	_, err := ThroughOutages(func(text string) { t.Log(text) }, func() (_ int, err error) {
		err, answers = answers[0], answers[1:]
		return 0, err
	})
	kit.Must(t, err)
}
