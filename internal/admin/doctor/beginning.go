package doctor

import (
	"fmt"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/observe"
)

const begunTwiceAdvice = "Keep its disk, and change no replicas: if files are missing, that disk may hold their last copy. Read " + observe.BegunTwiceManual

// otherBeginnings reports the replicas whose stores are of another history than the group's.
func (s Report) otherBeginnings() (found []Finding) {
	for id, v := range s.Verdict.Replicas {
		if v.Is(verdict.OtherBeginning) {
			found = append(found, Finding{Severity: Wrong, About: fmt.Sprintf("replica %d", id), What: "it " + v.Why, Advice: begunTwiceAdvice})
		}
	}
	return found
}

// begunTwice reports whether advice to start or replace a replica could cost the last copy of the files.
func (s Report) begunTwice(id int) bool {
	return id < len(s.Verdict.Replicas) && s.Verdict.Replicas[id].Is(verdict.OtherBeginning)
}
