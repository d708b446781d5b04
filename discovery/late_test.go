package discovery

import (
	"errors"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestFailedRenameLandsLate checks that a former owner's failed rename, which takes effect late,
// does not replace the file of the next owner.
func TestFailedRenameLandsLate(t *testing.T) {
	t.Parallel()
	stuck := new(faultfs.Stuck)
	fsys := faultfs.New(memfs.New(), 1, faultfs.Rule{Ops: faultfs.OpRename, Count: 1, Stuck: stuck})
	if err := fsys.MkdirAll("service"); err != nil {
		t.Fatal(err)
	}
	if err := PublishHost(fsys, "service", 1); err == nil {
		t.Fatal("the rename did not fail")
	}
	err := PublishHost(fsys, "service", 2)
	stuck.Release()
	got, readErr := readFile(fsys, "service/"+hostName)
	if want := cluster.HostID(2).String() + "\n"; string(got) != want {
		t.Errorf("the file has %q, want %q: %v", got, want, errors.Join(err, readErr))
	}
}
