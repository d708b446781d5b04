package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/integration/internal/harness"
	"ostor/internal/base/hostdisk"
	"ostor/internal/rpc"
	"ostor/internal/testkit/longtest"
)

// fullDiskVariable makes TestFullDisk the server of the disk that it names.
const fullDiskVariable = "OSTOR_TEST_FULL_DISK"

// TestFullDisk kills and stops a server on real file systems that also have its local directory and
// its sockets. Before each start, other files take every byte and every inode. Each process must
// read and delete, and in the end the deletions must make room for new objects.
func TestFullDisk(t *testing.T) {
	if disk := os.Getenv(fullDiskVariable); disk != "" {
		serveUntilEOF(t, disk)
		return
	}
	longtest.Only(t, "it makes file systems and starts many processes")
	if os.Geteuid() != 0 {
		t.Skip("mounts need root")
	}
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

func restartOnFullDisk(t *testing.T, disk string) {
	const starts, bucket = 6, "bucket"
	ctx, body := t.Context(), randomBytes(2<<20)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := startOnDisk(t, disk)
	put := func(key string) (minio.UploadInfo, error) {
		return s.PutObject(ctx, bucket, key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
	}
	must(s.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
	must(s.EnableVersioning(ctx, bucket))
	var versions []string
	for range starts + 4 {
		info, err := put("key")
		must(err)
		versions = append(versions, info.VersionID)
	}
	newest := versions[len(versions)-1]
	for i, version := range versions[:starts] {
		s.stop(t, i%2 == 0)
		fillDisk(t, disk)
		s = startOnDisk(t, disk)
		object, err := s.GetObject(ctx, bucket, "key", minio.GetObjectOptions{VersionID: version})
		must(err)
		if got, err := io.ReadAll(object); err != nil || !bytes.Equal(got, body) {
			t.Fatalf("start %d: read %d bytes: %v", i, len(got), err)
		}
		must(s.RemoveObject(ctx, bucket, "key", minio.RemoveObjectOptions{VersionID: version}))

		// Processes of one generation must not give out the same version ids.
		must(s.RemoveObject(ctx, bucket, "key", minio.RemoveObjectOptions{}))
		for o := range s.ListObjects(ctx, bucket, minio.ListObjectsOptions{WithVersions: true}) {
			if must(o.Err); !o.IsLatest {
				continue
			}
			if o.VersionID <= newest {
				t.Errorf("start %d: the delete marker has the id %s after %s", i, o.VersionID, newest)
			}
			newest = o.VersionID
		}
	}
	s.ping(t, disk)

	// Deleted objects make room for new ones. Only the inodes of others must go.
	must(os.RemoveAll(filepath.Join(disk, "empty")))
	for _, version := range versions[starts:] {
		must(s.RemoveObject(ctx, bucket, "key", minio.RemoveObjectOptions{VersionID: version}))
	}
	must(harness.Within(lifetime).Retry(s.deadline, func() error {
		_, err := put("new")
		return err
	}))
	s.stop(t, false)
}

// mountDisk runs a command that mounts a file system on the directory disk, and returns its path.
func mountDisk(t *testing.T, command string) string {
	tmp := harness.ShortDir(t)
	disk := filepath.Join(tmp, "disk")
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	cmd := exec.Command("sh", "-c", "mkdir disk && "+command+" && mkdir disk/empty && touch disk/other")
	cmd.Dir = tmp
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Skipf("cannot mount (Debian packages e2fsprogs, xfsprogs and btrfs-progs): %v: %s", err, out)
	}
	return disk
}

// fillDisk takes all free bytes, and all inodes unless they have no limit.
func fillDisk(t *testing.T, disk string) {
	f, err := os.OpenFile(filepath.Join(disk, "other"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	settledUse(t, disk) // otherwise btrfs has free space again a moment later
	for n := int64(8 << 20); n >= 4096; {
		if end, _ := f.Seek(0, io.SeekEnd); syscall.Fallocate(int(f.Fd()), 0, end, n) != nil {
			n /= 2
		}
	}
	figures, err := hostdisk.Of(disk)
	harness.Must(t, err)
	for figures.FreeFiles != math.MaxUint64 {
		empty, err := os.CreateTemp(filepath.Join(disk, "empty"), "")
		if errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		empty.Close()
	}
}

// lifetime is the time after which a process of serveUntilEOF is killed.
const lifetime = 2 * time.Minute

// diskServer is a process of serveUntilEOF, and its client.
type diskServer struct {
	*minio.Client
	process  *harness.Process
	input    io.Closer
	deadline context.Context // ends the process
}

func startOnDisk(t *testing.T, disk string) *diskServer {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), lifetime)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestFullDisk$")
	cmd.Env = append(os.Environ(), fullDiskVariable+"="+disk)
	input, err := cmd.StdinPipe()
	harness.Must(t, err)
	s := &diskServer{process: harness.Start(t, cmd, syscall.SIGKILL), input: input, deadline: ctx}
	m := s.process.Ready(t, `^http://(\S+) (\S+) (\S+)`, lifetime)
	s.Client, err = minio.New(m[1], &minio.Options{Creds: credentials.NewStaticV4(m[2], m[3], ""),
		Region: "us-east-1", MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *diskServer) stop(t *testing.T, kill bool) {
	t.Helper()
	if kill {
		s.process.Kill()
	}
	s.input.Close()
	if err := s.process.Wait(); err != nil && !kill {
		t.Fatal("clean stop:", err)
	}
}

// ping checks that other processes find the name server, and that it answers them.
func (s *diskServer) ping(t *testing.T, disk string) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(disk, "s3/services/0800000000000000/gen/0000000001/owner"))
	owner, decodeErr := discovery.DecodeOwner(b)
	if err = errors.Join(err, decodeErr); err != nil {
		t.Fatal(err)
	}
	c := rpc.NewClient(rpc.ClientOptions{Address: owner.Addresses[0], Service: uint64(owner.Service),
		Generation: uint64(owner.Generation)})
	defer c.Close()
	if err := c.Ping(s.deadline); err != nil {
		t.Error(err)
	}
}

// serveUntilEOF serves a store on a disk until standard input ends.
func serveUntilEOF(t *testing.T, disk string) {
	c := daemon.Defaults()
	c.Local, c.Run = filepath.Join(disk, "local"), filepath.Join(disk, "run")
	c.Profile, c.Cache, c.Memtable, c.LogBytes = "safe", 4, 1, 16
	c.Garbage = 0
	s := startStore(t, c, filepath.Join(disk, "s3"))
	fmt.Println(s.Endpoint, s.AccessKey, s.SecretKey)
	_, _ = io.Copy(io.Discard, os.Stdin)
}
