package harness

import (
	"encoding/json"
	"os"

	"ostor/internal/testkit/must"
)

// WriteFile writes a file that only its owner may read.
func WriteFile(t T, name, text string) {
	t.Helper()
	must.Succeed(t, os.WriteFile(name, []byte(text), 0o600))
}

// ReadFile returns the contents of a file.
func ReadFile(t T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	must.Succeed(t, err)
	return string(b)
}

// Decode returns the value of a JSON text, such as the output of a command with --json.
func Decode[V any](t T, text string) V {
	t.Helper()
	var v V
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return v
}
