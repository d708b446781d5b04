package daemon

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/store"
)

// TestFailedAcceptLossKeepsMarks lets AcceptLoss fail when it checks whether a rebuild has kept old
// generations. The file that says how far the log is durable, its high-water mark, must survive
// that. Nothing else keeps a service with a truncated log from starting.
func TestFailedAcceptLossKeepsMarks(t *testing.T) {
	t.Parallel()
	e := testHost(t, t.TempDir(), filepath.Join(t.TempDir(), "local"))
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
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}

	// Create a high-water mark in the first generation.
	mark := fsbackend.GenerationDir(discovery.ServiceDir(id), 1) + "/durable-00000000000000001000"
	f, err := e.FS.Create(mark)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()

	e.FS = faultfs.New(e.FS, 1, faultfs.Rule{Ops: faultfs.OpStat, Name: store.KeepName, Count: 1})
	if err := e.AcceptLoss(t.Context(), id); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want %v", err, syscall.EIO)
	}
	if _, err := e.FS.Stat(mark); err != nil {
		t.Errorf("the high-water mark: %v", err)
	}
}
