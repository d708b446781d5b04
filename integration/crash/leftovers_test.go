package crash

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// cutBody is a request body that ends with io.ErrUnexpectedEOF, as if its connection were cut.
type cutBody struct{ r io.Reader }

func (b cutBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// leakCheck is a running cluster with four objects. Tests use it to check that requests leave no
// bytes behind.
type leakCheck struct {
	t      *testing.T
	w      *world
	c      *client
	clock  *fake.Clock // the clock of the name servers
	before usage       // the space in use just after the cluster's four objects were stored
}

// newLeakCheck starts a cluster, writes four objects to the bucket "box", and records the space
// that they use.
func newLeakCheck(t *testing.T) *leakCheck {
	t.Helper()
	site := &leakCheck{t: t, clock: fake.RunningClock()}
	m, _ := newMachine(t)
	w, err := start(t.Context(), m, worldOptions{unit: time.Minute, lazy: true, clock: site.clock.Now})
	must.Succeed(t, err)
	site.w = w
	t.Cleanup(func() {
		must.Succeed(t, w.check(context.Background()))
		must.Succeed(t, w.end())
	})
	u, err := w.user(t.Context())
	must.Succeed(t, err)
	site.c = &client{w.gateway, u}
	site.want(200, site.c.do("PUT", "/box", nil))
	for i, size := range []int{4097, 60 << 10, 200 << 10, hugeBytes} {
		site.want(200, site.c.do("PUT", fmt.Sprintf("/box/kept-%d", i), content(uint64(i), size).data))
	}
	must.Succeed(t, w.collect(t.Context()))
	site.before = w.usage()
	const totalBytes = 4097 + 60<<10 + 200<<10 + hugeBytes
	if site.before.objects != 4 || site.before.live != totalBytes || site.before.allocated < site.before.live {
		t.Fatalf("usage is %+v", site.before)
	}
	return site
}

// want checks the status of a reply, and returns the reply.
func (site *leakCheck) want(status int, a answer) answer {
	site.t.Helper()
	if a.status != status {
		site.t.Errorf("got %v, want %d", a, status)
	}
	return a
}

// clean checks that, after garbage collection, the cluster has only its four objects: no other
// bytes, no other names, and no guards.
func (site *leakCheck) clean(what string) {
	site.t.Helper()
	// Retry, because a server can keep blocks for a moment after it has replied.
	harness.Within(time.Minute).Every(10 * time.Millisecond).Reached(func() bool {
		must.Succeed(site.t, site.w.collect(site.t.Context()))
		return site.w.usage() == site.before
	})
	if got := site.w.usage(); got != site.before {
		site.t.Errorf("%s: usage is %+v, was %+v", what, got, site.before)
	}
	const pageSize = 1000
	all, err := site.c.list("box", pageSize)
	must.Succeed(site.t, err)
	if len(all) != 4 {
		site.t.Errorf("%s: %v is listed", what, all)
	}
	for _, n := range site.w.Names {
		if s := n.Stats(); s.Guards != 0 {
			site.t.Errorf("%s: %d guards are left", what, s.Guards)
		}
	}
}

// bodySizes has sizes for each way to store a body: in the name server, in an object server's log,
// in one block, and in several blocks.
var bodySizes = []int{2048, 2049, 60 << 10, 200 << 10, hugeBytes}

// TestBadBodies sends truncated and wrongly signed bodies to a new key, to an existing key, and as
// a part. The old object must stay, and no byte of the refused body may remain.
func TestBadBodies(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "runs a cluster for each kind of body")
	site := newLeakCheck(t)
	sha := func(b []byte) string {
		s := sha256.Sum256(b)
		return hex.EncodeToString(s[:])
	}
	const checksumError, noChecksumError = 1, 0
	const lastChunk, firstChunk = true, false

	// Each case sends the body b with one defect, and must get the given status.
	bads := []struct {
		name   string
		status int
		send   func(target string, b []byte) answer
	}{
		{"connection cut", 400, func(target string, b []byte) answer {
			half := b[:len(b)/2]
			return site.c.send(site.c.request("PUT", target, cutBody{bytes.NewReader(half)}, int64(len(b)), sha(b)))
		}},
		{"connection cut, payload unsigned", 400, func(target string, b []byte) answer {
			return site.c.send(site.c.request("PUT", target, cutBody{bytes.NewReader(b[:len(b)-1])}, int64(len(b)),
				"UNSIGNED-PAYLOAD"))
		}},
		{"too short", 400, func(target string, b []byte) answer {
			return site.c.send(site.c.request("PUT", target, bytes.NewReader(b[:len(b)-1]), int64(len(b)),
				"UNSIGNED-PAYLOAD"))
		}},
		{"other payload hash", 400, func(target string, b []byte) answer {
			return site.c.send(site.c.request("PUT", target, bytes.NewReader(b), int64(len(b)), sha([]byte("other"))))
		}},
		{"other Content-MD5", 400, func(target string, b []byte) answer {
			return site.c.do("PUT", target, b, "Content-MD5", base64.StdEncoding.EncodeToString(make([]byte, 16)))
		}},
		{"other checksum", 400, func(target string, b []byte) answer {
			return site.c.do("PUT", target, b, "X-Amz-Checksum-Crc32c",
				base64.StdEncoding.EncodeToString([]byte{1, 2, 3, 4}))
		}},
		{"other checksum in the trailer", 400,
			func(target string, b []byte) answer { return site.c.send(site.c.trailing(target, b, checksumError)) }},
		{"signature of the last chunk", 403, func(target string, b []byte) answer {
			chunked, r := site.c.chunked(target, b)
			return site.c.send(site.c.withBadSignature(r, chunked, lastChunk))
		}},
		{"signature of the first chunk", 403, func(target string, b []byte) answer {
			chunked, r := site.c.chunked(target, b)
			return site.c.send(site.c.withBadSignature(r, chunked, firstChunk))
		}},
		{"chunks cut off", 400, func(target string, b []byte) answer {
			chunked, r := site.c.chunked(target, b)
			// Cut the body off shortly before its end.
			r.Body = io.NopCloser(cutBody{bytes.NewReader(chunked[:len(chunked)-90])})
			return site.c.send(r)
		}},
	}

	// Try each defect with each size, on a new key, an existing key and a part.
	uploadID := site.c.begin(site, "/box/parted")
	for _, bad := range bads {
		for _, size := range bodySizes {
			targets := []string{"/box/new", "/box/kept-1", "/box/parted?partNumber=1&uploadId=" + uploadID}
			if size == hugeBytes { // Huge bodies are slow, so try only one target.
				targets = targets[:1]
			}
			for _, target := range targets {
				b := content(99, size).data
				if a := bad.send(target, b); a.status != bad.status {
					t.Errorf("%s, %d bytes to %s: %v, want %d", bad.name, size, target, a, bad.status)
				}
			}
		}
		site.clean(bad.name)
	}

	// The existing key must still have the content that newLeakCheck gave it.
	if a := site.c.do("GET", "/box/kept-1", nil); !content(1, 60<<10).is(a) {
		t.Errorf("the old object has become %d with %d bytes", a.status, len(a.body))
	}

	// Signed chunks and a trailer are accepted when they are correct. This proves that the gateway
	// has refused the others for their defects, and not for their encoding.
	b := content(98, 200<<10)
	chunked, r := site.c.chunked("/box/new", b.data)
	r.Body = io.NopCloser(bytes.NewReader(chunked))
	site.want(200, site.c.send(r))
	if a := site.c.do("GET", "/box/new", nil); !b.is(a) {
		t.Errorf("signed chunks: %d with %d bytes", a.status, len(a.body))
	}
	site.want(200, site.c.send(site.c.trailing("/box/new", b.data, noChecksumError)))
	site.want(204, site.c.do("DELETE", "/box/new", nil))
	site.want(204, site.c.do("DELETE", "/box/parted?uploadId="+uploadID, nil))
	site.clean("in the end")
}

