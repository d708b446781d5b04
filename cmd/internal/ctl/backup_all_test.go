package ctl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

// TestBackupAll makes name backups of a stopped volume, adds a name server, and gives it slots. It
// checks that a restore brings back the names, and the slot table from the time of the backup.
func TestBackupAll(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	to := t.TempDir()
	h := host(t)

	// Wrong flags and directories are refused.
	h.refused(fault.Invalid, "--backup-dir", "backup", dir, "--all")
	h.refused(fault.NotFound, "is its file system mounted", "backup", dir, "--all", "--backup-dir", to+"/none")
	h.refused(fault.Invalid, "use another file system", "backup", dir, "--all", "--backup-dir", dir+"/control")
	h.refused(fault.Unavailable, "is ostor running", "backup", dir, "--all", "--running", "--backup-dir", to)
	h.refused(fault.Invalid, "--all", "restore", dir, "--backup-dir", to)

	// The first backup has everything, and the second only the changes.
	h.must("1 name server, everything", "backup", dir, "--all", "--backup-dir", to)
	h.must("1 name server, changes", "backup", dir, "--all", "--backup-dir", to, "--backup-keep", "30d")
	if out := h.must("SIZE", "backup", "--list", "--backup-dir", to); strings.Count(out, "1 name server") != 2 {
		t.Errorf("the list is:\n%s", out)
	}
	h.must(`"everything":true`, "backup", "--list", "--backup-dir", to, "--json")

	// Add a second name server, and give it all slots.
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	before, err := daemon.FindVolume(fsys, "")
	if err != nil {
		t.Fatal(err)
	}
	attributes := func(string) (discovery.Attributes, error) { return discovery.Attributes{}, nil }
	growth := discovery.Growth{Names: 1, Attributes: attributes}
	if _, _, err := discovery.AddServices(fsys, before.ID, growth); err != nil {
		t.Fatal(err)
	}
	if _, err := discovery.ChangeVolume(fsys, before.ID, func(v *discovery.Volume) error {
		// KeySlots has, for each slot, the index of its name server. The added server has index 1.
		v.KeySlots = slices.Repeat([]uint16{1}, discovery.Slots)
		return nil
	}); err != nil {
		t.Fatal(err)
	}

	// Restores that have no fitting backup are refused. The full restore undoes the move of the
	// slots.
	h.refused(fault.NotFound, "possible with --at", "restore", dir, "--all", "--backup-dir", to, "--at", "2020-01-01")
	added := "0800000100000000"
	h.refused(fault.NotFound, "no backup of name server "+added, "restore", dir, "--service", added, "--backup-dir", to)
	// "yesterday" is no valid time for --at.
	h.refused(fault.Invalid, "", "restore", dir, "--all", "--service", nsID, "--at", "yesterday", "--backup-dir", to)
	// Of the backup's time, compare only the year.
	h.must("all name servers are as of "+time.Now().UTC().Format("2006-"), "restore", dir, "--all", "--backup-dir", to)
	h.refused(fault.Precondition, "no unfinished restore", "accept-loss", dir, "--unfinished-restore")
	h.must("80 names with bytes", "fsck", dir)
	if v, err := daemon.FindVolume(fsys, ""); err != nil || len(v.Names) != 2 || !v.SameSlots(&before) {
		t.Errorf("the names are not where they were: %v", err)
	}

	// A name server whose directory is lost can be restored alone.
	if err := os.RemoveAll(filepath.Join(dir, "services", nsID)); err != nil {
		t.Fatal(err)
	}
	h.must("name server "+nsID+" is as of", "restore", dir, "--service", nsID, "--backup-dir", to)
	h.must("80 names with bytes", "fsck", dir)

	// Back up while the added name server has one slot, and then give that slot back to the first
	// server. The restore of the first server must notice the move.
	giveSlotTo := func(server uint16) {
		t.Helper()
		if _, err := discovery.ChangeVolume(fsys, before.ID, func(v *discovery.Volume) error {
			v.KeySlots = slices.Clone(v.KeySlots)
			v.KeySlots[5] = server
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	giveSlotTo(1)
	h.must("2 name servers, everything", "backup", dir, "--all", "--backup-dir", to)
	giveSlotTo(0)
	h.must("1 of 4096 slots have moved", "restore", dir, "--service", nsID, "--backup-dir", to)
}

// TestBackupWithoutOne backs up two running name servers, stops one, and checks that the next
// backup saves only the other. It must not open the stopped server's files, which would block its
// start.
func TestBackupWithoutOne(t *testing.T) {
	t.Parallel()
	st := startNames(t, 2)
	to := t.TempDir()
	run := func(want string, args ...string) error {
		t.Helper()
		out, err := runOn(t, st.tmp, append(args, "--backup-dir", to))
		if !strings.Contains(out, want) {
			t.Errorf("%q prints no %q: %v\n%s", args, want, err, out)
		}
		return err
	}
	if err := run("2 name servers, everything", "backup", st.dir, "--all", "--running"); err != nil {
		t.Fatal(err)
	}
	if err := run("", "restore", st.dir, "--all"); !strings.Contains(err.Error(), "2 name servers still run") {
		t.Errorf("restore while they run: %v", err)
	}
	// Stop the first name server, which is st.names. The backup saves the other one, and fails.
	st.stop(t, st.names)
	err := run("1 name server, changes, some are missing", "backup", st.dir, "--all")
	if err == nil || !strings.Contains(err.Error(), st.names.ID.String()+": it does not answer") {
		t.Errorf("one of two is missing: %v", err)
	}
}
