package serve

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// BenchmarkBoundAccessLog compares the CPU time of two servers, with and without an access log, for
// objects of 4 KiB. They take turns, so that the noise of the machine meets both. The result is the
// median of the ratios.
func BenchmarkBoundAccessLog(b *testing.B) {
	body := strings.Repeat("x", 4096)
	without, with := rig.Today(b).NewStore(b).Serve(), rig.Today(b).NewStore(b).Serve("--access-log-size", "16MiB")
	for _, s := range []*rig.Store{without, with} {
		s.Transport.MaxIdleConnsPerHost = loadClients
		s.Put("/box", "")
		s.Put("/box/photos/2026/beach.jpg", body)
	}
	for _, q := range []harness.Request{{Method: "GET"}, {Method: "HEAD"}, {Method: "PUT", Body: body}} {
		b.Run(q.Method, func(b *testing.B) {
			var ratios, plain []float64
			for b.Loop() {
				for range 41 {
					first, logged := cpuPerRequest(b, without, q), cpuPerRequest(b, with, q)
					logged += cpuPerRequest(b, with, q)
					both := first + cpuPerRequest(b, without, q)
					ratios, plain = append(ratios, logged/both), append(plain, both/2)
				}
			}
			more := 100 * (median(ratios) - 1)
			b.ReportMetric(median(plain), "cpu-us/request")
			b.ReportMetric(more, "%-more-with-log")
			if more > 5 {
				b.Errorf("the access log costs %.1f %% of %.0f µs, want at most 5 %%", more, median(plain))
			}
		})
	}
}

const loadClients, requestsOfClient = 16, 200

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// cpuPerRequest returns the microseconds of CPU time that a server needs for a request under load.
func cpuPerRequest(b *testing.B, s *rig.Store, q harness.Request) float64 {
	q.URL, q.Keys = s.Endpoint+"/box/photos/2026/beach.jpg", s.Keys
	q.Header = []string{"User-Agent: aws-sdk-go-v2/1.41.0 ua/2.1 os/linux lang/go#1.26 md/GOOS#linux api/s3#1.95.0 m/E"}
	signed, err := q.Signed(b.Context())
	must.Succeed(b, err)
	before := cpuTimeOf(b, s.Server.Pid())
	var clients sync.WaitGroup
	for range loadClients {
		clients.Go(func() {
			for range requestsOfClient {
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
	return float64((cpuTimeOf(b, s.Server.Pid()) - before).Microseconds()) / (loadClients * requestsOfClient)
}

// cpuTimeOf returns the CPU time of all threads of a process, in the kernel and outside of it.
func cpuTimeOf(b *testing.B, pid int) (all time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	must.Succeed(b, err)
	for _, name := range threads {
		var used time.Duration
		_, err := fmt.Sscan(harness.ReadFile(b, name), &used)
		must.Succeed(b, err)
		all += used
	}
	return all
}
