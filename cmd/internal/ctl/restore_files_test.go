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

// TestRestoreFiles damages the descriptor of a volume, of which a process has rescued a copy. It
// checks that status and fsck advise restore-files, and that this command puts the descriptor back.
func TestRestoreFiles(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	h := host(t)
	restore := func(want string, flags ...string) string {
		t.Helper()
		out, err := withoutHost(t, append([]string{"restore-files", dir}, flags...)...)
		if err != nil || !strings.Contains(out, want) {
			t.Fatalf("restore-files: %v\n%s", err, out)
		}
		return out
	}
	restore("no file needs to be restored")

	// Damage the descriptor, and save a rescued copy as a running process would.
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
	const rescuingHost = 1
	if err := descriptor.Rescue(fsys, rescuingHost); err != nil {
		t.Fatal(err)
	}
	if _, err := withoutHost(t, "status", dir); err == nil || !strings.Contains(err.Error(), "restore-files "+dir) {
		t.Errorf("status: %v", err)
	}
	h.refused(fault.Corrupt, "restore-files "+dir, "fsck", dir)

	// The command keeps the damaged bytes, and has nothing to do the second time.
	out := restore("restored " + descriptor.Name)
	_, replaced, _ := strings.Cut(out, "its damaged bytes are in ")
	if kept, err := os.ReadFile(filepath.Join(dir, strings.TrimSpace(replaced))); string(kept) != "damage" {
		t.Errorf("the overwritten bytes are %q, %v", kept, err)
	}
	h.must("0 problems", "fsck", dir)
	restore(`"restored":[]`, "--json")
}

// withoutHost runs a command without --profile, --local-dir and --run-dir, which runOn would add.
func withoutHost(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	cmd := root()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}
