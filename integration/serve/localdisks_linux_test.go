package serve

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"ostor"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/internal/base/hostdisk"
	"ostor/internal/testkit/longtest"
)

// loopDisks has commands for mountDisk.
var loopDisks = map[string]string{
	"ext4":            "truncate -s 250M img && mkfs.ext4 -q -m 0 -b 4096 img && mount -o loop img disk",
	"xfs":             "truncate -s 300M img && mkfs.xfs -q img && mount -o loop img disk",
	"btrfs":           "truncate -s 320M img && mkfs.btrfs -q img && mount -o loop img disk",
	"btrfs with zstd": "truncate -s 320M img && mkfs.btrfs -q img && mount -o loop,compress=zstd img disk",
}

func needMounts(t *testing.T) {
	longtest.Only(t, "it makes file systems and fills them")
	if os.Geteuid() != 0 {
		t.Skip("mounts need root")
	}
}

// TestStoreFillsItsDisk uploads small objects until the disk is full, with a sweep that finds no
// room. The deletion of every second object must work, and must make room for new ones.
func TestStoreFillsItsDisk(t *testing.T) {
	needMounts(t)
	for name, mount := range loopDisks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startLoopStore(t, mountDisk(t, mount))
			stored := 0
			for s.each("PUT", stored, stored+100, 1) == nil {
				stored += 100
			}
			harness.Must(t, s.each("DELETE", 0, stored, 2))
			harness.Within(3*time.Minute).For(t, "room for new objects", func() error {
				return s.each("PUT", stored, stored+100, 1)
			})
			harness.Must(t, s.each("GET", 1, stored, 2))
		})
	}
}

// TestSpaceComesBack deletes every second of many small objects. Their space must come back to df,
// and the status must not claim more than that.
func TestSpaceComesBack(t *testing.T) {
	needMounts(t)
	for name, mount := range loopDisks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const count, deletedBytes = 800, 400 * loopObjectBytes
			disk := mountDisk(t, mount)
			s := startLoopStore(t, disk)
			harness.Must(t, s.each("PUT", 0, count, 1))
			// Further objects push the first ones out of the log, into their blocks.
			harness.Must(t, s.each("PUT", count, count+200, 1))
			var said int64
			harness.Within(time.Minute).For(t, "the used space", func() (err error) {
				said, err = s.total()
				return err
			})
			used := settledUse(t, disk)
			harness.Must(t, s.each("DELETE", 0, count, 2))
			harness.Within(3*time.Minute).For(t, "the space of deleted objects", func() error {
				total, err := s.total()
				claimed, freed := said-total, used-settledUse(t, disk)
				if err == nil && (freed < deletedBytes*2/3 || claimed > freed+deletedBytes/5) {
					return fmt.Errorf("of %d bytes, df has got %d back, and the status says %d", deletedBytes, freed,
						claimed)
				}
				return err
			})
			harness.Must(t, s.each("GET", 1, count, 2))
		})
	}
}

// TestReserveOfOneExtent starts a store on a full btrfs with reserves as ostor 0.5.0 has left them:
// cut to 1 MiB, but with all 16 MiB of their extent.
func TestReserveOfOneExtent(t *testing.T) {
	needMounts(t)
	disk := mountDisk(t, loopDisks["btrfs"])
	s := startLoopStore(t, disk)
	harness.Must(t, s.each("PUT", 0, 10, 1))
	s.stop()
	reserves, err := filepath.Glob(filepath.Join(disk, "s3/services/*/gen/*/reserve"))
	if len(reserves) != 2 {
		t.Fatalf("reserves: %q, %v", reserves, err)
	}
	for _, name := range reserves {
		harness.Must(t, os.Remove(name))
		f, err := os.Create(name)
		harness.Must(t, err)
		harness.Must(t, unix.Fallocate(int(f.Fd()), 0, 0, 16<<20))
		harness.Must(t, f.Truncate(1<<20))
		harness.Must(t, f.Close())
	}
	fillDisk(t, disk)
	s.start()
	harness.Must(t, s.each("DELETE", 0, 5, 1))
	fillDisk(t, disk)
	harness.Must(t, s.each("DELETE", 5, 9, 1))
	harness.Must(t, s.each("GET", 9, 10, 1))
	harness.Must(t, os.Remove(filepath.Join(disk, "other")))
}

const loopObjectBytes = 64 << 10

// loopStore is a store on a disk of mountDisk, with one bucket.
type loopStore struct {
	*ostor.Server
	t      *testing.T
	config daemon.Config
	dir    string
	body   string // of each object
	stop   func()
}

func startLoopStore(t *testing.T, disk string) *loopStore {
	s := &loopStore{t: t, dir: filepath.Join(disk, "s3"), body: string(randomBytes(loopObjectBytes))}
	s.config, _ = smallStore(t)
	s.config.Memtable, s.config.LogBytes, s.config.Garbage = 8, 16, 0
	s.config.Run = harness.ShortDir(t)
	s.start()
	harness.Must(t, s.send("PUT", "", ""))
	return s
}

func (s *loopStore) start() {
	server, err := ostor.Start(s.t.Context(), ostor.Options{Dir: s.dir, Config: &s.config})
	harness.Must(s.t, err)
	s.Server = server
	s.stop = sync.OnceFunc(func() { harness.Must(s.t, server.Close()) })
	s.t.Cleanup(s.stop)
}

// each sends a request for the objects from first to end-1, in steps.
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

func (s *loopStore) send(method, key, body string) error {
	request := harness.Request{Method: method, URL: s.Endpoint + "/box" + key, Keys: keysOf(s.Server), Body: body}
	reply, err := request.Send(s.t.Context(), http.DefaultTransport)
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
func (s *loopStore) total() (int64, error) {
	fsys, err := fsbackend.NewOS(s.dir)
	if err != nil {
		return 0, err
	}
	space := (&daemon.Env{Config: s.config, FS: fsys, Path: s.dir}).UsedSpace(s.t.Context())
	if space.Total == nil {
		return 0, fmt.Errorf("the total is unknown: %s", strings.Join(space.Notes, "; "))
	}
	return *space.Total, nil
}

// settledUse returns the bytes that df does not show as available, once the file system has done
// the work that it had put off.
func settledUse(t *testing.T, disk string) int64 {
	dir, err := os.Open(disk)
	harness.Must(t, err)
	defer dir.Close()
	for range 2 {
		_ = unix.Syncfs(int(dir.Fd())) // also returns the refusals that other programs have had
	}
	figures, err := hostdisk.Of(disk)
	harness.Must(t, err)
	return figures.Size - figures.Free
}

// randomBytes returns bytes that a file system cannot compress.
func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}
