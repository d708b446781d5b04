package sim

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/account"
	"ostor/internal/fault"
)

// The clients use few keys, so that their requests collide.
const (
	plainKeys     = 10
	versionedKeys = 4
	allKeys       = plainKeys + versionedKeys
)

var s3buckets = [...]string{"plain", "versioned"}

// versioned reports whether a key is in the bucket with versions.
func versioned(key int) bool { return key >= plainKeys }

func bucketOf(key int) string {
	if versioned(key) {
		return s3buckets[1]
	}
	return s3buckets[0]
}

// keyIn returns the name of a key in its bucket: "a/k0", "b/k1", "k2", "a/k3" ...
func keyIn(key int) string { return [...]string{"a/", "b/", ""}[key%3] + fmt.Sprintf("k%d", key) }

// keyName returns the path of a key in a request, with its bucket.
func keyName(key int) string { return "/" + bucketOf(key) + "/" + keyIn(key) }

var s3signer = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

// s3client is one S3 client, which sends one request after the other. It records its requests and
// their replies in the history.
type s3client struct {
	w   *world
	id  int
	rnd *rand.Rand
}

// notSent is the status of a request that has reached no gateway.
const notSent = -1

// reply is the reply to a request. Status 0 means that no reply came, and the request may have
// happened. The status can also be notSent.
type reply struct {
	status int
	header http.Header
	body   []byte
	// unguarded says that the gateway gave a write up because its guard was gone. The bytes of such
	// a write are deleted, so it must not have happened.
	unguarded bool
}

func (r reply) ok() bool { return r.status/100 == 2 }

// failedLate reports whether a request has failed after its status 200 was sent, as a copy can.
func (r reply) failedLate() bool { return r.ok() && bytes.Contains(r.body, []byte("<Error>")) }

// conditionFailed reports whether the reply is one with which S3 refuses a conditional write or
// copy.
func (r reply) conditionFailed() bool {
	return r.status == http.StatusPreconditionFailed || r.status == http.StatusNotFound
}

// unknown reports whether a write with this reply may have happened.
func (r reply) unknown() bool { return r.status == 0 || r.status/100 == 5 }

// failed reports whether the server has failed, so that a client would have to retry. A full disk
// does not count, because it is a valid reason to refuse.
func (r reply) failed() bool {
	if r.ok() { // a copy and DeleteObjects can report errors in their documents
		return bytes.Contains(r.body, []byte("<Code>ServiceUnavailable<")) ||
			bytes.Contains(r.body, []byte("<Code>InternalError<"))
	}
	return r.unknown() && r.status != http.StatusInsufficientStorage
}

func (r reply) String() string { return fmt.Sprintf("%d %.300s", r.status, r.body) }

// replyTimeout is how long a client waits for a reply.
const replyTimeout = 20 * unit

// calmAfter is the time after the last fault from which every request must get a reply without 5xx.
const calmAfter = 35 * unit

