package sim

import (
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"

	"ostor/internal/cluster"
)

// multipart uploads an object in parts, and then completes, aborts or abandons the upload.
// Sometimes an abort, or another upload of its first part, races with the completion.
func (c *s3client) multipart(key int) {
	w := c.w
	h := &c.w.site.s3
	id := h.number()
	r := c.do("POST", keyName(key)+"?uploads=", nil, opHeader(id)...)
	var made struct{ UploadId string }
	if !r.ok() || xml.Unmarshal(r.body, &made) != nil {
		c.only5xx("create upload", key, r)
		return
	}

	// Most uploads have one small part. A few have a large part before it.
	b := &blob{}
	sizes := []int{lineBytes + c.rnd.IntN(5000)}
	if c.rnd.IntN(25) == 0 || (w.hint == hintCopies && c.rnd.IntN(6) == 0) {
		sizes = append([]int{cluster.MinPartBytes}, sizes...)
	}

	// Send the parts, and compute the ETag that the whole object must get.
	var sums []byte
	var etags []string
	for i, size := range sizes {
		part := &blob{seeds: []int64{h.number()}, sizes: []int{size}}
		r := reply{}
		copied := false
		// Only the last part can be a copy, because the others must have a minimum size.
		if i == len(sizes)-1 && c.rnd.IntN(2) == 0 {
			var from *blob
			from, r, copied = c.copyPart(key, made.UploadId, i+1)
			if copied {
				part = from
			}
		}
		if !copied {
			r = c.sendPart(key, made.UploadId, i+1, part.seeds[0], size)
		}
		sum := md5.Sum(part.bytes())
		etag := hex.EncodeToString(sum[:])
		if !r.ok() {
			c.only5xx("upload part", key, r)
			return
		}
		// An uploaded part has its ETag in a header, and a copied part in the body.
		if !strings.Contains(r.header.Get("Etag")+string(r.body), etag) {
			w.violation("upload part to %s: want ETag %s: %v, %v", keyName(key), etag, r.header, r)
		}
		b.seeds = append(b.seeds, part.seeds...)
		b.sizes = append(b.sizes, part.sizes...)
		sums = append(sums, sum[:]...)
		etags = append(etags, etag)
	}
	total := md5.Sum(sums)
	b.etag = fmt.Sprintf("%s-%d", hex.EncodeToString(total[:]), len(sizes))

	// Choose how the upload ends. In three cases of eight, it is completed undisturbed.
	fate := c.rnd.IntN(8)
	w.logf("upload %d to %s: variant %d", id, keyName(key), fate)
	refusal := 0 // the status with which the completion may fail
	switch fate {
	case 0: // abandon the upload
		return
	case 1: // abort it, after which it must not be completed
		r := c.abort(key, made.UploadId)
		if !r.ok() {
			c.only5xx("abort upload", key, r)
			return
		}
		// Tell the history the upload's content, so that it recognizes the object if one appears.
		h.writes(id, h.keepBlob(id, b))
		if r := c.complete(key, made.UploadId, etags); r.ok() {
			w.violation("complete of %s succeeds after the upload was aborted: %v", keyName(key), r)
		}
		return
	case 2, 3: // abort it during its completion
		refusal = http.StatusNotFound
		other := &s3client{w: w, id: c.id, rnd: c.rnd}
		w.spawn(func() {
			w.sleep(w.duration(unit / 20))
			other.abort(key, made.UploadId)
		})
	case 4: // replace its first part during its completion
		refusal = http.StatusBadRequest
		w.spawn(func() {
			w.sleep(w.duration(unit / 20))
			const firstPart, otherSize = 1, 777
			c.sendPart(key, made.UploadId, firstPart, h.number(), otherSize)
		})
	}

	// Complete the upload. In the history, the completion is a put of the content b.
	h.writes(id, h.keepBlob(id, b))
	op := h.begin(s3op{key: key, kind: s3Put, id: id})
	r = c.complete(key, made.UploadId, etags)
	w.logf("upload %d: complete: %v", id, r)
	if refusal != 0 && r.status == refusal { // the upload was aborted, or its part was replaced
		h.void(op)
		return
	}
	c.wrote(op, id, r, "complete upload", key)
}

// sendPart uploads a part with the bytes that pieceBytes makes of seed and size.
func (c *s3client) sendPart(key int, upload string, number int, seed int64, size int) reply {
	return c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", keyName(key), number, upload),
		pieceBytes(seed, size))
}

