package serve

import (
	"errors"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/base/hostdisk"
	"ostor/internal/rpc"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// TestFullDisk restarts a server on full disks with real file systems, which also hold its local
// directory and its sockets. Before each start, other files take every free byte and inode. Each
// new process must still read and delete objects, and in the end the deletions must make room for
// new objects.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	needMounts(t)
	for name, mount := range map[string]string{
		"ext4":            "truncate -s 100M img && mkfs.ext4 -q -m 0 -b 4096 -N 256 img && mount -o loop img disk",
		"xfs":             loopDisks["xfs"],
		"btrfs":           loopDisks["btrfs"],
		"btrfs with zstd": loopDisks["btrfs with zstd"],
		"tmpfs":           "mount -t tmpfs -o size=80m,nr_inodes=256,mode=700 none disk",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			restartOnFullDisk(t, mountDisk(t, mount))
		})
	}
}

// restartOnFullDisk stores versions of one object on a disk, and then restarts the server several
// times while that disk is full. Each start must be able to read and delete one version.
func restartOnFullDisk(t *testing.T, disk string) {
	const starts = 6
	s := rig.NewSmallStore(t, "OSTOR_CACHE=4", "OSTOR_MEMTABLE=1", "OSTOR_GARBAGE_DELAY=0s")
	s.Dir = filepath.Join(disk, "s3")
	s.LocalDir = filepath.Join(disk, "local")
	s.RunDir = filepath.Join(disk, "run")
	s.Serve()
	s.Put("/bucket", "")
	s.Put("/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	body := string(randomBytes(2 << 20))
	var versions []string
	// Store one version for each start to delete, and four more to delete at the end.
	for range starts + 4 {
		versions = append(versions, s.Put("/bucket/key", body).Header.Get("X-Amz-Version-Id"))
	}
	newest := versions[len(versions)-1]
	for i, version := range versions[:starts] {
		// Alternate between a crash and a clean stop.
		if i%2 == 0 {
			s.Kill()
		} else {
			s.Stop()
		}
		fillDisk(t, disk)
		s.Serve()
		if got := s.Get("/bucket/key?versionId=" + version); got != body {
			t.Fatalf("start %d: got %d other bytes, want the %d of the upload", i, len(got), len(body))
		}
		s.Delete("/bucket/key?versionId=" + version)

		// All these processes use the same generation of the name server, but must not give out the
		// same version id twice. So a new delete marker must have a higher id than all before it.
		s.Delete("/bucket/key")
		const pageSize = 1000
		listing, err := harness.ListAll(t.Context(), s.SDK(harness.NoRetries), "bucket", pageSize)
		must.Succeed(t, err)
		marker := listing.Of("key").Markers[0]
		if !*marker.IsLatest || *marker.VersionId <= newest {
			t.Errorf("start %d: got the delete marker %s, want a current one after %s", i, *marker.VersionId, newest)
		}
		newest = *marker.VersionId
	}
	pingNameServer(t, disk)

	// Deleting objects must make room for new ones. The test gives back the inodes that fillDisk
	// has taken, but not the bytes.
	must.Succeed(t, os.RemoveAll(filepath.Join(disk, "empty")))
	for _, version := range versions[starts:] {
		s.Delete("/bucket/key?versionId=" + version)
	}
	rig.Wait.Every(time.Second).For(t, "room for a new object", func() error {
		_, err := s.Try(http.StatusOK, harness.Request{Method: http.MethodPut, URL: "/bucket/new", Body: body})
		return err
	})
	s.Stop()
}

// mountDisk runs a shell command that mounts a file system on the directory "disk", and returns the
// path of that directory. It creates the file "other" and the directory "empty" there, which
// fillDisk uses. It skips the test if the command fails.
func mountDisk(t *testing.T, command string) string {
	tmp := shortdir.New(t)
	disk := filepath.Join(tmp, "disk")
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	cmd := exec.Command("sh", "-c", "mkdir disk && "+command+" && mkdir disk/empty && touch disk/other")
	cmd.Dir = tmp
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Skipf("cannot mount (Debian packages e2fsprogs, xfsprogs and btrfs-progs): %v: %s", err, out)
	}
	return disk
}

// fillDisk uses up all free bytes of a file system that mountDisk has made, by growing the file
// "other". It also uses up all inodes with empty files, unless their number is unlimited.
func fillDisk(t *testing.T, disk string) {
	f, err := os.OpenFile(filepath.Join(disk, "other"), os.O_WRONLY, 0)
	must.Succeed(t, err)
	defer f.Close()
	// Let the file system finish freeing the space of deleted files first. Otherwise btrfs would
	// have free space again a moment later.
	settledUse(t, disk)
	// Append ever smaller pieces, until not even one block fits.
	for n := int64(8 << 20); n >= 4096; {
		end, _ := f.Seek(0, io.SeekEnd)
		if syscall.Fallocate(int(f.Fd()), 0, end, n) != nil {
			n /= 2
		}
	}
	figures, err := hostdisk.Of(disk)
	must.Succeed(t, err)
	if figures.FreeFiles == math.MaxUint64 { // The number of inodes is unlimited.
		return
	}
	for {
		empty, err := os.CreateTemp(filepath.Join(disk, "empty"), "")
		if errors.Is(err, syscall.ENOSPC) {
			return
		}
		must.Succeed(t, err)
		empty.Close()
	}
}

// pingNameServer checks that another process can find the address of the name server in the store's
// files on disk, and that the server answers there.
func pingNameServer(t *testing.T, disk string) {
	t.Helper()
	// Read the owner record of the first name server, in its first generation.
	b, err := os.ReadFile(filepath.Join(disk, "s3/services/0800000000000000/gen/0000000001/owner"))
	must.Succeed(t, err)
	owner, err := discovery.DecodeOwner(b)
	must.Succeed(t, err)
	c := rpc.NewClient(rpc.ClientOptions{Address: owner.Addresses[0], Service: uint64(owner.Service),
		Generation: uint64(owner.Generation)})
	defer c.Close()
	if err := c.Ping(t.Context()); err != nil {
		t.Error(err)
	}
}
