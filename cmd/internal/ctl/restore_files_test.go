package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

// TestRestoreFiles has a stopped store whose last process has saved the descriptor of its volume.
func TestRestoreFiles(t *testing.T) {
	t.Parallel()
	dir, h := storetest.Copy(t), host(t)
	h.must("no file needs to be restored", "restore-files", dir)
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := daemon.FindVolume(fsys, "")
	if err != nil {
		t.Fatal(err)
	}
	descriptor := discovery.VolumeStartFile(v)
	if err := os.WriteFile(filepath.Join(dir, descriptor.Name), []byte("damage"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := descriptor.Rescue(fsys, 1); err != nil {
		t.Fatal(err)
	}
	h.refused(fault.Corrupt, "restore-files "+dir, "status", dir)
	h.refused(fault.Corrupt, "restore-files "+dir, "fsck", dir)

	out := h.must("restored "+descriptor.Name, "restore-files", dir)
	_, replaced, _ := strings.Cut(out, "its damaged bytes are in ")
	if kept, err := os.ReadFile(filepath.Join(dir, strings.TrimSpace(replaced))); string(kept) != "damage" {
		t.Errorf("the overwritten bytes are %q, %v", kept, err)
	}
	h.must("0 problems", "fsck", dir)
	h.must(`"restored":[]`, "restore-files", dir, "--json")
}
