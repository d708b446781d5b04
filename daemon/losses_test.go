package daemon

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/exporter"
	"ostor/internal/ops/loss"
	"ostor/internal/testkit/metricstest"
	"ostor/objserver"
)

// volumeInMemory returns a volume with one name server and one object server on a file system in
// memory, and an Env for it.
func volumeInMemory(t *testing.T) (*Env, discovery.Volume) {
	t.Helper()
	e := &Env{FS: memfs.New(), Log: slog.New(slog.DiscardHandler)}
	if err := makeDirs(e.FS, "control", "volumes", "services"); err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(e.FS, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	return e, v
}

// TestOrphansWaitForSearch checks that orphans are not counted after a name server was restored. A
// restored name may refer to an object that has moved since the backup, and the moved object then
// looks like an orphan.
func TestOrphansWaitForSearch(t *testing.T) {
	t.Parallel()
	e, v := volumeInMemory(t)
	count := e.countOrphans(&Service{ID: v.Objects()[0], past: discovery.ServiceHistory{Volume: v.ID}})
	if _, err := count(t.Context(), cluster.OrphanCount{}); err != nil {
		t.Fatal(err)
	}
	if err := e.MarkRestored(v.Names[0]); err != nil {
		t.Fatal(err)
	}
	if _, err := count(t.Context(), cluster.OrphanCount{}); !errors.Is(err, fault.Precondition) {
		t.Errorf("after a restore: %v", err)
	}
}

// silentServers is a volume whose servers do not answer.
type silentServers struct{ loss.Servers }

func (silentServers) EachNameServer(func(cluster.NameServer) error) error { return context.Canceled }

// TestDamageIsCounted checks that the metric counts an object that the scrub has found damaged,
// until a complete scrub finds it intact.
func TestDamageIsCounted(t *testing.T) {
	t.Parallel()
	e, v := volumeInMemory(t)
	e.Host = &Host{ID: 1}
	scrub := e.NewDamageLog(v.ID, v.Objects()[0])
	// want checks that the metric counts n lost objects.
	want := func(when string, n int) {
		t.Helper()
		c := exporter.Losses(lossDirOf(e.FS, v.ID), silentServers{})
		<-c.Refresh()
		if lost, ok := metricstest.Values(t, c)["ostor_lost_objects"]; !ok || int(lost) != n {
			t.Errorf("%s: %v objects are lost, want %d", when, lost, n)
		}
	}
	const complete, failed = true, false
	scrub.ScrubFound(objserver.Damage{Object: cluster.NewObjectID()})
	want("during the scrub", 1)
	scrub.ScrubEnded(complete)
	want("after the scrub", 1)
	scrub.ScrubEnded(failed)
	want("after a scrub that failed", 1)
	scrub.ScrubEnded(complete)
	want("after a scrub without damage", 0)
}
