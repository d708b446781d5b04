// Package storetest gives the tests of tools a small store on disk, which it builds once for each
// test program. It also has the settings for tests that start a store of their own.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/internal/base/passwordcost"
	"ostor/internal/cluster"
)

// fixture is an ostor directory with one name server and one object server. They were stopped
// cleanly once and started again. The directory was copied while they ran, so it looks as after a
// power cut.
var fixture string

// fixtureLocal is the local directory of the host that ran the services. A command that runs with a
// copy of this directory sees that the services have ended, and need not wait for them.
var fixtureLocal string

// CopyLocal copies the local directory of the host that ran the services to dir.
func CopyLocal(t *testing.T, dir string) {
	t.Helper()
	if err := os.CopyFS(dir, os.DirFS(fixtureLocal)); err != nil {
		t.Fatal(err)
	}
}

// Main builds the store, runs the tests and ends the process. Call it from TestMain.
func Main(m *testing.M) {
	passwordcost.ScryptWorkFactor = 4 // otherwise each use of a passphrase would take half a second
	// The work is in a function of its own, so that its deferred calls run before os.Exit.
	code, err := func() (int, error) {
		// Use a file system in memory if it has room. Each start of a service writes and syncs 40
		// MiB, and these tests start hundreds.
		free, _, err := daemon.ReadSpace("/dev/shm")
		hasRoom := err == nil && free > 8<<30
		if hasRoom && os.Getenv("TMPDIR") == "" {
			if err := os.Setenv("TMPDIR", "/dev/shm"); err != nil {
				return 1, err
			}
		}
		tmp, err := os.MkdirTemp("", "storetest")
		if err != nil {
			return 1, err
		}
		defer func() { _ = os.RemoveAll(tmp) }()
		fixture = filepath.Join(tmp, "ostor")
		fixtureLocal = filepath.Join(tmp, "local")
		if err := build(tmp); err != nil {
			return 1, err
		}
		return m.Run(), nil
	}()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// These constants describe what the store contains.
const (
	ETag         = "0123456789abcdef0123456789abcdef"
	NameServer   = "0800000000000000"
	ObjectServer = "1000000000000000"
	BigBytes     = 200 << 10
)

// build starts and fills a store twice, and copies it to fixture during the second run.
func build(tmp string) error {
	ctx := context.Background()
	live := filepath.Join(tmp, "live")
	if err := os.Mkdir(live, 0o700); err != nil {
		return err
	}
	c := daemon.Config{Local: fixtureLocal, Run: filepath.Join(tmp, "run"), Profile: "safe",
		Reads: 100, Names: 1, Objects: 1, Memtable: 4, Cache: 4, LogBytes: 16, RPC: "unix"}
	env, err := daemon.OpenEnv(c, live, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	volume, err := daemon.InitVolume(env.FS, c)
	if err != nil {
		return err
	}
	for round := range 2 {
		topology, err := env.Topology(volume)
		if err != nil {
			return err
		}
		objects, err := daemon.StartObject(ctx, env, volume.Objects()[0])
		if err != nil {
			return err
		}
		topology.SetLocalObject(objects.ID, objects.Bytes)
		names, err := daemon.StartName(ctx, env, volume.Names[0], topology)
		if err != nil {
			return err
		}
		if err := fill(ctx, names, objects, round); err != nil {
			return err
		}
		// Copy the store while its services run, so that the copy looks like a store after a power
		// cut.
		if round == 1 {
			if err := copyRunning(fixture, live); err != nil {
				return err
			}
		}
		if err := daemon.StopAll(ctx, []*daemon.Service{objects, names}); err != nil {
			return err
		}
		_ = topology.Close()
	}
	return nil
}

// copyRunning copies a store, and begins again if its services remove a file meanwhile.
func copyRunning(to, from string) (err error) {
	for range 10 {
		err = os.CopyFS(to, os.DirFS(from))
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}
	return err
}

// fill writes small objects and a large one, under keys that begin with the number of the round. In
// round 0 it first creates their bucket.
func fill(ctx context.Context, names, objects *daemon.Service, round int) error {
	b := cluster.Bucket{Name: "photos", ID: 7, Owner: 9, Created: time.UnixMilli(1)}
	if round == 0 {
		if _, err := names.Name.CreateBucket(ctx, b); err != nil {
			return err
		}
	}
	for i := range 40 {
		size := 3000 + i
		if i == 0 {
			size = BigBytes
		}
		l := cluster.Link{Server: objects.ID, Object: cluster.NewObjectID()}
		key := fmt.Sprintf("%d/pic \x01%02d", round, i)
		guard := cluster.Guard{Bucket: b.ID, Key: key, Content: l, Timeout: time.Hour}
		if err := names.Name.Guard(ctx, guard); err != nil {
			return err
		}
		if _, err := objects.Bytes.CreateObject(ctx, l.Object, int64(size),
			bytes.NewReader(bytes.Repeat([]byte{byte(i + 1)}, size))); err != nil {
			return err
		}
		if _, err := names.Name.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: b.ID,
			Entry: cluster.Entry{Key: key, Modified: time.UnixMilli(2), Size: int64(size), ETag: ETag,
				Content: l}}); err != nil {
			return err
		}
	}

	// Leave a clone that needs the last two blocks of a deleted object.
	deleted := cluster.NewObjectID()
	if _, err := objects.Bytes.CreateObject(ctx, deleted, BigBytes,
		bytes.NewReader(make([]byte, BigBytes))); err != nil {
		return err
	}
	const offset, length = 130 << 10, 70 << 10
	if _, err := objects.Bytes.CloneObject(ctx, cluster.NewObjectID(), deleted, offset, length); err != nil {
		return err
	}
	return objects.Bytes.DeleteObjects(ctx, []cluster.ObjectID{deleted})
}

// Copy returns the directory of a copy of the test store. The store has the files of one name
// server and one object server, both of which were killed.
func Copy(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "ostor")
	if err := os.CopyFS(dir, os.DirFS(fixture)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// First returns the first file below dir that matches a pattern.
func First(t *testing.T, dir, pattern string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(all) == 0 {
		t.Fatalf("no %s: %v", pattern, err)
	}
	return all[0]
}

// Glob returns all files that match a pattern.
func Glob(t *testing.T, pattern string) []string {
	t.Helper()
	all, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Flip changes one bit of a file, in the byte at offset off.
func Flip(t *testing.T, name string, off int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	if _, err := f.ReadAt(b[:], off); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x10
	if _, err := f.WriteAt(b[:], off); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}
