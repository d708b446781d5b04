//go:build linux

package soak

import (
	"bytes"
	"context"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/integration/internal/harness"
)

// chooseWrite returns a random write that is valid for the key k in the state s.
func (c *client) chooseWrite(ctx context.Context, k *key, s state) change {
	_, exists := s.current()
	source, original := c.chooseSource(k)
	hasUpload := s.upload != nil
	isDraft := k.bucket == c.drafts // The bucket c.drafts gets only multipart uploads.

	// n is a random number below 20, and each bound on n sets how likely a write is. The first case
	// that fits n and the state wins. A PUT fits every state.
	switch n := c.r.IntN(20); {
	case isDraft && hasUpload, n < 14 && hasUpload:
		return c.continueUpload(ctx, k, s)
	case isDraft, n < 3 && !hasUpload && !k.bucket.expires:
		return c.beginUpload(ctx, k, s)
	case n < 6 && source != nil:
		return c.copyOf(ctx, k, s, source, original)
	case n < 7 && k.cipher == noCipher:
		return c.post(ctx, k, s)
	case n < 9 && exists:
		return c.retag(ctx, k, s)
	case n < 11 && exists:
		return c.remove(ctx, k, s)
	case n < 13 && k.bucket == versioned && len(s.versions) > 0:
		return c.removeVersion(ctx, k, s)
	}
	return c.putOf(ctx, k, s, c.size())
}

// size returns a random size for a body. The sizes cover each way to store bytes: in the name
// server, in the redo log, and in blocks.
func (c *client) size() int { return c.r.IntN(pick(c.r, 1, 2<<10, 8<<10, 40<<10, 150<<10, 700<<10)) }

// content returns a random body for the key k. For an encrypted key, three of four bodies have the
// secret text.
func (c *client) content(k *key, size int) content {
	return newContent(c.r, size, k.cipher != noCipher && c.r.IntN(4) > 0)
}

// newVersion returns a version with this body, a new serial, and sometimes a tag.
func (c *client) newVersion(body content) version {
	return version{serial: c.u.clock.now(), body: body, tag: pick(c.r, "", "", "b c", "a+b")}
}

func metadata(n serial) map[string]string { return map[string]string{"serial": fmt.Sprint(n)} }

// tagging returns the header x-amz-tagging for the version, or nil if it has no tag.
func (v version) tagging() *string {
	if v.tag == "" {
		return nil
	}
	return aws.String("note=" + escape(v.tag))
}

func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// note sets the version id and the ETag of the newest version to those of a reply.
func (s *state) note(id, etag *string) {
	s.versions[0].id = aws.ToString(id)
	s.versions[0].etag = aws.ToString(etag)
}

// putOf returns a PUT of size random bytes. A third of the PUTs are conditional, with a condition
// that holds.
func (c *client) putOf(ctx context.Context, k *key, s state, size int) change {
	v := c.newVersion(c.content(k, size))
	in := &awss3.PutObjectInput{Bucket: &k.bucket.name, Key: &k.name, Body: bytes.NewReader(v.body.bytes()),
		Metadata: metadata(v.serial), Tagging: v.tagging(), ServerSideEncryption: k.cipher.byServer(),
		ChecksumAlgorithm: pick(c.r, "", types.ChecksumAlgorithmCrc32c, types.ChecksumAlgorithmSha1)}
	switch old, exists := s.current(); {
	// The first put of c.keeper is retried until it succeeds, and a condition could refuse the
	// retry.
	case c.r.IntN(3) > 0 || k == c.keeper: // Send no condition.
	case exists:
		in.IfMatch = &old.etag
	default:
		in.IfNoneMatch = aws.String("*")
	}
	return change{s.with(k.bucket, v), func(next *state) error {
		out, err := c.s3.PutObject(ctx, in, k.cipher.ofObject())
		if err == nil {
			next.note(out.VersionId, out.ETag)
		}
		return err
	}}
}

