package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// copier copies versions from one store to another.
type copier struct {
	from, to *Store
	parts    chan struct{} // has a place for each part that may be copied at the same time
	copied   func(bytes int64)
	note     func(Finding)
	acls     bool   // copy them, too
	anyETag  bool   // see Migration.AnyETag
	noKMS    bool   // see Migration.NoKMS
	uploads  *state // remembers the running uploads at the target

	missingKeys sync.Map // names of keys for SSE-KMS that the target does not have
	doubts      sync.Map // an *atomic.Int64 for each bucket and kind of finding: see noteFew
}

// object is a version that is being copied.
type object struct {
	bucket, key string
	version
	order    time.Time // see s3.ImportOrderHeader
	single   bool      // the key has no other version
	standard bool      // the target does not have its storage class
	noMD5    bool      // its ETag looks like an MD5, but is none
	hasSum   bool      // the source has a checksum of its bytes, which the target verifies
	noSum    bool      // a drive has verified its bytes, but its checksum does not fit them
	tooLarge bool      // the target, or a proxy in front of it, has refused the size of a request
	packed   bool      // the source unpacks it, unless the request accepts its Content-Encoding
	shown    string    // the ETag in the reply of the last try; see keptETag
	refused  []byte    // not nil after a BadDigest; after the next one, the MD5 of the bytes
	kmsKey   string    // the key for SSE-KMS that the last try has asked for; "" = none
}

func (o *object) String() string { return escape.Sprintf("%s/%s version %s", o.bucket, o.key, o.ID) }

// query returns the query for the version at its source.
func (o *object) query(more ...string) url.Values {
	q := url.Values{}
	if !o.Current && (o.ID != nullID || !o.single) { // not all stores know "null"
		q.Set("versionId", o.ID)
	}
	for i := 0; i < len(more); i += 2 {
		q.Set(more[i], more[i+1])
	}
	return q
}

// identity returns the headers that give a version the id, time and ETag of its original.
func (o *object) identity() http.Header {
	h := http.Header{
		s3.ImportHeader:        {o.Modified.UTC().Format(time.RFC3339Nano)},
		s3.ImportVersionHeader: {o.ID},
		s3.ImportOrderHeader:   {o.order.UTC().Format(time.RFC3339Nano)},
	}
	if etag := o.keptETag(); etag != "" {
		h.Set(s3.ImportETagHeader, etag)
	}
	return h
}

// keptETag returns the ETag for the copy. If the source lists another one than it sends with the
// object, clients of the copy go on to get the one that is sent.
func (o *object) keptETag() string { return cmp.Or(o.shown, o.ETag) }

// strongETag returns the ETag of a reply, or "". A weak ETag comes from a proxy.
func strongETag(h http.Header) string {
	if strings.HasPrefix(h.Get("ETag"), "W/") {
		return ""
	}
	return s3.TrimETag(h.Get("ETag"))
}

// copy copies a version, with several tries. It returns errGone when the version does not exist any
// more.
func (c *copier) copy(ctx context.Context, o *object) error {
	err := c.copyAsIs(ctx, o)
	if codeOf(err) == s3.ErrInvalidBucketState.Code && o.ID != nullID {
		if status, _ := c.to.versioningOf(ctx, o.bucket); status == "" { // an error comes again below
			c.noteFew(Finding{Bucket: o.bucket, What: "versioning",
				Reason: "the source lists version ids, so the copy of the bucket gets versioning"}, 1)
			if err := c.to.put(ctx, o.bucket, "versioning",
				[]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")); err != nil {
				return err
			}
		}
		err = c.copyAsIs(ctx, o)
	}
	for err != nil && c.adjust(o, err) {
		err = c.copyAsIs(ctx, o)
	}
	if codeOf(err) == s3.ErrBadDigest.Code && !c.mayBeNoMD5(o) {
		return fault.Wrap(fault.Corrupt, err, damagedReason)
	}
	if err == nil && o.noMD5 && s3.IsMD5(o.keptETag()) {
		c.noteFew(o.finding("ETag", noMD5Reason), fewFindings)
	}
	return err
}