// begin starts a multipart upload, and returns its id.
func (c *client) begin(site *leakCheck, target string) string {
	site.t.Helper()
	a := site.want(200, c.do("POST", target+"?uploads=", nil))
	_, rest, _ := strings.Cut(string(a.body), "<UploadId>")
	id, _, _ := strings.Cut(rest, "<")
	return id
}

// TestAbortedUploads checks that aborted uploads leave no bytes behind, also with repeated parts,
// and with a part that is still being sent. It also checks that a completion frees the parts that
// it leaves out.
func TestAbortedUploads(t *testing.T) {
	t.Parallel()
	site := newLeakCheck(t)
	target := "/box/upload"

	// Send part 1 twice and part 2 once, and abort the upload.
	for _, size := range bodySizes {
		id := site.c.begin(site, target)
		for i := range 3 {
			// The part numbers are 1, 1 and 2.
			site.want(200, site.c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, 1+i/2, id),
				content(uint64(i), size).data))
		}
		site.want(204, site.c.do("DELETE", target+"?uploadId="+id, nil))
		site.clean(fmt.Sprintf("parts of %d bytes", size))
	}

	// Abort an upload while half of a part has been sent. That part must then be refused.
	id := site.c.begin(site, target)
	b := content(5, hugeBytes).data
	gate := &gatedBody{r: bytes.NewReader(b), at: len(b) / 2, reached: make(chan struct{}), open: make(chan struct{})}
	done := make(chan answer)
	go func() {
		done <- site.c.send(site.c.request("PUT", target+"?partNumber=1&uploadId="+id, gate, int64(len(b)),
			"UNSIGNED-PAYLOAD"))
	}()
	<-gate.reached
	site.want(204, site.c.do("DELETE", target+"?uploadId="+id, nil))
	close(gate.open)
	site.want(404, <-done)
	site.clean("a part that came after the abort")

	// Complete an upload with the first and the last of three parts.
	id = site.c.begin(site, target)
	var parts []string
	for i := range 3 {
		a := site.want(200, site.c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, i+1, id),
			content(uint64(i), partBytes).data))
		parts = append(parts, fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1,
			a.header.Get("ETag")))
	}
	site.want(200, site.c.do("POST", target+"?uploadId="+id,
		[]byte("<CompleteMultipartUpload>"+parts[0]+parts[2]+"</CompleteMultipartUpload>")))
	must.Succeed(t, site.w.collect(t.Context()))
	if got := site.w.usage(); got.live != site.before.live+2*partBytes || got.objects != site.before.objects+2 {
		t.Errorf("after a completion with two of three parts usage is %+v, was %+v", got, site.before)
	}
	site.want(204, site.c.do("DELETE", target, nil))
	site.clean("a completed upload that was deleted")
}

