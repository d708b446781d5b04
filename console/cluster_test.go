package console_test

import (
	"net/http"
	"strings"
	"testing"

	"ostor/internal/version"
)

func TestClusterPageHasVersion(t *testing.T) {
	t.Parallel()
	if status, page := asAdmin(t).get("/admin"); status != http.StatusOK ||
		!strings.Contains(page, "runs ostor "+version.Number) {
		t.Errorf("got %d\n%s", status, page)
	}
}

func TestClusterPageWithoutBackup(t *testing.T) {
	t.Parallel()
	if _, page := asAdmin(t).get("/admin"); !strings.Contains(page, "No backup of the whole store") {
		t.Errorf("got\n%s", page)
	}
}
