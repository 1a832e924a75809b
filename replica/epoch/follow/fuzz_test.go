package follow_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
)

// FuzzLines covers an answer and a stored chain. Each of the fuzzer's processes has other keys, so
// the bytes 1 to 3 stand for the true links.
func FuzzLines(f *testing.F) {
	h := moved(f, 3)
	expand := strings.NewReplacer("\x01", string(lines(h.Links[0])), "\x02", string(lines(h.Links[1])), "\x03", string(lines(h.Links[2])))
	for _, seed := range []string{"\x01\x02\x03\n", "\x02\x02", "\x03null\n", string(lines(h.Links[1]))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text, file := expand.Replace(text), h.In(1)
		answered, _ := follow.ReadAnswer(follow.AnswerLines(strings.NewReader(text)), epoch.Begin(file), func() {})
		stored, _ := follow.Parse([]byte(text), file.ID)
		chain, _ := follow.Extend(stored, epoch.Begin(file))
		for _, l := range append(answered, chain.Links()...) {
			if len(answered) > 3 || l.Begins() != h.In(int(l.Change.Epoch)).Epoch {
				t.Fatalf("it took %d links, and %+v", len(answered), l.Begins())
			}
		}
	})
}

func FuzzQuestion(f *testing.F) {
	h := moved(f, 4)
	k := open(h, 1, "")
	for _, l := range h.Links[1:] {
		h.Must(k.Adopt(l))
	}
	f.Add(uint64(3), uint64(2))
	f.Add(uint64(1), uint64(4))
	f.Add(^uint64(0), ^uint64(0))
	f.Fuzz(func(t *testing.T, number, missing uint64) {
		conn, server := net.Pipe()
		defer conn.Close()
		go k.Answer(server)
		_, _ = conn.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(h.In(0).ID[:], number), missing)) // the answer tells
		if got, _ := io.ReadAll(conn); len(got) == 0 || bytes.Count(got, []byte("\n")) > 4 {
			t.Errorf("a keeper with three links answers %q", got)
		}
	})
}

func FuzzKnows(f *testing.F) {
	h := moved(f, 1)
	own := follow.Knows(epoch.Begin(h.In(0)))
	f.Add("epochs/1 AAAAAAAA")
	f.Fuzz(func(t *testing.T, knows string) {
		if follow.WouldAccept(knows, &h.Links[0].Change) == nil {
			t.Errorf("%q passes without the keys", knows)
		}
		if err := follow.WouldAccept(own+" "+knows, &h.Links[0].Change); err != nil {
			t.Errorf("further words are not ignored: %v", err)
		}
	})
}
