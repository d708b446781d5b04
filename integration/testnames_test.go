package integration

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestNamedTests checks that each test that the documents name as `folder.TestName` exists in a
// folder of that name.
func TestNamedTests(t *testing.T) {
	t.Parallel()
	exists := declaredTests(t)
	reference := regexp.MustCompile("`([a-z0-9]+\\.Test[A-Z]\\w*)`")
	for _, page := range []string{"CONTRIBUTING.md", "docs/reference/testing.md", "docs/reference/benchmarks.md"} {
		names := reference.FindAllStringSubmatch(readDocument(t, page), -1)
		if len(names) == 0 {
			t.Errorf("%s names no test", page)
		}
		for _, name := range names {
			if !exists[name[1]] {
				t.Errorf("%s names %s, which does not exist", page, name[1])
			}
		}
	}
}

// declaredTests returns the tests of the source tree as "folder.TestName". The top folder of the
// module is called "ostor".
func declaredTests(t *testing.T) map[string]bool {
	t.Helper()
	tree := os.DirFS("..")
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	skipped := map[string]bool{".git": true, "bin": true, "dist": true, "ostor-data": true}
	tests := map[string]bool{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && skipped[name]:
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		folder := filepath.Base(filepath.Dir(name))
		if folder == "." {
			folder = "ostor"
		}
		source, err := fs.ReadFile(tree, name)
		for _, match := range declaration.FindAllSubmatch(source, -1) {
			tests[folder+"."+string(match[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tests
}
