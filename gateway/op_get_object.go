package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/base/readahead"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// readTries bounds how often a read starts over because the object was replaced and freed after the
// lookup.
const readTries = 4

// getObject answers GetObject and HeadObject.
func (g *Gateway) getObject(c *call) error { return g.lookupAndSend(c, nil) }

// lookupAndSend replies with the object of the request. p says what a website does with the object,
// and is nil for a request of the S3 API.
//
// It sends nothing before it has read and verified the first bytes. So it can start over if the
// object was replaced in between, and a damaged object gives an error instead of a broken reply.
func (g *Gateway) lookupAndSend(c *call, p *page) error {
	r, err := c.versionRequest()
	if err != nil {
		return err
	}
	versioned := c.query.has("versionId")
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx := c.r.Context()
	var last cluster.VersionID // the version of the previous attempt
	for try := 1; ; try++ {
		withData := c.r.Method == http.MethodGet // also fetch the bytes of an embedded object
		e, data, err := content.Lookup(ctx, ns, &r, withData)
		if err != nil {
			// hideOwnMissing turns the error into AccessDenied if the caller may not list the
			// bucket.
			err = c.hideOwnMissing(missingKey(err, versioned))
			if c.r.Method == http.MethodHead && errors.Is(err, s3.ErrNoSuchKey) {
				// A reply to HEAD has no error document, so say in a header that no delete marker
				// is there.
				c.errorHeader("x-amz-delete-marker", "false")
			}
			return err
		}
		if e.DeleteMarker {
			return c.hideOwnMissing(c.deleteMarker(&e, versioned))
		}
		if err := c.checkEntry(&e); err != nil {
			return err
		}
		if p == nil {
			err = g.sendObject(ctx, c, &e, data)
		} else {
			err = g.sendPage(ctx, c, p, &e, data)
		}
		if err == nil || fault.KindOf(err) != fault.NotFound {
			return err
		}
		// The bytes of this version are gone, probably because it was replaced. Look the key up
		// again, unless the reply has begun, the tries are used up, or the same version has failed
		// twice.
		sameVersion := try > 1 && e.Version == last
		if c.w.begun() || try == readTries || sameVersion {
			return g.missingContent(ctx, c.bkt.ID, &e, err)
		}
		last = e.Version
		c.clearHeaders()
	}
}

// deleteMarker returns the error for reading a delete marker: 404 if it is the current version, and
// 405 if the request names its version id.
func (c *call) deleteMarker(e *cluster.Entry, byVersion bool) error {
	c.errorHeader("x-amz-delete-marker", "true")
	c.errorHeader("x-amz-version-id", versionID(e))
	if !byVersion {
		return s3.ErrNoSuchKey
	}
	c.errorHeader("Last-Modified", lastModified(e.Modified))
	c.errorHeader("Allow", http.MethodDelete)
	return s3.Explain(
		s3.ErrMethodNotAllowed, s3.Detail{Name: "Method", Value: c.r.Method},
		s3.Detail{Name: "ResourceType", Value: "DeleteMarker"})
}

// sendObject replies with one version of an object. data has the bytes if the object is embedded,
// and is nil otherwise.
func (g *Gateway) sendObject(ctx context.Context, c *call, e *cluster.Entry, data []byte) error {
	c.record.size = e.Size
	encryption, err := c.encryptionOf(c.bkt.ID, e, &objectkey.ObjectHeaders)
	if err != nil {
		return err
	}
	if err := c.readConditions(e); err != nil {
		return err
	}
	want, err := g.askedRange(ctx, c, e)
	if err != nil {
		if errorFor(err).Status == http.StatusRequestedRangeNotSatisfiable {
			c.errorHeader("Accept-Ranges", "bytes")
			// Send the size of the object, from which a client that resumes a download learns that
			// it already has all bytes.
			c.errorHeader("Content-Range", "bytes */"+strconv.FormatInt(e.Size, 10))
		}
		return err
	}

	// Describe the object in the headers, and send it.
	c.objectHeaders(e)
	c.encryptionHeaders(encryption)
	if err := c.taggingHeader(e); err != nil {
		return err
	}
	if err := c.lockHeaders(e); err != nil {
		return err
	}
	if !c.query.has("versionId") {
		c.expirationHeader(e)
	}
	if err := c.responseOverrides(c.set); err != nil {
		return err
	}
	status := http.StatusOK
	rng := want.Range
	if want.partial {
		status = http.StatusPartialContent
		c.set("Content-Range", contentRange(rng, e.Size))
	}
	c.describePart(e, &want)
	return g.sendBytes(ctx, c, e, data, encryption.Cipher(), rng, status)
}

