package main

import (
	"go/types"
	"regexp"
	"strings"
)

// A program cannot import an internal package, but it can use the fields and methods of an internal
// type that an alias, a field or a signature hands to it. apidiff compares such a type only by its
// name. So apicheck also compares internal packages, and keeps the reports about exposed types.

// typeNames is a set of the names of types in one package.
type typeNames map[string]bool

var (
	// subject matches the type in "T.Field: removed" and "(*T).Method: removed".
	subject = regexp.MustCompile(`^(?:\(\*)?(\w+)`)
	// promoted matches the type in "Embedded.Method, method set of *T: removed".
	promoted = regexp.MustCompile(`, method set of \*?(\w+)`)
)

// concerns reports whether a message of apidiff is about these types.
func (n typeNames) concerns(message string) bool {
	// The message is about a type and an interface. Both must be among the types.
	if typ, contract, ok := strings.Cut(message, ": no longer implements "); ok {
		return n[typ] && n[contract]
	}
	if m := promoted.FindStringSubmatch(message); m != nil {
		return n[m[1]]
	}
	m := subject.FindStringSubmatch(message)
	return m != nil && n[m[1]]
}

// exposedTypes returns the types that other modules can reach, by the paths of their packages.
func exposedTypes(m module) map[string]typeNames {
	w := walk{module: m, found: map[string]typeNames{}, seen: map[types.Type]bool{}}
	for path, p := range m {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() && importable(path) {
				w.visit(o.Type())
			}
		}
	}
	return w.found
}

// walk collects the named types of a module that can be reached from other types.
type walk struct {
	module module
	found  map[string]typeNames
	seen   map[types.Type]bool
}

// visit records all named types of the module that a program with a value of type t can reach.
func (w *walk) visit(t types.Type) {
	t = types.Unalias(t)
	if w.seen[t] {
		return
	}
	w.seen[t] = true
	switch t := t.(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			w.visit(argument)
		}
		w.visitDefinition(t.Origin())
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() || f.Embedded() {
				w.visit(f.Type())
			}
		}
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			w.visit(embedded)
		}
		for m := range t.Methods() {
			w.visitMethod(m)
		}
	case *types.Signature:
		for p := range t.TypeParams().TypeParams() {
			w.visit(p)
		}
		w.visit(t.Params())
		w.visit(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			w.visit(v.Type())
		}
	case *types.TypeParam:
		w.visit(t.Constraint())
	case *types.Map:
		w.visit(t.Key())
		w.visit(t.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		w.visit(t.Elem())
	}
}

// visitDefinition records a named type of the module, and visits its underlying type and its
// methods. It skips types of other modules.
func (w *walk) visitDefinition(t *types.Named) {
	p := t.Obj().Pkg()
	if p == nil || w.module[p.Path()] == nil {
		return
	}
	if w.found[p.Path()] == nil {
		w.found[p.Path()] = typeNames{}
	}
	w.found[p.Path()][t.Obj().Name()] = true
	w.visit(t.Underlying())
	for m := range t.Methods() {
		w.visitMethod(m)
	}
}

func (w *walk) visitMethod(m *types.Func) {
	if m.Exported() {
		w.visit(m.Type())
	}
}
