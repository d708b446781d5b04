package daemon

import (
	"os"
	"path/filepath"
	"testing"
)

// TestPlantedStorage checks that storagesOn finds the storage of a cluster, but ignores an
// imitation that belongs to another user.
func TestPlantedStorage(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	point := t.TempDir()
	for name, owner := range map[string]int{"ostor": 0, "alice": 1000} {
		path := filepath.Join(point, name)
		if err := InitStorage(path, MountedStorage{URI: "file://cluster1/ostor", Service: "10.0.0.1"}); err != nil {
			t.Fatal(err)
		}
		for _, d := range []string{path, filepath.Join(path, "control")} {
			if err := os.Chown(d, owner, owner); err != nil {
				t.Fatal(err)
			}
		}
	}
	if found := storagesOn(point); len(found) != 1 || found[0].Path != filepath.Join(point, "ostor") {
		t.Errorf("got %v", found)
	}
}
