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
	parts    chan struct{}     // a semaphore that limits how many parts are copied at the same time
	copied   func(bytes int64) // counts bytes as they are sent to the target
	note     func(Finding)     // reports a finding
	acls     bool              // see Migration.ACLs
	anyETag  bool              // see Migration.AnyETag
	noKMS    bool              // see Migration.NoKMS
	uploads  *state            // remembers the running uploads at the target

	missingKeys sync.Map // names of keys for SSE-KMS that the target does not have
	noteCounts  sync.Map // counts the calls of noteFew: an *atomic.Int64 for each bucket and kind of finding
}

// object is a version that is being copied.
type object struct {
	bucket, key string
	version
	order  time.Time // sorts the version among those of its key: see s3.ImportOrderHeader
	single bool      // the key has no other version

	// The other fields record what earlier tries have found out. See copier.adjust.

	standard bool // the target lacks the version's storage class, so the copy is STANDARD
	noMD5    bool // the ETag looks like an MD5, but is not the MD5 of the bytes
	hasSum   bool // the source has a checksum of the bytes, which the target verifies
	// The field noSum says that the stored checksum does not match the bytes, although the reader
	// of a drive has verified the bytes.
	noSum    bool
	tooLarge bool   // the target, or a proxy in front of it, has refused the size of a request
	packed   bool   // the source decompresses the object unless the request accepts its Content-Encoding
	shown    string // the ETag in the reply of the last try; see keptETag
	kmsKey   string // the key for SSE-KMS that the last try has asked for; "" = none

	// refused is the MD5 of the bytes that the target has refused with BadDigest. It is nil until
	// the first BadDigest. copyWhole hashes what it sends only from then on, so refused has the MD5
	// of the source's bytes only after a second BadDigest.
	refused []byte
}

func (o *object) String() string { return escape.Sprintf("%s/%s version %s", o.bucket, o.key, o.ID) }

