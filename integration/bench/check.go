package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
)

// This file prints the table of checks: what `ostor-ctl fsck` and `ostor-ctl inspect check` cost
// with very many objects. The servers create the objects themselves, without requests, and the
// checks run on the stopped volume. The tables for a running volume are in check_running.go.

// checkedBytes is the size of each object in the table of checks. All its bytes are zero, so that
// quickFS need not write them to the disk.
const checkedBytes = 100

func checkedContent(int) []byte { return zeroes[:checkedBytes] }

// runCheck grows a stopped volume to each number of objects in the flag -check, and measures the
// commands "fsck" and "inspect check" at each size. It then measures fsck on a running store of the
// largest size.
func runCheck(c config) error {
	parent := c.tempDir()
	dir := filepath.Join(parent, "ostor")
	host := filepath.Join(parent, "host")
	out := newTable(" objects\tcommand\tseconds\tCPU s\tpeak MiB")
	have := 0 // how many objects the volume has
	for _, text := range strings.Split(c.check, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < have {
			return fmt.Errorf("-check wants ascending numbers of objects, not %q", c.check)
		}
		// The names belong to a bucket id for which no record is created.
		if err := fillVolume(dir, host, cluster.Bucket{ID: 1}, have, n, checkedContent); err != nil {
			return fmt.Errorf("make %d objects: %w", n, err)
		}
		have = n
		for _, command := range [][]string{
			{"fsck", dir, "--local-dir", host + "/local", "--run-dir", host + "/run"},
			{"inspect", "check", dir},
		} {
			if !wanted(c.only, command[0]) {
				continue
			}
			if err := measureCheck(out, c.programs().Path("ostor-ctl"), n, command); err != nil {
				return err
			}
		}
	}
	if !wanted(c.only, "running") {
		return nil
	}
	return withBackupStore(c, func(s *backupStore) error { return s.checkRunning(have) })
}

// measureCheck runs the program bin with args on a volume of n objects, and prints its time and its
// peak memory.
func measureCheck(out table, bin string, n int, args []string) error {
	// Reset the peak memory of this process, because the command inherits it.
	debug.FreeOSMemory()
	if err := harness.ResetPeakMemory(os.Getpid()); err != nil {
		return err
	}
	cmd := exec.Command(bin, args...)
	var text bytes.Buffer
	cmd.Stdout = &text
	cmd.Stderr = os.Stderr
	begun := time.Now()
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("ostor-ctl %s: %w: %.2000s", args[0], err, text.Bytes())
	}
	took := time.Since(begun)
	peak := int64(0)
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		peak = u.Maxrss >> 10 // from KiB, in which Linux reports it, to MiB
	}
	out.row("%d\t%s\t%.1f\t%.1f\t%d", n, args[0], took.Seconds(),
		(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), peak)
	return nil
}

