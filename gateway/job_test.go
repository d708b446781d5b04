package gateway

import (
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"testing"

	"ostor/internal/testkit/must"
)

// TestEveryJobIsStartedShownAndStopped reads job.go, and checks that the functions startJobs,
// status and stop each use every background job. For example, a job that status leaves out would
// run, but nobody would see its failures.
func TestEveryJobIsStartedShownAndStopped(t *testing.T) {
	t.Parallel()
	source := must.Get(parser.ParseFile(token.NewFileSet(), "job.go", nil, 0))
	for _, function := range []string{"startJobs", "status", "stop"} {
		used := selectedIn(source, function)
		// If the function calls the method "readers", count the jobs which that method returns as
		// used too.
		if slices.Contains(used, "readers") {
			used = append(used, selectedIn(source, "readers")...)
		}
		for _, field := range reflect.VisibleFields(reflect.TypeFor[startedJobs]()) {
			if !field.Anonymous && !slices.Contains(used, field.Name) {
				t.Errorf("the job %s needs a line in the function %s of gateway/job.go", field.Name, function)
			}
		}
	}
}

// selectedIn returns the names of the fields and methods that a function of the file uses.
func selectedIn(file *ast.File, function string) (names []string) {
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Name.Name != function {
			continue
		}
		for node := range ast.Preorder(f) {
			if selector, ok := node.(*ast.SelectorExpr); ok {
				names = append(names, selector.Sel.Name)
			}
		}
	}
	return names
}
