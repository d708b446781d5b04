package console

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// computedJobNames covers the jobs whose name is not a string literal in the source. It maps each
// such expression to the names that it can give.
var computedJobNames = map[string][]string{
	"jobNames[r.o.Queue]": {"events", "replication"},
	"startFilesJob":       {"start-files"},
	`m.jobName("sync")`:   {"records-sync", "partner-records-sync"},
	`m.jobName("hold")`:   {"records-hold", "partner-records-hold"},
	`m.jobName("term")`:   {"records-term", "partner-records-term"},
}

// TestEveryJobHasATitle finds each worker.Job in the source of ostor, and checks that jobTitles has
// exactly the names of these jobs.
func TestEveryJobHasATitle(t *testing.T) {
	t.Parallel()
	// Collect the names of all jobs in the source, outside of tests.
	var names []string
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "../bin":
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		if err == nil && strings.Contains(string(source), "worker.Job{") {
			names = append(names, jobNamesIn(t, path)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		if jobTitles[name] == "" {
			t.Errorf("the job %q has no title: add it to jobTitles in console/jobs.go", name)
		}
	}
	for name := range jobTitles {
		if !slices.Contains(names, name) {
			t.Errorf("there is no job %q: remove it from jobTitles in console/jobs.go", name)
		}
	}
}

// jobNamesIn returns the names in the worker.Job literals of a Go file.
func jobNamesIn(t *testing.T, path string) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		job, ok := node.(*ast.CompositeLit)
		if !ok || job.Type == nil || types.ExprString(job.Type) != "worker.Job" {
			continue
		}
		value := ""
		for _, e := range job.Elts {
			if field, ok := e.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Name" {
				value = types.ExprString(field.Value)
			}
		}
		// The name is a string literal, or else an expression that computedJobNames must know.
		if name, err := strconv.Unquote(value); err == nil {
			names = append(names, name)
			continue
		}
		if computedJobNames[value] == nil {
			t.Errorf("%s: add the values of the job name %q to computedJobNames", path, value)
		}
		names = append(names, computedJobNames[value]...)
	}
	return names
}
