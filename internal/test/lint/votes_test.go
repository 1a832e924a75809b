package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"testing"

	"golang.org/x/tools/go/packages"
)

// Safety must not depend on clocks. In the core, every time and duration is an int64, or one of
// the pacemaker's two types.
func TestVotesAndViewChangesComputeWithNoTime(t *testing.T) {
	timeless := []string{"accept", "checkPrepared", "leaveView", "considerNewView", "onNewView"}
	pkg := load(t, packages.NeedSyntax|packages.NeedTypes|packages.NeedTypesInfo, "bfsd/replica/pbft")[0]
	found := map[string]bool{}
	for _, file := range pkg.Syntax {
		for _, decl := range file.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok || !slices.Contains(timeless, fn.Name.Name) {
				continue
			}
			found[fn.Name.Name] = true
			for node := range ast.Preorder(fn) {
				if e, ok := node.(ast.Expr); ok && isTime(pkg.TypesInfo.TypeOf(e)) {
					t.Errorf("%s: %s is a time: report the fact to the pacemaker", pkg.Fset.Position(e.Pos()), types.ExprString(e))
				}
			}
		}
	}
	if len(found) != len(timeless) {
		t.Errorf("found %v, want %v", found, timeless)
	}
}

func isTime(t types.Type) bool {
	const pacemaker = "bfsd/replica/pbft/internal/pacemaker"
	name := types.TypeString(t, nil)
	return t == types.Typ[types.Int64] || name == pacemaker+".Instant" || name == pacemaker+".Duration"
}
