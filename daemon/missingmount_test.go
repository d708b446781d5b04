package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestCheckMount checks that a directory may get or have a store, unless a file system should be
// mounted there and is not. --new overrides the check.
func TestCheckMount(t *testing.T) {
	t.Parallel()
	const root = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
	// In the table, MNT stands for a mount point in the test's directory, and the store is MNT/s3.
	for _, tc := range []struct {
		name    string
		served  string // the mounts when this host served a store in MNT/s3; "" = it never did
		store   bool   // whether MNT/s3 holds a store
		mounted string // the current mounts besides the root
		fstab   string // the content of fstab
		unit    string // the content of a mount unit of systemd
		want    string // a part of the expected error; "" = no error
	}{
		{name: "nothing known"},
		{name: "a mount is missing", fstab: "# /dev/x MNT ext4\n/dev/y /other ext4\ncluster  MNT  fuse  noauto  0 0\n",
			want: "fstab expects a file system on MNT,"},
		{name: "a mount is missing over a store", store: true, fstab: "cluster MNT fuse defaults",
			want: "fstab expects"},
		{name: "it is there", fstab: "cluster MNT fuse defaults",
			mounted: "23 22 0:5 / MNT rw shared:1 - fuse cluster rw\n"},
		{name: "only its automount is there", fstab: "cluster MNT fuse defaults",
			mounted: "23 22 0:5 / MNT rw - autofs systemd-1 rw\n", want: "fstab expects"},
		{name: "a mount of a systemd unit is missing", unit: "[Mount]\nWhat=x\nWhere=MNT\n",
			want: "x.mount expects a file system on MNT,"},
		{name: "a mount beside it is missing", fstab: "cluster MNT/s fuse defaults"},
		{name: "the served store is there", served: root, store: true},
		{name: "it was served in a sandbox", served: root + "23 22 8:1 MNT MNT rw - ext4 /dev/sda1 rw\n", store: true},
		{name: "it was served on a bind mount", served: root + "23 22 8:1 /srv MNT rw - ext4 /dev/sda1 rw\n",
			want: "is on the file system of MNT, which is not mounted"},
		{name: "the served store is gone", served: root, want: "there is no store in MNT/s3 any more"},
		{name: "the served store was on a mount", served: root + "23 22 0:5 / MNT rw - fuse cluster rw\n",
			want: "is on the file system of MNT, which is not mounted"},
		{name: "another store lies below the mount", served: root + "23 22 0:5 / MNT rw - fuse cluster rw\n",
			store: true, want: "is on the file system of MNT, which is not mounted"},
		{name: "the served store was meant to be below the mount", served: root, store: true,
			fstab: "cluster MNT fuse defaults"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir, err := filepath.EvalSymlinks(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			tables := mountTables{filepath.Join(dir, "mountinfo"), filepath.Join(dir, "fstab"), dir}
			disk := filepath.Join(dir, "big disk")
			// write writes a file with the real path in place of MNT. That path has a space, which
			// all files but systemd's units escape.
			write := func(name, text string) {
				t.Helper()
				if !strings.HasSuffix(name, ".mount") {
					text = strings.ReplaceAll(text, "MNT", dir+`/big\040disk`)
				}
				if err := os.WriteFile(name, []byte(strings.ReplaceAll(text, "MNT", disk)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			c := Config{Local: filepath.Join(dir, "local")}
			store := filepath.Join(disk, "s3")
			if tc.served != "" {
				write(tables.mounted, tc.served)
				if err := rememberStore(c.Local, store, tables); err != nil {
					t.Fatal(err)
				}
			}
			if tc.store {
				if err := os.MkdirAll(filepath.Join(store, "volumes"), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			write(tables.mounted, root+tc.mounted)
			write(tables.fstab, tc.fstab)
			write(filepath.Join(dir, "x.mount"), tc.unit)
			err = checkMount(c, store, tables)
			want := strings.ReplaceAll(tc.want, "MNT", disk)
			switch {
			case want == "":
				if err != nil {
					t.Errorf("refused: %v", err)
				}
			case fault.KindOf(err) != fault.Unavailable:
				t.Errorf("got %v, want fault.Unavailable", err)
			case !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--new"):
				t.Errorf("got %v, want %q and the advice --new", err, want)
			}
			c.New = true
			if err := checkMount(c, store, tables); err != nil {
				t.Errorf("with --new: %v", err)
			}
		})
	}
}

// TestServedInChroot checks that a store can be served a second time in a chroot. The mount table
// has no entry for the root there, and the root must still count as mounted.
func TestServedInChroot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tables := mountTables{filepath.Join(dir, "mountinfo"), filepath.Join(dir, "fstab"), dir}
	if err := os.WriteFile(tables.mounted, []byte("23 22 0:5 / /proc rw - proc proc rw\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := Config{Local: filepath.Join(dir, "local")}
	store := filepath.Join(dir, "s3")
	if err := os.MkdirAll(filepath.Join(store, "volumes"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := rememberStore(c.Local, store, tables); err != nil {
		t.Fatal(err)
	}
	if err := checkMount(c, store, tables); err != nil {
		t.Error(err)
	}
}

// TestCheckBackupDir checks that an empty backup directory is refused only if its file system is
// not mounted.
func TestCheckBackupDir(t *testing.T) {
	t.Parallel()
	const root = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
	const disk = "23 22 0:5 / /backup rw - ext4 /dev/b rw\n"
	for _, tc := range []struct {
		// before and now are the mounts at the last backup and at present. before is "" if there
		// was no backup.
		name, before, now, fstab string
		missing                  bool
	}{
		{name: "nothing known", now: root},
		{name: "the first backup", now: root + disk, fstab: "/dev/b /backup ext4"},
		{name: "before the first mount", now: root, fstab: "/dev/b /backup ext4", missing: true},
		{name: "mounted by hand", before: root + disk, now: root, missing: true},
		{name: "all backups were deleted", before: root + disk, now: root + disk},
	} {
		dir := t.TempDir()
		tables := mountTables{filepath.Join(dir, "mountinfo"), filepath.Join(dir, "fstab"), dir}
		write := func(name, text string) {
			t.Helper()
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(tables.fstab, tc.fstab)
		if tc.before != "" {
			write(tables.mounted, tc.before)
			if err := rememberStore(dir, "/backup/ostor", tables); err != nil {
				t.Fatal(err)
			}
		}
		write(tables.mounted, tc.now)
		if err := checkBackupDir(dir, "/backup/ostor", tables); (err != nil) != tc.missing {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}
