//go:build linux

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

// sizes are the sizes of the files that each client uploads. They cover the edge cases: an empty
// file, one byte, sizes around one block, a file of two blocks, a multipart upload, and many
// blocks. Only one client uses the largest size, because that file takes as long as all others
// together.
var sizes = []int64{0, 1, 4095, 4096, 4097, 128<<10 + 1, 5 << 20, 100 << 20, largest}

// largest is the size of the largest file that a client uploads, in bytes.
const largest = 1 << 30

const (
	// listedKeys is the number of keys in the bucket that every client lists.
	listedKeys = 10000

	// treeFiles is the number of small files in the tree that clients sync. They need more than one
	// page of a listing.
	treeFiles = 2000
)

func TestClientsOnServe(t *testing.T) { clients(t, onServe) }
func TestClientsOnFUSE(t *testing.T)  { clients(t, onFUSE) }

// clients starts a store, and lets each S3 client upload, download, list and delete files. As many
// clients run in parallel as there are cores.
func clients(t *testing.T, start func(*testing.T) *remote) {
	t.Parallel()
	s := start(t)
	used := sizes
	// `ostor serve` need not be tested with the largest size, because TestMemory sends it an even
	// larger object.
	if isServe := s.store.Server != nil; isServe {
		used = slices.DeleteFunc(slices.Clone(sizes), func(n int64) bool { return n == largest })
	}
	files := makeFiles(t, used)
	tree := makeTree(t)
	fill(t, s, "listing", listedKeys)
	all := []struct {
		name string
		c    client
	}{
		{"awscli", awscli{s}},
		{"s3cmd", newS3cmd(t, s)},
		{"rclone", oneByOne{newRclone(t, s)}},
		{"aws-sdk-go-v2", oneByOne{newSDK(s)}},
		{"minio-go", oneByOne{newMinio(t, s)}},
	}
	for _, cl := range all {
		t.Run(cl.name, func(t *testing.T) {
			t.Parallel()
			files := files
			// The largest file takes long, so only one client uploads it.
			if cl.name != "aws-sdk-go-v2" {
				files = slices.DeleteFunc(slices.Clone(files), func(f file) bool { return f.size == largest })
			}
			bucket := "sizes-" + cl.name
			cl.c.makeBucket(t, bucket)
			cl.c.uploadAll(t, files, bucket)
			back := t.TempDir()
			cl.c.downloadAll(t, bucket, files, back)
			for _, f := range files {
				if got := digest(t, filepath.Join(back, f.name())); got != f.digest {
					t.Errorf("%d bytes came back with digest %s, want %s", f.size, got, f.digest)
				}
			}
			if got := cl.c.count(t, bucket, "dir/"); got != len(files) {
				t.Errorf("listing shows %d keys, want %d", got, len(files))
			}
			cl.c.removeAll(t, bucket, files)
			if got := cl.c.count(t, bucket, ""); got != 0 {
				t.Errorf("after removing all, the listing shows %d keys", got)
			}
			if got := cl.c.count(t, "listing", ""); got != listedKeys {
				t.Errorf("a bucket of %d keys lists %d", listedKeys, got)
			}
		})
	}
	t.Run("sync", func(t *testing.T) {
		t.Parallel()
		syncTree(t, s, tree)
	})
	t.Run("ranges", func(t *testing.T) {
		t.Parallel()
		ranges(t, s)
	})
}

// file is a local file that clients upload.
type file struct {
	path   string
	size   int64
	digest string // the SHA-256 of the content, in hex
}

func (f file) name() string { return filepath.Base(f.path) }
func (f file) key() string  { return "dir/" + f.name() }

// makeFiles writes one file of pseudo-random bytes for each size.
func makeFiles(t *testing.T, sizes []int64) (files []file) {
	t.Helper()
	dir := t.TempDir()
	for _, size := range sizes {
		name := filepath.Join(dir, fmt.Sprintf("f%d", size))
		f, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		h := sha256.New()
		// The seed consists of the two lowest bytes of the size, and an arbitrary 7.
		if _, err := io.CopyN(io.MultiWriter(f, h), rand.NewChaCha8([32]byte{byte(size), byte(size >> 8), 7}),
			size); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		files = append(files, file{name, size, hex.EncodeToString(h.Sum(nil))})
	}
	return files
}

