package serve

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// BenchmarkBoundAccessLog compares the CPU time of two servers, with and without an access log, for
// objects of 4 KiB. The load alternates between the servers, so that noise on the machine affects
// both alike.
func BenchmarkBoundAccessLog(b *testing.B) {
	body := strings.Repeat("x", 4096)
	without := rig.Today(b).NewStore(b).Serve()
	with := rig.Today(b).NewStore(b).Serve("--access-log-size", "16MiB")
	for _, s := range []*rig.Store{without, with} {
		s.Transport.MaxIdleConnsPerHost = loadClients
		s.Put("/box", "")
		s.Put("/box/photos/2026/beach.jpg", body)
	}
	for _, q := range []harness.Request{{Method: "GET"}, {Method: "HEAD"}, {Method: "PUT", Body: body}} {
		b.Run(q.Method, func(b *testing.B) {
			// These are the CPU times of the server without an access log, and of the one with it.
			var plain, logged time.Duration
			for b.Loop() {
				plain = cpuTimeOf(b, without)
				logged = cpuTimeOf(b, with)
				for range loadRounds {
					load(b, without, q)
					load(b, with, q)
				}
				// Wait until the last lines of the log are written, because that costs CPU time
				// too.
				time.Sleep(time.Second)
				plain = cpuTimeOf(b, without) - plain
				logged = cpuTimeOf(b, with) - logged
			}
			more := 100 * (float64(logged)/float64(plain) - 1)
			each := float64(plain.Microseconds()) / (loadRounds * loadClients * requestsOfClient)
			b.ReportMetric(each, "cpu-us/request")
			b.ReportMetric(more, "%-more-with-log")
			if more > 5 {
				b.Errorf("the access log costs %.1f %% of %.0f µs, want at most 5 %%", more, each)
			}
		})
	}
}

// In each of loadRounds rounds, loadClients concurrent clients send requestsOfClient requests each.
const loadRounds, loadClients, requestsOfClient = 20, 16, 100

// load sends the same request many times, from concurrent clients.
func load(b *testing.B, s *rig.Store, q harness.Request) {
	q.URL = s.Endpoint + "/box/photos/2026/beach.jpg"
	q.Keys = s.Keys
	q.Header = []string{"User-Agent: aws-sdk-go-v2/1.41.0 ua/2.1 os/linux lang/go#1.26 md/GOOS#linux api/s3#1.95.0 m/E"}
	signed, err := q.Signed(b.Context())
	must.Succeed(b, err)
	var clients sync.WaitGroup
	for range loadClients {
		clients.Go(func() {
			for range requestsOfClient {
				// The request is signed only once. Each repetition needs a new reader for the body.
				r := *signed
				if q.Body != "" {
					r.Body = io.NopCloser(strings.NewReader(q.Body))
				}
				if reply, err := harness.Exchange(s.Transport, &r); err != nil || reply.Status != http.StatusOK {
					b.Errorf("got %d, %v", reply.Status, err)
					return
				}
			}
		})
	}
	clients.Wait()
}

// cpuTimeOf returns the CPU time that all threads of a server have used so far, in user and kernel
// mode.
func cpuTimeOf(b *testing.B, s *rig.Store) (all time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.Server.Pid()))
	must.Succeed(b, err)
	for _, name := range threads {
		// The first number in the file is the thread's CPU time, in nanoseconds.
		var used time.Duration
		_, err := fmt.Sscan(harness.ReadFile(b, name), &used)
		must.Succeed(b, err)
		all += used
	}
	return all
}