// do sends a request to one of the gateways, and returns the reply. It reports a violation if the
// request fails when it must not.
func (c *s3client) do(method, target string, body []byte, headers ...string) (r reply) {
	w := c.w
	// Long after the last fault, every request must get a 2xx or a 4xx.
	strict := time.Now().After(w.end().Add(calmAfter))
	defer func() {
		// A positive status means that a reply has arrived. Count the reply, and after a success
		// record the event that the request must cause, if any.
		if r.status > 0 {
			w.n.acked.Add(1)
			if r.ok() && !r.failedLate() {
				w.site.events.expect(method, target, r.header)
			}
		}
		if strict && r.status/100 != 2 && r.status/100 != 4 {
			w.violation("%s %s: %v, %v after the faults stopped", method, target, r, time.Since(w.end()))
		}
	}()

	// Wait up to 10N for a running gateway.
	d := w.pickGateway()
	for i := 0; d == nil && i < 20; i++ {
		if !w.sleep(unit / 2) {
			return reply{status: notSent}
		}
		d = w.pickGateway()
	}
	if d == nil {
		return reply{status: notSent}
	}

	// Run the request in the background. A gateway that has died meanwhile sends no reply.
	w.n.ops.Add(1)
	// missed counts how often the gateway's list of its running downloads was late or lost so far.
	missed := d.topo.missed.Load()
	// "logged" receives the error that the gateway logs as the cause of a failure.
	var logged lastCause
	ctx, cancel := context.WithCancel(context.WithValue(d.p.ctx, causeKey{}, &logged))
	defer cancel()
	done := make(chan reply, 1)
	q := c.sign(ctx, method, target, body, headers)
	sent := time.Now()
	w.spawn(func() {
		a := serve(d.gateway, q)
		if d.p.pause() == nil {
			done <- a
		}
	})

	// Wait for the reply, and for much longer if the gateway may hold the request.
	timer := time.NewTimer(replyTimeout)
	defer timer.Stop()
	if w.holds() {
		timer.Reset(2 * holdFor)
	}
	select {
	case r = <-done:
		cause := logged.get()
		// A write whose guard is gone has certainly not happened.
		r.unguarded = method != "GET" && r.status > 0 && r.failed() && errors.Is(cause, fault.GuardGone)

		// If gateways hold requests, a request may fail only for one of the following reasons, or
		// because its gateway has died. Guards expire only in the runs with hintLate.
		guardExpired := r.unguarded && w.hint == hintLate
		// If a guard is held for longer than orphanAge, the search for orphans may find its object
		// first. The gateway cannot store a large body again, because it frees its copy as soon as
		// the object is stored. Outside of the simulator, an object becomes an orphan after 48
		// hours, and no request is held for so long.
		becameOrphan := r.unguarded && wasOrphan(cause) && time.Since(sent) >= orphanAge
		downloadUnreported := wasFreed(cause) && d.topo.missed.Load() > missed
		pageUnreadable := r.status == http.StatusInternalServerError && wasUnreadable(cause) && w.readFailed.Load()
		isExcused := guardExpired || becameOrphan || downloadUnreported || pageUnreadable || d.p.isDead()
		if w.holds() && r.failed() && !isExcused {
			w.violation("%s %s was held in vain by host %d: %d, %v", method, target, d.p.h.id, r.status, cause)
		}

		// A 507 needs a full disk, or a partial write, which the simulated mount also reports as
		// ENOSPC.
		diskWasFull := w.n.full.Load()+w.n.short.Load() > 0
		if r.status == http.StatusInsufficientStorage && !diskWasFull {
			w.violation("%s %s: %v, although the disk was never full", method, target, r)
		}
		return r
	case <-timer.C:
		if w.holds() {
			w.violation("%s %s got no reply from host %d", method, target, d.p.h.id)
		}
	case <-d.p.dead:
	}
	return reply{}
}

// wasOrphan reports whether a gateway's error says that a name server has refused a guard because
// the object is being deleted.
func wasOrphan(cause error) bool {
	return cause != nil && strings.Contains(cause.Error(), "is being deleted")
}

// sign returns a request with the signature of the run's user. headers has names and values in
// turn.
func (c *s3client) sign(ctx context.Context, method, target string, body []byte, headers []string) *http.Request {
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	q := httptest.NewRequestWithContext(ctx, method, "http://cluster"+target, bytes.NewReader(body))
	q.ContentLength = int64(len(body))
	for i := 0; i+1 < len(headers); i += 2 {
		q.Header.Set(headers[i], headers[i+1])
	}
	q.Header.Set("X-Amz-Content-Sha256", hash)
	k := c.w.site.user.Keys[0]
	keys := aws.Credentials{AccessKeyID: k.AccessKey, SecretAccessKey: k.Secret}
	if err := s3signer.SignHTTP(ctx, keys, q, hash, "s3", "us-east-1", time.Now()); err != nil {
		panic(err) // a fault of the test itself
	}
	// A request from a network has this header, even if its body is empty.
	q.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return q
}

// serve runs a request in a gateway. An incomplete reply counts as no reply.
func serve(h http.Handler, q *http.Request) (r reply) {
	rec := httptest.NewRecorder()
	// Recover from an aborted reply, as the server of net/http does.
	defer func() {
		if p := recover(); p == http.ErrAbortHandler { //nolint:errorlint // the value itself
			r = reply{}
		} else if p != nil {
			panic(p)
		}
	}()
	h.ServeHTTP(rec, q)
	header := http.Header{}
	// Make the names canonical, as a client's parser does. The gateway writes "ETag", where Go has
	// "Etag".
	for name, v := range rec.Header() {
		header[http.CanonicalHeaderKey(name)] = v
	}
	return reply{status: rec.Code, header: header, body: rec.Body.Bytes()}
}

