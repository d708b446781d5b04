package rig

import (
	"context"
	"slices"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
)

// Load is the clients of package workload at all gateways of a cluster. They repeat no request.
type Load struct {
	*workload.Workload
	Reports []workload.Report // one for each call of Under or Add
	MayFail bool              // failed requests are only reported, and do not fail the test

	cluster  *Cluster
	gateways []*Host // in the order of the workload's gateways
}

// Load is [Cluster.LoadWith] with a load that leaves most of a processor to other tests.
func (c *Cluster) Load(seed uint64) *Load {
	c.t.Helper()
	return c.LoadWith(workload.Options{Seed: seed, Sharers: 3, Transfers: 2, Rest: 400 * time.Millisecond})
}

// LoadWith makes the buckets of a load. It fills in the endpoints, the keys and the dialer.
func (c *Cluster) LoadWith(o workload.Options) *Load {
	c.t.Helper()
	o.Keys = c.Keys
	o.Dial = c.Dial
	for _, h := range c.Gateways() {
		o.Endpoints = append(o.Endpoints, h.Endpoint())
	}
	w, err := workload.New(c.t.Context(), o)
	must.Succeed(c.t, err)
	return &Load{Workload: w, cluster: c, gateways: c.Gateways()}
}

// Under calls f while the clients work. Only the gateway of the victim, which may be nil, may fail
// requests.
func (l *Load) Under(what string, victim *Host, f func()) workload.Report {
	t := l.cluster.t
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel() // ends the clients if f ends the test
	run := l.Start(ctx, what, slices.Index(l.gateways, victim))
	f()
	report := run.Stop()
	l.Add(report)
	return report
}

// Add keeps a report, and fails the test for its errors.
func (l *Load) Add(report workload.Report) {
	t := l.cluster.t
	t.Helper()
	l.Reports = append(l.Reports, report)
	t.Logf("%s: %d requests, %d errors, longest wait %.1f s", report.Fault, report.Requests, len(report.Errors),
		report.Longest.Seconds())
	if err := report.Err(); err != nil && !l.MayFail {
		t.Error(err)
	}
}

// Verify reads all that the clients have ever written, and checks that the history of each key is
// linearizable. It uses all gateways but those of some hosts that are away.
func (l *Load) Verify(away ...*Host) {
	t := l.cluster.t
	t.Helper()
	var gateways []int
	for i, h := range l.gateways {
		if slices.Contains(l.cluster.Hosts, h) && !slices.Contains(away, h) {
			gateways = append(gateways, i)
		}
	}
	must.Succeed(t, l.Check(t.Context(), gateways...))
}

// CheckUsage compares the counters of a bucket with a listing through the host's gateway. No client
// may change the bucket meanwhile.
func (h *Host) CheckUsage(bucket string) {
	h.t.Helper()
	type usage struct{ Objects, TotalBytes int64 }
	printed := h.Run("ostor-s3-admin query-bucket-info --json -b " + bucket)
	got := harness.Decode[struct{ Usage usage }](h.t, printed).Usage
	listed, err := harness.ListAll(h.t.Context(), h.Client().SDK(), bucket, 1000)
	must.Succeed(h.t, err)
	count, _ := listed.Count()
	if want := (usage{count.Objects, count.Bytes + count.UploadBytes}); got != want {
		h.t.Errorf("the usage of the bucket %s: got %+v, want %+v as in its listing", bucket, got, want)
	}
}
