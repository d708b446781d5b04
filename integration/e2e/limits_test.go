//go:build linux

package e2e

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// TestMemory streams objects that are larger than the memory which the server may use. Each case
// starts a new server process, and checks its peak memory (VmHWM).
func TestMemory(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name     string
		uploads  int
		size     int64
		limitMiB int64
	}{
		{"one of 5 GiB", 1, 5 << 30, 256},
		{"16 of 64 MiB at once", 16, 64 << 20, 400},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := onServe(t)
			c := newSDK(s)
			c.makeBucket(t, "big")
			begin := time.Now()
			sums := make([]uint32, tc.uploads)
			parallel(t, tc.uploads, func(i int) (err error) {
				sums[i], err = putStream(t, c, fmt.Sprintf("o%d", i), uint64(i), tc.size)
				return err
			})
			up := time.Since(begin)

			// Download at most two of the objects, and compare their checksums.
			parallel(t, min(tc.uploads, 2), func(i int) error {
				out, err := c.c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: ptr("big"),
					Key: ptr(fmt.Sprintf("o%d", i))})
				if err != nil {
					return err
				}
				defer out.Body.Close()
				h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
				// The wrapper hides all methods of the hash but Write, so that the copy goes
				// through the buffer of 1 MiB.
				n, err := io.CopyBuffer(struct{ io.Writer }{h}, out.Body, make([]byte, 1<<20))
				if err != nil {
					return err
				}
				if n != tc.size || h.Sum32() != sums[i] {
					return fmt.Errorf("object %d: %d bytes came back with CRC32C %08x, want %d with %08x", i, n,
						h.Sum32(), tc.size, sums[i])
				}
				return nil
			})
			peak, err := s.store.Server.PeakMemory()
			must.Succeed(t, err)
			peak >>= 20 // from bytes to MiB
			t.Logf("%d uploads of %d MiB in %v, downloads in %v; peak memory of the whole process %d MiB", tc.uploads,
				tc.size>>20, up.Round(time.Second),
				(time.Since(begin) - up).Round(time.Second), peak)
			if peak >= tc.limitMiB {
				t.Errorf("peak memory %d MiB, want below %d", peak, tc.limitMiB)
			}
		})
	}
}

func ptr[T any](v T) *T { return &v }

// parallel calls f(0) to f(n-1) concurrently, and waits for all calls. If one returns an error, or
// if the test has failed otherwise, it then ends the test.
func parallel(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			if err := f(i); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// putStream uploads size pseudo-random bytes to the bucket "big" through a presigned URL, without
// keeping them in memory. It returns their CRC32C.
func putStream(t *testing.T, c sdk, key string, seed uint64, size int64) (uint32, error) {
	url, err := awss3.NewPresignClient(c.c).PresignPutObject(t.Context(),
		&awss3.PutObjectInput{Bucket: ptr("big"), Key: &key})
	if err != nil {
		return 0, err
	}
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	body := io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{byte(seed)}), size), h)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url.URL, io.NopCloser(body))
	if err != nil {
		return 0, err
	}
	req.ContentLength = size
	resp, err := testhttp.Client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		msg, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
		return 0, fmt.Errorf("PUT %s: %s: %s", key, resp.Status, msg)
	}
	return h.Sum32(), nil
}

// TestFullDisk fills a small file system. Writes must then get status 507, while reads and deletes
// still work and no acknowledged object is lost. When there is space again, writes must work
// without a restart.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	store := programs(t).NewStore(t)
	if os.Getuid() != 0 {
		t.Skip("mounting a tmpfs needs root")
	}
	dir := t.TempDir()
	harness.Run(t, exec.Command("mount", "-t", "tmpfs", "-o", "size=320m", "tmpfs", dir))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	store.Dir = filepath.Join(dir, "s3")
	store.Serve("--log-size", "16", "--memtable", "4", "--garbage-delay", "100ms")
	stopAtEnd(t, store.Server)
	s := remoteOf(store)
	c := newSDK(s)
	c.makeBucket(t, "full")

	// put uploads n copies of the key's first letter, and returns the status. A proper reply with
	// status 507 is not an error.
	put := func(key string, n int) (int, error) {
		url, err := awss3.NewPresignClient(c.c).PresignPutObject(t.Context(),
			&awss3.PutObjectInput{Bucket: ptr("full"), Key: &key})
		if err != nil {
			return 0, err
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url.URL,
			bytes.NewReader(bytes.Repeat([]byte(key[:1]), n)))
		if err != nil {
			return 0, err
		}
		resp, err := testhttp.Client.Do(req)
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		msg, _ := io.ReadAll(resp.Body)
		if resp.StatusCode >= 400 && resp.StatusCode != http.StatusInsufficientStorage {
			return resp.StatusCode, fmt.Errorf("PUT %s: %s: %s", key, resp.Status, msg)
		}
		if resp.StatusCode == http.StatusInsufficientStorage && !strings.Contains(string(msg),
			"<Code>InsufficientStorage</Code>") {
			return resp.StatusCode, fmt.Errorf("507 with body %s", msg)
		}
		return resp.StatusCode, nil
	}

	// Fill the file system with large objects, and the rest of it with small ones.
	var stored []string
	// fill uploads objects of one size until the store answers 507.
	fill := func(prefix string, size int) {
		t.Helper()
		for i := 0; ; i++ {
			key := fmt.Sprintf("%s%05d", prefix, i)
			code, err := put(key, size)
			if err != nil {
				t.Fatal(err)
			}
			if code == http.StatusInsufficientStorage {
				return
			}
			stored = append(stored, key)
			if i > 40000 {
				t.Fatal("the file system does not fill up")
			}
		}
	}
	fill("big", 4<<20)
	fill("small", 16<<10)
	t.Logf("%d objects until the file system of 320 MiB was full", len(stored))

	// All stored objects must still be readable.
	read := func(key string) {
		t.Helper()
		out, err := c.c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: ptr("full"), Key: &key})
		if err != nil {
			t.Fatalf("%s while full: %v", key, err)
		}
		defer out.Body.Close()
		b, err := io.ReadAll(out.Body)
		if err != nil || len(b) == 0 || bytes.Count(b, []byte(key[:1])) != len(b) {
			t.Fatalf("%s while full: %d bytes, %v", key, len(b), err)
		}
	}
	for _, k := range stored {
		read(k)
	}

	// Delete some objects. Their space must become available again.
	deadline := time.Now().Add(3 * time.Minute)
	for _, k := range stored[:10] {
		c.remove(t, "full", k)
	}
	stored = stored[10:]
	wait := harness.Within(time.Until(deadline)).Every(200 * time.Millisecond)
	wait.Until(t, "the space of 10 deleted objects of 4 MiB", func() bool {
		code, err := put("again", 4<<20)
		must.Succeed(t, err)
		return code == http.StatusOK
	})
	for _, k := range append(stored, "again") {
		read(k)
	}
}
