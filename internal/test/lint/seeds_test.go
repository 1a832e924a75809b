package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// seeded matches the names of math/rand that do not use its global generator.
var seeded = regexp.MustCompile(`^(New.*|Rand|Source|PCG|ChaCha8|Zipf)$`)

// unseededDraws finds uses of the global generator, and seeds that come from the clock. A later
// argument of NewPCG may: it is a stream's number, and the clock may be simulated.
func unseededDraws(file *ast.File) (found []token.Pos) {
	name := mathRandName(file)
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			pkg, ok := n.X.(*ast.Ident)
			if ok && pkg.Name == name && !seeded.MatchString(n.Sel.Name) {
				found = append(found, n.Pos())
			}
		case *ast.CallExpr:
			seed := seedOf(n, name)
			if seed != nil && strings.Contains(types.ExprString(seed), "time.Now") {
				found = append(found, n.Pos())
			}
		}
	}
	return found
}

// seedOf returns the argument of a call that is a seed, or nil.
func seedOf(call *ast.CallExpr, rand string) ast.Expr {
	switch types.ExprString(call.Fun) {
	case rand + ".NewPCG", rand + ".NewSource", "tier.SharedRand":
		return call.Args[0]
	case "tier.Seed":
		return call.Args[1]
	}
	return nil
}

func mathRandName(file *ast.File) string {
	for _, i := range file.Imports {
		switch {
		case !strings.HasPrefix(i.Path.Value, `"math/rand`):
		case i.Name != nil:
			return i.Name.Name
		default:
			return "rand"
		}
	}
	return ""
}

func TestTestsDrawFromASeed(t *testing.T) {
	t.Chdir("../../..")
	prereq.History(t, "HEAD")
	names, err := exec.CommandContext(t.Context(), "git", "ls-files", "*_test.go", "internal/test/*.go").Output()
	kit.Must(t, err)
	positions := token.NewFileSet()
	for name := range strings.FieldsSeq(string(names)) {
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		kit.Must(t, err)
		for _, at := range unseededDraws(file) {
			t.Errorf("%v: nobody can repeat this random number: make a generator from tier.Seed", positions.Position(at))
		}
	}
}

func TestUnseededDrawsAreFound(t *testing.T) {
	for source, want := range map[string]int{
		`import "math/rand/v2"; var n = tier.Seed(t, rand.Uint64())`:               1,
		`import dice "math/rand"; var draw = dice.Float64`:                         1,
		`import "math/rand"; var s = rand.NewSource(time.Now().UnixNano())`:        1,
		`import "math/rand/v2"; var r = rand.New(rand.NewPCG(tier.Seed(t, 1), 0))`: 0,
		`import "crypto/rand"; var key = rand.Text()`:                              0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+source, parser.SkipObjectResolution)
		kit.Must(t, err)
		if got := len(unseededDraws(file)); got != want {
			t.Errorf("%d findings in %s, want %d", got, source, want)
		}
	}
}