// gatedBody is a request body that blocks in the middle until the test lets it go on.
type gatedBody struct {
	r       io.Reader
	at      int           // the offset at which it blocks
	n       int           // the bytes read so far
	reached chan struct{} // is closed when the body blocks
	open    chan struct{} // the test closes it to let the body go on
}

// Read blocks once, when it has reached the offset g.at, until the test closes g.open.
func (g *gatedBody) Read(p []byte) (int, error) {
	if g.n >= g.at && g.reached != nil {
		close(g.reached)
		<-g.open
		g.reached = nil
	}
	n, err := g.r.Read(p)
	g.n += n
	return n, err
}

// TestExpiredGuards writes bytes and gives them no name, as a gateway does that dies during a PUT.
// The bytes must stay until their guard expires, and be freed afterwards. A late attempt to give
// them a name must fail.
func TestExpiredGuards(t *testing.T) {
	t.Parallel()
	site := newLeakCheck(t)
	ctx := t.Context()
	for i, size := range bodySizes {
		key := fmt.Sprintf("dead-%d", i)
		bucket, link := site.abandon(key, size)
		must.Succeed(t, site.w.collect(ctx))
		if got := site.w.usage(); got.live != site.before.live+int64(size) {
			t.Errorf("guarded bytes are gone: usage is %+v, was %+v", got, site.before)
		}

		// The guard lasts for 24 hours.
		site.clock.Advance(25 * time.Hour)
		site.clean("an expired guard")
		ns, err := site.w.Topology.KeysFor(bucket, key)
		must.Succeed(t, err)
		_, err = ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: key, Size: int64(size), Content: link, Modified: time.Now()}})
		if err == nil {
			t.Errorf("%d bytes whose guard has expired got a name", size)
		}
		site.clean("a name that came too late")
	}
}

// abandon does the first steps of a PUT, as a gateway that then dies: it stores a guard for 24
// hours and writes size bytes, but creates no entry. It returns the bucket's id and the link to the
// bytes.
func (site *leakCheck) abandon(key string, size int) (cluster.BucketID, cluster.Link) {
	site.t.Helper()
	ctx := site.t.Context()

	// Find the name server of the key, and choose an object server.
	bucketServer, err := site.w.Topology.NameServerOfBucket("box")
	must.Succeed(site.t, err)
	b, err := bucketServer.GetBucket(ctx, "box")
	must.Succeed(site.t, err)
	ns, err := site.w.Topology.KeysFor(b.ID, key)
	must.Succeed(site.t, err)
	const class, seed = 0, 0
	server, err := site.w.Topology.PlaceObject(class, seed)
	must.Succeed(site.t, err)
	objects, err := site.w.Topology.ObjectServer(server)
	must.Succeed(site.t, err)

	link := cluster.Link{Server: server, Object: cluster.NewObjectID()}
	must.Succeed(site.t, ns.Guard(ctx, cluster.Guard{Bucket: b.ID, Key: key, Content: link, Timeout: 24 * time.Hour}))
	_, err = objects.CreateObject(ctx, link.Object, int64(size), bytes.NewReader(content(7, size).data))
	must.Succeed(site.t, err)
	return b.ID, link
}