// setUpBuckets creates the user and the buckets before the faults begin. It returns false if the
// run has ended meanwhile.
func (w *world) setUpBuckets() bool {
	c := &s3client{w: w}
	// Create the user as soon as a gateway runs. A failed try may have created it all the same.
	for {
		if !w.sleep(unit) {
			return false
		}
		d := w.pickGateway()
		if d == nil {
			continue
		}
		u, err := d.accounts.Create(d.p.ctx, account.CreateOptions{Email: "sim@example.com"})
		if errors.Is(err, fault.Exists) {
			u, err = d.accounts.FindEmail(d.p.ctx, "sim@example.com")
		}
		if err == nil {
			w.site.user = u
			break
		}
	}
	// try retries a request until it succeeds, or finds that the bucket exists already.
	try := func(method, target string, body string, headers ...string) bool {
		for range 60 {
			if r := c.do(method, target, []byte(body), headers...); r.ok() || r.status == 409 {
				return true
			}
			if !w.sleep(unit) {
				return false
			}
		}
		w.violation("%s %s got no reply although there were no faults", method, target)
		return false
	}

	// Both buckets get notifications. The second gets versions, and the first a lifecycle rule.
	doc := "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	return try("PUT", "/"+s3buckets[0], "") && try("PUT", "/"+s3buckets[1], "") &&
		w.wantEvents(s3buckets[0]) && w.wantEvents(s3buckets[1]) &&
		try("PUT", "/"+s3buckets[1]+"?versioning=", doc) && try("PUT", "/"+s3buckets[0]+"?lifecycle=", lifecycleRule) &&
		w.sleep(2*unit) // so that every gateway knows the buckets
}

// work does random operations until the given time. It does many during the faults, few while the
// cluster recovers, and many again when everything must work.
func (c *s3client) work(until time.Time) {
	w := c.w
	for time.Now().Before(until) {
		pause := w.duration(unit / 3)
		// w.end is the end of the faults. The cluster has calmAfter to recover from them.
		if since := time.Since(w.end()); since > 0 && since < calmAfter {
			pause = w.duration(6 * unit)
		}
		if !w.sleep(pause) {
			return
		}
		c.step()
	}
}

// s3client.step chooses an operation by a random number below 100. Each of these constants is the
// first number that chooses its operation.
const (
	rollPut        = 0
	rollPutIf      = 26
	rollRemove     = 34
	rollCopy       = 44
	rollList       = 52
	rollMultipart  = 60
	rollRemoveSome = 68
	rollVersion    = 71
	rollGet        = 77
)

// step does one random operation. A hint makes some operations more frequent, and most hints also
// concentrate them on three keys.
func (c *s3client) step() {
	key := c.rnd.IntN(allKeys)
	roll := c.rnd.IntN(100)
	if c.w.hint != hintNone && c.rnd.IntN(2) == 0 {
		key = c.rnd.IntN(3)
		switch c.w.hint {
		case hintUploads:
			roll = rollMultipart
		case hintConditions:
			roll = rollPutIf
		case hintSleeps:
			// Choose among the operations whose results depend only on name servers.
			key = c.rnd.IntN(plainKeys)
			roll = [...]int{rollPutIf, rollRemove, rollList}[c.rnd.IntN(3)]
		case hintDeletes:
			roll = rollRemove
		case hintCopies:
			roll = [...]int{rollPut, rollRemove, rollCopy, rollCopy, rollCopy, rollMultipart}[c.rnd.IntN(6)]
		case hintWrites, hintBreaks:
			roll = rollPut
		case hintLate:
			// Write many versions, because they stay until the check at the end.
			key = c.rnd.IntN(allKeys)
			if versioned(key) {
				roll = rollPut
			}
		}
	}

	// Each roll constant is the lowest roll that chooses its operation.
	switch {
	case roll < rollPutIf:
		c.put(key)
	case roll < rollRemove:
		c.putIf(key)
	case roll < rollCopy:
		c.remove(key)
	case roll < rollList:
		c.copy(key, c.rnd.IntN(allKeys))
	case roll < rollMultipart:
		c.list()
	case roll < rollRemoveSome:
		c.multipart(key)
	case roll < rollVersion:
		c.removeSome()
	case roll < rollGet && versioned(key):
		c.version(key)
	default:
		c.get(key)
	}
}

// newWrite returns the number and the body of a new write. Most bodies are small, some are large,
// and a few are empty. Except for the empty ones, no two are equal.
func (c *s3client) newWrite() (id int64, body []byte) {
	h := &c.w.site.s3
	id = h.number()
	// The size follows from the number: up to 2 kB for most writes, up to 63 kB for every 8th, and
	// up to 266 kB for every 64th.
	size := lineBytes + int(id*131%1900)
	switch {
	case id%64 == 0:
		size = 66_000 + int(id*977%200_000)
	case id%8 == 0, c.w.hint == hintCopies && id%2 == 0:
		size = 3000 + int(id*977%60000)
	case id%29 == 0:
		h.writes(id, emptyContent)
		return id, nil
	}
	b := &blob{seeds: []int64{id}, sizes: []int{size}}
	h.addBlob(id, b)
	h.writes(id, id) // the content has the same number as the write
	return id, b.bytes()
}

