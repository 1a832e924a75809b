package tree

import (
	"bytes"
	"crypto/sha256"
	"testing"
)

func TestAProgramOfTheSecondReleaseFindsItsPages(t *testing.T) {
	pages, key := New(), Key{Hi: 1, Lo: 2}
	page := bytes.Repeat([]byte{7}, ValueMax)
	pages.Put(key, page)
	pages.Put(Key{Hi: 1, Lo: 3}, []byte("no page"))
	found := 0
	pages.Reader().Pages(Key{}, Key{Hi: 2}, func(k Key, val []byte, digest Digest) bool {
		if found++; ParseKey(k.Append(nil)) != key || !bytes.Equal(val, page) || digest != sha256.Sum256(append(AppendPageHead(nil, k), page...)) {
			t.Errorf("page %v has %d bytes and the digest %x", k, len(val), digest)
		}
		return true
	})
	if found != 1 {
		t.Errorf("%d pages, want 1", found)
	}
}
