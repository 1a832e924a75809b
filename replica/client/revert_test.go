package client

import (
	"testing"
	"testing/synctest"
	"time"
)

// The clock is behind the numbers, as after an earlier return to a snapshot.
func TestAClientThatGoesBackDoesNotGetTheResultOfAForgottenCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 4).connect(func(c *Config) { c.FirstNumber = uint64(time.Now().Add(time.Hour).UnixNano()) })
		mustInvoke(t, c, "saved", false)
		saved := c.Stats().LastNumber
		mustInvoke(t, c, "forgotten", false)
		c.eachSlot(func(s *slot) { s.number = min(s.number, saved) })
		time.Sleep(time.Microsecond)
		result, err := c.Invoke(t.Context(), []byte("new"), false)
		if err != nil || string(result) != "new was operation 3" {
			t.Errorf("the new call returns %q, %v", result, err)
		}
	})
}