// adjust changes how a version is copied, so that an error does not come again. It returns false if
// it knows no other way.
func (c *copier) adjust(o *object, err error) bool {
	switch code := codeOf(err); {
	case code == s3.ErrInvalidStorageClass.Code && !o.standard:
		c.note(o.finding("storage class", "the target does not have "+o.Class+", so the copy is STANDARD"))
		o.standard = true
	case o.kmsKey != "" && (code == s3.ErrKMSNotFound.Code || code == s3.ErrNotImplemented.Code ||
		code == s3.ErrInvalidArgument.Code && o.stored != nil): // it may refuse the name
		if _, known := c.missingKeys.LoadOrStore(o.kmsKey, true); !known {
			reason := "the target does not have the key " + o.kmsKey + " for SSE-KMS, so the copies get SSE-S3"
			if !c.noKMS {
				reason += ". Buckets that use this key refuse uploads until it is there"
			}
			c.note(Finding{What: "encryption", Reason: reason})
		}
	case code == s3.ErrBadDigest.Code && !o.noMD5 && c.mayBeNoMD5(o):
		o.noMD5 = true
	case code == s3.ErrBadDigest.Code && o.stored != nil && !o.noSum:
		c.noteFew(o.finding("checksum", "it does not fit the bytes, so the copy gets a new one"), fewFindings)
		o.noSum = true
		o.noMD5 = false
		o.refused = nil
	case (code == s3.ErrEntityTooLarge.Code || s3client.HasStatus(err, http.StatusRequestEntityTooLarge)) &&
		!o.tooLarge:
		o.tooLarge = true
	case errors.Is(err, errOtherSize) && !o.packed:
		o.packed = true
	default:
		return false
	}
	return true
}

const noMD5Reason = "it is not the MD5 of the bytes that the source sends. The copy has these bytes and this ETag"

const damagedReason = "the bytes do not have the MD5 that their ETag says, so they may be damaged at the source " +
	"(--any-etag copies them as they are)"

// mayBeNoMD5 reports whether an object may be intact although its bytes do not have the MD5 of its
// ETag. With --no-compat, MinIO makes ETags from random UUIDs.
func (c *copier) mayBeNoMD5(o *object) bool {
	b, err := hex.DecodeString(o.keptETag())
	if err != nil || len(b) != md5.Size {
		return true
	}
	isUUID := b[6]>>4 == 4 && b[8]>>6 == 2 // version and variant: RFC 9562, 5.4
	return c.anyETag || o.hasSum || o.stored != nil || isUUID
}

// errGone says that a version was deleted or replaced at the source after it was listed.
var errGone = fault.New(fault.NotFound, "the version was deleted at the source")

// maxBuffered is the size up to which an object with the ETag of one part is held in memory.
const maxBuffered = 1 << 20

// copyAsIs copies a version in the way that o says.
func (c *copier) copyAsIs(ctx context.Context, o *object) error {
	if o.stored != nil && o.stored.Err != nil {
		return o.stored.Err
	}
	if o.Marker {
		_, _, err := c.to.send(ctx, request{method: http.MethodDelete, bucket: o.bucket, key: o.key,
			header: o.identity()}, nil, nil)
		return err
	}
	return retry(ctx, func() error {
		o.kmsKey = ""
		from, err := c.from.open(ctx, o)
		if err != nil {
			return err
		}
		defer from.close()
		o.shown = strongETag(from.header)
		plan, err := c.from.layoutOf(ctx, o)
		if err != nil {
			return err
		}
		h, err := c.metadata(ctx, o, from.header)
		if err != nil {
			return err
		}
		sum := checksumOf(from.header)
		n := partsOf(from.etag())
		if o.noSum {
			sum = checksum{}
		}
		switch {
		case len(plan.pieces) > 1:
		case n == 0:
			return c.copyWhole(ctx, from, h, plan, sum)
		case n == 1 && o.Size <= maxBuffered && sum.kind != s3.ChecksumComposite && !o.noMD5:
			return c.copySmall(ctx, from, h, plan, sum)
		case n == 1 && sum.isOfOnePut() && !o.noMD5:
			return c.copyWhole(ctx, from, h, plan, sum)
		}
		return c.copyParts(ctx, from, h, plan, sum)
	})
}