// fillVolume creates the objects whose numbers are in the range [from, to), with their names, in a
// stopped volume. The volume has one name server and one object server. If dir does not exist,
// fillVolume creates the volume first.
func fillVolume(dir, host string, b cluster.Bucket, from, to int, content func(i int) []byte) error {
	_, err := os.Stat(dir)
	isNew := errors.Is(err, os.ErrNotExist)
	o := daemon.Defaults()
	o.Local = host + "/local"
	o.Run = host + "/run"
	o.Names = 1
	o.Objects = 1
	const usesLocalFiles = true
	if err := errors.Join(o.Complete(usesLocalFiles), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	env, err := daemon.OpenEnv(o, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if isNew {
		if _, err := daemon.InitVolume(env.FS, o); err != nil {
			return err
		}
	}
	// Switch to the file system without syncs only after InitVolume. That function must tell
	// whether two open files are the same file, and can't do so through the wrapper.
	env.FS = quickFS{env.FS}
	const onlyVolume = ""
	v, err := daemon.FindVolume(env.FS, onlyVolume)
	if err != nil {
		return err
	}

	// Open both servers in this process, and create the objects.
	const workers = 256
	begun := time.Now()
	ctx := context.Background()
	err = env.WithName(ctx, v.Names[0], func(ns *nameserver.Server) error {
		return env.WithObject(ctx, v.Objects()[0], func(objects *objserver.Server) error {
			return parallel(workers, to-from, func(i int) error {
				return createDirectly(ctx, ns, objects, v.Objects()[0], b, filledKey(from+i), content(from+i))
			})
		})
	})
	fmt.Fprintf(os.Stderr, "%d objects after %s\n", to, time.Since(begun).Round(time.Second))
	return err
}

func filledKey(i int) string { return fmt.Sprintf("photos/img-%09d.jpg", i) }

// createDirectly creates an object and its name with direct calls to the servers, in the same order
// as a PUT: the guard, the bytes, and the entry. id is the id of the object server.
func createDirectly(ctx context.Context, ns *nameserver.Server, objects *objserver.Server, id cluster.ServiceID,
	b cluster.Bucket, key string, body []byte) error {
	size := int64(len(body))
	link := cluster.Link{Server: id, Object: cluster.NewObjectID()}
	if err := ns.Guard(ctx, cluster.Guard{Bucket: b.ID, Key: key, Content: link, Timeout: time.Hour}); err != nil {
		return err
	}
	if _, err := objects.CreateObject(ctx, link.Object, size, bytes.NewReader(body)); err != nil {
		return err
	}
	_, err := ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: b.ID, Entry: cluster.Entry{
		Key: key, Modified: time.Now(), Owner: b.Owner, Size: size, ETag: fmt.Sprintf("%x", md5.Sum(body)),
		Content: link}})
	return err
}

// quickFS wraps a file system so that objects are created many times faster. It syncs nothing,
// because no crash needs to be survived. And it leaves holes in pool files where blocks of zeroes
// are written: otherwise each small object would use 4 KiB of the disk, and 10 million of them 40
// GB.
type quickFS struct{ fsbackend.FS }

func (q quickFS) SyncDir(string) error                       { return nil }
func (q quickFS) Create(name string) (fsbackend.File, error) { return quick(q.FS.Create(name)) }
func (q quickFS) Open(name string) (fsbackend.File, error)   { return quick(q.FS.Open(name)) }

// quick wraps the result of opening a file in a quickFile.
func quick(f fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	isPool := strings.HasPrefix(filepath.Base(f.Name()), "pool-")
	return quickFile{f, isPool}, nil
}

// quickFile is a file of a quickFS. It ignores syncs.
type quickFile struct {
	fsbackend.File
	sparse bool // the file belongs to a pool, so pages of zeros are not written
}

func (f quickFile) Datasync() error { return nil }
func (f quickFile) Sync() error     { return nil }

const sparsePage = 4096

var zeroes [sparsePage]byte

// WriteAt skips the pages of a pool file that are all zero. The resulting holes read as zero:
// nothing deletes objects here, so no page has older content.
func (f quickFile) WriteAt(p []byte, off int64) (n int, err error) {
	if !f.sparse {
		return f.File.WriteAt(p, off)
	}
	// Split p at the page boundaries of the file, and write the pieces that are not all zero.
	for from := 0; from < len(p); {
		inPage := int((off + int64(from)) % sparsePage)
		to := min(len(p), from+sparsePage-inPage)
		if !bytes.Equal(p[from:to], zeroes[:to-from]) {
			if _, err := f.File.WriteAt(p[from:to], off+int64(from)); err != nil {
				return from, err
			}
		}
		from = to
	}
	return len(p), f.extend(off + int64(len(p)))
}

// extend grows the file to the size end, in case WriteAt has skipped its last pages. It does so by
// writing the last byte.
func (f quickFile) extend(end int64) error {
	size, err := f.Size()
	if err != nil || size >= end {
		return err
	}
	_, err = f.File.WriteAt(zeroes[:1], end-1)
	return err
}
