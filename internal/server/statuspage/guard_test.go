package statuspage

import (
	"context"
	"errors"
	"testing"
)

// The machine's name with its domain is as good as without. The same name in another domain may be an attacker's.
func TestTheMachinesFullNameIsAccepted(t *testing.T) {
	n := hostNames{known: map[string]bool{"fs1": true}, own: "fs1", fullName: func(_ context.Context, own string) (string, error) {
		if own != "fs1" {
			return "", errors.New("no such host")
		}
		return "fs1.lab.example.", nil
	}}
	for host, want := range map[string]bool{
		"fs1:12080": true, "fs1.lab.example:12080": true, "FS1.Lab.Example": true, "fs1.lab.example.:12080": true,
		"fs1.evil.example:12080": false, "fs1.lab.example.evil.example": false, "fs2.lab.example": false, "lab.example": false,
	} {
		if got := n.allow(t.Context(), host); got != want {
			t.Errorf("%s is allowed: %v, want %v", host, got, want)
		}
	}
	n.fullName = func(context.Context, string) (string, error) { return "", errors.New("no answer") }
	if n.allow(t.Context(), "fs1.lab.example") {
		t.Error("without an answer of the resolver, any domain is accepted")
	}
}
