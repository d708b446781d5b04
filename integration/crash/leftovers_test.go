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
	before usage       // the space that the four objects use
}

func newLeakCheck(t *testing.T) *leakCheck {
	t.Helper()
	y := &leakCheck{t: t, clock: fake.RunningClock()}
	m, _ := newMachine(t)
	w, err := start(t.Context(), m, worldOptions{unit: time.Minute, lazy: true, clock: y.clock.Now})
	must.Succeed(t, err)
	y.w = w
	t.Cleanup(func() {
		must.Succeed(t, w.check(context.Background()))
		must.Succeed(t, w.end())
	})
	u, err := w.user(t.Context())
	must.Succeed(t, err)
	y.c = &client{w.gateway, u}
	y.want(200, y.c.do("PUT", "/box", nil))
	for i, size := range []int{4097, 60 << 10, 200 << 10, hugeBytes} {
		y.want(200, y.c.do("PUT", fmt.Sprintf("/box/kept-%d", i), content(uint64(i), size).data))
	}
	must.Succeed(t, w.collect(t.Context()))
	y.before = w.usage()
	if y.before.objects != 4 || y.before.live != 4097+60<<10+200<<10+hugeBytes || y.before.allocated < y.before.live {
		t.Fatalf("usage is %+v", y.before)
	}
	return y
}

func (y *leakCheck) want(status int, a answer) answer {
	y.t.Helper()
	if a.status != status {
		y.t.Errorf("got %v, want %d", a, status)
	}
	return a
}

