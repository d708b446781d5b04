package daemon

import (
	"errors"
	"io/fs"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestInitOnceAndTheClusterKey checks that `ostor init --once`, which each pod runs when it starts,
// never overwrites or replaces a cluster key.
func TestInitOnceAndTheClusterKey(t *testing.T) {
	t.Parallel()
	m := memfs.New()
	c := Defaults()
	once := discovery.VolumeSpec{Once: true}
	if err := makeDirs(m, "control"); err != nil {
		t.Fatal(err)
	}

	// Another host has created the key's file, but has not written the key yet.
	f, err := m.Create(KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := InitVolumeWith(m, c, once); !errors.Is(err, fault.Unavailable) {
		t.Errorf("while another host makes the key: %v, want fault.Unavailable", err)
	}
	if size, err := f.Size(); size != 0 || err != nil {
		t.Errorf("the key of the other host was overwritten with %d bytes, %v", size, err)
	}
	if err := errors.Join(f.Close(), m.Remove(KeyFile)); err != nil {
		t.Fatal(err)
	}

	made, err := InitVolumeWith(m, c, once)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ClusterKeys(m, c); err != nil {
		t.Error(err)
	}

	// A lost key must not be replaced. With a new key, gateways would start that cannot read any
	// secret.
	if err := m.Remove(KeyFile); err != nil {
		t.Fatal(err)
	}
	if v, err := InitVolumeWith(m, c, once); err != nil || v.ID != made.ID {
		t.Errorf("got the volume %s, %v, want %s", v.ID, err, made.ID)
	}
	if _, err := m.Stat(KeyFile); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a lost key was replaced: %v", err)
	}
}
