package serve

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/base/hostdisk"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// loopDisks has, for each file system, the command with which mountDisk makes and mounts it on a
// loop device.
var loopDisks = map[string]string{
	"ext4":            "truncate -s 250M img && mkfs.ext4 -q -m 0 -b 4096 img && mount -o loop img disk",
	"xfs":             "truncate -s 300M img && mkfs.xfs -q img && mount -o loop img disk",
	"btrfs":           "truncate -s 320M img && mkfs.btrfs -q img && mount -o loop img disk",
	"btrfs with zstd": "truncate -s 320M img && mkfs.btrfs -q img && mount -o loop,compress=zstd img disk",
}

// needMounts skips the test unless long tests are enabled, and the test runs as root.
func needMounts(t *testing.T) {
	longtest.Only(t, "it makes file systems and fills them")
	if os.Geteuid() != 0 {
		t.Skip("mounts need root")
	}
}

// TestStoreFillsItsDisk uploads small objects until the disk is full, so that the object server
// finds no room to write them from its redo log to their blocks. Deleting every second object must
// still work, and must make room for new ones.
func TestStoreFillsItsDisk(t *testing.T) {
	t.Parallel()
	needMounts(t)
	for name, mount := range loopDisks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startLoopStore(t, mountDisk(t, mount))
			const batch, everyOne, everySecond = 100, 1, 2
			stored := 0
			for s.each("PUT", stored, stored+batch, everyOne) == nil {
				stored += batch
			}

			// Delete the objects with even numbers. Those with odd numbers must stay readable.
			must.Succeed(t, s.each("DELETE", 0, stored, everySecond))
			rig.Wait.Every(time.Second).For(t, "room for new objects", func() error {
				return s.each("PUT", stored, stored+batch, everyOne)
			})
			must.Succeed(t, s.each("GET", 1, stored, everySecond))
			s.Stop()
		})
	}
}

// TestSpaceComesBack stores many small objects, and deletes every second one. df must show their
// space as free again, and the status must not claim that more space was freed than df shows.
func TestSpaceComesBack(t *testing.T) {
	t.Parallel()
	needMounts(t)
	for name, mount := range loopDisks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const count, deletedBytes = 800, 400 * loopObjectBytes
			disk := mountDisk(t, mount)
			s := startLoopStore(t, disk)
			const everyOne, everySecond = 1, 2
			must.Succeed(t, s.each("PUT", 0, count, everyOne))
			// Further objects push the first ones out of the redo log, into their blocks.
			must.Succeed(t, s.each("PUT", count, count+200, everyOne))

			// Note the used space before the deletions, as the status reports it and as df shows
			// it.
			var reported int64
			rig.Wait.For(t, "the used space", func() (err error) {
				reported, err = s.total(t.Context())
				return err
			})
			used := settledUse(t, disk)

			// Delete the objects with even numbers. Those with odd numbers must stay readable.
			must.Succeed(t, s.each("DELETE", 0, count, everySecond))
			rig.Wait.Every(time.Second).For(t, "the space of deleted objects", func() error {
				total, err := s.total(t.Context())
				claimed := reported - total
				freed := used - settledUse(t, disk)
				if err != nil {
					return err
				}
				tooLittleFreed := freed < deletedBytes*2/3
				tooMuchClaimed := claimed > freed+deletedBytes/5
				if tooLittleFreed || tooMuchClaimed {
					return fmt.Errorf("of %d bytes, df has got %d back, and the status says %d", deletedBytes, freed,
						claimed)
				}
				return nil
			})
			must.Succeed(t, s.each("GET", 1, count, everySecond))
			s.Stop()
		})
	}
}

