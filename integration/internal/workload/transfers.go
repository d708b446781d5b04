package workload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

const (
	largeBytes = 16 << 20 // more than the buffers of the sockets between a server and a client
	dropBytes  = 16 << 10 // a slow transfer moves that much after each dropPause
	dropPause  = 100 * time.Millisecond
)

// largeKey returns the key that a transfer writes in a run. The next run reads it.
func largeKey(transfer, run int) string { return fmt.Sprintf("large%d/%d", transfer, run%2) }

// uploadSlowly calls begun in the middle of an upload. The rest of it takes 50 s, or until the run
// stops. A short one takes 13 s, so that it ends during a takeover.
func (c *client) uploadSlowly(ctx context.Context, key string, short bool, begun func()) {
	body := &trickle{quick: largeBytes / 2, begun: sync.OnceFunc(begun), hurry: c.run.stopping}
	defer body.begun()
	if short {
		body.quick = largeBytes / 8 * 7
	}
	c.slow = true
	_ = c.put(ctx, object{Bucket, key}, c.random(largeBytes), step{kind: put}, func(o *awss3.Options) { // reported
		next := o.HTTPClient
		o.HTTPClient = sender(func(r *http.Request) (*http.Response, error) {
			body.ReadCloser, r.Body = r.Body, body
			return next.Do(r)
		})
	})
}

// downloadSlowly calls begun after the first bytes of a download. The rest of it takes 100 s, or
// until the run stops.
func (c *client) downloadSlowly(ctx context.Context, key string, begun func()) {
	body := &trickle{quick: dropBytes, begun: sync.OnceFunc(begun), hurry: c.run.stopping}
	defer body.begun()
	c.slow = true
	_ = c.get(ctx, object{Bucket, key}, func(o *awss3.Options) { // the report has the error
		next := o.HTTPClient
		o.HTTPClient = sender(func(r *http.Request) (*http.Response, error) {
			reply, err := next.Do(r)
			if err == nil {
				body.ReadCloser, reply.Body = reply.Body, body
			}
			return reply, err
		})
	})
}

type sender func(*http.Request) (*http.Response, error)

func (s sender) Do(r *http.Request) (*http.Response, error) { return s(r) }

// trickle is a body that becomes slow after its first bytes.
type trickle struct {
	io.ReadCloser
	quick int    // bytes until the next pause
	begun func() // called at each pause
	hurry <-chan struct{}
}

func (t *trickle) Read(p []byte) (int, error) {
	if t.quick == 0 {
		t.begun()
		select {
		case <-t.hurry:
			t.quick = largeBytes
		case <-time.After(dropPause):
			t.quick = dropBytes
		}
	}
	n, err := t.ReadCloser.Read(p[:min(len(p), t.quick)])
	t.quick -= n
	return n, err
}
