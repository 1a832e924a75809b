package clusterdir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/syscalls"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// tick waits for the file system's clock, which is coarse.
const tick = "; touch before now; until [ now -nt before ]; do touch now; done; "

// startByHand records a start of these replicas without bfsd up.
func (u upDir) startByHand(name string, replicas int) {
	u.Helper()
	u.sh("rm -f " + name + "/started-up " + name + "/lock")
	for _, r := range u.cluster.Replicas[:replicas] {
		place := DefaultPlace(u.cluster, u.path(name+"/cluster.toml"), r.ID)
		u.sh("cd " + place.Dir + "; mkdir -p store; touch lock store/log")
		kit.Must(u, place.Record(nil))
	}
}

// eachStart runs a test on directories that were started in each way, by this release and by 0.11.
func eachStart(t *testing.T, test func(newDir func() upDir)) {
	for _, how := range []string{"up", "by hand", "up of 0.11", "by hand in 0.11"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			isOld := strings.HasSuffix(how, "0.11")
			if _, isTime, err := syscalls.Birth(t.TempDir()); isOld && !isTime {
				prereq.Skip(t, "a file system with times of creation", err)
			}
			test(func() upDir {
				u := newUpDir(t)
				records := []string{u.path("original/" + upStarted)}
				if strings.HasPrefix(how, "by hand") {
					u.startByHand("original", 4)
					records, _ = filepath.Glob(u.path("original/replica-*/started-*"))
				}
				if isOld {
					forgetBirth(t, records)
				}
				u.sh("mkdir far away" + tick)
				return u
			})
		})
	}
}

// forgetBirth turns records into those of release 0.11.
func forgetBirth(t *testing.T, records []string) {
	for _, path := range records {
		s, _ := readStarted(path)
		s.Birth = 0
		if s.isOfReplica() {
			s.Place = ""
		}
		kit.Must(t, s.write(path))
	}
}

const samePort, otherPort = "127.0.0.1:12049", "127.0.0.1:13049"

func TestALinkedStoreIsSafeFromCopiesOfARenamedOriginal(t *testing.T) {
	eachStart(t, func(newDir func() upDir) {
		for _, c := range []struct{ script, dir, nfs string }{
			{"cp -a original copy", "copy", samePort},
			{"mv original renamed; cp -a renamed original", "original", samePort},
			{"mv original renamed; cp -r renamed copy", "copy", samePort},
			{"mv original far; cp -a far/original far/copy", "far/copy", samePort},
			{"mv original far; cp -a far/original away/copy", "away/copy", otherPort},
		} {
			u := newDir()
			u.sh(c.script)
			if FindCopy(u.path(c.dir), u.cluster, c.nfs).RefuseSharedFiles(u.path(c.dir), u.cluster) == nil {
				u.Errorf("after %s, the copy may start", c.script)
			}
		}
	})
}

func TestMovedAndRestoredDirectoriesKeepTheirLinkedStores(t *testing.T) {
	const acrossDisks = "cp -a original far/moved; rm -r original"
	eachStart(t, func(newDir func() upDir) {
		for _, c := range []struct{ script, dir, nfs string }{
			{"cp -a original backup", "original", otherPort},
			{"cp -a original backup; mv original renamed", "renamed", otherPort},
			{"cp -a original backup" + tick + acrossDisks, "far/moved", samePort},
			{"cp -aL original far/moved; rm -r original", "far/moved", otherPort},
			{"tar cf t original; rm -r original; tar xf t", "original", samePort},
			{"cp -aL original backup; mv original broken; cp -a backup original", "original", samePort},
		} {
			u := newDir()
			u.peer.Close()
			u.sh(c.script)
			found := FindCopy(u.path(c.dir), u.cluster, c.nfs)
			if err := found.RefuseSharedFiles(u.path(c.dir), u.cluster); err != nil || found != (Copy{}) {
				u.Errorf("after %s, it is %+v: %v", c.script, found, err)
			}
			u.refuses(c.dir+"/cluster.toml", false)
		}
	})
}

func TestACopyAtAnotherPortKnowsItsRenamedOriginal(t *testing.T) {
	eachStart(t, func(newDir func() upDir) {
		u := newDir()
		u.sh("mv original renamed; cp -aL renamed original")
		if found := FindCopy(u.path("original"), u.cluster, otherPort); found.Of != resolve(u.path("renamed")) {
			u.Errorf("the copy is %+v", found)
		}
	})
}

func TestACopyWithTheStoresDoesNotReachTheRunningOriginal(t *testing.T) {
	eachStart(t, func(newDir func() upDir) {
		u := newDir()
		u.sh("cp -aL original copy; mv original renamed; cp -aL renamed original")
		u.refuses("copy/cluster.toml", true)
		u.refuses("original/cluster.toml", true)
	})
}

func TestACopyThatHasTakenOverStartsAgain(t *testing.T) {
	u := newUpDir(t)
	u.sh("mv original renamed" + tick + "cp -a renamed original")
	kit.Must(t, RefuseSharedHome(u.path("renamed/replica-1")))
	kit.Must(t, RecordUp(u.path("original"), nil, Copy{}))
	kit.Must(t, RefuseSharedHome(u.path("original/replica-1")))
}

func TestDirectoriesOfOperatorsAndOfSingleMachinesMayBeCopied(t *testing.T) {
	for replicas := range 3 {
		u := newUpDir(t)
		u.startByHand("original", replicas)
		u.sh("true" + tick + "cp -a original copy")
		u.refuses("copy/cluster.toml", false)
	}
}

func TestReplicasMayLeaveTheStoresOfTheirFirstStartBehind(t *testing.T) {
	u := newUpDir(t)
	u.startByHand("original", 4)
	kit.Must(t, os.Rename(u.path("original"), u.path("renamed")))
	u.refuses("renamed/cluster.toml", false)
}
