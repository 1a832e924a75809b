package scale

import (
	"strings"
	"testing"
)

func TestTheOwnCgroupIsFoundInBothVersions(t *testing.T) {
	for _, c := range []struct {
		membership, dir string
		unified         bool
	}{
		{"0::/system.slice/run-1.scope\n", "/sys/fs/cgroup/system.slice/run-1.scope", true},
		{"5:cpu,cpuacct:/other\n4:memory:/job:1\n0::/user\n", "/sys/fs/cgroup/memory/job:1", false},
	} {
		if dir, unified := ownCgroup(c.membership); dir != c.dir || unified != c.unified {
			t.Errorf("%q gives %s, version 2: %t", c.membership, dir, unified)
		}
	}
}

func TestAnUnknownOperationIsRefusedWithTheKnownOnes(t *testing.T) {
	_, _, err := choose([]string{"start", "sart"})
	if err == nil {
		t.Fatal("sart is accepted")
	}
	_, advised, _ := strings.Cut(err.Error(), "choose from ")
	ofState, ofCopies, err := choose(strings.Split(advised, ", "))
	if err != nil || len(ofState) != len(operations) || len(ofCopies) != len(copies) {
		t.Errorf("%q chooses %d and %d operations: %v", advised, len(ofState), len(ofCopies), err)
	}
}

func TestTheTableHasTheMedianRunOfEachSize(t *testing.T) {
	run := func(bytes uint64, cpu float64) Observation {
		return Observation{Operation: "andrew", Bytes: bytes, CPU: 4 * cpu, Busiest: Cost{CPU: cpu}}
	}
	var out strings.Builder
	printTable(&out, []Observation{run(1<<40, 9), run(1<<30, 2), run(1<<40, 3), run(1<<40, 4)})
	if !strings.Contains(out.String(), "| 2.00; 4.00 |") {
		t.Errorf("the table lacks 2 and 4 seconds:%s", &out)
	}
}