// sendBytes sends the status and a range of the object. data has the bytes if the object is
// embedded, and key decrypts them if it is encrypted.
func (g *Gateway) sendBytes(
	ctx context.Context, c *call, e *cluster.Entry, data []byte, key *sse.Key, rng s3.Range, status int,
) error {
	c.set("Content-Length", strconv.FormatInt(rng.Length, 10))
	if c.r.Method == http.MethodHead || rng.Length == 0 {
		c.w.WriteHeader(status)
		return nil
	}
	out := bodyWriter{c: c, status: status}
	// If object servers will read ahead, measure how long the first bytes take: see bodyWriter.
	if rng.Length > int64(readahead.Start) {
		out.asked = time.Now()
	}
	// A long reply needs memory for streaming, and its writes may wait for the client.
	if rng.Length > conn.ProgressBytes {
		if err := c.reserveMemory(streamBytes); err != nil {
			return err
		}
		c.w.long = true
		c.boundUnsentIfBusy()
	}
	from := content.Source{Bucket: c.bkt.ID, Entry: e, Cipher: key}
	if data != nil {
		return content.ReadEmbedded(from, data, rng.Offset, rng.Length, &out)
	}
	if err := g.content.Read(ctx, from, rng.Offset, rng.Length, &out); err != nil {
		return fmt.Errorf("gateway: send %d bytes from %d of %d: %w", rng.Length, rng.Offset, e.Size, err)
	}
	return nil
}

// describePart sets the headers about parts and checksums. The checksum must cover exactly the
// bytes in the reply, so only a whole object or a whole part has one.
func (c *call) describePart(e *cluster.Entry, want *wantedRange) {
	p := want.part
	if p != nil && c.query.has("partNumber") {
		c.set("x-amz-mp-parts-count", strconv.Itoa(int(e.PartCount)))
	}
	switch {
	case !c.showsChecksum(e):
	case p != nil && p.Checksum.Algorithm == e.Checksum.Algorithm && len(p.Checksum.Value) > 0: // a whole part
		const noParts = 0 // the checksum of a single part is never composite
		sum := shownChecksum(p.Checksum)
		c.set(sum.Algorithm.Header(), sum.Text(noParts))
		c.set("x-amz-checksum-type", checksumType(e.Checksum))
	case want.Length == e.Size: // the whole object
		c.checksumHeaders(e.Checksum, int(e.PartCount))
	}
}

// showsChecksum reports whether the request asks for checksums, and the object has one.
func (c *call) showsChecksum(e *cluster.Entry) bool {
	return e.Checksum.Algorithm != cluster.ChecksumNone && strings.EqualFold(c.header("X-Amz-Checksum-Mode"), "ENABLED")
}

// boundUnsentIfBusy limits how many unsent bytes of the reply the kernel buffers. It does so only
// while many requests are running, because some of their clients may be slow. With few requests it
// lifts the limit.
func (c *call) boundUnsentIfBusy() {
	a := &c.g.admission
	running := a.inFlight.Load() - a.held.Asleep() // held requests do not count
	conn.BoundUnsent(c.r, running > conn.FewReplies)
}

// bodyWriter writes the bytes of an object to the client. It sends the status before the first
// bytes.
//
// The kernel buffers megabytes at once, so every client looks fast at first, and object servers
// would read far ahead for it. So if the object server was slow to deliver the first bytes, the
// client is on trial: the kernel buffers little until the client has shown its speed.
type bodyWriter struct {
	c       *call
	status  int
	asked   time.Time // when the read of the first bytes began; zero for a short reply
	onTrial bool
}

// trialBytes is how many bytes of a reply are sent with a small kernel buffer, to measure the speed
// of the client: see bodyWriter.
const trialBytes = 2 * int64(readahead.Start)

// Write sends p, after the status if these are the first bytes. It also begins and ends the trial,
// in which the kernel buffers little so that the speed of the client shows.
func (b *bodyWriter) Write(p []byte) (int, error) {
	c := b.c
	switch {
	case !c.w.begun():
		c.w.WriteHeader(b.status)
		// The client is on trial if the object server was slow to deliver the first bytes.
		b.onTrial = !b.asked.IsZero() && time.Since(b.asked) >= readahead.Slow
		if b.onTrial {
			const bound = true
			conn.BoundUnsent(c.r, bound)
		}
	case b.onTrial && c.w.bytes >= trialBytes:
		b.onTrial = false
		c.boundUnsentIfBusy()
	}
	return c.w.Write(p)
}

// readConditions evaluates the conditional headers of a read. It returns 304 and 412 as errors. For
// a 304 it adds the headers with which caches refresh their copy.
func (c *call) readConditions(e *cluster.Entry) error {
	cond := s3.ParseConditions(c.r.Header)
	if cond.IsZero() {
		return nil
	}
	err := cond.EvaluateRead(e.ETag, e.Modified)
	if err == nil {
		return nil
	}
	if errorFor(err).Status != http.StatusNotModified {
		return err
	}

	// The reply is a 304, which is sent like an error and so gets only the error headers.
	c.errorHeader("ETag", s3.QuoteETag(e.ETag))
	c.errorHeader("Last-Modified", lastModified(e.Modified))
	for _, h := range e.Headers {
		if h.Name == "cache-control" || h.Name == "expires" {
			c.errorHeader(canonicalSystemHeader(h.Name), h.Value)
		}
	}
	if c.bkt.Versioning != cluster.Unversioned {
		c.errorHeader("x-amz-version-id", versionID(e))
	}
	// The response-* parameters of the request may override the two headers for caches.
	setIfForCaches := func(name, value string) {
		if name == "Cache-Control" || name == "Expires" {
			c.errorHeader(name, value)
		}
	}
	if bad := c.responseOverrides(setIfForCaches); bad != nil {
		return bad
	}
	return err
}