// clean checks that, after garbage collection, the cluster has only its four objects: no other
// bytes, no other names, and no guards.
func (y *leakCheck) clean(what string) {
	y.t.Helper()
	// Retry, because a server can keep blocks for a moment after it has replied.
	harness.Within(time.Minute).Every(10 * time.Millisecond).Reached(func() bool {
		must.Succeed(y.t, y.w.collect(y.t.Context()))
		return y.w.usage() == y.before
	})
	if got := y.w.usage(); got != y.before {
		y.t.Errorf("%s: usage is %+v, was %+v", what, got, y.before)
	}
	all, err := y.c.list("box", 1000)
	must.Succeed(y.t, err)
	if len(all) != 4 {
		y.t.Errorf("%s: %v is listed", what, all)
	}
	for _, n := range y.w.Names {
		if s := n.Stats(); s.Guards != 0 {
			y.t.Errorf("%s: %d guards are left", what, s.Guards)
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
	y := newLeakCheck(t)
	sha := func(b []byte) string {
		s := sha256.Sum256(b)
		return hex.EncodeToString(s[:])
	}
	bads := []struct {
		name   string
		status int
		send   func(target string, b []byte) answer
	}{
		{"connection cut", 400, func(target string, b []byte) answer {
			return y.c.send(y.c.request("PUT", target, cutBody{bytes.NewReader(b[:len(b)/2])}, int64(len(b)), sha(b)))
		}},
		{"connection cut, payload unsigned", 400, func(target string, b []byte) answer {
			return y.c.send(y.c.request("PUT", target, cutBody{bytes.NewReader(b[:len(b)-1])}, int64(len(b)),
				"UNSIGNED-PAYLOAD"))
		}},
		{"too short", 400, func(target string, b []byte) answer {
			return y.c.send(y.c.request("PUT", target, bytes.NewReader(b[:len(b)-1]), int64(len(b)),
				"UNSIGNED-PAYLOAD"))
		}},
		{"other payload hash", 400, func(target string, b []byte) answer {
			return y.c.send(y.c.request("PUT", target, bytes.NewReader(b), int64(len(b)), sha([]byte("other"))))
		}},
		{"other Content-MD5", 400, func(target string, b []byte) answer {
			return y.c.do("PUT", target, b, "Content-MD5", base64.StdEncoding.EncodeToString(make([]byte, 16)))
		}},
		{"other checksum", 400, func(target string, b []byte) answer {
			return y.c.do("PUT", target, b, "X-Amz-Checksum-Crc32c",
				base64.StdEncoding.EncodeToString([]byte{1, 2, 3, 4}))
		}},
		{"other checksum in the trailer", 400,
			func(target string, b []byte) answer { return y.c.send(y.c.trailing(target, b, 1)) }},
		{"signature of the last chunk", 403, func(target string, b []byte) answer {
			chunked, r := y.c.chunked(target, b)
			return y.c.send(y.c.withBadSignature(r, chunked, true))
		}},
		{"signature of the first chunk", 403, func(target string, b []byte) answer {
			chunked, r := y.c.chunked(target, b)
			return y.c.send(y.c.withBadSignature(r, chunked, false))
		}},
		{"chunks cut off", 400, func(target string, b []byte) answer {
			chunked, r := y.c.chunked(target, b)
			r.Body = io.NopCloser(cutBody{bytes.NewReader(chunked[:len(chunked)-90])})
			return y.c.send(r)
		}},
	}
	uploadID := y.c.begin(y, "/box/parted")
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
		y.clean(bad.name)
	}
	if a := y.c.do("GET", "/box/kept-1", nil); !content(1, 60<<10).is(a) {
		t.Errorf("the old object has become %d with %d bytes", a.status, len(a.body))
	}
	// The same requests succeed with correct bodies. This proves that the gateway refused them
	// because of their bodies.
	b := content(98, 200<<10)
	chunked, r := y.c.chunked("/box/new", b.data)
	r.Body = io.NopCloser(bytes.NewReader(chunked))
	y.want(200, y.c.send(r))
	if a := y.c.do("GET", "/box/new", nil); !b.is(a) {
		t.Errorf("signed chunks: %d with %d bytes", a.status, len(a.body))
	}
	y.want(200, y.c.send(y.c.trailing("/box/new", b.data, 0)))
	y.want(204, y.c.do("DELETE", "/box/new", nil))
	y.want(204, y.c.do("DELETE", "/box/parted?uploadId="+uploadID, nil))
	y.clean("in the end")
}

// begin starts a multipart upload, and returns its id.
func (c *client) begin(y *leakCheck, target string) string {
	y.t.Helper()
	a := y.want(200, c.do("POST", target+"?uploads=", nil))
	_, rest, _ := strings.Cut(string(a.body), "<UploadId>")
	id, _, _ := strings.Cut(rest, "<")
	return id
}

// TestAbortedUploads checks that aborted uploads leave no bytes behind, also with repeated parts,
// and with a part that is still being sent. It also checks that a completion frees the parts that
// it leaves out.
func TestAbortedUploads(t *testing.T) {
	t.Parallel()
	y := newLeakCheck(t)
	target := "/box/upload"
	for _, size := range bodySizes {
		id := y.c.begin(y, target)
		for i := range 3 {
			y.want(200, y.c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, 1+i/2, id),
				content(uint64(i), size).data))
		}
		y.want(204, y.c.do("DELETE", target+"?uploadId="+id, nil))
		y.clean(fmt.Sprintf("parts of %d bytes", size))
	}
	id := y.c.begin(y, target)
	b := content(5, hugeBytes).data
	gate := &gatedBody{r: bytes.NewReader(b), at: len(b) / 2, reached: make(chan struct{}), open: make(chan struct{})}
	done := make(chan answer)
	go func() {
		done <- y.c.send(y.c.request("PUT", target+"?partNumber=1&uploadId="+id, gate, int64(len(b)),
			"UNSIGNED-PAYLOAD"))
	}()
	<-gate.reached
	y.want(204, y.c.do("DELETE", target+"?uploadId="+id, nil))
	close(gate.open)
	y.want(404, <-done)
	y.clean("a part that came after the abort")

	id = y.c.begin(y, target)
	var parts []string
	for i := range 3 {
		a := y.want(200, y.c.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, i+1, id),
			content(uint64(i), partBytes).data))
		parts = append(parts, fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1,
			a.header.Get("ETag")))
	}
	y.want(200, y.c.do("POST", target+"?uploadId="+id,
		[]byte("<CompleteMultipartUpload>"+parts[0]+parts[2]+"</CompleteMultipartUpload>")))
	must.Succeed(t, y.w.collect(t.Context()))
	if got := y.w.usage(); got.live != y.before.live+2*partBytes || got.objects != y.before.objects+2 {
		t.Errorf("after a completion with two of three parts usage is %+v, was %+v", got, y.before)
	}
	y.want(204, y.c.do("DELETE", target, nil))
	y.clean("a completed upload that was deleted")
}

