package migrate

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// uploadedPart is an element of CompleteMultipartUpload.
type uploadedPart struct {
	PartNumber int
	ETag       string
}

// upload copies an object as a multipart upload, and aborts the upload after an error. begin and
// complete are the headers of CreateMultipartUpload and CompleteMultipartUpload. copyAll uploads
// the parts.
func (c *copier) upload(ctx context.Context, o *object, begin, complete http.Header,
	copyAll func(id string) ([]uploadedPart, error)) error {
	post := request{method: http.MethodPost, bucket: o.bucket, key: o.key, query: url.Values{"uploads": {""}},
		header: begin}
	var made struct {
		ID string `xml:"UploadId"`
	}

	// Record the upload before it exists, so that the next run can abort it if this one is killed.
	u := upload{o.bucket, o.key}
	c.uploads.beginUpload(u)
	defer c.uploads.endUpload(u)
	if _, _, err := c.to.send(ctx, post, nil, &made); err != nil {
		return err
	}
	parts, err := copyAll(made.ID)
	if err == nil {
		body, _ := xml.Marshal(struct { // numbers and strings always marshal
			XMLName xml.Name `xml:"CompleteMultipartUpload"`
			Part    []uploadedPart
		}{Part: parts})
		post.query = url.Values{"uploadId": {made.ID}}
		post.header = complete
		_, _, err = c.to.send(ctx, post, body, nil)
		if err == nil {
			return nil
		}
	}
	c.to.abort(ctx, u, made.ID)
	return err
}

// putPart uploads a piece as one part of the upload with the given id, and checks that the target
// has got its bytes. It also returns the MD5s of the source's parts in the piece, or nil if the
// bytes need no check.
func (c *copier) putPart(ctx context.Context, o *object, id string, p piece, body io.Reader) (
	uploadedPart, []byte, error) {
	q := url.Values{"uploadId": {id}, "partNumber": {strconv.Itoa(p.number)}}

	// Bytes that a drive has verified, and that stay in this process, are not hashed.
	if c.isVerified(o) {
		reply, err := c.to.do(ctx, request{method: http.MethodPut, bucket: o.bucket, key: o.key, query: q,
			header: o.identity(), body: c.counted(body), size: p.size})
		if err != nil {
			return uploadedPart{}, nil, err
		}
		return uploadedPart{p.number, s3.TrimETag(reply.Header.Get("ETag"))}, nil, reply.Body.Close()
	}

	// Hash each of the source's parts in this piece. If the piece joins several parts, hash it as a
	// whole too, because the target's ETag is the MD5 of the whole piece.
	sums := newPartSums(p.inner)
	whole := md5.New()
	body = io.TeeReader(c.counted(body), sums)
	if len(p.inner) > 1 {
		body = io.TeeReader(body, whole)
	}
	// The transport may go on reading the request's body after the reply. Give it a pipe, so that
	// it cannot read from the source once putPart has returned.
	r, w := io.Pipe()
	read := make(chan error, 1)
	go func() {
		_, err := io.Copy(w, body)
		w.CloseWithError(err)
		read <- err
	}()
	reply, err := c.to.do(ctx, request{method: http.MethodPut, bucket: o.bucket, key: o.key, query: q,
		body: io.NopCloser(r), size: p.size})
	_ = r.Close() // never fails
	if err == nil {
		_ = reply.Body.Close() // the reply has no body
	}
	// A read error wins, unless it only says that the failed request has closed the pipe.
	readErr := <-read
	causedByRequest := err != nil && readErr == io.ErrClosedPipe
	if readErr != nil && !causedByRequest {
		err = readErr
	}
	if err != nil {
		return uploadedPart{}, nil, err
	}

	// Compare the ETag from the target with the MD5 of what was sent.
	etag := s3.TrimETag(reply.Header.Get("ETag"))
	sent := sums.all()
	if len(p.inner) > 1 {
		sent = whole.Sum(nil)
	}
	if s3.IsMD5(etag) && etag != hex.EncodeToString(sent) {
		return uploadedPart{}, nil, fault.New(fault.Corrupt, "%s has got other bytes for part %d of %s", c.to,
			p.number, o)
	}
	return uploadedPart{p.number, etag}, sums.all(), nil
}

// abort aborts a multipart upload, even if ctx is cancelled. It ignores errors, which only leave
// the unfinished upload at the target.
func (s *Store) abort(ctx context.Context, u upload, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	reply, err := s.do(ctx, request{method: http.MethodDelete, bucket: u.Bucket, key: u.Key,
		query: url.Values{"uploadId": {id}}})
	if err == nil {
		_ = reply.Body.Close()
	}
}

// abortOwn aborts those multipart uploads of a key that the signing user has begun.
func (s *Store) abortOwn(ctx context.Context, u upload) error {
	// The reply to ListBuckets has the id of the signing user.
	var user struct {
		ID string `xml:"Owner>ID"`
	}
	if _, _, err := s.send(ctx, request{method: http.MethodGet}, nil, &user); err != nil {
		return err
	}

	// List the uploads with the key as prefix. Those of the key itself come first.
	q := url.Values{"uploads": {""}, "prefix": {u.Key}}
	for {
		var doc struct {
			IsTruncated bool
			Uploads     []struct {
				Key       string
				ID        string `xml:"UploadId"`
				Initiator string `xml:"Initiator>ID"`
			} `xml:"Upload"`
		}
		_, _, err := s.send(ctx, request{method: http.MethodGet, bucket: u.Bucket, query: q}, nil, &doc)
		if err != nil {
			return err
		}
		// The variable "last" is the id of the last upload of this page, after which the next page
		// begins. The search ends at the first upload of another key.
		last := ""
		for _, found := range doc.Uploads {
			if s3client.Undisguised(found.Key) != u.Key {
				return nil
			}
			last = found.ID
			if found.Initiator == user.ID {
				s.abort(ctx, u, found.ID)
			}
		}
		if !doc.IsTruncated {
			return nil
		}
		if last == "" || last == q.Get("upload-id-marker") {
			return fault.New(fault.Corrupt, "%s lists the uploads of %q without getting further", s, u.Key)
		}
		q.Set("key-marker", u.Key)
		q.Set("upload-id-marker", last)
	}
}
