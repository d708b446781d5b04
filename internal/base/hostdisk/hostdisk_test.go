package hostdisk

import (
	"os"
	"testing"
)

// TestUnlinked checks that a temporary file has no name, and that only its owner may read it.
func TestUnlinked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, err := createUnlinked(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if names, _ := os.ReadDir(dir); err != nil || len(names) > 0 || info.Mode().Perm() != 0o600 {
		t.Errorf("the directory has %v; %v, %v", names, info, err)
	}
}
