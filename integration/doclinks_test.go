package integration

import (
	"go/ast"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// TestDocLinks checks that each [Name] in the package comments of this module refers to something
// that exists. Links to other modules and to the standard library are not checked.
func TestDocLinks(t *testing.T) {
	t.Parallel()
	packages := parsePackages(t)
	for importPath, pkg := range packages {
		if pkg.comment == "" {
			continue
		}
		p := &comment.Parser{
			LookupPackage: func(name string) (string, bool) { return pkg.imported(name, packages) },
			// Accept every name, so that the parser also makes links of names that do not exist.
			LookupSym: func(_, _ string) bool { return true },
		}
		for _, link := range docLinks(p.Parse(pkg.comment)) {
			// A link without an import path refers to the package of the comment itself.
			target := pkg
			name := link.Name
			if link.ImportPath != "" {
				target = packages[link.ImportPath]
				if target == nil {
					continue // The link leads out of this module.
				}
			}
			if link.Recv != "" {
				name = link.Recv + "." + link.Name
			}
			if name != "" && !target.names[name] {
				t.Errorf(
					"the comment of package %s has a link to %s %s, which does not exist",
					importPath,
					link.ImportPath,
					name,
				)
			}
		}
	}
}

// packageNames is what TestDocLinks knows about one package.
type packageNames struct {
	comment string              // the package comment
	names   map[string]bool     // what the package declares, as doc links spell it: "Name" or "Type.Method"
	embeds  map[string][]string // for each interface or struct, the types of this package that it embeds
	imports map[string]bool     // the import paths that the package's files use
}

// imported resolves the package name in a doc link to an import path, as Go does. The name can be
// that of a package which p imports, an import path of this module, or that of a standard package.
func (p *packageNames) imported(name string, all map[string]*packageNames) (string, bool) {
	for importPath := range p.imports {
		if path.Base(importPath) == name {
			return importPath, true
		}
	}
	if all[name] != nil {
		return name, true
	}
	return comment.DefaultLookupPackage(name)
}

// parsePackages returns the packages of this module by import path.
func parsePackages(t *testing.T) map[string]*packageNames {
	t.Helper()
	all := map[string]*packageNames{}
	set := token.NewFileSet()
	err := filepath.WalkDir("..", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := strings.HasPrefix(d.Name(), ".") && d.Name() != ".."
		if d.IsDir() && (hidden || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(set, file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		importPath := path.Join("ostor", filepath.ToSlash(filepath.Dir(strings.TrimPrefix(file, "../"))))
		if all[importPath] == nil {
			all[importPath] = &packageNames{
				names:   map[string]bool{},
				embeds:  map[string][]string{},
				imports: map[string]bool{},
			}
		}
		all[importPath].add(f)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		p.addEmbedded()
	}
	return all
}

// add records the package comment, the imports and the declarations of one file.
func (p *packageNames) add(f *ast.File) {
	if f.Doc != nil {
		p.comment += f.Doc.Text()
	}
	for _, i := range f.Imports {
		p.imports[strings.Trim(i.Path.Value, `"`)] = true
	}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			name := d.Name.Name
			if d.Recv != nil {
				name = typeName(d.Recv.List[0].Type) + "." + name
			}
			p.names[name] = true
		case *ast.GenDecl:
			for _, s := range d.Specs {
				switch s := s.(type) {
				case *ast.TypeSpec:
					p.addType(s)
				case *ast.ValueSpec:
					for _, n := range s.Names {
						p.names[n.Name] = true
					}
				}
			}
		}
	}
}

// addType records the name of a type, and the names of its fields, or of its methods if it is an
// interface. It also records which types it embeds.
func (p *packageNames) addType(s *ast.TypeSpec) {
	p.names[s.Name.Name] = true
	var members *ast.FieldList
	switch t := s.Type.(type) {
	case *ast.InterfaceType:
		members = t.Methods
	case *ast.StructType:
		members = t.Fields
	default:
		return
	}
	for _, m := range members.List {
		for _, n := range m.Names {
			p.names[s.Name.Name+"."+n.Name] = true
		}
		if len(m.Names) == 0 {
			p.embeds[s.Name.Name] = append(p.embeds[s.Name.Name], typeName(m.Type))
		}
	}
}

// addEmbedded gives each type the fields and methods of the types that it embeds. It follows only
// one level of embedding, which is enough for our links.
func (p *packageNames) addEmbedded() {
	for outer, embedded := range p.embeds {
		for _, inner := range embedded {
			for name := range p.names {
				// The name of the inner type is empty if that type belongs to another package.
				if member, ok := strings.CutPrefix(name, inner+"."); ok && inner != "" {
					p.names[outer+"."+member] = true
				}
			}
		}
	}
}

// typeName returns the name of the type e without pointer and type parameters. It returns "" unless
// e is a named type of the same package.
func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.StarExpr:
		return typeName(e.X)
	case *ast.IndexExpr:
		return typeName(e.X)
	case *ast.IndexListExpr:
		return typeName(e.X)
	}
	return ""
}

// docLinks returns all doc links in a parsed comment.
func docLinks(d *comment.Doc) (links []*comment.DocLink) {
	var inBlocks func([]comment.Block)
	inText := func(text []comment.Text) {
		for _, x := range text {
			if l, ok := x.(*comment.DocLink); ok {
				links = append(links, l)
			}
		}
	}
	inBlocks = func(blocks []comment.Block) {
		for _, b := range blocks {
			switch b := b.(type) {
			case *comment.Paragraph:
				inText(b.Text)
			case *comment.Heading:
				inText(b.Text)
			case *comment.List:
				for _, i := range b.Items {
					inBlocks(i.Content)
				}
			}
		}
	}
	inBlocks(d.Content)
	return links
}
