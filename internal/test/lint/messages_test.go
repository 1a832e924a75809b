package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// A messageRule forbids some string literals in some packages. Import paths are literals, too.
type messageRule struct {
	forbidden *regexp.Regexp
	in        []string // folders
	except    []string // folders or files
	advice    string
}

var (
	product = []string{
		"cmd", "files", "fsstate", "nfs", "replica",
		"internal/admin", "internal/base", "internal/client", "internal/cluster", "internal/server",
	}
	userFacing = []string{"cmd", "internal/admin", "internal/cluster", "internal/server", "replica/observe"}
)

var messageRules = []messageRule{
	{
		regexp.MustCompile(`^(text/tabwriter|github\.com/dustin/go-humanize(/english)?)$`),
		product,
		[]string{"internal/base/terminal", "internal/base/parse"}, // the latter only reads sizes
		"use terminal.NewTable, terminal.Size or terminal.Count",
	},
	{
		// Replicas are missing because a cluster has at least four, and bytes because limits are exact.
		regexp.MustCompile(`%d (other |more )?(batches|changes|days|directories|files|gateways|inodes|keys|locks|machines|` +
			`messages|problems|records|snapshots|times|users)\b`),
		userFacing,
		[]string{"internal/admin/bench/workload", "internal/admin/fssim", "cmd/bfsd/sim.go"}, // for developers
		"use terminal.Count or terminal.Inodes, because the number may be 1",
	},
	{
		regexp.MustCompile(`bfsd (export|import|log|log-policy)($|[^-\w])|gateway add .*--(backup|operator)\b|` +
			`key (make|replace) .*--member\b|--(seal|via|overwrite|authority-passphrase-file)\b`),
		product,
		// These write comments into files that releases compare or sign.
		[]string{"internal/admin/backup/clusterfile.go", "internal/admin/backup/manifest.go", "replica/config/cluster.go"},
		"use the name that bfsd --help shows",
	},
	{
		regexp.MustCompile(`%[-+#.\d\[\]]*q`),
		[]string{"cmd", "internal/admin", "internal/cluster", "internal/client/audit"},
		[]string{"internal/admin/mirror/location.go", "internal/admin/put/inode.go"}, // these feed digests
		"use terminal.Quote, whose words a shell reads back",
	},
	{
		regexp.MustCompile(`^encoding/json$`),
		[]string{"cmd"},
		nil,
		"use terminal.PrintJSON, which escapes what terminals obey",
	},
}

func (r messageRule) covers(file string) bool {
	has := func(folder string) bool { return under(file, folder) }
	return slices.ContainsFunc(r.in, has) && !slices.ContainsFunc(r.except, has)
}

func TestMessagesKeepTheConventions(t *testing.T) {
	literals := 0
	for _, pkg := range load(t, packages.NeedSyntax|packages.NeedName|packages.NeedCompiledGoFiles, "bfsd/...") {
		for _, syntax := range pkg.Syntax {
			for n := range ast.Preorder(syntax) {
				literal, ok := n.(*ast.BasicLit)
				if !ok || literal.Kind != token.STRING {
					continue
				}
				literals++
				text, _ := strconv.Unquote(literal.Value) // it has been parsed
				at := pkg.Fset.Position(literal.Pos())
				file := strings.TrimPrefix(pkg.PkgPath, "bfsd/") + at.Filename[strings.LastIndex(at.Filename, "/"):]
				for _, advice := range checkMessage(file, text) {
					t.Errorf("%s:%d: %s", file, at.Line, advice)
				}
			}
		}
	}
	if literals == 0 {
		t.Error("the rules see no text at all")
	}
}

// checkMessage reports the rules that a string literal in a file breaks.
func checkMessage(file, text string) (broken []string) {
	for _, rule := range messageRules {
		if found := rule.forbidden.FindString(text); found != "" && rule.covers(file) {
			broken = append(broken, strconv.Quote(found)+": "+rule.advice)
		}
	}
	return broken
}

func TestTheRulesForMessagesFindWhatTheyShould(t *testing.T) {
	for text, want := range map[string]int{
		"text/tabwriter": 1, "copied %d files": 1, "run bfsd export": 1, "bfsd import - reads %d more files": 2,
		"bfsd gateway add NAME --operator": 1, "add --seal FILE": 1, "no %q": 1, "no %.60q": 1, "encoding/json": 1,
		"bfsd export-policy show": 0, "bfsd audit log": 0, "replica %d has %d replicas": 0, "bfsd init --operators": 0,
	} {
		if got := checkMessage("cmd/bfsd/x.go", text); len(got) != want {
			t.Errorf("%q breaks %q, want %d rules", text, got, want)
		}
	}
}