// wantedRange is the range of an object that a request asks for.
type wantedRange struct {
	s3.Range
	partial bool // the reply has the status 206

	// part is the part that has exactly these bytes, or nil. For a Range header it is looked up
	// only if the reply shows checksums.
	part *cluster.Part
}

// askedRange returns the bytes that a request asks for by its Range header or its partNumber, or
// all bytes. For all bytes of an empty object, the result has the length 0 and is not partial.
func (g *Gateway) askedRange(ctx context.Context, c *call, e *cluster.Entry) (wantedRange, error) {
	all := wantedRange{Length: e.Size}
	header := c.header("Range")
	number, byPart := c.query.Lookup("partNumber")
	switch {
	case byPart && header != "":
		return wantedRange{}, invalidRequest("Cannot specify both Range header and partNumber query parameter")
	case byPart:
		n, err := parsePartNumber(number)
		switch {
		case err != nil:
			return wantedRange{}, err
		case e.PartCount > 0:
			return g.partRange(ctx, c, e, n)
		case n != 1: // an object without parts counts as its own part 1
			return wantedRange{}, errNoSuchPart
		}
		all.partial = e.Size > 0 // part 1 is the whole object, but is sent with 206
	case header != "" && s3.RangeHolds(c.r.Header, e.ETag, e.Modified): // If-Range is absent or holds
		rng, partial, err := s3.ParseRange(header, e.Size)
		switch {
		case err != nil:
			return wantedRange{}, outOfRange(err, header, e.Size)
		case partial && c.showsChecksum(e):
			// The reply can have a checksum only if the range is exactly one part, so look for that
			// part.
			part, err := c.partOfRange(ctx, e, rng)
			return wantedRange{Range: rng, partial: true, part: part}, err
		case partial:
			return wantedRange{Range: rng, partial: true}, nil
		}
	}
	return all, nil
}

// outOfRange adds the size of the object to an InvalidRange error. That reveals nothing, because
// the client is allowed to read the object.
func outOfRange(err error, header string, size int64) error {
	if !errors.Is(err, s3.ErrInvalidRange) {
		return err
	}
	return s3.Explain(
		err, s3.Detail{Name: "RangeRequested", Value: header},
		s3.Detail{Name: "ActualObjectSize", Value: strconv.FormatInt(size, 10)})
}

// errNoSuchPart is the error for a partNumber that the object does not have.
var errNoSuchPart = s3.ErrInvalidPart.With("The requested part number is not satisfiable.")

// parsePartNumber parses a part number from 1 to MaxParts.
func parsePartNumber(v string) (int32, error) {
	const bits = 31 // the number must fit into an int32
	n, err := strconv.ParseUint(v, 10, bits)
	if err != nil || n < 1 || n > cluster.MaxParts {
		return 0, badArgument("partNumber", v, "Part number must be an integer between 1 and 10000, inclusive")
	}
	return int32(n), nil
}

// contentRange returns the value of Content-Range for a range of an object, such as "bytes
// 0-9/100".
func contentRange(r s3.Range, size int64) string {
	b := make([]byte, 0, 64)
	b = append(b, "bytes "...)
	b = strconv.AppendInt(b, r.Offset, 10)
	b = append(b, '-')
	b = strconv.AppendInt(b, r.Offset+r.Length-1, 10)
	b = append(b, '/')
	return string(strconv.AppendInt(b, size, 10))
}

// overrides are the query parameters that replace headers of the reply (API Reference, GetObject).
var overrides = []struct{ param, header string }{
	{"response-cache-control", "Cache-Control"},
	{"response-content-disposition", "Content-Disposition"},
	{"response-content-encoding", "Content-Encoding"},
	{"response-content-language", "Content-Language"},
	{"response-content-type", "Content-Type"},
	{"response-expires", "Expires"},
}

// responseOverrides sets the reply headers that the response-* parameters ask for. Anonymous
// requests may not use them, because a link could then make the server send any public bytes as any
// content type.
func (c *call) responseOverrides(set func(name, value string)) error {
	if len(c.query) == 0 {
		return nil
	}
	for _, o := range overrides {
		v, ok := c.query.Lookup(o.param)
		if !ok || v == "" {
			continue
		}
		if c.who.anonymous {
			return invalidRequest("Request specific response headers cannot be used for anonymous GET requests.")
		}
		if strings.ContainsFunc(v, isForbiddenInHeader) {
			return invalidArgument("The value of " + o.param + " has control characters.")
		}
		set(o.header, v)
	}
	return nil
}

// isForbiddenInHeader reports whether r is a control character that no header may have. A tab is
// allowed.
func isForbiddenInHeader(r rune) bool {
	const del = 0x7f
	return (r < ' ' && r != '\t') || r == del
}