// copySmall copies a small object whose ETag ends with -1. Only its bytes tell whether it has one
// part, or was written at once and has a random ETag, as with MinIO's --no-compat.
func (c *copier) copySmall(ctx context.Context, from *original, h http.Header, plan layout, sum checksum) error {
	b, err := io.ReadAll(from.body)
	if err != nil {
		return err
	}
	from.body.Reader = bytes.NewReader(b)
	from.body.at = 0
	digest := md5.Sum(b)
	if etagOfParts(digest[:]) == from.etag() {
		return c.copyParts(ctx, from, h, plan, sum)
	}
	if sum.text == "" {
		if err := c.confirm(ctx, from, plan, digest[:]); err != nil {
			return err
		}
	}
	h.Set("Content-MD5", base64.StdEncoding.EncodeToString(digest[:]))
	return c.copyWhole(ctx, from, h, plan, sum)
}

// copyWhole copies an object with one request. The target verifies its MD5 and its checksum.
func (c *copier) copyWhole(ctx context.Context, from *original, h http.Header, plan layout, sum checksum) error {
	o, random := from.object, c.hasRandomETags(from.bucket)
	digest := from.md5()
	if o.noMD5 { // damage on the way would not give the same bytes twice
		digest = o.refused
	}
	locked := h.Get("X-Amz-Object-Lock-Mode")+h.Get("X-Amz-Object-Lock-Legal-Hold") != ""
	if digest != nil && (!random || sum.text == "") && (locked || !c.isVerified(o)) {
		h.Set("Content-MD5", base64.StdEncoding.EncodeToString(digest))
	}
	if sum.text != "" && sum.kind != s3.ChecksumComposite {
		h.Set(sum.algorithm.Header(), sum.text)
		o.hasSum = true
	} else if locked && h.Get("Content-MD5") == "" { // a locked object needs a digest, unless it has parts
		return c.copyParts(ctx, from, h, plan, sum)
	}
	if o.Size == 0 { // nobody else would read it
		if _, err := io.ReadAll(from.body); err != nil {
			return err
		}
	}
	body := c.counted(from.body)
	sent := &sharedMD5{hash: md5.New()}
	if random || o.refused != nil { // usual objects do not pay for it
		body = io.TeeReader(body, sent)
	}
	done, err := c.to.do(ctx, request{method: http.MethodPut, bucket: o.bucket, key: o.key, header: h,
		body: body, size: o.Size})
	if codeOf(err) == s3.ErrBadDigest.Code {
		o.refused = sent.sum()
		if random && !o.noMD5 && c.mayBeNoMD5(o) {
			return triedError{err} // the next try does not take the ETag for an MD5
		}
	}
	if err != nil {
		return err
	}
	if o.stored != nil && o.stored.OldETag != "" && o.stored.OldETag != strongETag(done.Header) && !from.isEncrypted() {
		c.note(o.finding("changed file", "it was written after MinIO gave it the ETag "+o.stored.OldETag+
			", so the copy has a new one"))
	}
	return done.Body.Close()
}

// sharedMD5 is an MD5 of a request's body, which the transport may still read after the reply.
type sharedMD5 struct {
	mu   sync.Mutex
	hash hash.Hash
}

func (s *sharedMD5) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hash.Write(b)
}

func (s *sharedMD5) sum() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hash.Sum(nil)
}

func (o *object) finding(what, reason string) Finding {
	return Finding{Bucket: o.bucket, Key: o.key, Version: o.ID, What: what, Reason: reason}
}

// fewFindings is how many objects of a bucket get a finding that may be true for millions.
const fewFindings = 5

// noteFew reports only the first findings of one kind in a bucket.
func (c *copier) noteFew(f Finding, limit int64) {
	n := c.doubted(f.Bucket, f.What).Add(1)
	if n == limit && limit > 1 {
		f.Reason += ". Further objects of this bucket with the same finding are not listed"
	}
	if n <= limit {
		c.note(f)
	}
}

// hasRandomETags reports whether so many ETags in a bucket were no MD5s that the next one is no
// sign of damage.
func (c *copier) hasRandomETags(bucket string) bool {
	return c.doubted(bucket, "ETag").Load() >= fewFindings
}

func (c *copier) doubted(bucket, what string) *atomic.Int64 {
	n, _ := c.doubts.LoadOrStore([2]string{bucket, what}, new(atomic.Int64))
	return n.(*atomic.Int64)
}

// counted returns a reader that tells copied how many bytes pass.
func (c *copier) counted(r io.Reader) io.Reader { return countingReader{r, c.copied} }

type countingReader struct {
	io.Reader
	add func(int64)
}

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.add(int64(n))
	return n, err
}
