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
	// The first rename returns an error, but takes effect at stuck.Release.
	const (
		seed       = 1
		formerHost = 1
		nextHost   = 2
	)
	stuck := new(faultfs.Stuck)
	fsys := faultfs.New(memfs.New(), seed, faultfs.Rule{Ops: faultfs.OpRename, Count: 1, Stuck: stuck})
	if err := fsys.MkdirAll("service"); err != nil {
		t.Fatal(err)
	}
	if err := PublishHost(fsys, "service", formerHost); err == nil {
		t.Fatal("the rename did not fail")
	}
	err := PublishHost(fsys, "service", nextHost)
	stuck.Release()
	got, readErr := readFile(fsys, "service/"+hostName)
	if want := cluster.HostID(nextHost).String() + "\n"; string(got) != want {
		t.Errorf("the file has %q, want %q: %v", got, want, errors.Join(err, readErr))
	}
}
