package main

// budgets are the seconds of processor time that each package's tests may take in make test, with their child processes. To add
// more, make a test faster or leave one to make test-long (package tier).
var budgets = map[string]float64{
	"cmd/bfsd":          12,
	"fsstate":           10,
	"internal/test/e2e": 80,
	"replica/pbft":      10,
}

// budget returns a package's budget. Most need very little.
func budget(pkg string) float64 { return max(budgets[pkg], 6) }
