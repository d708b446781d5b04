package account

import (
	"bytes"
	"errors"
	"io/fs"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// newMount returns a file system in memory with a durable, empty directory "control".
func newMount(t *testing.T) *memfs.FS {
	t.Helper()
	m := memfs.New()
	if err := m.MkdirAll("control"); err != nil {
		t.Fatal(err)
	}
	// Sync the root directory, which has the name "".
	if err := m.SyncDir(""); err != nil {
		t.Fatal(err)
	}
	return m
}

const keyName = "control/cluster.key"

// TestKeyFile checks that the cluster key is created once, is durable, and is then loaded
// unchanged.
func TestKeyFile(t *testing.T) {
	t.Parallel()
	m := newMount(t)
	if _, err := LoadKey(m, keyName); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
	key, err := LoadOrCreateKey(m, keyName)
	if err != nil || len(key) != KeyBytes || bytes.Equal(key, make([]byte, KeyBytes)) {
		t.Fatalf("got %x, %v", key, err)
	}
	for _, load := range []func(fsbackend.FS, string) ([]byte, error){LoadKey, LoadOrCreateKey} {
		if again, err := load(m, keyName); err != nil || !bytes.Equal(again, key) {
			t.Errorf("again: %x, %v, want %x", again, err, key)
		}
	}
	// Every returned key must be found again after a power cut that keeps only durable data.
	for seed := range uint64(20) {
		if again, err := LoadKey(m.CrashClone(memfs.Some(seed)), keyName); err != nil || !bytes.Equal(again, key) {
			t.Fatalf("after power cut %d: %x, %v", seed, again, err)
		}
	}
}

// TestKeyFileOfCrash checks that LoadOrCreateKey replaces a key file that is too short. A crash can
// leave such a file, whose key nobody has used. A file that is too long must be refused.
func TestKeyFileOfCrash(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, KeyBytes - 1} {
		m := newMount(t)
		writeFile(t, m, make([]byte, n))
		if _, err := LoadKey(m, keyName); !errors.Is(err, fault.Corrupt) {
			t.Errorf("load %d bytes: %v", n, err)
		}
		key, err := LoadOrCreateKey(m, keyName)
		if err != nil || len(key) != KeyBytes {
			t.Errorf("complete %d bytes: %x, %v", n, key, err)
		}
		if again, err := LoadKey(m, keyName); err != nil || !bytes.Equal(again, key) {
			t.Errorf("after that: %x, %v", again, err)
		}
	}
	m := newMount(t)
	writeFile(t, m, make([]byte, KeyBytes+1))
	if _, err := LoadOrCreateKey(m, keyName); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a longer file: %v", err)
	}
	// Another process holds the lock, because it is writing the file.
	m = newMount(t)
	f, err := m.Create(keyName)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Lock(); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadOrCreateKey(m, keyName); !errors.Is(err, fault.Unavailable) {
		t.Errorf("while another one writes it: %v", err)
	}
}

// writeFile creates the file of the cluster key with the content b.
func writeFile(t *testing.T, m *memfs.FS, b []byte) {
	t.Helper()
	f, err := m.Create(keyName)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}
