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
	largeBytes   = 16 << 20 // the size of a transfer; more than the sockets between server and client can buffer
	trickleBytes = 16 << 10 // how much a slow transfer moves after each tricklePause
	tricklePause = 100 * time.Millisecond
)

// largeKey returns the key that a slow upload writes in a run, and that the next run downloads.
// Each transfer alternates between two keys, so a run never overwrites the object that it is
// downloading.
func largeKey(transfer, run int) string { return fmt.Sprintf("large%d/%d", transfer, run%2) }

// uploadSlowly sends the first part of a large object at full speed, calls begun, and then trickles
// the rest. The rest takes 50 s. If short is set, it takes only 13 s, so that the upload ends
// during a takeover. When the run stops, the upload finishes at full speed.
func (c *client) uploadSlowly(ctx context.Context, key string, short bool, begun func()) {
	body := &trickle{quick: largeBytes / 2, begun: sync.OnceFunc(begun), hurry: c.run.stopping}
	defer body.begun()
	if short {
		body.quick = largeBytes / 8 * 7
	}
	c.slow = true

	// Slow the body down only where the SDK hands it to the HTTP client. The error of put is
	// dropped, because the run's report has it already.
	_ = c.put(ctx, object{Bucket, key}, c.random(largeBytes), step{kind: put}, func(o *awss3.Options) {
		next := o.HTTPClient
		o.HTTPClient = sender(func(r *http.Request) (*http.Response, error) {
			body.ReadCloser = r.Body
			r.Body = body
			return next.Do(r)
		})
	})
}

// downloadSlowly reads the first bytes of a large object, calls begun, and then trickles the rest,
// which takes 100 s. When the run stops, the download finishes at full speed.
func (c *client) downloadSlowly(ctx context.Context, key string, begun func()) {
	body := &trickle{quick: trickleBytes, begun: sync.OnceFunc(begun), hurry: c.run.stopping}
	defer body.begun()
	c.slow = true

	// The option wraps the body of the reply. The error of get is dropped, because the run's report
	// has it already.
	_ = c.get(ctx, object{Bucket, key}, func(o *awss3.Options) {
		next := o.HTTPClient
		o.HTTPClient = sender(func(r *http.Request) (*http.Response, error) {
			reply, err := next.Do(r)
			if err == nil {
				body.ReadCloser = reply.Body
				reply.Body = body
			}
			return reply, err
		})
	})
}

// sender lets a function be the HTTP client of Amazon's SDK.
type sender func(*http.Request) (*http.Response, error)

func (s sender) Do(r *http.Request) (*http.Response, error) { return s(r) }

// trickle is a body that becomes slow after its first bytes.
type trickle struct {
	io.ReadCloser
	quick int             // how many bytes may be read before the next pause
	begun func()          // tells the run that the transfer is under way; called before each pause
	hurry <-chan struct{} // once it is closed, there are no more pauses
}

// Read reads at most t.quick bytes. When these are used up, it first pauses, and then allows
// trickleBytes more.
func (t *trickle) Read(p []byte) (int, error) {
	if t.quick == 0 {
		t.begun()
		select {
		case <-t.hurry:
			// Allow the whole rest of the body without another pause.
			t.quick = largeBytes
		case <-time.After(tricklePause):
			t.quick = trickleBytes
		}
	}
	n, err := t.ReadCloser.Read(p[:min(len(p), t.quick)])
	t.quick -= n
	return n, err
}
