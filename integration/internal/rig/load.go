package rig

import (
	"context"
	"slices"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
)

// Load runs the clients of package workload against all gateways of a cluster. They retry no
// request.
type Load struct {
	*workload.Workload
	Reports []workload.Report // has one report for each call of Under or Add
	MayFail bool              // if true, failed requests are only reported, and do not fail the test

	cluster  *Cluster
	gateways []*Host // the host of each gateway, by its number in the workload
}

// Load creates a light load, which leaves most of a processor to other tests. See
// [Cluster.LoadWith].
func (c *Cluster) Load(seed uint64) *Load {
	c.t.Helper()
	return c.LoadWith(workload.Options{Seed: seed, Sharers: 3, Transfers: 2, Rest: 400 * time.Millisecond})
}

// LoadWith creates a load and its buckets. It takes the endpoints, the keys and the dialer from the
// cluster, and all other options from o.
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

// Under calls f while the clients send requests, and returns their report. The parameter "what" is
// the title of the report. Only requests to the victim's gateway may fail. If victim is nil, no
// request may fail.
func (l *Load) Under(what string, victim *Host, f func()) workload.Report {
	t := l.cluster.t
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel() // stops the clients if f fails the test
	// Without a victim the index is -1, which is the number of no gateway.
	run := l.Start(ctx, what, slices.Index(l.gateways, victim))
	f()
	report := run.Stop()
	l.Add(report)
	return report
}

// Add appends a report to Reports and logs it. If the report has errors, the test fails, unless
// MayFail is set.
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
// linearizable. It uses all gateways but those of the given hosts, which are down.
func (l *Load) Verify(down ...*Host) {
	t := l.cluster.t
	t.Helper()
	var gateways []int
	for i, h := range l.gateways {
		// A fault may have removed the host from the cluster.
		if slices.Contains(l.cluster.Hosts, h) && !slices.Contains(down, h) {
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
	const pageSize = 1000
	listed, err := harness.ListAll(h.t.Context(), h.Client().SDK(), bucket, pageSize)
	must.Succeed(h.t, err)
	count, _ := listed.Count()
	if want := (usage{count.Objects, count.Bytes + count.UploadBytes}); got != want {
		h.t.Errorf("the usage of the bucket %s: got %+v, want %+v as in its listing", bucket, got, want)
	}
}
