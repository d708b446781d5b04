package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// benchmark repeats one request over HTTP, with an object of size bytes, on a file system in
// memory. The time includes the client, so it suits profiles of a request's whole path.
// integration/bench measures servers alone.
func benchmark(b *testing.B, method, target string, size int) {
	s := newSite(b, 1, 1)
	s.bucket("box")
	body := strings.Repeat("x", size)
	// These are the keys that BenchmarkList94 lists.
	for i := range 94 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/box/dir/key-%d", i)})
	}
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: body})
	if method != http.MethodPut {
		body = ""
	}
	b.SetBytes(int64(size))
	b.ReportAllocs()
	for b.Loop() {
		req := s.signed(ask{method: method, target: target, body: body})
		// The signer needed the host in the URL, but the request line must have only the path.
		rest := strings.TrimPrefix(req.URL.Opaque, "//")
		req.URL.Opaque = rest[strings.IndexByte(rest, '/'):]
		resp, err := transport.RoundTrip(req)
		must.Succeed(b, err)
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode >= 300 {
			b.Fatalf("got %d, %v", resp.StatusCode, err)
		}
		_ = resp.Body.Close() // the body was read
	}
}

func BenchmarkPut4K(b *testing.B)  { benchmark(b, "PUT", "/box/key", 4096) }
func BenchmarkPut16M(b *testing.B) { benchmark(b, "PUT", "/box/key", 16<<20) }
func BenchmarkGet4K(b *testing.B)  { benchmark(b, "GET", "/box/key", 4096) }
func BenchmarkGet16M(b *testing.B) { benchmark(b, "GET", "/box/key", 16<<20) }
func BenchmarkList94(b *testing.B) { benchmark(b, "GET", "/box?list-type=2&prefix=dir/", 0) }

// BenchmarkListTree lists pages of a bucket whose directories are spread over several name servers.
func BenchmarkListTree(b *testing.B) {
	s := newSite(b, 4, 1)
	s.bucket("box")
	// The bucket has 20 directories with 1,000 objects each.
	s.createEmptyObjects("box", 20_000, func(i int) string { return fmt.Sprintf("d%03d/%04d", i/1000, i%1000) })
	b.ReportAllocs()
	// The pages begin in one of the first 18 directories, so that each page is full.
	for i := 0; b.Loop(); i = (i + 1) % 18 {
		target := fmt.Sprintf("/box?list-type=2&start-after=d%03d/%04d", i, i*50)
		if a := s.do(ask{method: "GET", target: target}); a.status != 200 {
			b.Fatal(a.status, a.body)
		}
	}
}

// createEmptyObjects creates n empty objects, whose keys are name(0) to name(n-1). It calls the
// name servers directly, because that is much faster than requests to the gateway.
func (s *site) createEmptyObjects(bucket string, n int, name func(i int) string) {
	s.t.Helper()
	ns, err := s.topology.NameServerOfBucket(bucket)
	must.Succeed(s.t, err)
	box, err := ns.GetBucket(s.t.Context(), bucket)
	must.Succeed(s.t, err)
	work := make(chan int)
	done := make(chan error)
	const workers = 64
	for range workers {
		go func() {
			var failed error
			for i := range work {
				ns, err := s.topology.KeysFor(box.ID, name(i))
				if err == nil {
					_, err = ns.CreateEntry(s.t.Context(),
						cluster.CreateEntryRequest{Bucket: box.ID, Versioning: box.Versioning,
							Entry: cluster.Entry{Key: name(i), Modified: time.Now(), Owner: box.Owner,
								ETag: "d41d8cd98f00b204e9800998ecf8427e"}}) // the MD5 of no bytes
				}
				failed = errors.Join(failed, err)
			}
			done <- failed
		}()
	}
	for i := range n {
		work <- i
	}
	close(work)
	for range workers {
		must.Succeed(s.t, <-done)
	}
}
