package switches

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestEachFieldOfClusterTomlHasItsSwitch(t *testing.T) {
	on := config.AllOptimisations()
	Off("").Apply(&on)
	if on != config.AllOptimisations() {
		t.Errorf("nothing switched off: %+v", on)
	}
	Everything.Apply(&on)
	if on != (config.Optimisations{}) {
		t.Errorf("everything switched off, but on: %+v", on)
	}
	for _, o := range optimisations {
		cluster, _, err := config.Generate(config.Options{Replicas: []config.Addresses{{Peer: "127.0.0.1:1"}}})
		kit.Must(t, err)
		Off(o.name).Apply(&cluster.Optimisations)
		text, err := cluster.Encode()
		kit.Must(t, err)
		_, table, _ := strings.Cut(string(text), "[optimisations]")
		if !strings.Contains(table, "\n"+o.name+" = false") || strings.Count(table, " = true") != len(optimisations)-1 {
			t.Errorf("%s off gives:%s", o.name, table)
		}
	}
}

func TestTheFlagIsParsed(t *testing.T) {
	for flag, want := range map[string]string{
		"tentative+digest_replies,following": "[digest_replies+tentative following]",
		"all":                                "early_propose following everything]",
		"macs,luck":                          `no switch "luck"`,
		"macs+":                              `no switch ""`,
		"macs,all":                           `no switch "all"`,
		"macs+batching,batching+macs":        "macs+batching twice",
	} {
		offs, err := Parse(strings.Split(flag, ","))
		if got := fmt.Sprint(offs, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flag, got, want)
		}
	}
}
