package migrate

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// original is a version that is open at the source. All its bytes come from the version that the
// first reply has described: each later reply is compared with that one, because stores ignore
// If-Match.
type original struct {
	*object
	store  *Store
	header http.Header // the headers of the first reply
	body   *content    // the rest of the object, from some offset on; nil = closed
}

// errOtherSize says that a reply does not have the size that the listing shows.
var errOtherSize = triedError{fault.New(fault.Corrupt, "the source sends another number of bytes than it lists")}

// errShortened says that the source has sent another object for a key with "." or ".." between
// slashes. Proxies often remove such segments from a path.
var errShortened = triedError{fault.New(fault.Corrupt, "the source sends another object than it lists: if a proxy "+
	`shortens paths with "." or "..", use the address of the store itself`)}

// open requests all bytes of a version. It returns errGone if the version was deleted or replaced.
func (s *Store) open(ctx context.Context, o *object) (*original, error) {
	from := &original{object: o, store: s}
	h := o.accept()
	h.Set("X-Amz-Checksum-Mode", "ENABLED")
	reply, body, err := from.get(ctx, h) //nolint:bodyclose // body closes it
	if err != nil {
		return nil, err
	}
	from.header = reply.Header
	from.body = body
	// The body must have exactly the listed size.
	body.end = o.Size
	body.last = true
	err = from.checkListed(ctx, reply)
	if err != nil {
		from.close()
		return nil, err
	}
	return from, nil
}

// accept returns the request headers that make the source send the bytes as they are stored. Google
// and R2 decompress an object with a Content-Encoding unless the request accepts that encoding. The
// header is not sent by default, because proxies would then compress other objects.
func (o *object) accept() http.Header {
	if o.packed {
		return http.Header{"Accept-Encoding": {"gzip, br, zstd"}}
	}
	return http.Header{}
}

// checkListed returns an error unless the first reply has the version that was listed.
func (f *original) checkListed(ctx context.Context, reply *http.Response) error {
	// If the request named no version (f.Current), another version id in the reply means that the
	// object has been replaced. If it did name one, another id is an error of the source, and is
	// not retried.
	id := reply.Header.Get("X-Amz-Version-Id")
	if f.ID != nullID && id != "" && id != f.ID {
		if f.Current {
			return errGone
		}
		return triedError{fault.New(fault.Corrupt, "the source sends version %s instead", id)}
	}
	// Compare the size and the ETag with the listing. The ETag does not matter if the reply names
	// the listed version by its id.
	otherSize := reply.ContentLength >= 0 && reply.ContentLength != f.Size
	namesVersion := id == f.ID && id != nullID
	otherETag := f.ETag != "" && f.etag() != strings.ToLower(f.ETag) && !namesVersion
	if otherSize || otherETag {
		// Either the object was replaced, or the store's listings and replies disagree, as
		// SeaweedFS's do for some uploads. List the key again to find out.
		now, err := f.store.lookup(ctx, f.bucket, f.key, !f.Current)
		if err != nil {
			return err
		}
		if now == nil {
			return errGone
		}
		if f.Current {
			// A listing of objects has no version ids, so leave the id out of the comparison.
			now.versions[0].ID = f.ID
		}
		// The store has surely sent the listed version if that is still the newest one, or if the
		// reply names it and it still exists.
		isNewest := f.same(now.versions[0])
		isNamed := id == f.ID && slices.ContainsFunc(now.versions, f.same)
		if !isNewest && !isNamed {
			return errGone
		}

		// The listed version still exists. So if the reply has a different ETag, a proxy may have
		// changed the path of the request.
		path := "/" + f.key + "/"
		hasDotSegment := strings.Contains(path, "/./") || strings.Contains(path, "/../")
		if otherETag && hasDotSegment {
			return errShortened
		}
	}
	isPartial := reply.StatusCode != http.StatusOK && !f.isAll(reply.Header)
	if otherSize || isPartial {
		return errOtherSize
	}
	return nil
}

// isAll reports whether a reply has no range, or a range that starts at byte 0 of an object with
// the listed size.
func (f *original) isAll(h http.Header) bool {
	from, total, ok := contentRange(h)
	return !ok || (from == 0 && total == f.Size)
}

// etag returns the ETag of the first reply, in lower case.
func (f *original) etag() string {
	return strings.ToLower(cmp.Or(s3.TrimETag(f.header.Get("ETag")), f.ETag))
}

// md5 returns the MD5 of the object if its ETag can be taken for one, and otherwise nil.
func (f *original) md5() []byte {
	b, err := hex.DecodeString(f.etag())
	if err != nil || len(b) != md5.Size || f.noMD5 || f.isEncrypted() {
		return nil
	}
	return b
}

// isEncrypted reports whether the object is encrypted in a way that makes its ETag random.
func (f *original) isEncrypted() bool {
	return strings.HasPrefix(f.header.Get("X-Amz-Server-Side-Encryption"), "aws:") ||
		f.header.Get("X-Amz-Server-Side-Encryption-Customer-Algorithm") != ""
}

// hasRanges reports whether the source answers a request for a range with that range. After an
// error the answer is no, which only makes the copy slower.
func (f *original) hasRanges(ctx context.Context) bool {
	// On a drive, a read can begin only at the start of a part, so ranges need several parts.
	if f.store.drive != nil {
		return len(f.stored.Parts) > 1
	}

	// Ask for only the second byte of the object. A store that ignores ranges sends the object from
	// its first byte.
	reply, body, err := f.get(ctx, f.rangeHeader(1, 1)) //nolint:bodyclose // body closes it
	if err != nil {
		return false
	}
	defer body.close()
	from, _, ok := contentRange(reply.Header)
	if !ok || from != 1 {
		return false
	}
	_, _ = io.CopyN(io.Discard, reply.Body, 2) // drain the body, so that the connection can be reused
	return true
}

