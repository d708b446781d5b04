package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const watchDisk = 20 * time.Second

// measureSpace prints how fast the space of deleted objects comes back to the file system. Each row
// uses a new directory: it writes objects, deletes two of three at random, and watches the disk.
// Then it writes the deleted ones again. With "kill -9" the server is killed after the deletions,
// and started again.
func measureSpace(c config) error {
	out := newTable("ostor\tobjects\tkill -9\tdeleted MiB\tdisk before\t20 s later\tMiB/s\twritten again")
	c.extra += " --garbage-delay 500ms" // with a second or more, a new server first waits for gateways
	for i, bin := range []string{c.against, c.bin} {
		for _, size := range []int{4 << 10, 1 << 20} {
			for _, kill := range []bool{false, true} {
				if bin == "" {
					continue
				}
				c.bin = bin
				r, err := spaceRow(c, size, kill)
				if err != nil {
					return fmt.Errorf("%s, %d bytes, kill %v: %w", bin, size, kill, err)
				}
				out.row("%s\t%s\t%v\t%d\t%d\t%d\t%.1f\t%d", []string{"old", "new"}[i],
					bytesName(size), kill, r.deleted>>20, r.full>>20, r.later>>20, r.rate/(1<<20), r.again>>20)
			}
		}
	}
	return nil
}

// spaceResult has bytes on the disk.
type spaceResult struct {
	deleted, full, later, again int64
	rate                        float64 // per second, until nine tenths of the freed space were back
}

func spaceRow(c config, size int, kill bool) (r spaceResult, err error) {
	dir, err := os.MkdirTemp(c.mount, "ostor-bench-")
	if err != nil {
		return r, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	server, err := startIn(&c, dir, dir)
	if err != nil {
		return r, err
	}
	defer func() { server.Kill() }()
	cl := newClient(c)
	if err := createBucket(cl); err != nil {
		return r, err
	}

	// 1. Write objects, and delete some.
	body := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(body)
	n := c.space << 20 / size
	if err := prepare(cl, "/bench/", body, n); err != nil {
		return r, err
	}
	if r.full, err = diskUse(dir); err != nil {
		return r, err
	}
	rng := rand.New(rand.NewPCG(1, 2))
	gone := rng.Perm(n)[:n*2/3]
	r.deleted = int64(len(gone)) * int64(size)
	for len(gone) > 0 {
		some := gone[:min(1000, len(gone))]
		gone = gone[len(some):]
		var b bytes.Buffer
		b.WriteString("<Delete><Quiet>true</Quiet>")
		for _, i := range some {
			fmt.Fprintf(&b, "<Object><Key>o%07d</Key></Object>", i)
		}
		b.WriteString("</Delete>")
		if _, err := cl.do(context.Background(), "POST", "/bench", "delete=", b.Bytes(), io.Discard); err != nil {
			return r, err
		}
	}

	// 2. Kill the server when it has freed the blocks.
	if kill {
		time.Sleep(3 * time.Second)
		server.Kill()
		next, err := startIn(&c, dir, dir)
		if err != nil {
			return r, err
		}
		server, cl = next, newClient(c)
	}

	// 3. Watch the disk.
	begin := time.Now()
	type sample struct {
		at   time.Duration
		used int64
	}
	var samples []sample
	for time.Since(begin) < watchDisk {
		used, err := diskUse(dir)
		if err != nil {
			return r, err
		}
		samples = append(samples, sample{time.Since(begin), used})
		r.later = used
		time.Sleep(100 * time.Millisecond)
	}
	for _, s := range samples {
		if back := r.full - s.used; back > 0 && 10*back >= 9*(r.full-r.later) {
			r.rate = float64(back) / s.at.Seconds()
			break
		}
	}

	// 4. Write as many objects again.
	if err := prepare(cl, "/bench/again/", body, n*2/3); err != nil {
		return r, err
	}
	time.Sleep(3 * time.Second)
	r.again, err = diskUse(dir)
	return r, err
}

// diskUse returns the space that the files of a directory take.
func diskUse(dir string) (n int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			n += st.Blocks * 512
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) { // a file was removed meanwhile
		return diskUse(dir)
	}
	return n, err
}