// copyPart fills a part with a random range of another object, and returns the content of the part.
// ok is false if the chosen source is absent or empty, or has changed.
func (c *s3client) copyPart(key int, upload string, number int) (part *blob, r reply, ok bool) {
	h := &c.w.site.s3
	from := c.rnd.IntN(allKeys)
	seen := c.get(from)
	if seen <= 0 {
		return nil, r, false
	}
	b := h.blobOf(seen)
	if b.size() == 0 {
		return nil, r, false
	}

	// Choose a piece of the source, and find its offset in the object.
	piece := c.rnd.IntN(len(b.seeds))
	offset := 0
	for _, n := range b.sizes[:piece] {
		offset += n
	}
	// The range begins at the start of a line. The bytes of a piece repeat with each line, so the
	// range then equals a shorter piece with the same seed.
	lines := b.sizes[piece] / lineBytes
	// In at least half of the cases, skip no line. The size is at least one line, and ends within
	// the piece.
	skip := c.rnd.IntN(2) * c.rnd.IntN(lines) * lineBytes
	size := lineBytes + c.rnd.IntN(b.sizes[piece]-skip-lineBytes+1)
	part = &blob{seeds: []int64{b.seeds[piece]}, sizes: []int{size}}

	// If another piece follows, mostly copy the end of this piece and the beginning of that one.
	if piece+1 < len(b.seeds) && c.rnd.IntN(4) > 0 {
		// Skip a random number of sixteenths of this piece's lines.
		skippedLines := lines * c.rnd.IntN(16) / 16
		skip = skippedLines * lineBytes
		next := lineBytes + c.rnd.IntN(b.sizes[piece+1]-lineBytes+1)
		part = &blob{seeds: b.seeds[piece:][:2], sizes: []int{b.sizes[piece] - skip, next}}
		size = part.size()
	}

	call := h.tick()
	r = c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", keyName(key), number, upload), nil,
		"X-Amz-Copy-Source", keyName(from), "X-Amz-Copy-Source-If-Match", `"`+b.etag+`"`,
		"X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", offset+skip, offset+skip+size-1))
	if r.failedLate() {
		// An error in the body of a 200 counts like any failure of the server.
		r.status = 500
	}
	if r.conditionFailed() {
		h.saw(s3op{key: from, kind: s3NotSeen, arg: h.contentOf(seen)}, call)
		return nil, r, false
	}
	return part, r, true
}

// abort aborts an upload. A 404 is no violation, because a completion may have come first.
func (c *s3client) abort(key int, upload string) reply {
	r := c.do("DELETE", keyName(key)+"?uploadId="+upload, nil)
	if !r.ok() && r.status != 404 {
		c.only5xx("abort upload", key, r)
	}
	return r
}

// complete completes an upload with the parts that have these ETags. An error in the body of a 200
// is returned as a 500.
func (c *s3client) complete(key int, upload string, etags []string) reply {
	var doc strings.Builder
	doc.WriteString("<CompleteMultipartUpload>")
	for i, etag := range etags {
		fmt.Fprintf(&doc, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	doc.WriteString("</CompleteMultipartUpload>")
	r := c.do("POST", keyName(key)+"?uploadId="+upload, []byte(doc.String()))
	if r.failedLate() {
		r.status = 500
	}
	return r
}

// only5xx checks a failed request that has no reason for a 4xx. It reports a violation unless the
// status is a 5xx, or there is no reply.
func (c *s3client) only5xx(what string, key int, r reply) {
	if !r.unknown() && r.status != notSent {
		c.w.violation("%s of %s: %v", what, keyName(key), r)
	}
}

// version reads or deletes an acknowledged version of a key.
func (c *s3client) version(key int) {
	h := &c.w.site.s3
	id, version := h.someVersion(key, c.rnd.IntN(1<<20))
	if id == 0 {
		return
	}
	target := keyName(key) + "?versionId=" + version
	if c.rnd.IntN(3) == 0 {
		op := h.begin(s3op{key: key, kind: s3DeleteVersion, arg: id})
		const noWrite = 0
		c.wrote(op, noWrite, c.do("DELETE", target, nil), "delete version", key)
		return
	}
	op := h.begin(s3op{key: key, kind: s3GetVersion, arg: id})
	r := c.do("GET", target, nil)
	switch {
	case r.status == 404:
		h.done(op, 0)
	case r.ok():
		const hasRange = false
		if got := c.verify(key, r, hasRange); got != id {
			c.w.violation("version %s of %s is write %d, want %d", version, keyName(key), got, id)
		}
		h.done(op, id)
	default:
		h.void(op)
		c.only5xx("get version", key, r)
	}
}

// someVersion picks one of the last eight writes of a key whose version ids are known. n is a
// random number. The id is 0 if there is no such write.
func (h *s3history) someVersion(key, n int) (id int64, version string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var ids []int64
	for i := range h.ops {
		if o := &h.ops[i]; o.key == key && h.versions[o.id] != "" {
			ids = append(ids, o.id)
		}
	}
	if len(ids) == 0 {
		return 0, ""
	}
	ids = ids[max(0, len(ids)-8):]
	id = ids[n%len(ids)]
	return id, h.versions[id]
}
