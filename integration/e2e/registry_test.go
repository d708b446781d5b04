//go:build linux

package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/internal/testkit/must"
)

// registry sends the requests that a container registry sends to its S3 storage when images are
// pushed. A blob arrives in pieces, which become the parts of a multipart upload. For each piece,
// the registry finds the upload again by listing. It then moves the complete blob from a temporary
// key to a key with its digest, with UploadPartCopy or CopyObject. Manifests are small objects,
// which are listed.
func registry(t *testing.T, s *remote) {
	r := registryStore{t, newSDK(s), "registry"}
	r.c.makeBucket(t, r.bucket)
	const root = "docker/registry/v2/"
	rng := rand.NewChaCha8([32]byte{11})
	blobs := map[string][]byte{}

	// Push blobs of several sizes. Each of the two smaller ones is moved to its final key with a
	// single copy request, and the others are copied in parts.
	for i, size := range []int{100, 5 << 20, 12<<20 + 17, 33 << 20} {
		body := make([]byte, size)
		_, _ = rng.Read(body)
		from := fmt.Sprintf("%srepositories/app/_uploads/upload-%d/data", root, i)
		const patchSize = 6 << 20 // A client pushes this many bytes in each PATCH request.
		for at := 0; at < size; at += patchSize {
			r.append(from, body[at:min(at+patchSize, size)])
		}
		r.commit(from)
		sum := sha256.Sum256(body)
		digest := hex.EncodeToString(sum[:])
		to := fmt.Sprintf("%sblobs/sha256/%s/%s/data", root, digest[:2], digest)
		const copyPartSize = 8 << 20
		r.move(from, to, copyPartSize)
		blobs[to] = body
		r.put(fmt.Sprintf("%srepositories/app/_layers/sha256/%s/link", root, digest), []byte("sha256:"+digest))
	}

	// Pull each blob, whole and from its middle.
	for name, want := range blobs {
		if got := r.get(name, ""); !bytes.Equal(got, want) {
			t.Errorf("blob of %d bytes came back with %d, or others", len(want), len(got))
		}
		if got := r.get(name, fmt.Sprintf("bytes=%d-", len(want)/2)); !bytes.Equal(got, want[len(want)/2:]) {
			t.Errorf("the second half of a blob of %d bytes: %d bytes, or others", len(want), len(got))
		}
	}

	// The listings must show each layer, and no remains of the uploads.
	if dirs, files := r.list(root + "repositories/app/_layers/sha256/"); len(dirs) != len(blobs) || len(files) != 0 {
		t.Errorf("the layers are %q and %q, want %d directories", dirs, files, len(blobs))
	}
	if dirs, files := r.list(root + "repositories/app/_uploads/"); len(dirs)+len(files) != 0 {
		t.Errorf("uploads are left: %q %q", dirs, files)
	}
	uploads, err := r.c.c.ListMultipartUploads(t.Context(), &awss3.ListMultipartUploadsInput{Bucket: &r.bucket})
	if err != nil || len(uploads.Uploads) != 0 {
		t.Errorf("running uploads are left: %+v, %v", uploads.Uploads, err)
	}
	r.removeAll(root)
	if n := r.c.count(t, r.bucket, ""); n != 0 {
		t.Errorf("%d objects after everything was deleted", n)
	}
}

// registryStore uses a bucket as the S3 driver of a container registry does.
type registryStore struct {
	t      *testing.T
	c      sdk
	bucket string
}

// running finds the unfinished multipart upload of the key name. It returns the upload's id, its
// parts, and the size of its last part. The id is empty if there is no such upload.
func (r registryStore) running(name string) (id string, parts []types.CompletedPart, lastSize int64) {
	r.t.Helper()
	out, err := r.c.c.ListMultipartUploads(r.t.Context(), &awss3.ListMultipartUploadsInput{Bucket: &r.bucket,
		Prefix: &name})
	must.Succeed(r.t, err)
	for _, u := range out.Uploads {
		if *u.Key != name {
			continue
		}
		for p := awss3.NewListPartsPaginator(r.c.c, &awss3.ListPartsInput{Bucket: &r.bucket, Key: &name,
			UploadId: u.UploadId}); p.HasMorePages(); {
			page, err := p.NextPage(r.t.Context())
			must.Succeed(r.t, err)
			for _, part := range page.Parts {
				parts = append(parts, types.CompletedPart{PartNumber: part.PartNumber, ETag: part.ETag,
					ChecksumCRC32: part.ChecksumCRC32})
				lastSize = *part.Size
			}
		}
		return *u.UploadId, parts, lastSize
	}
	return "", nil, 0
}

// append adds a part to the multipart upload of a key. It begins the upload if there is none.
func (r registryStore) append(name string, b []byte) {
	r.t.Helper()
	id, parts, _ := r.running(name)
	if id == "" {
		out, err := r.c.c.CreateMultipartUpload(r.t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &r.bucket,
			Key: &name, ContentType: ptr("application/octet-stream")})
		must.Succeed(r.t, err)
		id = *out.UploadId
	}
	number := int32(len(parts) + 1)
	_, err := r.c.c.UploadPart(r.t.Context(), &awss3.UploadPartInput{Bucket: &r.bucket, Key: &name, UploadId: &id,
		PartNumber: &number, Body: bytes.NewReader(b)})
	must.Succeed(r.t, err)
}

