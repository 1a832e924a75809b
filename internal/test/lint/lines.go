package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// denseLine is code that breaks the rule "one step to a line".
type denseLine struct {
	place  token.Position
	code   string // without its layout, so that it is recognised after a move
	advice string
}

// denseLines returns the side effects in the if headers of a Go file, and its conditions that mix
// && and || without parentheses.
func denseLines(name, source string) ([]denseLine, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var found []denseLine
	report := func(from, to token.Pos, advice string) {
		place := files.Position(from)
		words := strings.Fields(source[place.Offset:files.Position(to).Offset])
		found = append(found, denseLine{place, strings.Join(words, " "), advice})
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.IfStmt:
			if isSideEffect(n.Init) {
				report(n.Init.Pos(), n.Cond.End(), "move the side effect out of the if header")
			}
		case *ast.BinaryExpr:
			if n.Op == token.LOR && (isAnd(n.X) || isAnd(n.Y)) {
				report(n.Pos(), n.End(), "put && in parentheses beside ||, or give that part a name")
			}
		}
	}
	return found, nil
}

// isSideEffect judges the statement before the condition of an if. A declaration is none, and
// neither is Go's usual check of one result, as in "if x, err = f(); err != nil".
func isSideEffect(init ast.Stmt) bool {
	assignment, ok := init.(*ast.AssignStmt)
	if !ok {
		return init != nil
	}
	if assignment.Tok == token.DEFINE {
		return false
	}
	last, ok := assignment.Lhs[len(assignment.Lhs)-1].(*ast.Ident)
	checked := ok && (last.Name == "err" || last.Name == "ok")
	return !checked || len(assignment.Rhs) > 1
}

func isAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// newDenseLines returns the lines of now that are not among the old ones. An old line may move,
// but it excuses no copy of itself.
func newDenseLines(old, now []denseLine) []denseLine {
	excused := map[string]int{}
	for _, line := range old {
		excused[line.code]++
	}
	var added []denseLine
	for _, line := range now {
		excused[line.code]--
		if excused[line.code] < 0 {
			added = append(added, line)
		}
	}
	return added
}
