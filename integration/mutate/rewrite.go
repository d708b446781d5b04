package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// mutation is one small change of the code.
type mutation struct {
	id   int
	file string // relative to the module
	line int
	name string // the name of the enclosing function
	text string // describes the change
}

func (m *mutation) String() string { return fmt.Sprintf("%s:%d: %s", m.file, m.line, m.text) }

// goPackage is a package in the JSON output of go list.
type goPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// listPackages returns the packages in dirs and all their dependencies. It also compiles them, so
// that their export data exists.
func listPackages(root string, dirs []string) ([]*goPackage, error) {
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles"}
	cmd := exec.Command("go", append(args, dirs...)...)
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var all []*goPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		p := &goPackage{}
		if err := dec.Decode(p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// runtimePackage is the package that the rewritten code imports to switch mutations on.
const runtimePackage = "ostor/integration/mutate/mutant"

// rewriter rewrites source files so that they contain all mutations at once. At run time, package
// mutant switches one mutation on. That way the tests are compiled only once, and not for each
// mutation.
type rewriter struct {
	root      string                 // the directory of the module
	wanted    func(file string) bool // whether to mutate a file
	mutations []*mutation

	// The remaining fields describe the file that is being rewritten.
	fset  *token.FileSet
	info  *types.Info
	file  string
	name  string // the name of the function that was visited last
	src   []byte
	names map[string]string // the name of each imported package, by import path
	edits []edit
}

// edit inserts text at an offset.
type edit struct {
	at      int
	text    string
	closing bool // the text closes what an earlier edit has opened
}

// wrap puts text before and after a node.
func (r *rewriter) wrap(n ast.Node, before, after string) {
	r.edits = append(r.edits, edit{at: r.offset(n.Pos()), text: before},
		edit{at: r.offset(n.End()), text: after, closing: true})
}

func (r *rewriter) offset(p token.Pos) int { return r.fset.Position(p).Offset }

// rewrite rewrites the wanted files of a package, and returns their new texts by absolute path.
func (r *rewriter) rewrite(p *goPackage, all []*goPackage) (map[string][]byte, error) {
	r.fset = token.NewFileSet()

	// Parse the package and check its types, because the mutations depend on them.
	var files []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(r.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("parse: %w", err)
		}
		files = append(files, f)
	}
	// The type checker calls exports for each import, to read the compiler's export data of the
	// imported package.
	exports := func(path string) (io.ReadCloser, error) {
		i := slices.IndexFunc(all, func(p *goPackage) bool { return p.ImportPath == path })
		return os.Open(all[i].Export)
	}
	conf := types.Config{Importer: importer.ForCompiler(r.fset, "gc", exports)}
	r.info = &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{},
	}
	if _, err := conf.Check(p.ImportPath, r.fset, files, r.info); err != nil {
		return nil, fmt.Errorf("check types: %w", err)
	}
	result := map[string][]byte{}
	for _, f := range files {
		name := r.fset.Position(f.Package).Filename
		var err error
		r.file, err = filepath.Rel(r.root, name)
		if err != nil {
			return nil, fmt.Errorf("file outside of the module: %w", err)
		}
		if !r.wanted(r.file) {
			continue
		}
		r.src, err = os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("read source: %w", err)
		}
		if text := r.rewriteFile(f); text != nil {
			result[name] = text
		}
	}
	return result, nil
}

// rewriteFile returns the text of a file with all its mutations, or nil if it has nothing to
// mutate.
func (r *rewriter) rewriteFile(f *ast.File) []byte {
	r.names = map[string]string{}
	for _, spec := range f.Imports {
		path := strings.Trim(spec.Path.Value, `"`)
		r.names[path] = filepath.Base(path)
		if spec.Name != nil {
			r.names[path] = spec.Name.Name
		}
	}
	r.edits = nil
	ast.PreorderStack(f, nil, r.visit)
	if r.edits == nil {
		return nil
	}
	// Put the import on the line of the package clause, so that all line numbers stay the same.
	r.edits = append(r.edits, edit{at: r.offset(f.Name.End()), text: `; import mutant_ "` + runtimePackage + `"`})
	return applyEdits(r.src, r.edits)
}

// applyEdits returns src with the texts of all edits inserted.
func applyEdits(src []byte, edits []edit) []byte {
	// Sort the edits by offset. At one offset, closing edits come first, and in reverse order: the
	// edits of an outer expression were added before those of an inner one, but it must be closed
	// last.
	n := len(edits)
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	rank := func(i int) int {
		if edits[i].closing {
			return -i
		}
		return i
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(cmp.Compare(edits[i].at, edits[j].at), cmp.Compare(rank(i), rank(j)))
	})
	var out []byte
	done := 0
	for _, i := range order {
		out = append(out, src[done:edits[i].at]...)
		out = append(out, edits[i].text...)
		done = edits[i].at
	}
	return append(out, src[done:]...)
}
