package daemon

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestHostID checks that several processes that start at once on a new host agree on one id. It
// also checks that a damaged id file is an error, and does not give the host a new id.
func TestHostID(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "host-id")
	ids := make([]cluster.HostID, 8)
	var wg sync.WaitGroup
	for i := range ids {
		wg.Go(func() {
			var err error
			ids[i], err = hostID(name)
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, id := range ids {
		if id != ids[0] || id == 0 {
			t.Fatalf("one host got the identities %v", ids)
		}
	}
	if st, err := os.Stat(name); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", st.Mode(), err)
	}
	if err := os.WriteFile(name, []byte("not an id\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if id, err := hostID(name); !errors.Is(err, fault.Invalid) {
		t.Errorf("a damaged identity gave %v, %v", id, err)
	}
}

// TestPrivateDir checks that privateDir creates a new directory, but refuses a symbolic link, and
// an open directory that has other files.
func TestPrivateDir(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	if err := privateDir(filepath.Join(base, "new", "run")); err != nil {
		t.Errorf("a new directory: %v", err)
	}
	open := filepath.Join(base, "open")
	if err := os.Mkdir(open, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(open, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(open, "notes.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(base, "link")
	if err := os.Symlink(filepath.Join(base, "new"), link); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{open, link} {
		if err := privateDir(dir); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s is accepted as a directory of sockets: %v", dir, err)
		}
	}
}
