//go:build linux

package fuse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
)

// waits says how long clients waited for replies while a service was frozen.
type waits struct {
	longest time.Duration
	later   []time.Duration // the durations of requests after the gateway had noticed the frozen service
}

// timedStore is a store whose client measures how long its requests take.
type timedStore struct {
	*rig.Store
	t  testing.TB
	s3 *awss3.Client

	mu    sync.Mutex
	waits waits
}

// BenchmarkBoundFrozen measures how long clients wait while a server is frozen. It fails if a reply
// takes much longer than the gateway's timeout of 5 s, or if the gateway waits again and again for
// a server that it knows to be frozen.
func BenchmarkBoundFrozen(b *testing.B) {
	for name, try := range map[string]func(testing.TB) waits{"os": frozenObjectServer, "ns": frozenNameServer} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				w := try(b)
				slices.Sort(w.later)
				b.ReportMetric(w.longest.Seconds(), "s/longest")

				// The middle of the sorted durations is their median.
				if w.longest > 15*time.Second || w.later[len(w.later)/2] > time.Second {
					b.Errorf("the longest wait was %v, and later requests took %v", w.longest, w.later)
				}
			}
		})
	}
}

// newProcesses starts a name server, two object servers and a gateway on a plain directory, without
// agents. If a server does not answer, the gateway fails requests instead of letting them wait.
func newProcesses(t testing.TB) *timedStore {
	t.Helper()
	longtest.Only(t, "builds the programs, and waits for timeouts")
	store := rig.NewStore(t, "OSTOR_PROFILE=safe") // With this profile, the leases outlast the freezes.
	store.Init("--ns", "1", "--os", "2")
	store.StartServers()
	gateway := store.StartGateway("--hold-for", "0")
	stopAtEnd(t, store.ObjectServers...)
	stopAtEnd(t, store.NameServers[0], gateway.Service)
	store.Put("/"+bucket, "")
	return &timedStore{Store: store, t: t, s3: store.SDK(harness.NoRetries)}
}

// timed sends a request, and returns how long it took and whether it succeeded. Any error but a 503
// with Retry-After fails the test.
func (s *timedStore) timed(what string, request func(ctx context.Context) error) (took time.Duration, ok bool) {
	ctx, cancel := context.WithTimeout(s.t.Context(), hang)
	defer cancel()
	begin := time.Now()
	err := request(ctx)
	took = time.Since(begin)
	s.mu.Lock()
	s.waits.longest = max(s.waits.longest, took)
	s.mu.Unlock()
	if err != nil && !asksForRetry(err) {
		s.t.Errorf("%s: %v, want 503 with Retry-After", what, err)
	}
	return took, err == nil
}

// asksForRetry reports whether err is a reply with the status 503 and a Retry-After header.
func asksForRetry(err error) bool {
	var re *smithyhttp.ResponseError
	if !errors.As(err, &re) {
		return false
	}
	return re.HTTPStatusCode() == http.StatusServiceUnavailable && re.Response.Header.Get("Retry-After") != ""
}

func (s *timedStore) timedPut(key string, size int) (time.Duration, bool) {
	return s.timed("PUT "+key, func(ctx context.Context) error {
		_, err := s.s3.PutObject(ctx, &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
			Body: bytes.NewReader(make([]byte, size))})
		return err
	})
}

func (s *timedStore) timedGet(key string) (time.Duration, bool) {
	return s.timed("GET "+key, func(ctx context.Context) error {
		out, err := s.s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err == nil {
			err = out.Body.Close()
		}
		return err
	})
}

func TestFrozenObjectServer(t *testing.T) {
	t.Parallel()
	frozenObjectServer(t)
}

func TestFrozenNameServer(t *testing.T) {
	t.Parallel()
	frozenNameServer(t)
}

