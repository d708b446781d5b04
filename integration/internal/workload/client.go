package workload

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
)

// partBytes is the smallest size of a part that is not the last one.
const partBytes = 5 << 20

// client sends one request at a time to a gateway, and records each request in the history.
type client struct {
	s3      *awss3.Client
	gateway int
	history *history
	run     *Run // the run whose report counts the requests; may be nil
	slow    bool // if true, the client's requests are slow on purpose, and their duration is not reported
	source  *rand.ChaCha8
	rng     *rand.Rand
	known   map[object]string // the last ETag that this client has seen for each key
}

// client returns a new client of a gateway. Clients with different values of stream get different
// random numbers from the same seed.
func (w *Workload) client(gateway int, stream uint64) *client {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], w.options.Seed)
	binary.LittleEndian.PutUint64(seed[8:], stream)
	source := rand.NewChaCha8(seed)
	return &client{s3: w.gateways[gateway], gateway: gateway, history: w.history, source: source,
		rng: rand.New(source), known: map[object]string{}}
}

// useKey sends a random operation for one of the keys that a run has in use: a read, a listing, a
// deletion, a multipart upload or a PUT. position says which key; see Run.key.
func (c *client) useKey(ctx context.Context, r *Run, position int) error {
	o := r.key(position)
	// Of 100 operations, 30 are reads, 4 listings, 14 deletions, 6 multipart uploads and 46 PUTs.
	switch pick := c.rng.IntN(100); {
	case pick < 30:
		return c.get(ctx, o)
	case pick < 34:
		return c.list(ctx, o.bucket, r.prefix, r.keys())
	case pick < 48:
		return c.delete(ctx, o)
	case pick < 54:
		return c.putParts(ctx, o, c.write(o))
	}
	return c.put(ctx, o, c.body(), c.write(o))
}

// write chooses the condition of a write at random: none, If-Match with the last known ETag, or
// If-None-Match.
func (c *client) write(o object) step {
	// Three writes in ten have no condition. Six in ten have If-Match with the last ETag, if the
	// client knows one.
	switch tag, pick := c.known[o], c.rng.IntN(10); {
	case pick < 3:
		return step{kind: put}
	case pick < 9 && tag != "":
		return step{kind: putIf, want: tag}
	}
	// A conditional write without an expected ETag demands that the key does not exist.
	return step{kind: putIf}
}

// body returns random bytes that no other request writes. The sizes cover all three ways to store
// an object: embedded in a name server, through the log of an object server, and straight to
// blocks.
func (c *client) body() []byte {
	const embedded = cluster.MaxEmbeddedBytes
	if c.rng.IntN(25) == 0 {
		// One body in 25 is a little larger than 1 MiB.
		return c.random(1<<20 + c.rng.IntN(200<<10))
	}
	return c.random([]int{16, embedded, embedded + 1, 4 << 10, 30 << 10, 100 << 10}[c.rng.IntN(6)])
}

func (c *client) random(size int) []byte {
	b := make([]byte, size)
	_, _ = c.source.Read(b) // it cannot fail
	return b
}

// send calls request, and counts its duration and its error in the report of the run.
func (c *client) send(what string, request func() error) error {
	begin := time.Now()
	err := request()
	if err != nil {
		err = fmt.Errorf("gateway %d: %s: %w", c.gateway, what, err)
	}
	if c.slow {
		// Count no waiting time for a request that is slow on purpose.
		begin = time.Now()
	}
	if c.run != nil {
		c.run.count(time.Since(begin), err)
	}
	return err
}

// get downloads an object, adds the read to the history, and checks the bytes against the ETag.
func (c *client) get(ctx context.Context, o object, options ...func(*awss3.Options)) error {
	return c.send("GET "+o.String(), func() error {
		call := c.history.now() // when the request begins
		out, err := c.s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &o.bucket, Key: &o.key}, options...)
		if hasCode(err, "NoSuchKey") {
			const noObject = ""
			c.history.saw(o, call, noObject)
			delete(c.known, o)
			return nil
		}
		if err != nil {
			return err
		}
		defer out.Body.Close()
		sum := md5.New()
		if _, err := io.Copy(sum, out.Body); err != nil {
			return err
		}
		c.history.saw(o, call, *out.ETag)
		c.history.compare(o, *out.ETag, [md5.Size]byte(sum.Sum(nil)))
		c.known[o] = *out.ETag
		return nil
	})
}

// list lists a prefix of a bucket. For each of keys that belongs to this bucket, it adds the listed
// ETag, or the absence of the key, to the history as a read.
func (c *client) list(ctx context.Context, bucket, prefix string, keys []object) error {
	call := c.history.now() // when the listing begins
	listed := map[object]string{}
	in := &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix, MaxKeys: new(int32(100))}
	for pages := awss3.NewListObjectsV2Paginator(c.s3, in); pages.HasMorePages(); {
		if err := c.send("LIST "+bucket, func() error {
			page, err := pages.NextPage(ctx)
			if err != nil {
				return err
			}
			for _, entry := range page.Contents {
				o := object{bucket, *entry.Key}
				// A key may be listed only once, and only with an ETag that some client has
				// written.
				if listed[o] != "" || !c.history.wrote(o, *entry.ETag) {
					c.history.reject("a listing shows %s twice, or with %s, which nobody wrote", o, *entry.ETag)
				}
				listed[o] = *entry.ETag
			}
			return nil
		}); err != nil {
			return err
		}
	}

	// A key that was not listed has the empty ETag here, which stands for no object.
	for _, o := range keys {
		if o.bucket == bucket {
			c.history.saw(o, call, listed[o])
		}
	}
	return nil
}