// opHeader returns the name and the value of the header that stores the number of a write in its
// object's metadata.
func opHeader(id int64) []string { return []string{"X-Amz-Meta-Op", strconv.FormatInt(id, 10)} }

// put writes a new object to a key, and records that in the history. Some objects get the tag that
// makes them expire.
func (c *s3client) put(key int) {
	id, body := c.newWrite()
	op := c.w.site.s3.begin(s3op{key: key, kind: s3Put, id: id})
	headers := opHeader(id)
	if expires(key, id) {
		c.expireLater(key, op, id)
		headers = append(headers, "X-Amz-Tagging", "expire=1")
	}
	c.wrote(op, id, c.do("PUT", keyName(key), body, headers...), "put", key)
}

// putIf puts an object if the key has none, or if it still has the content of an earlier read.
func (c *s3client) putIf(key int) {
	h := &c.w.site.s3
	id, body := c.newWrite()
	if c.rnd.IntN(2) == 0 {
		op := h.begin(s3op{key: key, kind: s3PutNew, id: id})
		c.wrote(op, id, c.do("PUT", keyName(key), body, append(opHeader(id), "If-None-Match", "*")...), "put if none",
			key)
		return
	}
	seen := c.get(key)
	if seen <= 0 { // the key is absent, or its current write is not known
		return
	}
	content := h.contentOf(seen)
	op := h.begin(s3op{key: key, kind: s3PutMatch, id: id, arg: content})
	c.wrote(op, id, c.do("PUT", keyName(key), body, append(opHeader(id), "If-Match", `"`+h.etagOf(content)+`"`)...),
		"put if match", key)
}

// wrote records the result of a write in the history. op is the write's index in the history. id is
// the write's number, or 0 for a delete. what names the request in messages.
func (c *s3client) wrote(op int, id int64, r reply, what string, key int) {
	h := &c.w.site.s3
	switch {
	case r.ok():
		h.done(op, 0)
		if v := r.header.Get("X-Amz-Version-Id"); v != "" && id != 0 {
			h.mu.Lock()
			h.versions[id] = v
			h.mu.Unlock()
		}
	case r.status == notSent, r.unguarded: // the write has certainly not happened
		h.void(op)
	case r.unknown(): // the operation stays without a reply
	case r.conditionFailed() && h.conditional(op):
		h.refuse(op)
	default:
		c.w.violation("%s %s: %v", what, keyName(key), r)
	}
}

// remove deletes a key, and records that in the history.
func (c *s3client) remove(key int) {
	h := &c.w.site.s3
	op := h.begin(s3op{key: key, kind: s3Delete, id: h.number()})
	const noWrite = 0
	c.wrote(op, noWrite, c.do("DELETE", keyName(key), nil), "delete", key)
}

// removeSome deletes three keys with one DeleteObjects request.
func (c *s3client) removeSome() {
	h := &c.w.site.s3
	first := c.rnd.IntN(plainKeys)
	ops := map[int]int{} // the index of each key's delete in the history
	var doc strings.Builder
	doc.WriteString("<Delete>")
	// The offsets only make the three keys differ. All of them are in the bucket without versions.
	for _, key := range []int{first, (first + 3) % plainKeys, (first + 4) % plainKeys} {
		ops[key] = h.begin(s3op{key: key, kind: s3Delete, id: h.number()})
		doc.WriteString("<Object><Key>" + keyIn(key) + "</Key></Object>")
	}
	doc.WriteString("</Delete>")
	sum := md5.Sum([]byte(doc.String()))
	r := c.do("POST", "/"+s3buckets[0]+"?delete=", []byte(doc.String()), "Content-MD5",
		base64.StdEncoding.EncodeToString(sum[:]))
	for key, op := range ops {
		switch {
		case r.status == notSent:
			h.void(op)
		case r.ok() && bytes.Contains(r.body, []byte("<Deleted><Key>"+keyIn(key)+"<")):
			h.done(op, 0)
		case r.ok() || r.unknown(): // after an <Error> or without a reply, the key's fate is unknown
		default:
			c.w.violation("delete some of %s: %v", s3buckets[0], r)
		}
	}
}

