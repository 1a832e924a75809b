package mirror

import (
	"os"
	"path/filepath"
	"testing"

	"bfsd/internal/test/kit"
)

func TestAnInterruptedSetAsideKeepsTheMirrorWhole(t *testing.T) {
	steps := []string{headFiles[1], headFiles[0], filepath.Base(newSegments("").dir), readersFile}
	for done := range len(steps) + 1 {
		s := newSite(t, 3)
		moving := filepath.Join(s.dir, movingName)
		kit.Must(t, os.Mkdir(moving, 0o700))
		for _, name := range steps[:done] {
			kit.Must(t, os.Rename(filepath.Join(s.dir, name), filepath.Join(moving, name)))
		}
		if done >= len(headFiles) {
			_, err := Open(s.dir)
			if err == nil {
				t.Fatalf("after %d steps, a new mirror begins among the old one's files", done)
			}
		}
		aside, err := SetAside(s.dir, nil)
		kit.Must(t, err)
		root := s.source.Root()
		s.write(0)
		s.run()
		kit.Must(t, s.read(s.source.Root()))
		old := site{t: t, dir: aside}
		kit.Must(t, old.read(root))
	}
}

func TestAMirrorWithoutHeadsIsSetAside(t *testing.T) {
	s := newSite(t, 3)
	size := s.size()
	for _, name := range headFiles {
		kit.Must(t, os.Remove(filepath.Join(s.dir, name)))
	}
	aside, err := SetAside(s.dir, nil)
	kit.Must(t, err)
	s.run()
	kit.Must(t, s.read(s.source.Root()))
	old := site{t: t, dir: aside}
	if old.size() != size {
		t.Errorf("%q has %d bytes of %d", aside, old.size(), size)
	}
}

func TestAMirrorIsNotSetAsideBetweenTwoRuns(t *testing.T) {
	s := newSite(t, 3)
	release, err := Attend(s.dir)
	kit.Must(t, err)
	aside, err := SetAside(s.dir, nil)
	if err == nil {
		t.Errorf("it has become %q", aside)
	}
	s.run() // as bfsd mirror --discard does beside the service
	release()
	_, err = SetAside(s.dir, nil)
	kit.Must(t, err)
}
