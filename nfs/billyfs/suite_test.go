package billyfs

import (
	"testing"

	billytest "github.com/go-git/go-billy/v5/test"
	"gopkg.in/check.v1"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// billySuite is the tests that go-billy offers to implementations.
type billySuite struct {
	billytest.FilesystemSuite
	t      *testing.T
	buffer bool
}

func (s *billySuite) SetUpTest(c *check.C) {
	makesManyFiles := c.TestName() == "billySuite.TestTempFileMany" || c.TestName() == "billySuite.TestTempFileManyWithUtil"
	if makesManyFiles && tier.Daily(true, false) {
		c.Skip("runs with BFSD_TIER=long")
	}
	files := empty(s.t)
	files.mount.BufferWrites = s.buffer
	s.FilesystemSuite = billytest.NewFilesystemSuite(files)
}

func TestSuiteOfGoBilly(t *testing.T) {
	for _, buffer := range []bool{false, true} {
		var output kit.Buffer
		result := check.Run(&billySuite{t: t, buffer: buffer}, &check.RunConf{Output: &output})
		t.Log(result)
		if !result.Passed() || result.Succeeded < 90 {
			t.Errorf("with BufferWrites %t:\n%s", buffer, output.String())
		}
	}
}