// get reads a key, or a range of it. It returns the number of the write that it has seen, 0 if the
// key is absent, or -1 if that is not known.
func (c *s3client) get(key int) int64 {
	h := &c.w.site.s3
	call := h.tick()
	op := h.begin(s3op{key: key, kind: s3Get})
	var headers []string
	part := c.rnd.IntN(4) == 0
	if part {
		headers = []string{"Range", "bytes=10-1500"}
	}
	r := c.do("GET", keyName(key), nil, headers...)
	switch {
	case r.status == 404:
		h.done(op, 0)
		return 0
	case r.status == 416 && part:
		// Only an empty object is too short for the range. So the reply shows the content, but not
		// which write has stored it.
		h.void(op)
		h.saw(s3op{key: key, kind: s3Seen, out: emptyContent}, call)
		return -1
	case !r.ok():
		h.void(op)
		if !r.unknown() && r.status != notSent {
			c.w.violation("get %s: %v", keyName(key), r)
		}
		return -1
	}
	id := c.verify(key, r, part)
	h.done(op, id)
	return id
}

// verify checks that a reply has the bytes and the ETag of the write that its metadata names. It
// returns the number of that write. part says that the request had a range.
func (c *s3client) verify(key int, r reply, part bool) int64 {
	h := &c.w.site.s3
	id, err := strconv.ParseInt(r.header.Get("X-Amz-Meta-Op"), 10, 64)
	b := h.blobOf(id)
	if err != nil || b == nil {
		c.w.violation("get %s: names a write that does not exist: %v", keyName(key), r.header)
		return -1
	}
	want := b.bytes()
	if part {
		// s3client.get always asks for the same range: the bytes 10 to 1500.
		want = want[min(10, len(want)):min(1501, len(want))]
	}
	if !bytes.Equal(r.body, want) || strings.Trim(r.header.Get("Etag"), `"`) != b.etag {
		c.w.violation("get %s: %d bytes %.40q with ETag %s, but write %d has %d bytes %.40q with %s", keyName(key),
			len(r.body), r.body, r.header.Get("Etag"), id, len(want), want, b.etag)
	}
	return id
}

// copy reads one key and copies it to another, on the condition that the source has not changed
// since the read.
func (c *s3client) copy(from, to int) {
	h := &c.w.site.s3
	seen := c.get(from)
	if seen <= 0 || from == to { // seen is not positive if the source is absent or unknown
		return
	}
	// The history gives a number to each write and to each content. "seen" is the write that the
	// read has found, and "id" is the copy's own write. "content" is the source's content, and
	// "written" is the content that the copy will have.
	content := h.contentOf(seen)
	id := h.number()
	written := content
	var algorithm []string
	// If a copy of a multipart object asks for a new checksum, the result is a plain object with
	// another ETag. Ask for a checksum always if the source has one part, and sometimes if it has
	// more.
	b := h.blobOf(seen)
	hasOnePart := strings.HasSuffix(b.etag, "-1")
	if hasOnePart || (len(b.seeds) > 1 && c.rnd.IntN(2) == 0) {
		written = h.addBlob(id, &blob{seeds: b.seeds, sizes: b.sizes})
		algorithm = []string{"X-Amz-Checksum-Algorithm", "CRC32"}
	}
	h.writes(id, written)

	// "call" is the history's time at which the copy begins.
	call := h.tick()
	op := h.begin(s3op{key: to, kind: s3Put, id: id})
	r := c.do("PUT", keyName(to), nil, append(append(opHeader(id), algorithm...), "X-Amz-Copy-Source", keyName(from),
		"X-Amz-Copy-Source-If-Match", `"`+h.etagOf(content)+`"`, "X-Amz-Metadata-Directive", "REPLACE",
		"X-Amz-Tagging-Directive", "REPLACE")...)
	if r.failedLate() {
		// An error in the body of a 200 counts like any failure of the server.
		r.status = 500
	}

	// Whether the copy's condition held says something about the source, so record it as a read of
	// the source.
	switch {
	case r.conditionFailed():
		// The copy has written nothing, and shows that the source had another content.
		h.void(op)
		h.saw(s3op{key: from, kind: s3NotSeen, arg: content}, call)
		return
	case r.ok():
		h.saw(s3op{key: from, kind: s3Seen, out: content}, call)
		if !bytes.Contains(r.body, []byte(h.etagOf(written))) {
			c.w.violation("copy %s to %s: want ETag %s: %v", keyName(from), keyName(to), h.etagOf(written), r)
		}
	}
	c.wrote(op, id, r, "copy", to)
}

// wasUnreadable reports whether a gateway's error is that a name server got an I/O error for a page
// of its tree. Such a request is not held: the server is up, and the page may be on a bad sector.
func wasUnreadable(cause error) bool {
	if cause == nil {
		return false
	}
	text := cause.Error()
	return strings.Contains(text, "btree: read page") && strings.Contains(text, syscall.EIO.Error())
}