// post returns an upload with an HTML form, as a browser sends it.
func (c *client) post(ctx context.Context, k *key, s state) change {
	v := version{serial: c.u.clock.now(), body: c.content(k, c.size())}
	const field = "x-amz-meta-serial"
	return change{s.with(k.bucket, v), func(next *state) error {
		signed, err := awss3.NewPresignClient(c.s3).PresignPostObject(ctx,
			&awss3.PutObjectInput{Bucket: &k.bucket.name, Key: &k.name}, func(o *awss3.PresignPostOptions) {
				o.Conditions = append(o.Conditions, map[string]string{field: fmt.Sprint(v.serial)})
			})
		if err != nil {
			return harness.Final(err)
		}

		// The file must be the last field of the form.
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		for name, value := range signed.Values {
			form.WriteField(name, value)
		}
		form.WriteField(field, fmt.Sprint(v.serial))
		file, _ := form.CreateFormFile("file", "file")
		file.Write(v.body.bytes())
		form.Close()
		r, _ := http.NewRequestWithContext(ctx, "POST", *c.s3.Options().BaseEndpoint+"/"+k.bucket.name, &body)
		r.Header.Set("Content-Type", form.FormDataContentType())
		reply, err := c.s3.Options().HTTPClient.Do(r)
		if err != nil {
			return err
		}
		defer reply.Body.Close()

		// Report a failure as the SDK does, so that the caller can see its status.
		if reply.StatusCode != http.StatusNoContent {
			return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: reply},
				Err: fmt.Errorf("a form upload: %s", reply.Status)}
		}
		next.note(aws.String(reply.Header.Get("x-amz-version-id")), aws.String(reply.Header.Get("ETag")))
		return nil
	}}
}

// chooseSource picks a random key, which can be k itself. It returns that key and its newest
// version if this version may be copied to k, and otherwise nil.
func (c *client) chooseSource(k *key) (*key, version) {
	source := pick(c.r, c.keys...)
	s, ok := source.certain()
	v, exists := s.current()
	if !ok || !exists || source.bucket.expires {
		return nil, version{}
	}
	if v.body.secret && k.cipher == noCipher { // The copy would store a secret without encryption.
		return nil, version{}
	}
	return source, v
}

// asSource returns the header x-amz-copy-source that names the key.
func (k *key) asSource() *string { return aws.String(k.bucket.name + "/" + escape(k.name)) }

// copyOf returns a write that copies the version "original" to the key k. That is the newest
// version of the key "source". The copy gets its own metadata and tag.
func (c *client) copyOf(ctx context.Context, k *key, s state, source *key, original version) change {
	v := c.newVersion(original.body)
	return change{s.with(k.bucket, v), func(next *state) error {
		out, err := c.s3.CopyObject(ctx, &awss3.CopyObjectInput{Bucket: &k.bucket.name, Key: &k.name,
			CopySource: source.asSource(), ServerSideEncryption: k.cipher.byServer(),
			MetadataDirective: types.MetadataDirectiveReplace, Metadata: metadata(v.serial),
			TaggingDirective: types.TaggingDirectiveReplace, Tagging: v.tagging(),
		}, k.cipher.ofObject(), source.cipher.ofSource())
		if err == nil {
			next.note(out.VersionId, out.CopyObjectResult.ETag)
		}
		return err
	}}
}

// laterTag is the prefix of each tag that retag gives to an existing version.
const laterTag = "later "

// retag returns a write that gives the newest version a new tag.
func (c *client) retag(ctx context.Context, k *key, s state) change {
	s.versions = slices.Clone(s.versions)
	s.versions[0].tag = fmt.Sprint(laterTag, c.u.clock.now())
	return change{s, func(next *state) error {
		_, err := c.s3.PutObjectTagging(ctx, &awss3.PutObjectTaggingInput{Bucket: &k.bucket.name, Key: &k.name,
			Tagging: &types.Tagging{TagSet: []types.Tag{{Key: aws.String("note"), Value: &next.versions[0].tag}}}})
		return err
	}}
}

// remove returns a write that deletes the key. In a versioned bucket, that adds a delete marker.
func (c *client) remove(ctx context.Context, k *key, s state) change {
	return change{s.with(k.bucket, version{marker: true}), func(next *state) error {
		out, err := c.s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &k.bucket.name, Key: &k.name})
		if err == nil && k.bucket.versioned {
			next.note(out.VersionId, nil)
		}
		return err
	}}
}

// removeVersion returns a write that deletes a random version or delete marker for good.
func (c *client) removeVersion(ctx context.Context, k *key, s state) change {
	i := c.r.IntN(len(s.versions))
	return change{s.without(i), func(*state) error {
		out, err := c.s3.DeleteObjects(ctx, &awss3.DeleteObjectsInput{Bucket: &k.bucket.name,
			Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: &k.name, VersionId: &s.versions[i].id}}}})
		if err == nil && len(out.Errors) > 0 {
			return fmt.Errorf("DeleteObjects: %s", *out.Errors[0].Code)
		}
		return err
	}}
}

