package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// source is the text of a test module, with one file for each package. Imported packages come
// first.
const source = `
package m/internal/core
type Record struct { Size int; Owner *Owner; cache Cache }
type Owner struct { Name string }
func (*Owner) Rename(string) {}
type Server interface { Get() Record }
type Cache struct { Hits int }
func Helper() {}

package m/store
import "m/internal/core"
const Limit = 10
type Record = core.Record
type Key struct { Name string }
func Open(s core.Server) error { return nil }

package m/store/storetest
func Run() {}
`

func (m module) Import(path string) (*types.Package, error) { return m[path], nil }

// compile type-checks a test module. In source, each package clause has the package's whole path.
func compile(t *testing.T, source string) module {
	t.Helper()
	m := module{}
	files := token.NewFileSet()
	// Compile each package as one file. For the parser, shorten its package clause to the last
	// element of the path.
	for _, text := range strings.Split(source, "\npackage ")[1:] {
		path, _, _ := strings.Cut(text, "\n")
		f, err := parser.ParseFile(files, path, "package "+text[strings.LastIndex(path, "/")+1:], 0)
		if err != nil {
			t.Fatal(err)
		}
		m[path], err = (&types.Config{Importer: m}).Check(path, files, []*ast.File{f}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// matches reports whether the problems contain the text want. An empty want demands that there are
// no problems.
func matches(problems []string, want string) bool {
	if want == "" {
		return len(problems) == 0
	}
	return strings.Contains(strings.Join(problems, "\n"), want)
}

// TestCheck makes one replacement in the source, and checks which problem apicheck reports.
func TestCheck(t *testing.T) {
	releases := map[string]module{"0.2.0": compile(t, source)}
	for _, c := range []struct {
		name, old, new string
		meant          exceptions
		want           string // a part of the reported problem; "" for no problem
	}{
		{name: "a new function", old: "func Run", new: "func Walk() {}\nfunc Run"},
		{name: "an unexported function", old: "Open", new: "open", want: "m/store: Open: removed"},
		{name: "a constant", old: "= 10", new: "= 11", want: "Limit: value changed"},
		{name: "comparability", old: "Key struct {", new: "Key struct { b []byte;", want: "old is comparable"},
		{name: "a package", old: "store/storetest", new: "internal/storetest", want: "storetest: package removed"},
		{name: "a field behind an alias", old: "Size", new: "Bytes", want: "core: Record.Size: removed"},
		{name: "a method behind a field", old: "Rename(string", new: "Rename(int", want: "(*Owner).Rename: changed"},
		{name: "an interface of a parameter", old: "Get()", new: "Put(); Get()", want: "Server.Put: added"},
		{name: "an internal type that is hidden", old: "Hits", new: "Misses"},
		{name: "an internal function", old: "Helper", new: "helper"},
		{name: "a new internal package", old: "func Run() {}", new: "func Run() {}\npackage m/store/internal/x\n"},
		{name: "a new package", old: "func Run() {}", new: "func Run() {}\npackage m/internals\n",
			want: "m/internals is a new package"},
		{name: "a new package for others", old: "func Run() {}", new: "func Run() {}\npackage m/client\n",
			meant: exceptions{packages: map[string]string{"m/client": "a reason"}}},
		{name: "an excused change", old: "= 10", new: "= 11",
			meant: exceptions{changes: map[string]string{"m/store: Limit: value changed from 10 to 11": "a reason"}}},
		{name: "a moved public package", old: "store/storetest", new: "internal/storetest",
			meant: exceptions{moved: map[string]string{"m/store/storetest": "m/internal/storetest"}},
			want:  "storetest: package removed"},
		{name: "a needless excuse", want: "which is no change",
			meant: exceptions{changes: map[string]string{"m/store: Open: removed": "a reason"}}},
		{name: "a needless package", want: "which is no package",
			meant: exceptions{packages: map[string]string{"m/client": "a reason"}}},
	} {
		problems := check(compile(t, strings.Replace(source, c.old, c.new, 1)), releases, c.meant)
		if !matches(problems, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, problems, c.want)
		}
	}
}

// TestMovedPackage checks that an internal package may move, but that the types which it exposes
// must keep their fields.
func TestMovedPackage(t *testing.T) {
	releases := map[string]module{"0.2.0": compile(t, source)}
	moved := strings.ReplaceAll(source, "internal/core", "internal/base/core")
	meant := exceptions{moved: map[string]string{"m/internal/core": "m/internal/base/core"}}
	if problems := check(compile(t, moved), releases, meant); len(problems) > 0 {
		t.Errorf("a move alone: %q", problems)
	}
	problems := check(compile(t, strings.Replace(moved, "Size", "Bytes", 1)), releases, meant)
	if !strings.Contains(strings.Join(problems, "\n"), "Record.Size: removed") {
		t.Errorf("a move that loses a field: %q", problems)
	}
}

// TestAliasedType checks that a type may move into an internal package, if an alias stays and the
// type keeps its fields and methods.
func TestAliasedType(t *testing.T) {
	const definitions = "type Key struct { Name string; Kind Kind }\ntype Kind int\nconst Plain Kind = 1\n" +
		"func (k Key) Is(kind Kind) bool { return false }\n"
	const uses = "type Ring struct { Keys []Key }\n"
	releases := map[string]module{"0.2.0": compile(t, "\npackage m/store\n"+definitions+uses)}
	moved := "\npackage m/internal/keys\n" + definitions + "\npackage m/store\nimport \"m/internal/keys\"\n" +
		"type Key = keys.Key\ntype Kind = keys.Kind\nconst Plain = keys.Plain\n" + uses
	// Each case replaces the text old with new in the moved source. want is a part of the reported
	// problem, or "" for no problem.
	for _, c := range []struct{ old, new, want string }{
		{"(kind Kind)", "(other Kind)", ""},
		{"Name string", "Name, Owner string", ""},
		{"Name string", "Label string", "Key.Name: removed"},
		{"Name string", "Name string; b []byte", "Key: old is comparable"},
		{"(kind Kind)", "(kind int)", "Key.Is: changed"},
		{"(k Key)", "(k *Key)", "Key.Is: removed"},
		{"Kind int", "Kind int8", "Kind: changed from int to int8"},
		{"= 1", "= 2", "Plain: value changed"},
		{"[]Key", "[]Kind", "Ring.Keys: changed"},
	} {
		problems := check(compile(t, strings.Replace(moved, c.old, c.new, 1)), releases, exceptions{})
		if !matches(problems, c.want) {
			t.Errorf("%s: got %q, want %q", c.new, problems, c.want)
		}
	}
}

// TestRenamedType checks that a type may get another name if an alias stays. That also holds for an
// internal type that other packages expose.
func TestRenamedType(t *testing.T) {
	releases := map[string]module{"0.2.0": compile(t, source)}
	renamed := strings.NewReplacer("type Server interface", "type Server = Service\ntype Service interface",
		"core.Server", "core.Service").Replace(source)
	// Each case replaces the text old with new in the renamed source. want is a part of the
	// reported problem, or "" for no problem.
	for _, c := range []struct{ old, new, want string }{
		{"", "", ""},
		{"type Server = Service\n", "", "Open: changed"},
		{"Get() Record", "Get(int) Record", "Get: changed"},
	} {
		problems := check(compile(t, strings.Replace(renamed, c.old, c.new, 1)), releases, exceptions{})
		if !matches(problems, c.want) {
			t.Errorf("%q for %q: got %q, want %q", c.new, c.old, problems, c.want)
		}
	}
}