// makeTree writes small files that look like a source tree, and returns its root. The tree has 40
// directories with three subdirectories each, and is the same in each run.
func makeTree(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range treeFiles {
		dir := filepath.Join(root, fmt.Sprintf("pkg%02d", i%40), fmt.Sprintf("sub %d", i%3))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		body := bytes.Repeat([]byte(fmt.Sprintf("line %d of a source file\n", i)), rng.IntN(300))
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("file-%04d.go", i)), body, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// digest returns the SHA-256 of a file, in hex.
func digest(t *testing.T, name string) string {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		t.Fatal(err)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// fill creates a bucket, and puts n objects of one byte into it.
func fill(t *testing.T, s *remote, bucket string, n int) {
	t.Helper()
	c := newSDK(s).c
	if _, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	const writers = 32
	work := make(chan int)
	errs := make(chan error, writers)
	for range writers {
		go func() {
			var err error
			for i := range work {
				// After an error, keep taking work without doing it, so that the sender does not
				// block.
				if err == nil {
					_, err = c.PutObject(context.Background(), &awss3.PutObjectInput{Bucket: &bucket,
						Key: aws.String(fmt.Sprintf("d%02d/key-%05d", i%50, i)), Body: strings.NewReader("x")})
				}
			}
			errs <- err
		}()
	}
	for i := range n {
		work <- i
	}
	close(work)
	for range writers {
		if err := <-errs; err != nil {
			t.Fatal(err)
		}
	}
}

// syncTree lets three clients upload a tree and download it again. Each copy must equal the tree.
func syncTree(t *testing.T, s *remote, tree string) {
	s3cmd := newS3cmd(t, s)
	rclone := newRclone(t, s)
	for _, tc := range []struct {
		name     string
		up, down func(t *testing.T, bucket, back string)
	}{
		{"awscli",
			func(t *testing.T, b, _ string) { s.aws(t, "s3", "sync", "--only-show-errors", tree, "s3://"+b+"/src") },
			func(t *testing.T, b, back string) {
				s.aws(t, "s3", "sync", "--only-show-errors", "s3://"+b+"/src", back)
			}},
		{"s3cmd",
			func(t *testing.T, b, _ string) { s3cmd.run(t, "sync", "--quiet", tree+"/", "s3://"+b+"/src/") },
			func(t *testing.T, b, back string) { s3cmd.run(t, "sync", "--quiet", "s3://"+b+"/src/", back+"/") }},
		{"rclone",
			func(t *testing.T, b, _ string) { rclone.run(t, "sync", tree, "o:"+b+"/src") },
			func(t *testing.T, b, back string) { rclone.run(t, "sync", "o:"+b+"/src", back) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			bucket := "tree-" + tc.name
			back := t.TempDir()
			newSDK(s).makeBucket(t, bucket)
			tc.up(t, bucket, back)
			tc.down(t, bucket, back)
			s.tool(t, "diff", "-r", tree, back)

			// Count the files, because diff would also accept two empty trees.
			n := 0
			_ = filepath.WalkDir(back, func(_ string, d os.DirEntry, err error) error {
				if err == nil && !d.IsDir() {
					n++
				}
				return err
			})
			if n != treeFiles {
				t.Errorf("%d files came back, want %d", n, treeFiles)
			}
		})
	}
}

// ranges reads byte ranges of a large object, also across the borders of the blocks in which ostor
// stores it. It uses the SDK for Go and the AWS CLI.
func ranges(t *testing.T, s *remote) {
	c := newSDK(s).c
	body := make([]byte, 20<<20+12345)
	_, _ = rand.NewChaCha8([32]byte{9}).Read(body)
	bucket := "ranges"
	key := "big object"
	if _, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: bytes.NewReader(body)}); err != nil {
		t.Fatal(err)
	}
	n := int64(len(body))
	for _, r := range []struct {
		header     string
		begin, end int64 // the bytes that must come back; end is exclusive
	}{
		{"bytes=0-0", 0, 1}, {"bytes=4095-4096", 4095, 4097}, {"bytes=8388600-8388700", 8388600, 8388701},
		{"bytes=16777215-16777216", 16777215, 16777217},
		{"bytes=-1", n - 1, n}, {"bytes=-12346", n - 12346, n}, {"bytes=20000000-", 20000000, n},
		{"bytes=0-99999999999", 0, n}, {"bytes=1048575-3145729", 1048575, 3145730},
	} {
		out, err := c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key, Range: &r.header})
		if err != nil {
			t.Errorf("%s: %v", r.header, err)
			continue
		}
		got, err := io.ReadAll(out.Body)
		_ = out.Body.Close()
		if err != nil || !bytes.Equal(got, body[r.begin:r.end]) {
			t.Errorf("%s: %d bytes (%v), want bytes [%d, %d)", r.header, len(got), err, r.begin, r.end)
		}
		if want := fmt.Sprintf("bytes %d-%d/%d", r.begin, r.end-1, n); aws.ToString(out.ContentRange) != want {
			t.Errorf("%s: Content-Range %q, want %q", r.header, aws.ToString(out.ContentRange), want)
		}
	}
	back := filepath.Join(t.TempDir(), "piece")
	s.aws(t, "s3api", "get-object", "--bucket", bucket, "--key", key, "--range", "bytes=100-199", back)
	if got, err := os.ReadFile(back); err != nil || !bytes.Equal(got, body[100:200]) {
		t.Errorf("awscli range: %d bytes, %v", len(got), err)
	}
}