// chunkBytes is the size of a chunk in a signed stream.
const chunkBytes = 64 << 10

// chunked encodes b in signed chunks, as STREAMING-AWS4-HMAC-SHA256-PAYLOAD. It returns the encoded
// body, and a signed PUT that still lacks this body.
func (c *client) chunked(target string, b []byte) ([]byte, *http.Request) {
	const hash = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"

	// Compute the length of the encoded body first, because the request needs it. Each chunk has a
	// line with its size and signature, its data, and a line break. An empty chunk ends the body.
	const signatureLen, crlfLen = 64, 2
	length := 0
	for left := len(b); ; left -= chunkBytes {
		n := max(min(left, chunkBytes), 0)
		length += len(fmt.Sprintf("%x", n)) + len(";chunk-signature=") + signatureLen + crlfLen + n + crlfLen
		if n == 0 {
			break
		}
	}
	r := c.request("PUT", target, http.NoBody, int64(length), hash, "X-Amz-Decoded-Content-Length", fmt.Sprint(len(b)),
		"Content-Encoding", "aws-chunked")

	// The signature of each chunk covers the one before it. The chain begins with the request's
	// own.
	date := r.Header.Get("X-Amz-Date")
	_, signature, _ := strings.Cut(r.Header.Get("Authorization"), "Signature=")
	// The first eight characters of the date are the day, as YYYYMMDD.
	key := signingKey(c.user.Keys[0], date[:8])
	var out bytes.Buffer
	empty := sha256.Sum256(nil)
	for {
		n := min(len(b), chunkBytes)
		sum := sha256.Sum256(b[:n])
		signature = hex.EncodeToString(mac(key, fmt.Sprintf(
			"AWS4-HMAC-SHA256-PAYLOAD\n%s\n%s/us-east-1/s3/aws4_request\n%s\n%x\n%x",
			date, date[:8], signature, empty, sum)))
		fmt.Fprintf(&out, "%x;chunk-signature=%s\r\n", n, signature)
		out.Write(b[:n])
		out.WriteString("\r\n")
		if n == 0 {
			return out.Bytes(), r
		}
		b = b[n:]
	}
}

// withBadSignature sets the body of r to chunked, with a wrong signature in the first or the last
// chunk.
func (c *client) withBadSignature(r *http.Request, chunked []byte, last bool) *http.Request {
	const mark = "chunk-signature="
	at := bytes.Index(chunked, []byte(mark))
	if last {
		at = bytes.LastIndex(chunked, []byte(mark))
	}

	// Change the first digit of that signature.
	at += len(mark)
	if chunked[at] == '0' {
		chunked[at] = '1'
	} else {
		chunked[at] = '0'
	}
	r.Body = io.NopCloser(bytes.NewReader(chunked))
	return r
}

// trailing returns a PUT whose body is one unsigned chunk with a CRC32 in the trailer. It adds off
// to the checksum, so any value but 0 makes the checksum wrong.
func (c *client) trailing(target string, b []byte, off uint32) *http.Request {
	sum := crc32.ChecksumIEEE(b) + off
	var out bytes.Buffer
	fmt.Fprintf(&out, "%x\r\n", len(b))
	out.Write(b)
	fmt.Fprintf(&out, "\r\n0\r\nx-amz-checksum-crc32:%s\r\n\r\n",
		// The trailer has the four bytes of the checksum in big-endian order.
		base64.StdEncoding.EncodeToString([]byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)}))
	return c.request("PUT", target, &out, int64(out.Len()), "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
		"X-Amz-Decoded-Content-Length", fmt.Sprint(len(b)), "X-Amz-Trailer", "x-amz-checksum-crc32", "Content-Encoding",
		"aws-chunked")
}

func mac(key []byte, s string) []byte {
	h := hmac.New(sha256.New, key)
	_, _ = io.WriteString(h, s) // never fails
	return h.Sum(nil)
}

// signingKey derives the key of Signature Version 4 for S3 in us-east-1. day is YYYYMMDD.
func signingKey(k account.KeyPair, day string) []byte {
	key := mac([]byte("AWS4"+k.Secret), day)
	for _, s := range []string{"us-east-1", "s3", "aws4_request"} {
		key = mac(key, s)
	}
	return key
}
