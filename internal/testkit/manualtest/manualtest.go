// Package manualtest keeps the generated tables of the manual equal to the code. A page has such a
// table between two comments:
//
//	<!-- begin NAME: make docs -->
//	<!-- end NAME -->
//
// A test builds the table and calls [Table], which fails when the page is stale. `make docs` runs
// the tests named TestManual... with UPDATE_DOCS=1, and Table then rewrites the page.
package manualtest

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// pages lets only one test of a process work on the manual at a time, because a page can have
// several tables.
var pages sync.Mutex

// Table checks or rewrites a table of the manual. The parameter "page" is the path of the Markdown
// file, and "name" is the table's name in it. The first row is the header.
func Table(t testing.TB, page, name string, rows [][]string) {
	t.Helper()
	pages.Lock()
	defer pages.Unlock()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	begin := "<!-- begin " + name + ": make docs -->\n"
	end := "<!-- end " + name + " -->\n"
	before, rest, _ := strings.Cut(string(text), begin)
	have, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s lacks the lines\n%s%s", page, begin, end)
	}
	want := "\n" + markdown(rows) + "\n"
	switch {
	case have == want:
	case os.Getenv("UPDATE_DOCS") == "":
		t.Errorf("the table %q in %s is stale: run make docs\n%s%s", name, page,
			onlyIn(have, want, "- "), onlyIn(want, have, "+ "))
	default:
		if err := os.WriteFile(page, []byte(before+begin+want+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// markdown formats rows as a Markdown table. The first row is the header.
func markdown(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			b.WriteString(strings.TrimRight("| "+strings.ReplaceAll(cell, "|", `\|`), " ") + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}

// onlyIn returns the lines of a that b lacks, each with sign in front of it.
func onlyIn(a, b, sign string) string {
	others := slices.Collect(strings.Lines(b))
	var lines strings.Builder
	for line := range strings.Lines(a) {
		if !slices.Contains(others, line) {
			lines.WriteString(sign + line)
		}
	}
	return lines.String()
}
