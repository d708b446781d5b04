//go:build linux

package guide

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
)

// load is a number of clients on the last host that store objects and read them again, each in a
// directory of its own. Every answer is checked. They repeat requests, because releases before
// 0.4.0 hold none.
type load struct {
	t        *testing.T
	gateways []*awss3.Client
	stop     context.CancelFunc
	done     sync.WaitGroup

	mu      sync.Mutex
	stored  []string
	steps   [clientCount]int
	longest time.Duration // the longest time that an operation needed since the last fault
}

const (
	bucket       = "faults"
	clientCount  = 16
	answerWithin = 2 * time.Second  // after that a client asks another gateway
	hang         = 20 * time.Minute // limits waits whose length is not the subject of a test
)

func (s *site) load(user string) *load {
	s.t.Helper()
	ctx, stop := context.WithCancel(s.t.Context())
	l := &load{t: s.t, stop: stop, gateways: []*awss3.Client{s.client(user, 1), s.client(user, 2)}}
	name := bucket
	_, err := l.gateways[0].CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name})
	s.must(err)
	for i := range clientCount {
		l.done.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				l.step(ctx, i, n)
				time.Sleep(500 * time.Millisecond) // leave processor time to the servers and other tests
			}
		})
	}
	s.t.Cleanup(l.end)
	return l
}

func (l *load) end() {
	l.stop()
	l.done.Wait()
}

// check ends the load, reads all objects, and compares what the bucket uses with a count.
func (l *load) check(h *host) {
	l.t.Helper()
	l.end()
	for _, key := range l.stored {
		l.read(l.t.Context(), key)
	}
	h.checkUsage(l.gateways[0], bucket)
	l.t.Logf("all %d objects are there", len(l.stored))
}

// checkUsage compares what a bucket uses with a count.
func (h *host) checkUsage(gateway *awss3.Client, name string) {
	s := h.site
	s.t.Helper()
	type usage struct{ Objects, TotalBytes int64 }
	var shown struct{ Usage usage }
	s.must(json.Unmarshal([]byte(h.run("ostor-s3-admin query-bucket-info --json -b "+name)), &shown))
	listed, err := harness.ListAll(s.t.Context(), gateway, name, 1000)
	s.must(err)
	n, _ := listed.Count()
	if counted := (usage{n.Objects, n.Bytes + n.UploadBytes}); shown.Usage != counted {
		s.t.Errorf("ostor-s3-admin says that the bucket uses %+v, and it has %+v", shown.Usage, counted)
	}
}

// step stores an object, and reads one that was stored before.
func (l *load) step(ctx context.Context, client, n int) {
	key := fmt.Sprintf("directory%d/object%d", client, n)
	stored := l.try(ctx, "PUT "+key, func(ctx context.Context, s3 *awss3.Client) error {
		name := bucket
		_, err := s3.PutObject(ctx,
			&awss3.PutObjectInput{Bucket: &name, Key: &key, Body: strings.NewReader(content(key))})
		return err
	})
	if !stored {
		return
	}
	l.mu.Lock()
	l.stored = append(l.stored, key)
	key = l.stored[rand.IntN(len(l.stored))]
	l.mu.Unlock()
	l.read(ctx, key)
	l.mu.Lock()
	l.steps[client]++
	l.mu.Unlock()
}

// work waits until each client has done five more steps.
func (l *load) work() {
	l.mu.Lock()
	before := l.steps
	l.mu.Unlock()
	for i := range before {
		harness.Within(hang).Until(l.t, "three steps of a client", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.steps[i] >= before[i]+5 || l.t.Failed()
		})
	}
}

// content returns what the object of a key has. Name servers keep small objects themselves.
func content(key string) string { return strings.Repeat(key, 1+len(key)%2*1000) }

func (l *load) read(ctx context.Context, key string) {
	l.try(ctx, "GET "+key, func(ctx context.Context, s3 *awss3.Client) error {
		name := bucket
		got, err := s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &name, Key: &key})
		if err != nil {
			return err
		}
		defer got.Body.Close()
		b, err := io.ReadAll(got.Body)
		if err == nil && string(b) != content(key) {
			l.t.Errorf("GET %s: got %d bytes, %.50q", key, len(b), b)
		}
		return err
	})
}

// try repeats an operation, with the other gateway each time, until it succeeds.
func (l *load) try(ctx context.Context, what string, operation func(context.Context, *awss3.Client) error) bool {
	begin := time.Now()
	for i := rand.IntN(2); ctx.Err() == nil; i++ {
		attempt, cancel := context.WithTimeout(ctx, answerWithin)
		err := operation(attempt, l.gateways[i%2])
		cancel()
		took := time.Since(begin)
		switch {
		case err == nil:
			l.mu.Lock()
			l.longest = max(l.longest, took)
			l.mu.Unlock()
			return true
		case strings.Contains(err.Error(), "NoSuchKey"):
			l.t.Errorf("%s: an acknowledged object is lost: %v", what, err)
			return false
		case took > 2*time.Minute:
			l.t.Errorf("%s: not possible since %v: %v", what, took, err)
			return false
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

// reset returns the longest time that an operation needed since the last call.
func (l *load) reset() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest := l.longest
	l.longest = 0
	return longest
}
