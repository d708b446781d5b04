package serve

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/discovery"
	"ostor/discovery/removal"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// removalClient is an S3 client that works while servers are removed. It writes, reads and deletes
// objects below its own prefix, and remembers what each object must contain.
type removalClient struct {
	s3     *minio.Core
	bucket string
	name   string // the prefix of the client's keys
	r      *rand.Rand
	want   map[string][sha256.Size]byte // the hash of each object that must exist, by key
}

// body returns a content of the given size, and its hash. To be quick, it makes only every 512th
// byte and the last byte random.
func (c *removalClient) body(size int) ([]byte, [sha256.Size]byte) {
	b := make([]byte, size)
	for i := 0; i+8 <= len(b); i += 512 {
		b[i] = byte(c.r.Uint32())
	}
	if size > 0 {
		b[size-1] = byte(c.r.Uint32())
	}
	return b, sha256.Sum256(b)
}

// step makes one random request for one of twelve keys, and checks its result. Of 20 requests,
// about nine are a PUT, two a DELETE, one a multipart upload, and eight a GET.
func (c *removalClient) step(ctx context.Context) error {
	key := fmt.Sprintf("%s/%d", c.name, c.r.IntN(12))
	switch n := c.r.IntN(20); {
	case n < 9:
		b, sum := c.body([]int{1, 3 << 10, 60 << 10, 200 << 10, 3 << 20}[c.r.IntN(5)])
		if _, err := c.s3.Client.PutObject(ctx, c.bucket, key, bytes.NewReader(b), int64(len(b)),
			minio.PutObjectOptions{DisableMultipart: true}); err != nil {
			return fmt.Errorf("put %s: %w", key, err)
		}
		c.want[key] = sum
	case n < 11:
		if err := c.s3.RemoveObject(ctx, c.bucket, key, minio.RemoveObjectOptions{}); err != nil {
			return fmt.Errorf("delete %s: %w", key, err)
		}
		delete(c.want, key)
	case n < 12:
		return c.upload(ctx, key)
	default:
		return c.check(ctx, key)
	}
	return nil
}

// upload makes an object of two parts.
func (c *removalClient) upload(ctx context.Context, key string) error {
	b, sum := c.body(5<<20 + 70<<10)
	id, err := c.s3.NewMultipartUpload(ctx, c.bucket, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	var parts []minio.CompletePart
	for i, p := range [][]byte{b[:5<<20], b[5<<20:]} {
		done, err := c.s3.PutObjectPart(ctx, c.bucket, key, id, i+1, bytes.NewReader(p), int64(len(p)),
			minio.PutObjectPartOptions{})
		if err != nil {
			return fmt.Errorf("part of %s: %w", key, err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: i + 1, ETag: done.ETag})
	}
	if _, err := c.s3.CompleteMultipartUpload(ctx, c.bucket, key, id, parts, minio.PutObjectOptions{}); err != nil {
		return fmt.Errorf("complete %s: %w", key, err)
	}
	c.want[key] = sum
	return nil
}

// check reads an object, and compares it with what the client has written last.
func (c *removalClient) check(ctx context.Context, key string) error {
	sum, exists := c.want[key]
	body, _, _, err := c.s3.GetObject(ctx, c.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		if !exists && minio.ToErrorResponse(err).Code == "NoSuchKey" {
			return nil
		}
		return fmt.Errorf("get %s, exists %t: %w", key, exists, err)
	}
	defer body.Close()
	got := sha256.New()
	if _, err := io.Copy(got, body); err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	if !exists || !bytes.Equal(got.Sum(nil), sum[:]) {
		return fmt.Errorf("%s has other bytes, or should not exist", key)
	}
	return nil
}

// TestRemoveObjectServer removes two of three object servers, one after the other, while clients
// work. No request may fail, and no object may be lost.
func TestRemoveObjectServer(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Objects = 3                      // object servers
	c.Names = 2                        // name servers
	c.Garbage = 200 * time.Millisecond // the delay until the bytes of deleted objects are freed
	s3 := startStore(t, c, dir)
	seed := testseed.New(t)
	client := func(name string) *removalClient {
		core, err := minio.NewCore(strings.TrimPrefix(s3.Endpoint, "http://"),
			&minio.Options{Creds: credentials.NewStaticV4(s3.AccessKey, s3.SecretKey, ""), MaxRetries: 1})
		must.Succeed(t, err)
		return &removalClient{core, "photos", name, rand.New(rand.NewPCG(seed, uint64(name[0]))),
			map[string][sha256.Size]byte{}}
	}
	clients := []*removalClient{client("a"), client("b"), client("c")}
	must.Succeed(t, clients[0].s3.MakeBucket(t.Context(), "photos", minio.MakeBucketOptions{}))

	// Begin a multipart upload that stays unfinished during the removals.
	unfinished, err := clients[0].s3.NewMultipartUpload(t.Context(), "photos", "running", minio.PutObjectOptions{})
	must.Succeed(t, err)
	part, sum := clients[0].body(300 << 10)
	done, err := clients[0].s3.PutObjectPart(t.Context(), "photos", "running", unfinished, 1, bytes.NewReader(part),
		int64(len(part)), minio.PutObjectPartOptions{})
	must.Succeed(t, err)

	// Store some objects, and keep the clients working in the background.
	for _, c := range clients {
		for range 60 {
			must.Succeed(t, c.step(t.Context()))
		}
	}
	working, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() {
			for working.Err() == nil {
				if err := c.step(t.Context()); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(10 * time.Millisecond) // Limit the load.
			}
		})
	}

	// Remove the first two object servers, and delete their files.
	running := connect(t, c, dir)
	topology := running.Topology
	fsys := running.Store.FS
	v := topology.Volume()
	for _, id := range v.Objects()[:2] {
		// Notice is the time that gateways get to learn that a server is leaving. 3 seconds are
		// enough, because the gateway reads the volume's description each second.
		p, err := removal.Server(t.Context(), removal.Options{FS: fsys, Topology: topology, Server: id,
			Pause: 200 * time.Millisecond, Notice: 3 * time.Second})
		if err != nil {
			t.Fatalf("%+v, %v", p, err)
		}
		stopping := removal.Stopping{Dead: time.Minute}
		must.Succeed(t, removal.DeleteFiles(t.Context(), fsys, v.ID, id, stopping))
		if _, err := os.Stat(filepath.Join(dir, discovery.ServiceDir(id))); !os.IsNotExist(err) {
			t.Errorf("the files of %s exist: %v", id, err)
		}
		t.Logf("removed %s: %+v", id, p)
	}
	stop()
	wg.Wait()

	// All objects must still be there, and so must the part of the unfinished upload.
	if _, err := clients[0].s3.CompleteMultipartUpload(t.Context(), "photos", "running", unfinished,
		[]minio.CompletePart{{PartNumber: 1, ETag: done.ETag}}, minio.PutObjectOptions{}); err != nil {
		t.Error(err)
	}
	clients[0].want["running"] = sum
	for _, c := range clients {
		for key := range c.want {
			if err := c.check(t.Context(), key); err != nil {
				t.Error(err)
			}
		}
	}
	last := topology.Volume()
	if left := last.Objects(); len(left) != 1 || slices.Contains(left, v.Objects()[0]) || len(last.Leaving) != 0 {
		t.Errorf("the volume has %v, leaving %v", left, last.Leaving)
	}

	// The last object server cannot be removed.
	_, err = removal.Server(t.Context(), removal.Options{FS: fsys, Topology: topology, Server: last.Objects()[0]})
	if !errors.Is(err, fault.Precondition) {
		t.Errorf("the last object server: %v", err)
	}
}
