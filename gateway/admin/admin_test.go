package admin

import (
	"bytes"
	"flag"
	"net/http"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write docs/openapi.yaml again")

// TestDocument checks that docs/openapi.yaml matches the API. Whoever rewrites the document should
// check that client generators can use the name of each new operation and field.
func TestDocument(t *testing.T) {
	t.Parallel()
	const name = "../../docs/openapi.yaml"
	api := (&Manager{}).register(http.NewServeMux())
	got, err := api.OpenAPI().YAML()
	if err != nil {
		t.Fatal(err)
	}
	for path, item := range api.OpenAPI().Paths {
		if strings.Contains(path, "//") || item == nil {
			t.Errorf("path %q", path)
		}
	}
	if *rewrite {
		if err := os.WriteFile(name, got, 0o644); err != nil { //nolint:gosec // a document
			t.Fatal(err)
		}
		return
	}
	if want, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the API has changed (%v). If this breaks no client, run: go test ./gateway/admin -rewrite", err)
	}
}
