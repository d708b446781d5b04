package gateway

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/s3"
)

// TestRefusedUploadIsRead checks that the gateway reads and discards the body of a refused upload
// before it closes the connection, because some clients read the reply only after they have sent
// their body. The gateway must stop reading if the client stalls or takes too long, and at a
// shutdown.
func TestRefusedUploadIsRead(t *testing.T) {
	t.Parallel()
	// The gateway discards a body for at most 30 seconds. The client sends its body in 16 pieces.
	// In the case "too long", each piece arrives in time, but all pieces together take longer than
	// the 30 seconds.
	const size, piece = 1 << 20, 64 << 10
	const lingerStall = 5 * time.Second // how long the gateway waits for each further piece
	head := fmt.Sprintf("PUT /box/k HTTP/1.1\r\nHost: h\r\nAuthorization: wrong\r\nContent-Length: %d\r\n\r\n", size)
	for _, tc := range []struct {
		name     string
		pause    time.Duration // how long the client waits before each piece of its body
		shutdown bool          // whether the server shuts down before the client sends its body
		sent     bool          // whether the client can send its whole body
	}{
		{name: "steady", pause: time.Second, sent: true},
		{name: "stalls", pause: 2 * lingerStall},
		{name: "too long", pause: lingerStall - time.Second},
		{name: "shutdown", pause: time.Second, shutdown: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			const objectSize = 10
			g, listener, server := slowSite(t, objectSize)
			conn, _ := listener.dial()
			// The connection is a pipe without a buffer, so the client must read the gateway's
			// refusal before it can send the body.
			if status := askOver(t, conn, head); status != http.StatusBadRequest {
				t.Fatalf("%s: got %d", tc.name, status)
			}

			// While the gateway waits for the body, the request must not count as running, and must
			// not delay a shutdown.
			synctest.Wait()
			if n := g.admission.inFlight.Load(); n != 0 {
				t.Errorf("%s: %d refused requests keep their place", tc.name, n)
			}
			if tc.shutdown {
				begun := time.Now()
				if err := server.conns.Shutdown(t.Context()); err != nil || time.Since(begun) >= lingerStall {
					t.Errorf("the shutdown took %v: %v", time.Since(begun), err)
				}
			}
			var err error
			for n := 0; n < size && err == nil; n += piece {
				time.Sleep(tc.pause)
				_, err = io.WriteString(conn, strings.Repeat("x", piece))
			}
			if (err == nil) != tc.sent {
				t.Errorf("%s: sending the body ended with %v", tc.name, err)
			}
			_ = conn.Close()
			if err := server.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestCORSOfBusyGateway checks the CORS headers with which a web page can read a refusal. For the
// refusal SlowDown, the gateway takes the bucket's CORS rules only from its cache, and does not
// call a name server.
func TestCORSOfBusyGateway(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// allowedOriginOf lets the gateway refuse a web page's request for the bucket with the error e,
	// and returns the header Access-Control-Allow-Origin of the reply.
	allowedOriginOf := func(e *s3.Error) string {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("PUT", "/k", nil)
		r.Header.Set("Origin", "https://app.test")
		s.gateway.answer(w, r, "box", func(_ *Gateway, c *call) error {
			c.bucket = "box"
			return e
		})
		return w.Header().Get("Access-Control-Allow-Origin")
	}

	// Remove the bucket from the gateway's cache, and then let the gateway refuse three requests:
	//
	//  1. For the error SlowDown, the gateway looks for the bucket's CORS rules only in the cache.
	//     The bucket is not there, so the reply allows no origin.
	//  2. For the error SignatureDoesNotMatch, the gateway reads the bucket from the name server,
	//     and caches the bucket. The default CORS rules allow all origins.
	//  3. For another SlowDown, the bucket is in the cache, so this reply allows all origins too.
	s.gateway.buckets.forget("box")
	for i, step := range []struct {
		refusal *s3.Error
		want    string
	}{{s3.ErrSlowDown, ""}, {s3.ErrSignatureDoesNotMatch, "*"}, {s3.ErrSlowDown, "*"}} {
		if got := allowedOriginOf(step.refusal); got != step.want {
			t.Errorf("step %d, %s: the allowed origin is %q, want %q", i, step.refusal.Code, got, step.want)
		}
	}
}
