package main

import (
	"fmt"
	"testing"

	"bfsd/internal/test/kit"
)

const machinesText = `{"workload":"andrew","client":"library","baseline":"plain","neighbour":true,"targets":[
{"target":"bfs","fault":"none","machines":4,"replicas":4,"total":{"median":9},"rpcs":{"median":4000},"replica_calls":{"median":1200}},
{"target":"plain","fault":"none","machines":4,"runs":1,"failed":1},
{"target":"bfs","fault":"none","machines":1,"replicas":4,"total":{"median":2},"rpcs":{"median":1000},"replica_calls":{"median":200}},
{"target":"plain","fault":"none","machines":1,"total":{"median":1},"rpcs":{"median":1000}}]}`

func TestTimeAndCallsArePlottedAgainstTheMachines(t *testing.T) {
	page, _ := report(t, machinesText)
	checkContains(t, "the page", page, "on several machines beside a neighbour", ", 4 machines", `id="run0-time"`, `id="run0-calls"`)
	m, err := parse([]byte(machinesText))
	kit.Must(t, err)
	got := fmt.Sprint(m.andrew.machineChart("", "", callsPerMachine).lines)
	if want := "[{bfs [{1 200} {4 300}]} {plain [{1 1000}]}]"; got != want {
		t.Errorf("the calls that leave a machine are %s, want %s", got, want)
	}
}
