package main

import (
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// A type can get another name or package, and leave an alias behind. No program notices that, but
// apidiff takes it for another type, and does not compare its contents. So apicheck drops apidiff's
// reports about such a type, and compares its fields and methods itself.

// aliases has the types of a release that are aliases today. It maps the full name of each new
// definition, such as ostor/internal/health.Count, to the type of the release.
type aliases map[string]*types.TypeName

// findAliases returns the types that a release defines and that are aliases today. It covers only
// the types that other modules can reach: those in importable packages, and the internal types that
// the parameter "exposed" lists.
func findAliases(old, today module, exposed map[string]typeNames) aliases {
	found := aliases{}
	for path, p := range old {
		if today[path] == nil {
			continue
		}
		for _, name := range p.Scope().Names() {
			was, _ := p.Scope().Lookup(name).(*types.TypeName)
			is, _ := today[path].Scope().Lookup(name).(*types.TypeName)
			if was == nil || is == nil || !was.Exported() {
				continue
			}
			if becameAlias := !was.IsAlias() && is.IsAlias(); !becameAlias {
				continue
			}
			if !importable(path) && !exposed[path][name] {
				continue
			}
			if target, ok := types.Unalias(is.Type()).(*types.Named); ok {
				found[target.String()] = was
			}
		}
	}
	return found
}

var fullName = regexp.MustCompile(`[\w/]+\.\w+`)

// asReleased replaces the names of aliased types in a text with the names that they had in the
// release. For types in the package inPackage it leaves out the path, as apidiff does.
func (a aliases) asReleased(text, inPackage string) string {
	return fullName.ReplaceAllStringFunc(text, func(name string) string {
		if was := a[name]; was != nil {
			return strings.TrimPrefix(was.Type().String(), inPackage+".")
		}
		return name
	})
}

// changes returns the incompatible changes of a package's aliased types, in the style of apidiff's
// messages. moved maps the old paths of internal packages to today's.
func (a aliases) changes(old, today *types.Package, moved map[string]string) (changes []string) {
	// The variable "was" is a type of the release, and "is" is the type that its name stands for
	// today.
	for _, was := range a {
		if was.Pkg() != old {
			continue
		}
		is := today.Scope().Lookup(was.Name()).Type()
		if types.Comparable(was.Type()) && !types.Comparable(is) {
			changes = append(changes, was.Name()+": old is comparable, new is not")
		}
		// For each field and method, build the message that would report a change of its type. Drop
		// the message if onlyMoves finds the old and the new type the same.
		members := membersOf(is)
		for name, form := range membersOf(was.Type()) {
			now, exists := members[name]
			message := was.Name() + name + ": changed from " + form + " to " + a.asReleased(now, "")
			if !exists {
				changes = append(changes, was.Name()+name+": removed")
			} else if !onlyMoves(message, moved) {
				changes = append(changes, message)
			}
		}
	}
	// Compare the constants of aliased types too. apidiff skips the value of a constant whose type
	// has changed.
	for _, name := range old.Scope().Names() {
		was, _ := old.Scope().Lookup(name).(*types.Const)
		is, _ := today.Scope().Lookup(name).(*types.Const)
		// Skip all but the exported constants that still exist, and whose type is among the aliased
		// ones.
		if was == nil || is == nil || !was.Exported() || a[types.Unalias(is.Type()).String()] == nil {
			continue
		}
		if was.Val().Kind() != is.Val().Kind() || constant.Compare(was.Val(), token.NEQ, is.Val()) {
			changes = append(changes, name+": value changed")
		}
	}
	slices.Sort(changes)
	return changes
}

// membersOf maps the selector of each exported field and method, such as ".Name", to its type. The
// methods of *T appear once more, with the suffix " of a pointer". For a type that is not a struct,
// the empty selector maps to the underlying type.
func membersOf(t types.Type) map[string]string {
	members := map[string]string{}
	if s, isStruct := t.Underlying().(*types.Struct); isStruct {
		for f := range s.Fields() {
			if f.Exported() {
				members["."+f.Name()] = formOf(f.Type())
			}
		}
	} else {
		members[""] = formOf(t.Underlying())
	}
	for suffix, receiver := range map[string]types.Type{"": t, " of a pointer": types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				members["."+m.Obj().Name()+suffix] = formOf(m.Type())
			}
		}
	}
	return members
}

// formOf prints a type without the names of its parameters.
func formOf(t types.Type) string {
	signature, isFunc := t.(*types.Signature)
	if !isFunc {
		return types.Unalias(t).String()
	}
	unnamed := func(list *types.Tuple) *types.Tuple {
		var all []*types.Var
		for v := range list.Variables() {
			all = append(all, types.NewParam(token.NoPos, nil, "", v.Type()))
		}
		return types.NewTuple(all...)
	}
	return types.NewSignatureType(nil, nil, nil, unnamed(signature.Params()), unnamed(signature.Results()),
		signature.Variadic()).String()
}
