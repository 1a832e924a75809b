package doctor

import (
	"strings"
	"testing"

	"bfsd/replica/observe"
)

func TestTheAdviceForAFullFileSystemNamesTheLimitThatIsNear(t *testing.T) {
	for _, use := range []observe.FileUse{{Bytes: 90}, {Files: 90}, {Bytes: 90, Files: 90}} {
		use.BytesMax, use.FilesMax = 100, 100
		advice := makeRoom(&use)
		files, bytes := strings.Contains(advice, "--max-files"), strings.Contains(advice, "enlarge")
		if files != (use.Files > 0) || bytes != (use.Bytes > 0) || !strings.Contains(advice, "bfsd du") {
			t.Errorf("with %v: %s", &use, advice)
		}
	}
}