// gatedBody is a request body that blocks in the middle until the test lets it go on.
type gatedBody struct {
	r       io.Reader
	at      int           // the offset at which it blocks
	n       int           // the bytes read so far
	reached chan struct{} // is closed when the body blocks
	open    chan struct{} // the test closes it to let the body go on
}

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
	y := newLeakCheck(t)
	ctx := t.Context()
	for i, size := range bodySizes {
		key := fmt.Sprintf("dead-%d", i)
		bucket, link := y.abandon(key, size)
		must.Succeed(t, y.w.collect(ctx))
		if got := y.w.usage(); got.live != y.before.live+int64(size) {
			t.Errorf("guarded bytes are gone: usage is %+v, was %+v", got, y.before)
		}
		y.clock.Advance(25 * time.Hour)
		y.clean("an expired guard")
		ns, err := y.w.Topology.KeysFor(bucket, key)
		must.Succeed(t, err)
		_, err = ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: key, Size: int64(size), Content: link, Modified: time.Now()}})
		if err == nil {
			t.Errorf("%d bytes whose guard has expired got a name", size)
		}
		y.clean("a name that came too late")
	}
}

// abandon creates bytes under a guard, as a gateway does before it dies.
func (y *leakCheck) abandon(key string, size int) (cluster.BucketID, cluster.Link) {
	y.t.Helper()
	ctx := y.t.Context()
	bns, err := y.w.Topology.NameServerOfBucket("box")
	must.Succeed(y.t, err)
	b, err := bns.GetBucket(ctx, "box")
	must.Succeed(y.t, err)
	ns, err := y.w.Topology.KeysFor(b.ID, key)
	must.Succeed(y.t, err)
	server, err := y.w.Topology.PlaceObject(0, 0)
	must.Succeed(y.t, err)
	os, err := y.w.Topology.ObjectServer(server)
	must.Succeed(y.t, err)
	link := cluster.Link{Server: server, Object: cluster.NewObjectID()}
	must.Succeed(y.t, ns.Guard(ctx, cluster.Guard{Bucket: b.ID, Key: key, Content: link, Timeout: 24 * time.Hour}))
	_, err = os.CreateObject(ctx, link.Object, int64(size), bytes.NewReader(content(7, size).data))
	must.Succeed(y.t, err)
	return b.ID, link
}

// chunkBytes is the size of a chunk in a signed stream.
const chunkBytes = 64 << 10

// chunked encodes b as STREAMING-AWS4-HMAC-SHA256-PAYLOAD and returns a request for it.
func (c *client) chunked(target string, b []byte) ([]byte, *http.Request) {
	const hash = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	length := 0
	for left := len(b); ; left -= chunkBytes {
		n := max(min(left, chunkBytes), 0)
		length += len(fmt.Sprintf("%x", n)) + len(";chunk-signature=") + 64 + 2 + n + 2
		if n == 0 {
			break
		}
	}
	r := c.request("PUT", target, http.NoBody, int64(length), hash, "X-Amz-Decoded-Content-Length", fmt.Sprint(len(b)),
		"Content-Encoding", "aws-chunked")
	date := r.Header.Get("X-Amz-Date")
	_, last, _ := strings.Cut(r.Header.Get("Authorization"), "Signature=")
	key := signingKey(c.user.Keys[0], date[:8])
	var out bytes.Buffer
	empty := sha256.Sum256(nil)
	for {
		n := min(len(b), chunkBytes)
		sum := sha256.Sum256(b[:n])
		last = hex.EncodeToString(mac(key, fmt.Sprintf(
			"AWS4-HMAC-SHA256-PAYLOAD\n%s\n%s/us-east-1/s3/aws4_request\n%s\n%x\n%x",
			date, date[:8], last, empty, sum)))
		fmt.Fprintf(&out, "%x;chunk-signature=%s\r\n", n, last)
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

func signingKey(k account.KeyPair, day string) []byte {
	key := mac([]byte("AWS4"+k.Secret), day)
	for _, s := range []string{"us-east-1", "s3", "aws4_request"} {
		key = mac(key, s)
	}
	return key
}
