package gateway

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

// askOver sends the text of a request over an open connection and returns the status of the reply.
func askOver(t *testing.T, conn net.Conn, request string) int {
	t.Helper()
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	return statusFrom(t, conn)
}

// statusFrom reads the next HTTP reply from conn, and returns its status.
func statusFrom(t *testing.T, conn net.Conn) int {
	t.Helper()
	status, _ := replyFrom(t, conn)
	return status
}

// replyFrom reads the next HTTP reply from conn.
func replyFrom(t *testing.T, conn net.Conn) (status int, body string) {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// TestIdleFormsTakeNoSlots opens more connections than the gateway may run requests at once, and
// sends only the headers of a form on each. Other requests, including complete forms, must still be
// served without delay.
func TestIdleFormsTakeNoSlots(t *testing.T) {
	t.Parallel()
	// slots limits both the running requests and the forms whose fields are being read. idle is the
	// number of idle connections, and formTimeout is how long the gateway waits for their fields.
	const slots, idle, formTimeout = 8, 30, 15 * time.Second
	const formHead = "POST /box HTTP/1.1\r\nHost: h\r\nContent-Type: multipart/form-data; boundary=b\r\n" +
		"Content-Length: %d\r\n\r\n"
	synctest.Test(t, func(t *testing.T) {
		const objectSize, maxBytes = 1, 1 << 30
		g, listener, server := slowSite(t, objectSize)
		g.admission.queue = fair.New(slots, maxBytes)
		g.admission.forms.Limit = slots

		// Each idle connection announces a body of 1000 bytes, and sends none of it.
		begun := time.Now()
		conns := make([]net.Conn, idle)
		for i := range conns {
			conns[i], _ = listener.dial()
			if _, err := fmt.Fprintf(conns[i], formHead, 1000); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if n := g.admission.inFlight.Load(); n != 0 {
			t.Errorf("%d slots are taken by idle connections", n)
		}
		if n := g.admission.forms.Len(); n != slots {
			t.Errorf("%d forms are being read, want %d", n, slots)
		}

		// Another client is served at once. In synctest, time passes only while everybody waits.
		client, _ := listener.dial()
		form := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nk\r\n--b\r\nContent-Disposition: " +
			"form-data; name=\"file\"\r\n\r\ncontent\r\n--b--\r\n"
		for range 3 {
			status := askOver(t, client, "GET /box?list-type=2&max-keys=1 HTTP/1.1\r\nHost: h\r\n\r\n")
			if status != 200 {
				t.Errorf("a listing got %d", status)
			}
			if status := askOver(t, client, fmt.Sprintf(formHead, len(form))+form); status != 204 {
				t.Errorf("a form got %d", status)
			}
		}
		if waited := time.Since(begun); waited != 0 {
			t.Errorf("others waited %v", waited)
		}

		// Once the limit for forms was reached, each new form pushed out the oldest idle form,
		// which got 503. The first complete form did so too. The remaining idle forms time out
		// with 400.
		for i, conn := range conns {
			want := 503
			cause := "Too many forms"
			if i > idle-slots {
				want = 400
				cause = ""
			}
			if status, body := replyFrom(t, conn); status != want || !strings.Contains(body, cause) {
				t.Errorf("idle connection %d got %d, want %d %s: %s", i, status, want, cause, body)
			}
			_ = conn.Close()
		}
		if took := time.Since(begun); took != formTimeout {
			t.Errorf("the last idle connections ended after %v, want %v", took, formTimeout)
		}
		_ = client.Close()
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestStrangersTakeNoSlots sends anonymous requests whose access depends on keys or tags in the
// body, and withholds the body. The caller has no rights whatever the body says, so the gateway
// must refuse each request at once, and not count it as running. net/http still waits for the body
// before it sends the refusal.
func TestStrangersTakeNoSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const objectSize = 1
		g, listener, server := slowSite(t, objectSize)

		// The policy of this bucket has a condition on tags, but allows anonymous callers nothing.
		tagged := `{"Version":"2012-10-17","Statement":[
			{"Effect":"Deny","Principal":"*","Action":"s3:PutObjectTagging","Resource":"*","Condition":{"StringEquals":{"s3:RequestObjectTag/a":"b"}}},
			{"Effect":"Allow","Principal":{"CanonicalUser":"0000000000000001"},"Action":"s3:*","Resource":"*"}]}`
		g.topology.(*fakeCluster).buckets["tagged"] = cluster.Bucket{Name: "tagged", ID: 8, Owner: 1, Epoch: 1,
			Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: []byte(tagged)}}}
		for _, line := range []string{"POST /box?delete", "POST /tagged?delete", "PUT /tagged/key?tagging"} {
			conn, _ := listener.dial()
			if _, err := io.WriteString(conn, line+" HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if n := g.admission.inFlight.Load(); n != 0 {
				t.Errorf("%s takes a slot while its body does not come", line)
			}
			// Send the body, so that net/http sends the refusal.
			if status := askOver(t, conn, strings.Repeat("x", 1000)); status != 403 {
				t.Errorf("%s got %d", line, status)
			}
			_ = conn.Close()
		}
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestFormsAreBounded sends very long forms without a file. The gateway must refuse each form after
// it has read 20 KB and one buffer.
func TestFormsAreBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	part := "--b\r\nContent-Disposition: form-data; name=x-amz-meta-a\r\n"
	for name, body := range map[string]string{
		"preamble": strings.Repeat("x\r\n", 1<<20),
		"headers":  part + strings.Repeat("X: y\r\n", 1<<20),
		"value":    part + "\r\n" + strings.Repeat("x", 1<<20),
		"fields":   strings.Repeat(part+"\r\nx\r\n", 1<<14),
	} {
		counted := &countedBody{Reader: strings.NewReader(body)}
		r, err := http.NewRequest(http.MethodPost, "/box", counted)
		if err != nil {
			t.Fatal(err)
		}
		r.ContentLength = int64(len(body))
		r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		w := new(statusRecorder)
		s.gateway.ServeHTTP(w, r)
		const maxRead = 25 << 10
		if w.status != 400 || counted.n > maxRead {
			t.Errorf("%s: got %d after %d bytes", name, w.status, counted.n)
		}
	}
}

// countedBody counts the bytes that are read from it.
type countedBody struct {
	io.Reader
	n int
}

func (c *countedBody) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n += n
	return n, err
}

// statusRecorder is an http.ResponseWriter that keeps the status and discards the body.
type statusRecorder struct {
	header http.Header
	status int
}

func (d *statusRecorder) Header() http.Header {
	if d.header == nil {
		d.header = http.Header{}
	}
	return d.header
}
func (d *statusRecorder) Write(p []byte) (int, error) { return len(p), nil }
func (d *statusRecorder) WriteHeader(status int)      { d.status = status }
