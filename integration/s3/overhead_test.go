package s3

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// countingOwner is a real lease that counts its checks.
type countingOwner struct {
	*lease.Lease
	checks *atomic.Int64
}

func (o countingOwner) Check() error {
	o.checks.Add(1)
	return o.Lease.Check()
}

// BenchmarkOwnership measures the cost of leases in a PUT of 4 KiB over HTTP: the number of checks,
// and the CPU time of one check.
func BenchmarkOwnership(b *testing.B) {
	var checks atomic.Int64
	var lastLease *lease.Lease
	fs := memfs.New()
	own := func(ctx context.Context, id cluster.ServiceID) (testcluster.Owner, error) {
		l, err := lease.Acquire(ctx, lease.Options{FS: fs, Dir: discovery.ServiceDir(id), Host: 1, Boot: 1,
			Local: memfs.New(), Profile: lease.Profile{N: time.Minute}})
		lastLease = l
		return countingOwner{l, &checks}, err
	}
	s := newSiteWith(b, testcluster.Options{FS: fs, FullSize: true, Own: own})
	s.bucket("box")
	body := strings.Repeat("x", 4096)
	put := func(n int) {
		req := s.signed(ask{method: "PUT", target: fmt.Sprintf("/box/key%d", n%1000), body: body})
		// The signer needed the host in the URL, but the request line must have only the path.
		rest := strings.TrimPrefix(req.URL.Opaque, "//")
		req.URL.Opaque = rest[strings.IndexByte(rest, '/'):]
		resp, err := transport.RoundTrip(req)
		must.Succeed(b, err)
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != 200 {
			b.Fatalf("got %d, %v", resp.StatusCode, err)
		}
		_ = resp.Body.Close()
	}

	// After one PUT to warm up, count the checks and the CPU time of each PUT.
	put(0)
	checks.Store(0)
	begin := cpuTime(b)
	for n := 0; b.Loop(); n++ {
		put(n)
	}
	perPut := float64(cpuTime(b)-begin) / float64(b.N)
	checksPerPut := float64(checks.Load()) / float64(b.N)

	// Measure a check on its own, and derive its share of a PUT.
	const calls = 1_000_000
	begin = cpuTime(b)
	for range calls {
		must.Succeed(b, lastLease.Check())
	}
	perCheck := float64(cpuTime(b)-begin) / calls
	b.ReportMetric(checksPerPut, "checks/op")
	b.ReportMetric(perCheck, "cpu-ns/check")
	b.ReportMetric(perPut/1000, "cpu-us/op")
	b.ReportMetric(100*checksPerPut*perCheck/perPut, "%-of-cpu")
}

// cpuTime returns the CPU time of this process.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
