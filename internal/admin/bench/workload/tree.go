package workload

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// The tree is as large as in the original benchmark: some 70 files, 200 KB (TOCS 6(1) §3.1).
const (
	sourceFiles = 32 // in C each has a header too
	textFiles   = 6
)

// sizeQuantiles is the distribution of file sizes in bytes, as equally likely intervals: most files
// are small, a few are large. It uses integers so that every machine draws the same sizes.
var sizeQuantiles = []int{400, 700, 1000, 1400, 1900, 2500, 3200, 4100, 5300, 7000, 9500, 13000, 20000}

// language is the language of the sources.
type language string

const (
	langC  language = "c"
	langGo language = "go"
)

// sourceFile is a file of the tree, at a path relative to its root.
type sourceFile struct {
	Path string
	Data []byte
}

// SourceTree is one copy of the benchmark's files. Dirs lists parents first and includes objectDir,
// which is empty until Make; Files is in the order of Copy.
type SourceTree struct {
	Language language
	Dirs     []string
	Files    []sourceFile
}

// objectDir is the output directory of Make.
const objectDir = "obj"

var (
	moduleDirs = []string{"lib", "lib/alloc", "lib/list", "lib/hash", "net", "net/frame", "store", "store/page", "cmd", "test"}
	docDirs    = []string{"doc", "doc/notes"}
	words      = strings.Fields("account block buffer byte cache call client copy cost count cursor data entry error event field " +
		"file frame group handle hash header index item key lease length limit line link list lock log map mark merge message " +
		"node offset order owner page path peer place point pool quorum queue range record reply request result ring root round " +
		"row scan sector segment server slot span stamp state store stream sum table tag task term timer token trace tree unit " +
		"value vector version view vote window word")
)

// Bytes is the total size of the files.
func (t *SourceTree) Bytes() (n int64) {
	for _, f := range t.Files {
		n += int64(len(f.Data))
	}
	return n
}

// Sources are the paths of the files to compile, sorted.
func (t *SourceTree) Sources() (paths []string) {
	for _, f := range t.Files {
		if path.Ext(f.Path) == "."+string(t.Language) {
			paths = append(paths, f.Path)
		}
	}
	slices.Sort(paths)
	return paths
}

// generateTree generates the tree of a seed, identically on every machine.
func generateTree(seed uint64, lang language) *SourceTree {
	g := &generator{rng: rand.New(rand.NewPCG(seed, uint64(len(moduleDirs)))), lang: lang}
	t := &SourceTree{Language: lang, Dirs: append([]string{"include", objectDir}, moduleDirs...)}
	t.Dirs = append(t.Dirs, docDirs...)
	for i := range sourceFiles {
		name := fmt.Sprintf("%s_%s%02d", g.word(), g.word(), i)
		dir := moduleDirs[i%len(moduleDirs)]
		header, source := g.module(i, name)
		if lang == langC {
			t.Files = append(t.Files, sourceFile{path.Join("include", name+".h"), header})
		}
		t.Files = append(t.Files, sourceFile{path.Join(dir, name+"."+string(lang)), source})
	}
	for i := range textFiles {
		t.Files = append(t.Files, sourceFile{path.Join(docDirs[i%len(docDirs)], fmt.Sprintf("%s%d.txt", g.word(), i)), g.text()})
	}
	return t
}

// generator writes sources. A module is a source file whose functions call each other and those of
// earlier modules.
type generator struct {
	rng     *rand.Rand
	lang    language
	exports []export
}

// export is a function that later modules may call.
type export struct{ module, function string }

func (g *generator) word() string { return words[g.rng.IntN(len(words))] }

// size draws a file size.
func (g *generator) size() int {
	i := g.rng.IntN(len(sizeQuantiles) - 1)
	return sizeQuantiles[i] + g.rng.IntN(sizeQuantiles[i+1]-sizeQuantiles[i])
}

// module returns a header, which only C needs, and a source file.
func (g *generator) module(number int, name string) ([]byte, []byte) {
	size := g.size()
	var uses []export
	for range min(3, len(g.exports)) {
		if e := g.exports[g.rng.IntN(len(g.exports))]; !slices.Contains(uses, e) {
			uses = append(uses, e)
		}
	}
	var header, source strings.Builder
	fmt.Fprintf(&source, "// %s: module %d of a generated tree.\n", name, number)
	if g.lang == langC {
		fmt.Fprintf(&header, "#ifndef M%d_H\n#define M%d_H\n", number, number)
		fmt.Fprintf(&source, "#include \"%s.h\"\n", name)
		for _, used := range uses {
			fmt.Fprintf(&source, "#include \"%s.h\"\n", used.module)
		}
	} else {
		source.WriteString("package andrew\n")
	}
	var local []string
	for i := 0; i == 0 || source.Len() < size; i++ {
		function := fmt.Sprintf("%s_%s_%d_%d", g.word(), g.word(), number, i)
		g.function(&source, function, local, uses)
		local = append(local, function)
		if g.lang == langC {
			fmt.Fprintf(&header, "// %s\nlong %s(long a, long b);\n", g.sentence(), function)
		}
	}
	header.WriteString("#endif\n")
	g.exports = append(g.exports, export{name, local[0]})
	return []byte(header.String()), []byte(source.String())
}

// function writes a function of two integers: some statements, a loop, and calls of existing
// functions.
func (g *generator) function(w *strings.Builder, name string, local []string, uses []export) {
	fmt.Fprintf(w, "\n// %s\n", g.sentence())
	end := ";"
	if g.lang == langC {
		fmt.Fprintf(w, "long %s(long a, long b)\n{\n\tlong t = a ^ %dL;\n\tlong i;\n", name, g.rng.IntN(1<<30))
	} else {
		end = ""
		fmt.Fprintf(w, "func %s(a, b int64) int64 {\n\tt := a ^ %d\n", name, g.rng.IntN(1<<30))
	}
	for range 2 + g.rng.IntN(8) {
		operator := []string{"+", "-", "^", "|", "&"}[g.rng.IntN(5)]
		fmt.Fprintf(w, "\tt = (t %s b) * %d%s // %s\n", operator, 3+2*g.rng.IntN(500), end, g.word())
	}
	open, shut := "for i := int64(0); i < b&15; i++ {", "}"
	if g.lang == langC {
		open, shut = "for (i = 0; i < (b & 15); i++) {", "}"
	}
	fmt.Fprintf(w, "\t%s\n\t\tt += (t >> 3) ^ (i * %d)%s\n", open, 1+g.rng.IntN(1000), end)
	if len(local) > 0 {
		fmt.Fprintf(w, "\t\tt -= %s(i, t)%s\n", local[g.rng.IntN(len(local))], end)
	}
	fmt.Fprintf(w, "\t%s\n", shut)
	for _, used := range uses {
		if g.rng.IntN(3) == 0 {
			fmt.Fprintf(w, "\tt ^= %s(b, t)%s\n", used.function, end)
		}
	}
	fmt.Fprintf(w, "\treturn t%s\n}\n", end)
}

func (g *generator) sentence() string {
	parts := make([]string, 5+g.rng.IntN(8))
	for i := range parts {
		parts[i] = g.word()
	}
	return strings.Join(parts, " ") + "."
}

func (g *generator) text() []byte {
	var w strings.Builder
	for size := g.size(); w.Len() < size; {
		w.WriteString(g.sentence())
		w.WriteByte('\n')
	}
	return []byte(w.String())
}
