package sum

import "testing"

func TestSum(t *testing.T) {
	is := func(want int, terms ...int) func(*testing.T) {
		return func(t *testing.T) {
			if sum("", terms...) != want {
				t.Fail()
			}
		}
	}
	t.Run("none", is(0))
	t.Run("two", is(3, 1, 2))
}

func TestEnds(*testing.T)      { sum("", 1) }
func TestSkipped(t *testing.T) { t.Skip() }
func TestBroken(t *testing.T)  { t.Fail() }
