package gateway

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/internal/bulky"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestSlowClientsDelayNobody lets 30 clients send a body or read a reply slowly, while the gateway
// may run only 4 requests at once. Other clients must still be answered without delay.
func TestSlowClientsDelayNobody(t *testing.T) {
	t.Parallel()
	const running, slow = 4, 30
	for name, request := range map[string]string{
		"uploads":       "PUT /box/k HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\nstart",
		"large uploads": "PUT /box/k HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\nstart",
		"downloads":     "GET /public/large HTTP/1.1\r\nHost: h\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const objectSize, maxBytes = 1 << 20, 1 << 30
				g, listener, server := slowSite(t, objectSize)
				addPublicBucket(g)
				g.admission.queue = fair.New(running, maxBytes)

				// Each slow client begins its request, and then neither sends nor reads more.
				conns := make([]net.Conn, slow)
				for i := range conns {
					conns[i], _ = listener.dial()
					if _, err := io.WriteString(conns[i], request); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				if n := g.admission.inFlight.Load(); n != slow {
					t.Errorf("%d slow requests are being answered, want %d", n, slow)
				}

				// Another client must be served without any time passing on synctest's clock.
				begun := time.Now()
				client, _ := listener.dial()
				for range 3 {
					if status := askOver(t, client, "GET /box?max-keys=1 HTTP/1.1\r\nHost: h\r\n\r\n"); status != 200 {
						t.Errorf("a listing got %d", status)
					}
				}
				if waited := time.Since(begun); waited != 0 {
					t.Errorf("others waited %v", waited)
				}
				for _, conn := range append(conns, client) {
					_ = conn.Close()
				}
				if err := server.Shutdown(context.Background()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// addPublicBucket adds the bucket "public" to the fake cluster of a gateway from slowGateway. The
// new bucket has the objects of the bucket "box", and everybody may read them.
func addPublicBucket(g *Gateway) {
	const boxID, publicID = 7, 8
	c := g.topology.(*fakeCluster)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",
		"Resource":"arn:aws:s3:::public/*"}]}`
	c.buckets["public"] = cluster.Bucket{Name: "public", ID: publicID, Owner: 1, Epoch: 1,
		Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: []byte(policy)}}}
	c.names[0].entries[publicID] = c.names[0].entries[boxID]
}

// TestSender checks for whom the fair queue counts a request: for the signer, or for the bucket's
// owner if the request is anonymous. TestBehindProxy covers the client's address behind a trusted
// proxy.
func TestSender(t *testing.T) {
	t.Parallel()
	addr := netip.MustParseAddr
	box := &cluster.Bucket{ID: 7, Owner: 1}
	for _, tc := range []struct {
		who    principal
		bkt    *cluster.Bucket
		remote string
		want   fair.Sender
	}{
		{principal{user: 2}, nil, "192.0.2.1:80", fair.Sender{User: 2, Client: addr("192.0.2.1")}},
		{principal{user: 2, iamUser: 5}, box, "192.0.2.1:80",
			fair.Sender{User: 2, IAMUser: 5, Bucket: 7, Client: addr("192.0.2.1")}},
		// The field Public is the id of the bucket's owner. An IPv6 client counts as its /64
		// network.
		{principal{anonymous: true}, box, "[2001:db8:1:2:3:4:5:6]:80",
			fair.Sender{Public: 1, Bucket: 7, Client: addr("2001:db8:1:2::")}},
		{principal{anonymous: true}, nil, "", fair.Sender{}},
	} {
		c := &call{who: tc.who, bkt: tc.bkt, r: &http.Request{RemoteAddr: tc.remote}}
		if got := c.sender(); got != tc.want {
			t.Errorf("%+v from %q: %+v, want %+v", tc.who, tc.remote, got, tc.want)
		}
	}
}

// TestMemoryIsBounded checks that a request gets SlowDown if it would need more memory than the
// fair queue allows. Small requests must still succeed.
func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: fmt.Sprintf("%01000000d", 1)}) // a million bytes

	// The constant "enough" is the least memory with which the gateway streams an object. The
	// request needs 64 KiB plus streamBytes. The gateway needs twice that, because it must keep as
	// much memory free as the tenant takes.
	const enough = 2 * (64<<10 + streamBytes)
	const maxRunning = 10
	for _, tc := range []struct {
		memory int64
		status int
	}{{enough, 200}, {enough - 1, 503}} {
		s.gateway.admission.queue = fair.New(maxRunning, tc.memory)
		code := map[int]string{503: "SlowDown"}[tc.status] // "" for the status 200
		s.want(tc.status, code, ask{method: "GET", target: "/box/k"})
		s.want(tc.status, code, ask{method: "PUT", target: "/box/k", body: fmt.Sprintf("%01000000d", 1)})
		s.want(200, "", ask{method: "PUT", target: "/box/small", body: "x"})
	}

	// A CompleteMultipartUpload with a document of 400,000 bytes needs more memory than a streamed
	// object.
	s.gateway.admission.queue = fair.New(maxRunning, enough)
	s.want(503, "SlowDown", ask{method: "POST", target: "/box/k?uploadId=" + cluster.NewUploadID().String(),
		body: fmt.Sprintf("%0400000d", 1)})
}

// TestBulkyDocumentsAreLimited stalls a very large DeleteObjects. The next such request of its
// tenant must wait, whereas other requests must not.
func TestBulkyDocumentsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const objectSize = 1
		g, listener, server := slowSite(t, objectSize)

		// Everybody may delete in these two buckets. An anonymous request has the bucket's owner as
		// its tenant.
		for owner, name := range map[cluster.UserID]string{1: "box", 2: "other"} {
			policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:DeleteObject",
				"Resource":"arn:aws:s3:::` + name + `/*"}]}`
			g.topology.(*fakeCluster).buckets[name] = cluster.Bucket{
				Name: name, ID: cluster.BucketID(owner), Owner: owner, Epoch: 1,
				Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: []byte(policy)}},
			}
		}

		// begin sends only the headers of a DeleteObjects with a document of size bytes. It checks
		// the status of the reply, and how long that takes. The status 100 Continue shows that the
		// gateway has admitted the request and begins to read its document.
		begin := func(bucket string, size, wantStatus int, wantWait time.Duration) net.Conn {
			t.Helper()
			// The Content-MD5 is well formed: 16 zero bytes in base64. No document is sent, so it
			// is never compared.
			head := fmt.Sprintf("POST /%s?delete HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\n"+
				"Content-MD5: %s==\r\nContent-Length: %d\r\n\r\n", bucket, strings.Repeat("A", 22), size)
			conn, _ := listener.dial()
			begun := time.Now()
			t.Cleanup(func() { _ = conn.Close() })
			status := askOver(t, conn, head)
			if waited := time.Since(begun); status != wantStatus || waited != wantWait {
				t.Errorf("%d bytes for %s: %d after %v, want %d after %v",
					size, bucket, status, waited, wantStatus, wantWait)
			}
			return conn
		}
		t.Cleanup(func() { must.Succeed(t, server.Shutdown(context.Background())) })

		// A document of more than bulky.Bytes is bulky. While one is stalled, the gateway answers
		// at once to a smaller document, to another tenant, and to a document that is too large.
		const atOnce = 0
		stalled := begin("box", bulky.Bytes+1, 100, atOnce)
		begin("box", bulky.Bytes, 100, atOnce)
		begin("other", bulky.Bytes+1, 100, atOnce)
		begin("box", maxDeleteXML+1, 400, atOnce)

		// A second bulky document of the same tenant waits until the timeout of package bulky.
		const waitTimeout = 10 * time.Second
		begin("box", bulky.Bytes+1, 503, waitTimeout)

		// A waiting request is admitted as soon as the stalled one ends.
		time.AfterFunc(time.Second, func() { _ = stalled.Close() })
		begin("box", bulky.Bytes+1, 100, time.Second)
	})
}
