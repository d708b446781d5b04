package gateway

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"
)

// tableRows returns the rows of all tables in a Markdown file, each split into its cells.
func tableRows(t *testing.T, name string) [][]string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var rows [][]string
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "|") {
			cells := strings.Split(strings.Trim(line, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells)
		}
	}
	return rows
}

// TestOperationsAreDocumented checks that docs/reference/s3.md has a row for each operation. The
// row must say "yes" or "partly" if the gateway has a handler for the operation, and "no"
// otherwise.
func TestOperationsAreDocumented(t *testing.T) {
	t.Parallel()
	const doc = "../docs/reference/s3.md"
	documented := map[string]bool{} // whether the page says that an operation is implemented
	for _, row := range tableRows(t, doc) {
		// The first cell has the names of operations, and the second says if they are supported.
		if len(row) < 2 || !slices.Contains([]string{"yes", "partly", "no"}, row[1]) {
			continue
		}
		for name := range strings.SplitSeq(row[0], ", ") {
			documented[name] = row[1] != "no"
		}
	}
	for i := range operations {
		op := &operations[i]
		saysImplemented, found := documented[op.name]
		switch {
		case !found:
			t.Errorf("%s has no row for %s", doc, op.name)
		case saysImplemented != (op.handle != nil):
			t.Errorf("%s has a wrong row for %s: the gateway has a handler: %v", doc, op.name, op.handle != nil)
		}
	}
}

// TestAttributesAreDocumented checks that FORMAT.md has a row for each attribute that is stored
// with an object or bucket.
func TestAttributesAreDocumented(t *testing.T) {
	t.Parallel()
	source, err := parser.ParseFile(token.NewFileSet(), "../internal/cluster/object.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	rows := tableRows(t, "FORMAT.md")
	attributes := 0

	// Find each constant whose name begins with Attr. The first cell of its row must have the
	// constant's value in parentheses.
	ast.Inspect(source, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || !strings.HasPrefix(spec.Names[0].Name, "Attr") {
			return true
		}
		attributes++
		id := fmt.Sprintf("(%s)", spec.Values[0].(*ast.BasicLit).Value)
		if !slices.ContainsFunc(rows, func(row []string) bool { return strings.Contains(row[0], id) }) {
			t.Errorf("FORMAT.md has no row for %s %s", spec.Names[0].Name, id)
		}
		return true
	})

	// Fail if the search has missed the constants, for example because they have moved.
	if attributes < 10 {
		t.Errorf("found only %d attributes", attributes)
	}
}
