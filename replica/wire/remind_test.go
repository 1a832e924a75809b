package wire

import (
	"errors"
	"testing"
)

func sampleRemind() *Remind {
	r := sampleRequest("op")
	return &Remind{2, 4, 500, MAC{7}, NewPrePrepare(4, 500, 0, nil, []*Request{r}, []bool{true}).Content(), []Body{r.Body()}}
}

func TestAReminderNeedsItsWholeBatch(t *testing.T) {
	for name, spoil := range map[string]func(*Remind){
		"no requests":     func(m *Remind) { m.Bodies = nil },
		"one more":        func(m *Remind) { m.Bodies = append(m.Bodies, m.Bodies[0]) },
		"another request": func(m *Remind) { m.Bodies[0] = sampleRequest("other").Body() },
		"no batch":        func(m *Remind) { m.Content = nil },
		"a huge number":   func(m *Remind) { m.Seq = MaxNumber + 1 },
	} {
		m := sampleRemind()
		spoil(m)
		if _, err := Decode(Encode(m)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v, want it refused", name, err)
		}
	}
}