// commit completes the multipart upload of a key.
func (r registryStore) commit(name string) {
	r.t.Helper()
	id, parts, _ := r.running(name)
	_, err := r.c.c.CompleteMultipartUpload(r.t.Context(), &awss3.CompleteMultipartUploadInput{Bucket: &r.bucket,
		Key: &name, UploadId: &id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	must.Succeed(r.t, err)
}

// move copies an object and deletes the source, because S3 cannot rename. An object larger than
// threshold is copied in parts of that size.
func (r registryStore) move(from, to string, threshold int64) {
	r.t.Helper()
	head, err := r.c.c.HeadObject(r.t.Context(), &awss3.HeadObjectInput{Bucket: &r.bucket, Key: &from})
	must.Succeed(r.t, err)
	source := r.bucket + "/" + url.PathEscape(from)
	if size := *head.ContentLength; size <= threshold {
		_, err := r.c.c.CopyObject(r.t.Context(), &awss3.CopyObjectInput{Bucket: &r.bucket, Key: &to,
			CopySource: &source})
		must.Succeed(r.t, err)
	} else {
		up, err := r.c.c.CreateMultipartUpload(r.t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &r.bucket,
			Key: &to})
		must.Succeed(r.t, err)
		parts := make([]types.CompletedPart, (size+threshold-1)/threshold)
		parallel(r.t, len(parts), func(i int) error {
			number := int32(i + 1)
			first := int64(i) * threshold
			out, err := r.c.c.UploadPartCopy(r.t.Context(), &awss3.UploadPartCopyInput{Bucket: &r.bucket, Key: &to,
				UploadId: up.UploadId, PartNumber: &number, CopySource: &source,
				CopySourceRange: ptr(fmt.Sprintf("bytes=%d-%d", first, min(first+threshold, size)-1))})
			if err == nil {
				parts[i] = types.CompletedPart{PartNumber: &number, ETag: out.CopyPartResult.ETag,
					ChecksumCRC32: out.CopyPartResult.ChecksumCRC32}
			}
			return err
		})
		_, err = r.c.c.CompleteMultipartUpload(r.t.Context(), &awss3.CompleteMultipartUploadInput{Bucket: &r.bucket,
			Key: &to, UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
		must.Succeed(r.t, err)
	}
	r.c.remove(r.t, r.bucket, from)
}

func (r registryStore) put(name string, b []byte) {
	r.t.Helper()
	_, err := r.c.c.PutObject(r.t.Context(), &awss3.PutObjectInput{Bucket: &r.bucket, Key: &name,
		Body: bytes.NewReader(b)})
	must.Succeed(r.t, err)
}

// get returns the content of an object. byteRange is a Range header, or empty for the whole object.
func (r registryStore) get(name, byteRange string) []byte {
	r.t.Helper()
	in := &awss3.GetObjectInput{Bucket: &r.bucket, Key: &name}
	if byteRange != "" {
		in.Range = &byteRange
	}
	out, err := r.c.c.GetObject(r.t.Context(), in)
	must.Succeed(r.t, err)
	defer out.Body.Close()
	b, err := io.ReadAll(out.Body)
	must.Succeed(r.t, err)
	return b
}

// list returns the common prefixes and the keys directly below the prefix dir. It asks for pages of
// three entries, so that even a short listing needs several.
func (r registryStore) list(dir string) (dirs, files []string) {
	r.t.Helper()
	for p := awss3.NewListObjectsV2Paginator(r.c.c, &awss3.ListObjectsV2Input{Bucket: &r.bucket, Prefix: &dir,
		Delimiter: ptr("/"), MaxKeys: ptr(int32(3))}); p.HasMorePages(); {
		page, err := p.NextPage(r.t.Context())
		must.Succeed(r.t, err)
		for _, c := range page.CommonPrefixes {
			dirs = append(dirs, *c.Prefix)
		}
		for _, o := range page.Contents {
			files = append(files, *o.Key)
		}
	}
	return dirs, files
}

// removeAll deletes all objects with the prefix dir. It lists and deletes three at a time.
func (r registryStore) removeAll(dir string) {
	r.t.Helper()
	for {
		page, err := r.c.c.ListObjectsV2(r.t.Context(), &awss3.ListObjectsV2Input{Bucket: &r.bucket, Prefix: &dir,
			MaxKeys: ptr(int32(3))})
		must.Succeed(r.t, err)
		if len(page.Contents) == 0 {
			return
		}
		var ids []types.ObjectIdentifier
		for _, o := range page.Contents {
			ids = append(ids, types.ObjectIdentifier{Key: o.Key})
		}
		out, err := r.c.c.DeleteObjects(r.t.Context(), &awss3.DeleteObjectsInput{Bucket: &r.bucket,
			Delete: &types.Delete{Objects: ids, Quiet: ptr(true)}})
		must.Succeed(r.t, err)
		if len(out.Errors) > 0 {
			r.t.Fatalf("DeleteObjects: %+v", out.Errors)
		}
	}
}
