package kubelet

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/base/pause"
	"ostor/internal/testkit/must"
)

// client is an S3 client with the keys of the user web from docs/kubernetes.md. It calls the
// Kubernetes service, and never retries a request.
type client struct {
	url       string
	keys      harness.Keys
	transport http.RoundTripper
}

// keptAlive is a transport that uses one connection until a reply says "Connection: close". Unlike
// http.Transport, it never retries a request, and does not notice if the server closes the idle
// connection. So a server that closes a connection without notice always causes an error.
type keptAlive struct{ conn net.Conn }

// RoundTrip sends a request on the open connection, or on a new one, and reads the whole reply.
func (k *keptAlive) RoundTrip(r *http.Request) (reply *http.Response, err error) {
	if k.conn == nil {
		k.conn, err = new(net.Dialer).DialContext(r.Context(), "tcp", r.URL.Host)
		if err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil || reply.Close {
			k.close()
		}
	}()
	// If the request has no deadline, end is zero, which means no deadline here too.
	end, _ := r.Context().Deadline()
	if err := k.conn.SetDeadline(end); err != nil {
		return nil, err
	}
	if err := r.Write(k.conn); err != nil {
		return nil, err
	}
	reply, err = http.ReadResponse(bufio.NewReader(k.conn), r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(reply.Body)
	reply.Body = io.NopCloser(bytes.NewReader(body))
	return reply, err
}

func (k *keptAlive) close() {
	if k.conn != nil {
		_ = k.conn.Close() // Nothing is buffered, so an error does not matter.
		k.conn = nil
	}
}

// endpoint returns the S3 URL of the store's Kubernetes service.
func (s *operator) endpoint() string {
	return "http://" + s.sh("kubectl get service ostor -o jsonpath={.spec.clusterIP}") + ":9000"
}

// client returns an S3 client of the user web, which opens a new connection for each request.
func (s *operator) client() client {
	return client{s.endpoint(), harness.Keys{AccessKey: "web", SecretKey: s.sh("cat web.secret")},
		&http.Transport{DisableKeepAlives: true}}
}

// errReply marks a wrong reply, as opposed to a connection that has failed.
var errReply = errors.New("wrong reply")

// do sends a request for an object, and checks the reply. The content of an object is derived from
// its key.
func (c client) do(method, bucket, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Timeout/2)
	defer cancel()
	content := strings.Repeat(key, 1000)
	q := harness.Request{Method: method, URL: c.url + "/" + bucket + "/" + key, Keys: c.keys}
	if method == http.MethodPut {
		q.Body = content
	}
	reply, err := q.Send(ctx, c.transport)
	if err != nil {
		return err
	}
	wrongContent := method == http.MethodGet && reply.Body != content
	if reply.Status/100 != 2 || wrongContent {
		return fmt.Errorf("%w to %s %s: %d %.300s", errReply, method, key, reply.Status, reply.Body)
	}
	return nil
}

// upload waits until the client can store an object, and returns its key.
func (c client) upload(s *operator, bucket string) string {
	s.Helper()
	key := rand.Text()
	wait.For(s, "an upload to "+bucket, func() error { return c.do(http.MethodPut, bucket, key) })
	return key
}

// checkObjects stores one more object, and reads all objects whose upload was ever acknowledged.
func (s *operator) checkObjects() {
	s.Helper()
	c := s.client()
	s.stored = append(s.stored, c.upload(s, "photos"))
	for _, key := range s.stored {
		must.Succeed(s, c.do(http.MethodGet, "photos", key))
	}
}

// underLoad runs a step while clients write and read, and returns the clients' errors. Half of the
// clients keep their connections open, and the others make a new one for each request.
func (s *operator) underLoad(step func()) (failures error) {
	s.Helper()
	s.checkObjects()
	var mu sync.Mutex
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(s.Context())
	defer clients.Wait()
	defer stop()
	base := s.client()
	for i := range 6 {
		c := base
		kept := &keptAlive{}
		if i%2 == 0 {
			c.transport = kept
		}
		clients.Go(func() {
			defer kept.close()
			for ctx.Err() == nil {
				key := rand.Text()
				err := c.do(http.MethodPut, "photos", key)
				stored := err == nil
				// Read the object ten times. The loop's condition pauses first, so that a client
				// also pauses after an error.
				for n := 0; pause.For(ctx, 100*time.Millisecond) == nil && err == nil && n < 10; n++ {
					err = c.do(http.MethodGet, "photos", key)
				}
				mu.Lock()
				if stored {
					s.stored = append(s.stored, key)
				}
				if err != nil {
					failures = errors.Join(failures, fmt.Errorf("%s: %w", time.Now().Format(time.TimeOnly), err))
				}
				mu.Unlock()
			}
		})
	}
	step()
	stop()
	clients.Wait()
	s.checkObjects()
	s.Logf("%d objects so far; errors of clients: %v", len(s.stored), failures)
	return failures
}

// withoutClientErrors runs a step during which no client may get any error.
func (s *operator) withoutClientErrors(step func()) {
	s.Helper()
	if s.underLoad(step) != nil {
		s.Error("clients have got errors")
	}
}
