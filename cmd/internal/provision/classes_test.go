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
	const class, servers = 1, 2
	v, err = discovery.AddClass(fsys, v.ID, class, servers, discovery.Attributes{Text: "replicas=2"})
	if err != nil {
		t.Fatal(err)
	}
	if err := sameClass(fsys, class, v.Class(class), servers, "replicas=2"); err != nil {
		t.Error(err)
	}
	// Try other attributes, and then another number of servers.
	for text, n := range map[string]int{"replicas=3": servers, "replicas=2": servers + 1} {
		if err := sameClass(fsys, class, v.Class(class), n, text); !errors.Is(err, fault.Exists) ||
			!strings.Contains(err.Error(), `--os-count 2 --vstorage-attr "replicas=2"`) {
			t.Errorf("%d servers with %s: %v", n, text, err)
		}
	}
}