// frozenObjectServer stops one of two object servers with SIGSTOP. Reads from it must fail, and
// writes must go on at the other object server.
func frozenObjectServer(t testing.TB) waits {
	s := newProcesses(t)
	// Both servers must get objects. All uploads of up to 1 MiB in one second go to the same
	// server, so the last uploads are larger. Those go to the servers in turn.
	const keys = 16
	for i := range keys {
		if _, ok := s.timedPut(fmt.Sprint("before/", i), 100+i*100_000); !ok {
			t.Fatal("all is well, and a write failed")
		}
	}
	s.ObjectServers[0].Freeze()
	// Send all requests together, before the gateway knows that the server is frozen.
	var mu sync.Mutex
	var wg sync.WaitGroup
	var lost []string
	for i := range keys {
		wg.Go(func() {
			if _, ok := s.timedGet(fmt.Sprint("before/", i)); !ok {
				mu.Lock()
				defer mu.Unlock()
				lost = append(lost, fmt.Sprint("before/", i))
			}
		})
	}
	wg.Wait()
	if len(lost) == 0 || len(lost) == keys {
		t.Fatalf("%d of %d reads failed: want the share of one of two servers", len(lost), keys)
	}

	// By now the gateway has noticed that the server is frozen, so it must place new objects on the
	// other server.
	written := 0
	for i := range 40 {
		// Vary the size, because small bodies go to the redo log, and large ones straight to
		// blocks.
		if _, ok := s.timedPut(fmt.Sprint("during/", i), 100+i%4*100_000); ok {
			written++
		}
	}

	// Read each unreachable object twice more, to measure how long these failures take.
	for _, key := range append(lost, lost...) {
		took, ok := s.timedGet(key)
		if ok {
			t.Errorf("%s was read from a frozen server", key)
		}
		s.waits.later = append(s.waits.later, took)
	}
	if written < 38 {
		t.Errorf("%d of 40 writes succeeded, want nearly all", written)
	}
	s.ObjectServers[0].Thaw()
	s.awaitReadable(lost)
	return s.waits
}

// awaitReadable waits until all keys can be read again.
func (s *timedStore) awaitReadable(keys []string) {
	s.t.Helper()
	begin := time.Now()
	for _, key := range keys {
		harness.Within(time.Minute-time.Since(begin)).Until(s.t, key+" after the server woke up", func() bool {
			_, ok := s.timedGet(key)
			return ok
		})
	}
	s.t.Logf("all read again after %v", time.Since(begin))
}

// frozenNameServer stops the only name server with SIGSTOP. All requests must fail until it
// continues.
func frozenNameServer(t testing.TB) waits {
	s := newProcesses(t)
	if _, ok := s.timedPut("k", 100); !ok {
		t.Fatal("all is well, and a write failed")
	}
	s.NameServers[0].Freeze()
	var wg sync.WaitGroup
	// The list has one request of each kind. A name server embeds the object of 100 bytes, whereas
	// the larger one needs an object server too.
	requests := []func() (time.Duration, bool){
		func() (time.Duration, bool) { return s.timedPut("k", 100) },
		func() (time.Duration, bool) { return s.timedPut("k", 300_000) },
		func() (time.Duration, bool) { return s.timedGet("k") },
		func() (time.Duration, bool) {
			return s.timed("LIST", func(ctx context.Context) error {
				_, err := s.s3.ListObjectsV2(ctx, &awss3.ListObjectsV2Input{Bucket: &bucket})
				return err
			})
		},
		func() (time.Duration, bool) {
			return s.timed("DELETE", func(ctx context.Context) error {
				key := "k"
				_, err := s.s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &bucket, Key: &key})
				return err
			})
		},
		func() (time.Duration, bool) {
			return s.timed("create an upload", func(ctx context.Context) error {
				key := "u"
				_, err := s.s3.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
				return err
			})
		},
	}

	// Send all kinds of requests together, before the gateway knows that the server is frozen.
	for _, r := range requests {
		wg.Go(func() {
			if _, ok := r(); ok {
				t.Error("a request succeeded without its name server")
			}
		})
	}
	wg.Wait()

	// Repeat the requests, to measure how long they take once the gateway has noticed the freeze.
	for range 3 {
		for _, r := range requests {
			took, _ := r()
			s.waits.later = append(s.waits.later, took)
		}
	}
	s.NameServers[0].Thaw()
	harness.Within(time.Minute).Until(t, "a write after the name server woke up", func() bool {
		_, ok := s.timedPut("k", 100)
		return ok
	})
	return s.waits
}
