package manualtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder keeps the errors of a test instead of failing it.
type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestStaleTableFailsUntilItIsRewritten(t *testing.T) {
	const begin, end = "above\n<!-- begin x: make docs -->\n", "<!-- end x -->\nbelow\n"
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte(begin+"| old |\n"+end), 0o600); err != nil {
		t.Fatal(err)
	}
	// check calls Table with this value of UPDATE_DOCS, and returns the errors that it reports.
	check := func(update string) (errors string) {
		t.Setenv("UPDATE_DOCS", update)
		r := &recorder{TB: t}
		Table(r, page, "x", [][]string{{"a", "b"}, {"1|2", ""}})
		return r.errors
	}
	const onlyCheck, rewrite = "", "1"
	if got := check(onlyCheck); !strings.Contains(got, "run make docs\n- | old |\n") {
		t.Errorf("a stale table: %q", got)
	}
	if got := check(rewrite) + check(onlyCheck); got != "" {
		t.Errorf("after an update: %s", got)
	}
	want := begin + "\n| a | b |\n|---|---|\n| 1\\|2 | |\n\n" + end
	if got, err := os.ReadFile(page); err != nil || string(got) != want {
		t.Errorf("the page is %q, want %q: %v", got, want, err)
	}
}
