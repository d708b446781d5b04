package daemon

import (
	"path/filepath"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
)

// fullDisk is a file system that claims to be a local disk without free space.
type fullDisk struct{ fsbackend.FS }

func (fullDisk) Space() (fsbackend.Space, bool) { return fsbackend.Space{Local: true}, true }

// TestResumedAndNotOpened resumes a killed service on a full disk, and gives it up without opening
// it. It checks that no release is written, because a release would let the next owner continue
// files that nobody has synced.
func TestResumedAndNotOpened(t *testing.T) {
	t.Parallel()
	e := testHost(t, t.TempDir(), filepath.Join(t.TempDir(), "local"))
	e.Config.Profile = "safe"
	e.Config.Memtable = 1
	e.Config.LogBytes = 16
	v, err := InitVolume(e.FS, e.Config)
	if err != nil {
		t.Fatal(err)
	}
	id := v.Objects()[0]
	s, err := StartObject(t.Context(), e, id)
	if err != nil {
		t.Fatal(err)
	}
	s.lease.Close() // Close the lease without a release, as a kill would.
	s.Stop(t.Context())

	// Acquire the lease on a full disk, which resumes generation 1, and drop it unused.
	e.FS = fullDisk{e.FS}
	if err := e.OwnAll(t.Context(), []cluster.ServiceID{id}); err != nil {
		t.Fatal(err)
	}
	if err := e.DropOwned(t.Context()); err != nil {
		t.Fatal(err)
	}
	if st, err := lease.ReadStatus(e.FS, discovery.ServiceDir(id), lease.Status{}); st.Generation != 1 || st.Released {
		t.Errorf("%+v, %v; want generation 1 without a release", st, err)
	}
}