// query returns the query that selects the version in a request. The parameter "more" has further
// parameters, as pairs of name and value.
func (o *object) query(more ...string) url.Values {
	q := url.Values{}
	// Not all stores know the version id "null", so it is left out if the key has no other version.
	isOnlyNull := o.ID == nullID && o.single
	if !o.Current && !isOnlyNull {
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

// keptETag returns the ETag for the copy. If the source's listing and its reply to a GET have
// different ETags, the copy keeps the ETag of the reply, which is what clients have seen.
func (o *object) keptETag() string { return cmp.Or(o.shown, o.ETag) }

// strongETag returns the ETag of a reply. It returns "" if there is none, or if it is a weak ETag,
// which comes from a proxy.
func strongETag(h http.Header) string {
	if strings.HasPrefix(h.Get("ETag"), "W/") {
		return ""
	}
	return s3.TrimETag(h.Get("ETag"))
}

// copy copies a version. After a refusal it adapts the request and tries again. It returns errGone
// if the version does not exist at the source any more.
func (c *copier) copy(ctx context.Context, o *object) error {
	err := c.copyAsIs(ctx, o)

	// The target refuses a version id in a bucket without versioning. Enable it, and try again.
	if codeOf(err) == s3.ErrInvalidBucketState.Code && o.ID != nullID {
		// An error of versioningOf can be ignored: the put below would meet the same error.
		if status, _ := c.to.versioningOf(ctx, o.bucket); status == "" {
			// The limit of 1 reports this finding only once for each bucket.
			c.noteFew(Finding{Bucket: o.bucket, What: "versioning",
				Reason: "the source lists version ids, so the copy of the bucket gets versioning"}, 1)
			if err := c.to.put(ctx, o.bucket, "versioning",
				[]byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")); err != nil {
				return err
			}
		}
		err = c.copyAsIs(ctx, o)
	}
	// c.adjust changes a flag in o so that the next try avoids the error, and returns false if it
	// knows no such change.
	for err != nil && c.adjust(o, err) {
		err = c.copyAsIs(ctx, o)
	}

	// If the ETag does not match the bytes, tell the user: with an error if the copy has failed for
	// that reason, and with a finding if it has succeeded anyway.
	if codeOf(err) == s3.ErrBadDigest.Code && !c.mayBeNoMD5(o) {
		return fault.Wrap(fault.Corrupt, err, damagedReason)
	}
	if err == nil && o.noMD5 && s3.IsMD5(o.keptETag()) {
		c.noteFew(o.finding("ETag", noMD5Reason), fewFindings)
	}
	return err
}

// adjust changes the flags that say how o is copied, so that the next try avoids err. It returns
// false if it knows no way to avoid it.
func (c *copier) adjust(o *object, err error) bool {
	switch code := codeOf(err); {
	case code == s3.ErrInvalidStorageClass.Code && !o.standard:
		c.note(o.finding("storage class", "the target does not have "+o.Class+", so the copy is STANDARD"))
		o.standard = true
	case isKMSKeyRefused(o, code):
		// The next try finds the key in missingKeys, and asks for SSE-S3.
		if _, known := c.missingKeys.LoadOrStore(o.kmsKey, true); !known {
			reason := "the target does not have the key " + o.kmsKey + " for SSE-KMS, so the copies get SSE-S3"
			if !c.noKMS {
				reason += ". Buckets that use this key refuse uploads until it is there"
			}
			c.note(Finding{What: "encryption", Reason: reason})
		}
	// The bytes do not match the ETag, and the ETag may be no MD5 at all. So the next try does not
	// verify against it.
	case code == s3.ErrBadDigest.Code && !o.noMD5 && c.mayBeNoMD5(o):
		o.noMD5 = true
	// The version comes from a drive (o.stored is set), and still fails the verification.
	case code == s3.ErrBadDigest.Code && o.stored != nil && !o.noSum:
		// Ignoring the ETag has not helped, or is not allowed. So assume that the checksum on the
		// drive is wrong, and trust the ETag in the next try.
		c.noteFew(o.finding("checksum", "it does not fit the bytes, so the copy gets a new one"), fewFindings)
		o.noSum = true
		o.noMD5 = false
		o.refused = nil
	case !o.tooLarge && isTooLarge(err):
		o.tooLarge = true
	case errors.Is(err, errOtherSize) && !o.packed:
		// The source may have decompressed the object, so the next try accepts its encoding.
		o.packed = true
	default:
		return false
	}
	return true
}

// isKMSKeyRefused reports whether an error code means that the target cannot use the key for
// SSE-KMS that the last try has asked for.
func isKMSKeyRefused(o *object, code string) bool {
	if o.kmsKey == "" {
		return false
	}
	// An object on a MinIO drive can name a KMS key in a way that the target does not allow.
	hasInvalidName := code == s3.ErrInvalidArgument.Code && o.stored != nil
	return code == s3.ErrKMSNotFound.Code || code == s3.ErrNotImplemented.Code || hasInvalidName
}

// isTooLarge reports whether a store or a proxy has refused the size of a request.
func isTooLarge(err error) bool {
	return codeOf(err) == s3.ErrEntityTooLarge.Code || s3client.HasStatus(err, http.StatusRequestEntityTooLarge)
}

const noMD5Reason = "it is not the MD5 of the bytes that the source sends. The copy has these bytes and this ETag"

const damagedReason = "the bytes do not have the MD5 that their ETag says, so they may be damaged at the source " +
	"(--any-etag copies them as they are)"

// mayBeNoMD5 reports whether an object may be intact although its ETag is not the MD5 of its bytes.
// That is so if the user allows it, if a checksum or a drive verifies the bytes, or if the ETag
// looks random. With --no-compat, MinIO makes ETags from random UUIDs.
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

// maxBuffered is the size up to which an object whose ETag ends with -1 is read into memory. See
// copySmall.
const maxBuffered = 1 << 20

// copyAsIs copies a version in the way that the flags of o say. Unlike copy, it does not change the
// flags after a refusal.
func (c *copier) copyAsIs(ctx context.Context, o *object) error {
	// A version from a drive has an error if it cannot be read.
	if o.stored != nil && o.stored.Err != nil {
		return o.stored.Err
	}

	// A DELETE with the headers of an import creates a delete marker with the original's id and
	// time.
	if o.Marker {
		_, _, err := c.to.send(ctx, request{method: http.MethodDelete, bucket: o.bucket, key: o.key,
			header: o.identity()}, nil, nil)
		return err
	}
	return retry(ctx, func() error {
		// Open the version at the source, and derive the parts and headers of the copy. o.kmsKey
		// and o.shown record the KMS key that this try asks for, and the ETag in the source's
		// reply.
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
		parts := partsOf(from.etag())
		// An earlier try has found that the stored checksum does not match the bytes.
		if o.noSum {
			sum = checksum{}
		}

		// Choose between a single PUT and a multipart upload. parts is 0 unless the ETag ends with
		// a number of parts. o.noMD5 says that an earlier try has found that the ETag is not the
		// MD5 of the bytes.
		switch {
		case len(plan.pieces) > 1: // several pieces always need a multipart upload
		case parts == 0:
			return c.copyWhole(ctx, from, h, plan, sum)
		// An ETag that ends with -1 can also be the random ETag of a single PUT. For a small
		// object, copySmall finds that out from the bytes.
		case parts == 1 && o.Size <= maxBuffered && sum.kind != s3.ChecksumComposite && !o.noMD5:
			return c.copySmall(ctx, from, h, plan, sum)
		// Only a single PUT is sure to give the copy the same checksum.
		case parts == 1 && sum.isOfOnePut() && !o.noMD5:
			return c.copyWhole(ctx, from, h, plan, sum)
		}
		return c.copyParts(ctx, from, h, plan, sum)
	})
}

// copySmall copies a small object whose ETag ends with -1. Only its bytes tell whether it is a
// multipart object with one part, or was written by a single PUT and has a random ETag, as with
// MinIO's --no-compat.
func (c *copier) copySmall(ctx context.Context, from *original, h http.Header, plan layout, sum checksum) error {
	// Buffer the bytes, so that they can be hashed before they are sent.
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

	// The ETag is random and proves nothing. If the object has no checksum either, let c.confirm
	// verify the bytes with a second read.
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
	o := from.object
	// The variable "random" says that several objects of the bucket have had an ETag that is not
	// their MD5.
	random := c.hasRandomETags(from.bucket)

	// Choose the digests that the target verifies.
	digest := from.md5()
	if o.noMD5 {
		// The ETag is no MD5, so tell the target to expect the MD5 of the bytes that it refused in
		// the last try. That still detects damage in transit, which would not give the same bytes
		// twice.
		digest = o.refused
	}
	locked := h.Get("X-Amz-Object-Lock-Mode")+h.Get("X-Amz-Object-Lock-Legal-Hold") != ""
	prefersChecksum := random && sum.text != ""
	// The PUT of a locked object needs a digest even if the bytes need no verification.
	needsDigest := locked || !c.isVerified(o)
	if digest != nil && needsDigest && !prefersChecksum {
		h.Set("Content-MD5", base64.StdEncoding.EncodeToString(digest))
	}
	if sum.text != "" && sum.kind != s3.ChecksumComposite {
		h.Set(sum.algorithm.Header(), sum.text)
		o.hasSum = true
	} else if locked && h.Get("Content-MD5") == "" {
		// The PUT of a locked object needs a digest, and there is none. So use a multipart upload,
		// which needs no digest.
		return c.copyParts(ctx, from, h, plan, sum)
	}

	// Read an empty body here, to see its errors. The transport would never read it.
	if o.Size == 0 {
		if _, err := io.ReadAll(from.body); err != nil {
			return err
		}
	}
	body := c.counted(from.body)
	sent := &sharedMD5{hash: md5.New()}
	// Hash the bytes only if the ETag is in doubt, so that ordinary objects do not pay for it.
	if random || o.refused != nil {
		body = io.TeeReader(body, sent)
	}
	done, err := c.to.do(ctx, request{method: http.MethodPut, bucket: o.bucket, key: o.key, header: h,
		body: body, size: o.Size})
	if codeOf(err) == s3.ErrBadDigest.Code {
		o.refused = sent.sum()
		if random && !o.noMD5 && c.mayBeNoMD5(o) {
			return triedError{err} // the next try does not treat the ETag as the MD5 of the bytes
		}
	}
	if err != nil {
		return err
	}

	// Report a file that was changed on the drive behind MinIO's back.
	fileWasChanged := o.stored != nil && o.stored.OldETag != "" && o.stored.OldETag != strongETag(done.Header)
	if fileWasChanged && !from.isEncrypted() {
		c.note(o.finding("changed file", "it was written after MinIO gave it the ETag "+o.stored.OldETag+
			", so the copy has a new one"))
	}
	return done.Body.Close()
}

// sharedMD5 is the MD5 of a request's body. It has a lock, because the transport may still read the
// body after the reply has come.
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

// fewFindings limits the findings of one kind in a bucket. Some apply to millions of objects.
const fewFindings = 5

// noteFew reports a finding, unless the bucket has had limit findings with the same What.
func (c *copier) noteFew(f Finding, limit int64) {
	n := c.noteCount(f.Bucket, f.What).Add(1)
	if n == limit && limit > 1 {
		f.Reason += ". Further objects of this bucket with the same finding are not listed"
	}
	if n <= limit {
		c.note(f)
	}
}

// hasRandomETags reports whether fewFindings objects of a bucket have had an ETag that is not their
// MD5. A further mismatch in such a bucket is no sign of damage.
func (c *copier) hasRandomETags(bucket string) bool {
	return c.noteCount(bucket, "ETag").Load() >= fewFindings
}

// noteCount returns the counter for the findings of one kind in a bucket.
func (c *copier) noteCount(bucket, what string) *atomic.Int64 {
	n, _ := c.noteCounts.LoadOrStore([2]string{bucket, what}, new(atomic.Int64))
	return n.(*atomic.Int64)
}

// counted returns a reader that reports the number of bytes of each read to c.copied.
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
