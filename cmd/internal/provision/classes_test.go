package provision

import (
	"errors"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestSameClass checks that an interrupted set-storage-class can only be repeated with the same
// arguments, and that the error names these.
func TestSameClass(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	v, err = discovery.AddClass(fsys, v.ID, 1, 2, discovery.Attributes{Text: "replicas=2"})
	if err != nil {
		t.Fatal(err)
	}
	if err := sameClass(fsys, 1, v.Class(1), 2, "replicas=2"); err != nil {
		t.Error(err)
	}
	for text, n := range map[string]int{"replicas=3": 2, "replicas=2": 3} {
		if err := sameClass(fsys, 1, v.Class(1), n, text); !errors.Is(err, fault.Exists) ||
			!strings.Contains(err.Error(), `--os-count 2 --vstorage-attr "replicas=2"`) {
			t.Errorf("%d servers with %s: %v", n, text, err)
		}
	}
}
