package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// RetryingLoad is a set of clients that store objects and read them again, each in a directory of
// its own. They check every reply. Unlike the clients of a [Load], they retry a request that fails.
// That suits tests that lose all hosts, and releases before 0.4.0, whose gateways hold no requests.
type RetryingLoad struct {
	Gateways []*awss3.Client

	t       T
	host    *Host
	bucket  string
	stop    context.CancelFunc
	clients sync.WaitGroup

	mu      sync.Mutex
	stored  []string             // the keys of all acknowledged objects
	steps   [retryingClients]int // how often each client has stored one object and read another
	longest time.Duration        // the longest duration of an operation since the last call of LongestWait
}

const retryingClients = 16

// RetryingLoad creates a bucket, and starts the clients. Client N stores objects with the keys
// directoryN/object0, directoryN/object1 and so on.
func (c *Cluster) RetryingLoad(bucket string) *RetryingLoad {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	l := &RetryingLoad{t: c.t, host: c.Gateways()[0], bucket: bucket, stop: stop}
	c.t.Cleanup(l.End)
	for _, h := range c.Gateways() {
		l.Gateways = append(l.Gateways, h.Client().SDK())
	}
	_, err := l.Gateways[0].CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &bucket})
	must.Succeed(c.t, err)
	for client := range retryingClients {
		l.clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				l.step(ctx, client, n)
				time.Sleep(rand.N(2 * time.Second)) // leave processor time to the servers and other tests
			}
		})
	}
	return l
}

// Work waits until each client has stored and read three more objects.
func (l *RetryingLoad) Work() {
	l.t.Helper()
	l.mu.Lock()
	before := l.steps
	l.mu.Unlock()
	for client := range before {
		Wait.Until(l.t, "three steps of a client", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.steps[client] >= before[client]+3 || l.t.Failed()
		})
	}
}

// LongestWait returns the duration of the slowest operation since the previous call of LongestWait.
func (l *RetryingLoad) LongestWait() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest := l.longest
	l.longest = 0
	return longest
}

// CheckListing checks that a gateway lists each stored object once.
func (l *RetryingLoad) CheckListing(gateway int) {
	l.t.Helper()
	l.mu.Lock()
	stored := slices.Clone(l.stored)
	l.mu.Unlock()
	all, err := harness.Objects(l.t.Context(), l.Gateways[gateway], &awss3.ListObjectsV2Input{Bucket: &l.bucket},
		func(o *awss3.Options) { o.RetryMaxAttempts = 8 }) // a service may be moving to another host
	must.Succeed(l.t, err)
	listed := map[string]int{}
	for _, o := range all {
		listed[*o.Key]++
	}
	for _, key := range stored {
		if listed[key] != 1 {
			l.t.Fatalf("gateway %d lists %s %d times, want once", gateway, key, listed[key])
		}
	}
}

// End stops the clients.
func (l *RetryingLoad) End() {
	l.stop()
	l.clients.Wait()
}

// Verify ends the load, reads all objects, and checks the counters of the bucket.
func (l *RetryingLoad) Verify() {
	l.t.Helper()
	l.End()
	for _, key := range l.stored {
		l.read(l.t.Context(), key)
	}
	l.host.CheckUsage(l.bucket)
	l.t.Logf("all %d objects were read", len(l.stored))
}

// step stores the n-th object of a client. It then reads a random object of those that all clients
// have stored.
func (l *RetryingLoad) step(ctx context.Context, client, n int) {
	key := fmt.Sprintf("directory%d/object%d", client, n)
	stored := l.retry(ctx, "PUT "+key, func(ctx context.Context, s3 *awss3.Client) error {
		_, err := s3.PutObject(ctx,
			&awss3.PutObjectInput{Bucket: &l.bucket, Key: &key, Body: strings.NewReader(contentOf(key))})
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

// contentOf returns the bytes of the object with this key. A key of even length is its own content,
// which is so small that a name server embeds it. A key of odd length is repeated 1,001 times.
func contentOf(key string) string { return strings.Repeat(key, 1+(len(key)%2)*1000) }

// read downloads an object, with retries, and fails the test if its bytes are wrong.
func (l *RetryingLoad) read(ctx context.Context, key string) {
	l.retry(ctx, "GET "+key, func(ctx context.Context, s3 *awss3.Client) error {
		reply, err := s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &l.bucket, Key: &key})
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		got, err := io.ReadAll(reply.Body)
		if want := contentOf(key); err == nil && string(got) != want {
			l.t.Errorf("GET %s: got %d bytes, %.50q, want %d bytes, %.50q", key, len(got), got, len(want), want)
		}
		return err
	})
}

// retry repeats a request, with the next gateway each time, and reports whether it has succeeded.
// The test fails if the key does not exist, or if the request still fails after Timeout.
func (l *RetryingLoad) retry(ctx context.Context, what string, send func(context.Context, *awss3.Client) error) bool {
	begin := time.Now()
	gateway := rand.IntN(len(l.Gateways))
	err := Wait.Retry(ctx, func() error {
		gateway = (gateway + 1) % len(l.Gateways)
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		err := send(attempt, l.Gateways[gateway])
		if _, isLost := errors.AsType[*types.NoSuchKey](err); isLost {
			return harness.Final(err)
		}
		return err
	})
	if harness.IsFinal(err) {
		l.t.Errorf("%s: an acknowledged object is lost: %v", what, err)
	} else if err != nil && ctx.Err() == nil {
		l.t.Errorf("%s: not possible for %v: %v", what, Timeout, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.longest = max(l.longest, time.Since(begin))
	return err == nil
}
