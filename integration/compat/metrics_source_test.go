package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

// compareUnseen compares the metrics that the release's source has, but that its programs did not
// export in this test: they appear only after a rare event, or with other settings.
func (c *metricComparison) compareUnseen(t *testing.T) {
	was, is := declaredMetrics(t, c.release.Source(t)), declaredMetrics(t, releases.Root(t))
	for _, name := range slices.Sorted(maps.Keys(was)) {
		declaration, ok := is[name]
		if c.seen[name] || ok && declaration == was[name] {
			continue
		}
		change := metricChange{what: metricGone}
		if ok {
			change = metricChange{"has another declaration", declaration + ", was " + was[name]}
		}
		if e, ok := c.excuse(name, change, "", metricSteps); ok {
			c.used[e] = true
		} else {
			t.Errorf("%s of the source of %s %s\n%s", name, c.release.Version, change, metricAdvice)
		}
	}
}

var (
	quotedMetricName = regexp.MustCompile(`"ostor(_[a-z0-9]+){2,}"`) // not a prefix
	metricTypeWord   = regexp.MustCompile(`(?i)counter|gauge|histogram|summary|untyped`)
)

// declaredMetrics returns the metrics whose whole names are in a source tree, each with what the
// source says there about its type and labels. It leaves out tests, commands and the status,
// which only read metrics.
func declaredMetrics(t *testing.T, root string) map[string]string {
	t.Helper()
	all, tree := map[string]string{}, os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "cmd" || path == "integration" || path != "." && path[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || path == "daemon/health.go":
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		if err != nil || !quotedMetricName.Match(text) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
			if s, ok := n.(*ast.BasicLit); ok && quotedMetricName.FindString(s.Value) == s.Value {
				all[strings.Trim(s.Value, `"`)] = metricDeclaration(stack)
			}
			return true
		})
		return nil
	})
	if err != nil || len(all) == 0 {
		t.Fatalf("cannot find metrics in %s: %v", root, err)
	}
	return all
}

// metricDeclaration returns the type and the labels in the innermost call around the name of a
// metric, such as "counter{target,result}". stack has the nodes around the name.
func metricDeclaration(stack []ast.Node) string {
	around := stack[len(stack)-1]
	for _, n := range stack {
		if _, ok := n.(*ast.CallExpr); ok {
			around = n
		}
	}
	var kind string
	var labels []string
	for n := range ast.Preorder(around) {
		switch n := n.(type) {
		case *ast.Ident:
			if kind == "" {
				kind = strings.ToLower(metricTypeWord.FindString(n.Name))
			}
		case *ast.CompositeLit:
			for _, e := range n.Elts {
				if s, ok := e.(*ast.BasicLit); ok && s.Kind == token.STRING {
					labels = append(labels, strings.Trim(s.Value, `"`))
				}
			}
		}
	}
	return kind + "{" + strings.Join(labels, ",") + "}"
}