// beginUpload returns a write that starts a multipart upload.
func (c *client) beginUpload(ctx context.Context, k *key, s state) change {
	up := &upload{serial: c.u.clock.now()}
	return change{s.withUpload(up), func(*state) error {
		out, err := c.s3.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &k.bucket.name,
			Key: &k.name, Metadata: metadata(up.serial), ServerSideEncryption: k.cipher.byServer()},
			k.cipher.ofObject())
		if err == nil {
			up.id = *out.UploadId
		}
		return err
	}}
}

// continueUpload returns a write that adds or replaces a part, or aborts or completes the upload.
// An upload in the client's bucket of unfinished uploads only ever gets parts.
func (c *client) continueUpload(ctx context.Context, k *key, s state) change {
	parts := s.upload.parts

	// Add a part only if the last part has S3's minimum size. If the last part is smaller, replace
	// it, or end the upload.
	switch n := c.r.IntN(6); {
	case len(parts) == 0 || parts[len(parts)-1].body.size() >= minPart:
		return c.putPart(ctx, k, s, len(parts))
	case n == 0 || k.bucket == c.drafts:
		return c.putPart(ctx, k, s, len(parts)-1)
	case n == 1:
		return c.abort(ctx, k, s)
	}
	return c.complete(ctx, k, s)
}

// putPart returns a write of the part with the index i. It copies another object if it finds a
// source, and otherwise uploads new bytes.
func (c *client) putPart(ctx context.Context, k *key, s state, i int) change {
	// Now and then, make the first part large enough for another part to follow it.
	size := c.size()
	if i == 0 && c.r.IntN(15) == 0 {
		size = minPart
	}
	p := part{body: c.content(k, size)}
	source, original := c.chooseSource(k)
	if source != nil && original.body.size() > 0 {
		p.body = original.body
	} else {
		source = nil
	}

	// The new part replaces the part with this index, if there is one.
	up := *s.upload
	up.parts = append(slices.Clone(up.parts[:i]), p)
	number := aws.Int32(int32(i + 1))
	return change{s.withUpload(&up), func(*state) error {
		if source != nil {
			out, err := c.s3.UploadPartCopy(ctx, &awss3.UploadPartCopyInput{Bucket: &k.bucket.name, Key: &k.name,
				UploadId: &up.id, PartNumber: number, CopySource: source.asSource()},
				k.cipher.ofObject(), source.cipher.ofSource())
			if err == nil {
				up.parts[i].etag = *out.CopyPartResult.ETag
			}
			return err
		}
		out, err := c.s3.UploadPart(ctx, &awss3.UploadPartInput{Bucket: &k.bucket.name, Key: &k.name,
			UploadId: &up.id, PartNumber: number, Body: bytes.NewReader(p.body.bytes())}, k.cipher.ofObject())
		if err == nil {
			up.parts[i].etag = *out.ETag
		}
		return err
	}}
}

// abort returns a write that aborts the key's upload.
func (c *client) abort(ctx context.Context, k *key, s state) change {
	return change{s.withUpload(nil), func(*state) error {
		_, err := c.s3.AbortMultipartUpload(ctx, &awss3.AbortMultipartUploadInput{Bucket: &k.bucket.name,
			Key: &k.name, UploadId: &s.upload.id})
		return err
	}}
}

// complete returns a write that completes the key's upload with all its parts.
func (c *client) complete(ctx context.Context, k *key, s state) change {
	var parts []types.CompletedPart
	for i, p := range s.upload.parts {
		parts = append(parts, types.CompletedPart{PartNumber: aws.Int32(int32(i + 1)), ETag: &p.etag})
	}
	v := version{serial: s.upload.serial, body: join(s.upload.parts)}
	return change{s.withUpload(nil).with(k.bucket, v), func(next *state) error {
		out, err := c.s3.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: &k.bucket.name,
			Key: &k.name, UploadId: &s.upload.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}},
			k.cipher.ofObject())
		if err == nil {
			next.note(out.VersionId, out.ETag)
		}
		return err
	}}
}
