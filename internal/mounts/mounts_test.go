package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/base/mountinfo"
	"ostor/internal/testkit/manualtest"
)

// judgeLine judges a made-up mount on "/mnt/a b" with a type and options. If client is not empty,
// it is the command line of a made-up process of the current user.
func judgeLine(t *testing.T, kind, options, client string) Verdict {
	t.Helper()
	proc := t.TempDir()
	if client != "" {
		program, _, _ := strings.Cut(client, "\x00")
		if err := os.Mkdir(filepath.Join(proc, "7"), 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range map[string]string{"comm": filepath.Base(program) + "\n", "cmdline": client} {
			if err := os.WriteFile(filepath.Join(proc, "7", name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	// This is a line of /proc/self/mountinfo, which writes a space as \040. The ids are arbitrary.
	line := `40 21 0:52 / /mnt/a\040b rw shared:1 - ` + kind + " source rw," + options
	return judge(mount{Mount: mountinfo.Parse(line)[0], proc: proc})
}

// TestHazards checks which hazards ostor finds for the types and options of many mounts.
func TestHazards(t *testing.T) {
	t.Parallel()
	const noAttributes = "acregmin=0,acregmax=0,acdirmin=0,acdirmax=0,"
	mine := fmt.Sprint("user_id=", os.Getuid())
	others := fmt.Sprint("user_id=", os.Getuid()+1)
	for _, c := range []struct {
		// client is the command line of the mount's client process, with a zero byte between its
		// arguments. The mount point is "/mnt/a b".
		kind, options, client string
		want                  string // the ids of the hazards
		mayCache              bool
	}{
		{"ext4", "discard", "", "", false},
		{"ext4", "nobarrier", "", "nobarrier", false},
		{"btrfs", "nobarrier,subvol=/", "", "nobarrier", false},
		{"f2fs", "fsync_mode=nobarrier", "", "nobarrier", false},
		{"tmpfs", "size=4k", "", "memory", false},
		{"ramfs", "mode=755", "", "memory", false},
		{"overlay", "upperdir=/volatile", "", "", false},
		{"overlay", "upperdir=/u,volatile", "", "overlay-volatile", false},
		{"overlay", "upperdir=/u,fsync=volatile", "", "overlay-volatile", false},
		{"ceph", "name=ostor", "", "", false},
		{"fuse.mfs", mine, "", "moosefs-sync", false},

		{"nfs4", noAttributes + "hard,lookupcache=none", "", "", false},
		{"nfs", noAttributes + "hard,nocto,lookupcache=none", "", "", false},
		{"nfs4", noAttributes + "hard,lookupcache=pos", "", "nfs-cache", true},
		{"nfs4", noAttributes + "softerr,lookupcache=none", "", "nfs-soft", false},
		{"nfs4", "hard,lookupcache=none", "", "nfs-cache", true},
		{"nfs4", "vers=4.1,hard,noresvport,timeo=600", "", "nfs-cache", true}, // as Amazon advises for EFS
		{"nfs", "soft,nocto", "", "nfs-nocto nfs-cache nfs-soft", true},

		{"cifs", "cache=strict,hard,actimeo=0", "", "", true},
		{"cifs", "cache=strict,soft,nostrictsync,actimeo=30", "", "smb-sync smb-cache smb-soft", true},
		{"smb3", "cache=loose,hard,actimeo=0", "", "smb-cache", true},
		{"beegfs", "cfgFile=/c", "", "beegfs-sync", true},

		{"fuse.juicefs", mine, "", "", true},
		{"fuse.juicefs", mine, "juicefs\x00mount\x00redis://h\x00/mnt/a b\x00--writeback", "juicefs-writeback", true},
		{"fuse.juicefs", mine, "juicefs\x00mount --writeback redis://h /mnt/a b/", "juicefs-writeback", true},
		{"fuse.juicefs", mine, "juicefs\x00mount\x00--writeback=false\x00/mnt/a b", "", true},
		{"fuse.juicefs", mine, "juicefs\x00mount\x00-o\x00writeback_cache\x00/mnt/a b", "", true},
		{"fuse.juicefs", mine, "juicefs\x00mount\x00--writeback\x00/mnt/a bc", "", true},
		{"fuse.juicefs", mine, "juicefs\x00--negative-entry-cache\x000.0s\x00/mnt/a b", "", true},
		{"fuse.juicefs", mine, "/sbin/mount.juicefs\x00/mnt/a b\x00-o\x00readdir-cache,negative-entry-cache=0.5s",
			"juicefs-listings juicefs-names", true},

		{"fuse.sshfs", mine, "", "sshfs-listings sshfs-sync", true},
		{"fuse.sshfs", mine, "sshfs\x00h:\x00/mnt/a b\x00-o\x00allow_other,dir_cache=no", "sshfs-sync", true},
		{"fuse.sshfs", mine, "sshfs\x00h:\x00/mnt/a b\x00-odir_cache=no", "sshfs-sync", true},
		{"fuse.sshfs", others, "sshfs\x00h:\x00/mnt/a b\x00-odir_cache=no", "sshfs-listings sshfs-sync", true},
		{"fuse.rclone", mine, "", "bucket", true},
		{"fuse.unheard-of", mine, "", "", true},
	} {
		v := judgeLine(t, c.kind, c.options, c.client)
		var ids []string
		for _, h := range v.Hazards {
			ids = append(ids, h.ID)
		}
		if got := strings.Join(ids, " "); got != c.want || v.MayCacheListings() != c.mayCache {
			t.Errorf("%s with %s and %q: got the hazards %q and MayCacheListings %t, want %q and %t",
				c.kind, c.options, c.client, got, v.MayCacheListings(), c.want, c.mayCache)
		}
	}
}

// TestUntested checks which types of file systems count as untested, and that a system without a
// mount table gets no warning.
func TestUntested(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]bool{"xfs": false, "nfs4": false, "lustre": true, "9p": true} {
		if got := judgeLine(t, kind, "x", "").IsUntested(); got != want {
			t.Errorf("%s: IsUntested is %t, want %t", kind, got, want)
		}
	}
	if v := judge(mount{}); v.IsUntested() || v.MayCacheListings() || len(v.Hazards) > 0 {
		t.Errorf("a system without a table of mounts has the verdict %+v, want no objection", v)
	}
}

// TestTableIsUnambiguous checks that a type has one row, and that an id names one hazard.
func TestTableIsUnambiguous(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, f := range FileSystems {
		for _, kind := range f.Types {
			if seen[kind] {
				t.Errorf("the type %s has two rows", kind)
			}
			seen[kind] = true
		}
		for _, h := range f.Hazards {
			if first, _ := HazardByID(h.ID); first.String() != h.String() || h.Remedy == "" {
				t.Errorf("the hazard %s of %s has no remedy, or another one has its id", h.ID, f.Name)
			}
		}
	}
}

// TestManualFileSystems checks that the manual's tables of file systems and of hazards match
// FileSystems.
func TestManualFileSystems(t *testing.T) {
	t.Parallel()
	systems := [][]string{{"file system", "types", "basis", "hazards", "what you must check yourself"}}
	hazards := [][]string{{"hazard", "cause", "risk", "remedy"}}
	described := map[string]bool{}
	for _, f := range FileSystems {
		var ids []string
		for _, h := range f.Hazards {
			id := "`" + h.ID + "`"
			if h.applies == nil {
				ids = append(ids, "**always** "+id)
			} else {
				ids = append(ids, id)
			}
			if !described[id] {
				hazards = append(hazards, []string{id, h.Cause, h.Risk.String(), h.Remedy})
			}
			described[id] = true
		}
		types := "`" + strings.Join(f.Types, "`, `") + "`"
		systems = append(systems, []string{f.Name, types, string(f.Basis), strings.Join(ids, ", "), f.Unseen})
	}
	const page = "../../docs/reference/file-systems.md"
	manualtest.Table(t, page, "file-systems", systems)
	manualtest.Table(t, page, "hazards", hazards)
}
