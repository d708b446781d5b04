package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRootKeyErrors checks the error messages for wrong settings of the first user's key pair.
func TestRootKeyErrors(t *testing.T) {
	t.Parallel()
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]Config{
		"needs both":                {RootUser: "root"},
		"not both":                  {RootUser: "root", RootPassword: "long-enough", RootPasswordFile: empty},
		"is empty":                  {RootUser: "root", RootPasswordFile: empty},
		"no such file":              {RootUser: "root", RootPasswordFile: empty + "-not"},
		"a secret key has 8 to 128": {RootUser: "root", RootPassword: "short"},
		"an access key has 3":       {RootUser: "r", RootPassword: "long-enough"},
	} {
		if _, err := c.RootKey(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if k, err := new(Config).RootKey(); err != nil || k.AccessKey != "" {
		t.Errorf("no settings: %v, %v", k, err)
	}
}
