package clusterdir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestOnlyOneLineEncryptsButEveryFirstLineOpens(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for name, tc := range map[string]struct{ file, opens, refusal string }{
		"no line end":         {"words", "words", ""},
		"empty lines":         {"words\n\n", "words", ""},
		"Notepad":             {"\ufeffwords\r\n\r\n", "\ufeffwords\r", ""},
		"random bytes":        {"x\n\x93\x07", "x", "several lines"},
		"a long line":         {long, long, "larger than"},
		"a long file":         {"words\n" + long, "words", "larger than"},
		"UTF-16":              {"\xff\xfew\x00", "\xff\xfew\x00", "UTF-16"},
		"nothing but a mark":  {"\ufeff\n", "\ufeff", "is empty"},
		"an empty line, CRLF": {"\r\n", "\r", "is empty"},
	} {
		path := kit.Write(t, filepath.Join(t.TempDir(), "passphrase"), tc.file, 0o600)
		opens, err := ReadPassphrase(path)
		if err != nil || string(opens) != tc.opens {
			t.Errorf("%s: it opens with %.20q: %v", name, opens, err)
		}
		encrypts, err := ReadNewPassphrase(path)
		if tc.refusal == "" && string(encrypts) != tc.opens {
			t.Errorf("%s: it encrypts with %q: %v", name, encrypts, err)
		}
		if tc.refusal != "" && (err == nil || !strings.Contains(err.Error(), tc.refusal)) {
			t.Errorf("%s: encrypting ends with %v, want %q", name, err, tc.refusal)
		}
	}
}

func TestAPassphraseFileIsReadWithABound(t *testing.T) {
	path := kit.Write(t, filepath.Join(t.TempDir(), "zeros"), "", 0o600)
	kit.Must(t, os.Truncate(path, 2*passphraseMax))
	for _, read := range []func(string) ([]byte, error){ReadPassphrase, ReadNewPassphrase} {
		passphrase, err := read(path)
		if err == nil {
			t.Errorf("the passphrase has %d bytes", len(passphrase))
		}
	}
}