// rangeHeader returns the request headers for size bytes from offset on, of the same version as in
// the first reply.
func (f *original) rangeHeader(offset, size int64) http.Header {
	h := f.accept()
	h.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+size-1))
	if strongETag(f.header) != "" { // a weak ETag never satisfies If-Match
		h.Set("If-Match", f.header.Get("ETag"))
	}
	return h
}

// read requests size bytes of the version, from offset on. If ranges is false, it requests the
// whole object and discards the bytes before offset.
func (f *original) read(ctx context.Context, offset, size int64, ranges bool) (*content, error) {
	if size == 0 {
		return &content{Reader: http.NoBody, close: func() {}}, nil
	}
	h := f.accept()
	if ranges {
		h = f.rangeHeader(offset, size)
	}
	reply, body, err := f.get(ctx, h) //nolint:bodyclose // body closes it
	if err != nil {
		return nil, err
	}

	// Check that the reply has the same version and includes the range, and skip forward to offset.
	// The reply begins at the offset "from" of an object of "total" bytes. The body learns the
	// range, so that it notices a reply that is too short or too long.
	from, total, ranged := contentRange(reply.Header)
	if !ranged {
		total = reply.ContentLength
	}
	body.at = from
	body.end = offset + size
	body.last = offset+size == f.Size
	switch {
	case !sameVersion(f.header, reply.Header):
		err = errGone
	case total >= 0 && total != f.Size:
		err = errOtherSize
	case from > offset, !ranged && reply.StatusCode != http.StatusOK:
		err = fault.New(fault.Corrupt, "%s answers %s of %s with another range", f.store, h.Get("Range"), f.object)
	default:
		_, err = io.CopyN(io.Discard, body, offset-from)
	}
	if err != nil {
		body.close()
		return nil, err
	}
	return body, nil
}

// sameVersion reports whether two replies agree in ETag, time and version id, as far as both have
// them. The ETag alone is not enough, because old releases of MinIO give many objects the same one.
func sameVersion(a, b http.Header) bool {
	for _, name := range []string{"ETag", "Last-Modified", "X-Amz-Version-Id"} {
		x := s3.TrimETag(a.Get(name))
		y := s3.TrimETag(b.Get(name))
		if x != "" && y != "" && x != y {
			return false
		}
	}
	return true
}

// contentRange parses the Content-Range header of a reply. The result "from" is the first byte of
// the range, and total is the size of the object, or -1 if that is unknown. ok is false if the
// reply has no range.
func contentRange(h http.Header) (from, total int64, ok bool) {
	var last int64
	total = -1
	if n, _ := fmt.Sscanf(h.Get("Content-Range"), "bytes %d-%d/%d", &from, &last, &total); n < 2 {
		return 0, -1, false
	}
	return from, total, true
}

// get sends a GET for the version, with the headers h. The caller must set the field end of the
// returned content, and close the content.
func (f *original) get(ctx context.Context, h http.Header) (*http.Response, *content, error) {
	if f.store.drive != nil {
		return f.getStored(h)
	}
	ctx, stop := context.WithCancelCause(ctx)
	reply, err := f.store.do(ctx, request{method: http.MethodGet, bucket: f.bucket, key: f.key, query: f.query(),
		header: h})
	if err != nil {
		stop(nil)
		switch codeOf(err) {
		case "NoSuchKey", "NoSuchVersion", "MethodNotAllowed", "PreconditionFailed", "412":
			err = errGone
		}
		return nil, nil, err
	}

	// The timer starts stopped. idleTimeoutReader runs it only during a read.
	silence := time.AfterFunc(idleTimeout, func() {
		stop(fault.New(fault.Unavailable, "%s has sent nothing for %s", f.store, idleTimeout))
	})
	silence.Stop()
	return reply, &content{Reader: idleTimeoutReader{reply.Body, silence}, close: func() {
		_ = reply.Body.Close()
		stop(nil)
	}}, nil
}

func (f *original) close() {
	if f.body != nil {
		f.body.close()
		f.body = nil
	}
}

// idleTimeoutReader runs a timer during each read. The timer cancels the request, so that a silent
// connection cannot block a copy for ever.
type idleTimeoutReader struct {
	io.Reader
	silence *time.Timer
}

func (w idleTimeoutReader) Read(p []byte) (int, error) {
	w.silence.Reset(idleTimeout)
	defer w.silence.Stop()
	return w.Reader.Read(p)
}

// content reads a range of an object from a reply. A read returns errOtherSize if the reply is too
// short or too long, even if the reply has no Content-Length.
type content struct {
	io.Reader
	at, end int64 // the offset of the next byte, and the offset behind the range
	last    bool  // the range reaches to the end of the object
	close   func()
}

// Read returns the bytes up to the offset c.end, and then io.EOF. It returns errOtherSize if the
// reply ends too early, or goes on behind the end of the object.
func (c *content) Read(p []byte) (n int, err error) {
	if c.at < c.end {
		n, err = c.Reader.Read(p[:min(int64(len(p)), c.end-c.at)])
	}
	c.at += int64(n)
	if c.at < c.end {
		if err == io.EOF {
			err = errOtherSize
		}
		return n, err
	}
	// If the reply is too long, withhold the last bytes. Otherwise the target would get a complete
	// object, and store it.
	if c.last {
		if more, _ := io.CopyN(io.Discard, c.Reader, 1); more > 0 {
			return 0, errOtherSize
		}
	}
	return n, io.EOF
}
