//go:build linux

package kill

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// worker sends random requests for its own keys. No other worker writes these keys, so it knows
// what each key must contain.
type worker struct {
	id     int
	bucket *string
	rng    *rand.Rand
	state  map[string]*value
	acked  int          // the number of acknowledged writes
	steps  atomic.Int64 // the number of successful requests, including reads
}

// value is what a worker knows about the content of a key. A nil slice stands for an absent key.
type value struct {
	acked   []byte  // what the last acknowledged request has written
	pending *[]byte // what a later, unanswered request has tried to write; nil if there is no such request
}

// body returns random bytes. Most bodies are small, and a few are empty or have some MiB.
func (w *worker) body() []byte {
	var n int
	switch w.rng.IntN(20) {
	case 0:
		n = 0
	case 1:
		n = 1<<20 + w.rng.IntN(3<<20)
	case 2, 3, 4:
		n = 64<<10 + w.rng.IntN(200<<10)
	default:
		n = 1 + w.rng.IntN(20<<10)
	}
	b := make([]byte, n)
	// Fill the body from a fast generator, which gets its seed from the worker's.
	var s [32]byte
	for i := range s {
		s[i] = byte(w.rng.Uint32())
	}
	_, _ = rand.NewChaCha8(s).Read(b)
	return b
}

// step does one random operation, and records its result. After an error, nobody knows whether the
// operation has taken effect, and the caller stops the worker.
func (w *worker) step(ctx context.Context, c *awss3.Client) error {
	key := fmt.Sprintf("w%d/k%d", w.id, w.rng.IntN(12))
	v := w.state[key]
	if v == nil {
		v = &value{}
		w.state[key] = v
	}

	// Of 13 operations, 6 are PUTs, 2 DELETEs, 1 a multipart upload, 3 copies and 1 a read. "next"
	// is the content that the key will have, and stays nil for a DELETE. v.pending points to that
	// content until the reply has come.
	var next []byte
	var err error
	switch op := w.rng.IntN(13); {
	case op < 6:
		next = w.body()
		v.pending = &next
		_, err = c.PutObject(ctx, &awss3.PutObjectInput{Bucket: w.bucket, Key: &key, Body: bytes.NewReader(next)})
	case op < 8:
		v.pending = &next
		_, err = c.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: w.bucket, Key: &key})
	case op < 9:
		next, err = w.multipart(ctx, c, key, v)
	case op < 12:
		from := fmt.Sprintf("w%d/k%d", w.id, w.rng.IntN(12))
		source := w.state[from]

		// Read instead of copying, unless the source is another key with a known content.
		if source == nil || source.acked == nil || source.pending != nil || from == key {
			return w.read(ctx, c, key)
		}
		next = source.acked
		v.pending = &next
		_, err = c.CopyObject(ctx, &awss3.CopyObjectInput{Bucket: w.bucket, Key: &key,
			CopySource: aws.String(*w.bucket + "/" + from)})
	default:
		return w.read(ctx, c, key)
	}
	if err != nil {
		return err
	}
	v.acked = next
	v.pending = nil
	w.acked++
	return nil
}

// multipart overwrites a key with an upload of two parts, and returns the new content.
func (w *worker) multipart(ctx context.Context, c *awss3.Client, key string, v *value) ([]byte, error) {
	up, err := c.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: w.bucket, Key: &key})
	if err != nil {
		return nil, err
	}
	// The first part has 5 MiB, the least that S3 allows, and the second part is a random body.
	whole := append(bytes.Repeat([]byte{byte(w.rng.Uint32())}, 5<<20), w.body()...)
	var parts []types.CompletedPart

	// If the old object is large enough, make the first part a copy of its last 5 MiB.
	if n := len(v.acked); n > 5<<20 && v.pending == nil {
		copy(whole, v.acked[n-5<<20:])
		out, err := c.UploadPartCopy(ctx, &awss3.UploadPartCopyInput{Bucket: w.bucket, Key: &key, UploadId: up.UploadId,
			PartNumber: aws.Int32(1), CopySource: aws.String(*w.bucket + "/" + key),
			CopySourceRange: aws.String(fmt.Sprintf("bytes=%d-%d", n-5<<20, n-1))})
		if err != nil {
			return nil, err
		}
		parts = append(parts, types.CompletedPart{ETag: out.CopyPartResult.ETag, PartNumber: aws.Int32(1)})
	}
	for i, p := range [][]byte{whole[:5<<20], whole[5<<20:]} {
		if i < len(parts) {
			continue // This part was copied.
		}
		out, err := c.UploadPart(ctx, &awss3.UploadPartInput{Bucket: w.bucket, Key: &key, UploadId: up.UploadId,
			PartNumber: aws.Int32(int32(i + 1)), Body: bytes.NewReader(p)})
		if err != nil {
			return nil, err
		}
		parts = append(parts, types.CompletedPart{ETag: out.ETag, PartNumber: aws.Int32(int32(i + 1))})
	}
	v.pending = &whole
	_, err = c.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: w.bucket, Key: &key,
		UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	return whole, err
}

// read checks that a key has its acknowledged or its pending value, and records which of them it
// has.
func (w *worker) read(ctx context.Context, c *awss3.Client, key string) error {
	v := w.state[key]
	got, err := get(ctx, c, w.bucket, key)
	if err != nil {
		return err
	}
	if equal(got, v.acked) {
		v.pending = nil
		return nil
	}
	if v.pending != nil && equal(got, *v.pending) {
		v.acked = *v.pending
		v.pending = nil
		return nil
	}
	return &lost{fmt.Sprintf("%s holds %s, want %s (pending: %v)", key, describe(got), describe(v.acked),
		v.pending != nil)}
}

// lost is the error for a key that has a wrong content.
type lost struct{ what string }

func (l *lost) Error() string { return l.what }

// equal compares two values. An absent object (nil) differs from an empty one.
func equal(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// describe returns a short description of a content, for messages.
func describe(b []byte) string {
	if b == nil {
		return "nothing"
	}
	return fmt.Sprintf("%d bytes with MD5 %x", len(b), md5.Sum(b))
}

// get returns the content of an object, or nil if the key is absent.
func get(ctx context.Context, c *awss3.Client, bucket *string, key string) ([]byte, error) {
	out, err := c.GetObject(ctx, &awss3.GetObjectInput{Bucket: bucket, Key: &key})
	var missing *types.NoSuchKey
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	b, err := io.ReadAll(out.Body)
	// An empty object must not give nil, which stands for an absent key.
	if b == nil {
		b = []byte{}
	}
	return b, err
}
