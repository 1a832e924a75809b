package lint

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

func load(t *testing.T, mode packages.LoadMode, patterns ...string) []*packages.Package {
	t.Helper()
	pkgs, err := packages.Load(&packages.Config{Mode: mode, Dir: "../../.."}, patterns...)
	if err != nil {
		t.Fatalf("loading %v: %v", patterns, err)
	}
	for _, pkg := range pkgs {
		for _, e := range pkg.Errors {
			t.Fatalf("loading %s: %v", pkg.PkgPath, e)
		}
	}
	return pkgs
}

func TestPackagesImportOnlyWhatTheirRoomAllows(t *testing.T) {
	pkgs := load(t, packages.NeedName|packages.NeedImports, "./...")
	if len(pkgs) < 10 {
		t.Fatalf("loaded %d packages; the rule would see nothing", len(pkgs))
	}
	for _, pkg := range pkgs {
		inside := strings.TrimPrefix(pkg.PkgPath, "bfsd/")
		imports := slices.Sorted(maps.Keys(pkg.Imports))
		for _, v := range append(checkLayers(inside, imports), checkImports(inside, imports)...) {
			t.Error(v)
		}
	}
}

func TestAnImportAgainstTheLayersIsSeen(t *testing.T) {
	for lower := range layers {
		for higher := lower + 1; higher < len(layers); higher++ {
			low, high := layers[lower][0]+"/a", layers[higher][0]+"/b"
			if v := checkLayers(low, []string{"fmt", "bfsd/" + high}); len(v) != 1 {
				t.Errorf("%s importing %s: got %q, want one violation", low, high, v)
			}
			if v := checkLayers(high, []string{"bfsd/" + low, "bfsd/" + high + "/c"}); v != nil {
				t.Errorf("an allowed import was reported: %q", v)
			}
		}
	}
	if v := checkLayers("internal/stray", nil); len(v) != 1 {
		t.Errorf("a package outside the layers: got %q, want one violation", v)
	}
}

func TestTheImportRuleSeesAViolation(t *testing.T) {
	for pkg, imp := range map[string]string{
		"internal/base/tree": "bfsd/replica/wire", "fsstate": "bfsd/nfs", "replica/pbft": "bfsd/replica/transport",
		"replica": "bfsd/fsstate", "replica/client": "bfsd/nfs", "nfs/gonfs": "bfsd/replica", "nfs/xdr": "bfsd/fsstate",
		"fsstate/internal/posix": "bfsd/internal/base/tree", "fsstate/internal/inodes": "bfsd/fsstate/internal/lock",
		"internal/cluster/sizing": "bfsd/internal/admin/doctor",
	} {
		if v := checkImports(pkg, []string{"fmt", imp}); len(v) != 1 {
			t.Errorf("%s importing %s: got %q, want one violation", pkg, imp, v)
		}
	}
	if v := checkImports("nfs", []string{"bfsd/fsstate", "bfsd/nfs/rpc", "context"}); v != nil {
		t.Errorf("an allowed import was reported: %q", v)
	}
}

func TestTheDeterministicPackagesAreDeterministic(t *testing.T) {
	mode := packages.NeedName | packages.NeedFiles | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo | packages.NeedImports
	seen := map[string]bool{}
	for _, pkg := range load(t, mode, slices.Sorted(maps.Keys(deterministic))...) {
		pattern := pkg.PkgPath
		for tree := range deterministic {
			if root, ok := strings.CutSuffix(tree, "/..."); ok && under(pkg.PkgPath, root) {
				pattern = tree
			}
		}
		seen[pattern] = true
		for _, v := range checkDeterminism(pkg.Fset, pkg.Syntax, pkg.TypesInfo, deterministic[pattern]) {
			t.Error(v)
		}
	}
	if len(seen) != len(deterministic) {
		t.Errorf("checked %d packages, the list has %d", len(seen), len(deterministic))
	}
}

func TestTheDeterminismRuleSeesEachViolation(t *testing.T) {
	const source = `package p
import (
	"maps"
	"time"
)
var now = time.Now
func f(m map[int]int, c chan int) {
	for range m {}
	for range maps.Keys(m) {}
	go f(nil, nil)
	select {}
}
func clean(s []int) { for range s {} }
`
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "source", nil)}
	if _, err := conf.Check("p", fset, []*ast.File{file}, info); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(checkDeterminism(fset, []*ast.File{file}, info, deterministic["bfsd/replica/pbft/..."]), "\n")
	for _, want := range []string{
		"imports time", "uses a channel", "ranges over a map", "iterates a map with maps.Keys", "starts a goroutine", "selects",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the rule does not see that the program %s; it reported:\n%s", want, got)
		}
	}
	if strings.Count(got, "\n")+1 != 6 {
		t.Errorf("want six violations, got:\n%s", got)
	}
}
