package health

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

// TestEveryRowIsInChecks finds the rows in the source, and checks that the table Checks has each of
// them. A row outside of the table would never run.
func TestEveryRowIsInChecks(t *testing.T) {
	t.Parallel()
	idOfRow := regexp.MustCompile(`(?:Info\{ID: |Row\()"([a-z-]+)"`)
	found := 0
	for _, file := range must.Get(filepath.Glob("*.go")) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source := must.Get(os.ReadFile(file))
		for _, match := range idOfRow.FindAllStringSubmatch(string(source), -1) {
			found++
			if !isID(match[1]) {
				t.Errorf("the check %s of %s never runs: add its row to Checks in checks.go", match[1], file)
			}
		}
	}
	if found < len(Checks) {
		t.Errorf("this test finds only %d of the %d rows in the source: extend idOfRow", found, len(Checks))
	}
}