// delete deletes an object. The history records that as a write of the empty value.
func (c *client) delete(ctx context.Context, o object) error {
	return c.change("DELETE", o, step{kind: put}, func() (*string, error) {
		out, err := c.s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &o.bucket, Key: &o.key})
		if err != nil {
			return nil, err
		}
		return out.VersionId, nil
	})
}

// put uploads an object with one request, and adds the write to the history. s has the condition of
// the write. put sets s.value to the ETag of the body.
func (c *client) put(ctx context.Context, o object, body []byte, s step, options ...func(*awss3.Options)) error {
	sum := md5.Sum(body)
	s.value = fmt.Sprintf(`"%x"`, sum)
	c.history.offer(o, s.value, sum)
	in := &awss3.PutObjectInput{Bucket: &o.bucket, Key: &o.key, Body: bytes.NewReader(body)}
	in.IfMatch, in.IfNoneMatch = s.conditions()
	return c.change(fmt.Sprintf("PUT of %d bytes", len(body)), o, s, func() (*string, error) {
		out, err := c.s3.PutObject(ctx, in, options...)
		if err != nil {
			return nil, err
		}
		return out.VersionId, nil
	})
}

// putParts writes an object with a multipart upload. s has the condition of the write. If the
// gateway refuses the completion because that condition is false, putParts aborts the upload.
func (c *client) putParts(ctx context.Context, o object, s step) error {
	// Most uploads have a single part. One in ten has a large part before it.
	parts := [][]byte{c.body()}
	if c.rng.IntN(10) == 0 {
		parts = [][]byte{c.random(partBytes), parts[0]}
	}
	var id *string
	if err := c.send("begin an upload of "+o.String(), func() error {
		out, err := c.s3.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &o.bucket, Key: &o.key})
		if err == nil {
			id = out.UploadId
		}
		return err
	}); err != nil {
		return err
	}

	// Upload the parts, and list them in the request that completes the upload.
	in := &awss3.CompleteMultipartUploadInput{Bucket: &o.bucket, Key: &o.key, UploadId: id,
		MultipartUpload: &types.CompletedMultipartUpload{}}
	in.IfMatch, in.IfNoneMatch = s.conditions()
	var sums []byte // the MD5 sums of the parts, from which S3 computes the ETag
	for i, part := range parts {
		number := int32(i + 1)
		sum := md5.Sum(part)
		if err := c.send("a part of "+o.String(), func() error {
			_, err := c.s3.UploadPart(ctx, &awss3.UploadPartInput{Bucket: &o.bucket, Key: &o.key, UploadId: id,
				PartNumber: &number, Body: bytes.NewReader(part)})
			return err
		}); err != nil {
			return err
		}
		sums = append(sums, sum[:]...)
		in.MultipartUpload.Parts = append(in.MultipartUpload.Parts,
			types.CompletedPart{PartNumber: &number, ETag: new(fmt.Sprintf(`"%x"`, sum))})
	}

	// Tell the history which ETag and bytes to expect, and then complete the upload.
	s.value = fmt.Sprintf(`"%x-%d"`, md5.Sum(sums), len(parts))
	c.history.offer(o, s.value, md5.Sum(bytes.Join(parts, nil)))
	err := c.change("complete an upload", o, s, func() (*string, error) {
		out, err := c.s3.CompleteMultipartUpload(ctx, in)
		if err != nil {
			return nil, err
		}
		return out.VersionId, nil
	})
	if err != nil {
		return err
	}

	// The call of c.change has stored the new ETag in c.known only if the upload was completed.
	// Otherwise the condition was false, and the upload still exists.
	if c.known[o] == s.value {
		return nil
	}
	return c.send("abort an upload of "+o.String(), func() error {
		_, err := c.s3.AbortMultipartUpload(ctx,
			&awss3.AbortMultipartUploadInput{Bucket: &o.bucket, Key: &o.key, UploadId: id})
		return err
	})
}

// change sends a request that changes a key, and adds its outcome to the history. A refusal because
// of a false condition does not count as an error.
func (c *client) change(what string, o object, s step, request func() (version *string, err error)) error {
	return c.send(fmt.Sprintf("%s, %s", what, o), func() error {
		call := c.history.now() // when the request begins
		version, err := request()
		switch {
		case err == nil:
			c.history.changed(o, call, s, done, version)
			c.known[o] = s.value
		case s.kind == putIf && isFalseCondition(err):
			c.history.changed(o, call, s, refused, nil)
			return nil
		default:
			c.history.changed(o, call, s, unknown, nil)
		}
		return err
	})
}

// isFalseCondition reports whether err is the refusal of a conditional write. If-Match on a key
// that does not exist is refused with NoSuchKey instead of 412.
func isFalseCondition(err error) bool {
	return harness.Status(err) == http.StatusPreconditionFailed || hasCode(err, "NoSuchKey")
}