// TestReserveOfOneExtent starts a store on a full btrfs, and checks that it can still delete
// objects. Its reserve files are as ostor 0.5.0 has left them: truncated to 1 MiB, while their
// single extent still takes 16 MiB.
func TestReserveOfOneExtent(t *testing.T) {
	t.Parallel()
	needMounts(t)
	disk := mountDisk(t, loopDisks["btrfs"])
	s := startLoopStore(t, disk)
	const everyOne = 1
	// The numbers in a call of each are the first object and the end of the range, which is
	// excluded.
	must.Succeed(t, s.each("PUT", 0, 10, everyOne))
	s.Stop()

	// Replace the reserve files of both servers.
	reserves, err := filepath.Glob(filepath.Join(disk, "s3/services/*/gen/*/reserve"))
	if len(reserves) != 2 {
		t.Fatalf("reserves: %q, %v", reserves, err)
	}
	for _, name := range reserves {
		must.Succeed(t, os.Remove(name))
		f, err := os.Create(name)
		must.Succeed(t, err)
		must.Succeed(t, unix.Fallocate(int(f.Fd()), 0, 0, 16<<20))
		must.Succeed(t, f.Truncate(1<<20))
		must.Succeed(t, f.Close())
	}

	// Deletions must work on the full disk, and again after other files have taken the freed space.
	fillDisk(t, disk)
	s.Serve()
	must.Succeed(t, s.each("DELETE", 0, 5, everyOne))
	fillDisk(t, disk)
	must.Succeed(t, s.each("DELETE", 5, 9, everyOne))
	must.Succeed(t, s.each("GET", 9, 10, everyOne))

	// Free the space that fillDisk has taken before the server stops.
	must.Succeed(t, os.Remove(filepath.Join(disk, "other")))
	s.Stop()
}

// loopObjectBytes is the size of each object in a loopStore.
const loopObjectBytes = 64 << 10

// loopStore is a store with one bucket, on a disk that mountDisk has made.
type loopStore struct {
	*rig.Store
	body string // the content of every object
}

// startLoopStore starts a store on a disk, and creates the bucket "box". The store frees the bytes
// of deleted objects without a delay.
func startLoopStore(t *testing.T, disk string) *loopStore {
	s := rig.NewSmallStore(t, "OSTOR_CACHE=4", "OSTOR_MEMTABLE=8", "OSTOR_GARBAGE_DELAY=0s")
	s.Dir = filepath.Join(disk, "s3")
	s.Serve().Put("/box", "")
	return &loopStore{Store: s, body: string(randomBytes(loopObjectBytes))}
}

// each sends a request for each of the objects with the numbers first, first+step and so on, up to
// but not including end. It sends several at a time, and returns the first error.
func (s *loopStore) each(method string, first, end, step int) error {
	var all errgroup.Group
	all.SetLimit(16)
	for i := first; i < end; i += step {
		body := ""
		if method == "PUT" {
			body = s.body
		}
		all.Go(func() error { return s.send(method, fmt.Sprint("/", i), body) })
	}
	return all.Wait()
}

// send sends one request for an object, whose key must begin with a slash. It returns an error
// unless the request succeeds, and a GET returns the right content.
func (s *loopStore) send(method, key, body string) error {
	reply, err := s.Send(harness.Request{Method: method, URL: "/box" + key, Body: body})
	switch {
	case err != nil:
		return err
	case reply.Status >= 300:
		return fmt.Errorf("%s %s: %d %s", method, key, reply.Status, reply.Body)
	case method == "GET" && reply.Body != s.body:
		return fmt.Errorf("GET %s: wrong bytes", key)
	}
	return nil
}

// total returns the used space that the status shows.
func (s *loopStore) total(ctx context.Context) (int64, error) {
	fsys, err := fsbackend.NewOS(s.Dir)
	if err != nil {
		return 0, err
	}
	c := daemon.Defaults()
	c.Local = s.LocalDir
	c.Run = s.RunDir
	space := (&daemon.Env{Config: c, FS: fsys, Path: s.Dir}).UsedSpace(ctx)
	if space.Total == nil {
		return 0, fmt.Errorf("the total is unknown: %s", strings.Join(space.Notes, "; "))
	}
	return *space.Total, nil
}

// settledUse returns how many bytes of a file system df does not show as available. It syncs first,
// so that the file system finishes its deferred work.
func settledUse(t *testing.T, disk string) int64 {
	dir, err := os.Open(disk)
	must.Succeed(t, err)
	defer dir.Close()
	for range 2 {
		// Ignore the error, because syncfs also reports earlier write errors of other programs.
		_ = unix.Syncfs(int(dir.Fd()))
	}
	figures, err := hostdisk.Of(disk)
	must.Succeed(t, err)
	return figures.Size - figures.Free
}

// randomBytes returns bytes that a file system cannot compress.
func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}
