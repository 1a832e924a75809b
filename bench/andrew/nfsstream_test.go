package main

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestAFailingStreamNamesTheBlock(t *testing.T) {
	broken := errors.New("broken")
	err := stream(t.Context(), 100, func(int, float64) {}, func(_ context.Context, i int, _ []byte) error {
		if i == 20 {
			return broken
		}
		return nil
	})
	if !errors.Is(err, broken) || !strings.Contains(err.Error(), "block 20") {
		t.Errorf("got %v", err)
	}
}
