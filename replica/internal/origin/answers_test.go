package origin

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestLiesInAnswersStopNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		k, lie := NewKeeper(New(10, Shared), nil, log), NewKeeper(New(20, Exact), nil, log).Claim()
		repeat := func(ids ...int) {
			for range 5 {
				for _, id := range ids {
					if !k.Conflicts(lie, id, 4) {
						t.Fatal("the links of another beginning are accepted")
					}
				}
				time.Sleep(time.Second)
			}
		}
		for _, line := range [][]byte{k.Claim(), NewKeeper(Origin{}, nil, log).Claim(), []byte("00"), []byte("?"), {}} {
			if k.Conflicts(line, 0, 4) {
				t.Errorf("%q conflicts", line)
			}
		}
		repeat(1, -1) // one liar, and former addresses
		time.Sleep(time.Minute)
		repeat(2) // another, after the first was repaired
		k.Conflicts(lie, 1, 4)
		if err := k.Err(); err != nil {
			t.Fatal(err)
		}
		repeat(1, 2)
		if k.Err() == nil {
			t.Error("f+1 replicas do not stop it")
		}
	})
}
