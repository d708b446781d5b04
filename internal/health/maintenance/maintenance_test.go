package maintenance

import (
	"maps"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestAnnouncements announces, replaces and ends the maintenance of two hosts, and checks what Read
// returns after each step.
func TestAnnouncements(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	now := time.Unix(1700000000, 0)
	hour := now.Add(time.Hour)
	day := now.Add(24 * time.Hour)
	want := func(what string, at time.Time, ends map[cluster.HostID]time.Time) {
		t.Helper()
		if got, err := Read(fsys, at); err != nil || !maps.Equal(got, ends) {
			t.Errorf("%s: got %v, %v; want %v", what, got, err, ends)
		}
	}
	must.Succeed(t, End(fsys, 1))
	want("at first", now, nil)

	must.Succeed(t, Announce(fsys, 1, day))
	must.Succeed(t, Announce(fsys, 2, day))
	must.Succeed(t, Announce(fsys, 2, day))
	must.Succeed(t, Announce(fsys, 1, hour))
	want("a shorter one replaces a longer one", now, map[cluster.HostID]time.Time{1: hour, 2: day})
	want("it ends by itself", hour, map[cluster.HostID]time.Time{2: day})
	if _, err := fsys.Stat("control/maintenance/0000000000000001.1700003600"); err != nil {
		t.Errorf("the name of the file has changed: %v", err)
	}

	must.Succeed(t, End(fsys, 2))
	want("an end leaves the others", now, map[cluster.HostID]time.Time{1: hour})
}
