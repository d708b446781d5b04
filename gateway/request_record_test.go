package gateway

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

// counterSamples returns the samples of a counter. The key of each sample is its label values,
// joined by commas.
func counterSamples(t *testing.T, reg *prometheus.Registry, name string) map[string]float64 {
	t.Helper()
	all, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range all {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			out[strings.Join(labels, ",")] = m.GetCounter().GetValue()
		}
	}
	return out
}

// TestUsage checks the metrics that count requests and bytes by bucket and by user.
func TestUsage(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "12345"})
	for range 3 {
		s.want(200, "", ask{method: "GET", target: "/box/key"})
	}
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: bob})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: nobody})
	s.want(200, "", ask{method: "GET", target: "/box?list-type=2"})
	s.want(204, "", ask{method: "DELETE", target: "/box/key"})
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/none/key"})

	// The labels are the bucket and the kind of request. "_other" stands for a bucket that does not
	// exist, here in the CreateBucket and in the last GET.
	got := counterSamples(t, s.metrics, "ostor_s3gw_bucket_req_total")
	for labels, want := range map[string]float64{
		"box,get": 5, "box,put": 1, "box,list": 1, "box,delete": 1, "_other,get": 1, "_other,other": 1,
	} {
		if got[labels] != want {
			t.Errorf("requests of %s: %v, want %v", labels, got[labels], want)
		}
	}
	if len(got) != 6 {
		t.Errorf("got %v", got)
	}

	// The labels are the kind of request and the account: alice's, bob's, or none.
	users := counterSamples(t, s.metrics, "ostor_s3gw_user_req_total")
	for labels, want := range map[string]float64{
		"get,00000000000a11ce": 4, "get,0000000000000b0b": 1, "get,anonymous": 1,
	} {
		if users[labels] != want {
			t.Errorf("requests of %s: %v, want %v", labels, users[labels], want)
		}
	}
	if senders := counterSamples(t, s.metrics, "ostor_s3gw_sender_req_total"); senders["get,00000000000a11ce"] != 4 {
		t.Errorf("requests by sender: %v", senders)
	}

	// The object of 5 bytes was written once and read three times. Other replies add more bytes.
	bytes := counterSamples(t, s.metrics, "ostor_s3gw_bucket_bytes_total")
	if bytes["box,in"] != 5 || bytes["box,out"] < 15 {
		t.Errorf("bytes %v", bytes)
	}
}

// TestUsageIsBounded counts requests of 100,000 buckets and users. The metrics must keep at most a
// thousand of each, the sums must stay right, and a busy bucket or user must keep its series.
func TestUsageIsBounded(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	const maxRunning, maxBytes = 1, 1
	m, err := newMetrics(reg, fair.New(maxRunning, maxBytes))
	if err != nil {
		t.Fatal(err)
	}
	const many, workers = 100_000, 4
	// request counts one GetObject. Marking the caller as anonymous makes the request count for its
	// user although it has no signature.
	request := func(bucket string, user cluster.UserID) {
		c := &call{
			op: operationNamed(t, "GetObject"), bkt: &cluster.Bucket{Name: bucket},
			who: principal{user: user, anonymous: true},
		}
		const received, sent = 1, 2
		m.usage.add(c, received, sent)
	}

	// Each request has a new bucket and user. After every hundredth, the busy user 1 also reads
	// from the bucket "busy".
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for i := range many / workers {
				// The workers use separate ranges of user ids. They begin at 2, because 1 is the
				// busy user.
				request(fmt.Sprintf("bucket-%d-%d", w, i), cluster.UserID(w*many+i+2))
				if i%100 == 0 {
					request("busy", 1)
				}
			}
		})
	}
	wg.Wait()
	buckets := len(m.usage.buckets.m)
	users := len(m.usage.users.m)
	if buckets > maxUsage || users > maxUsage {
		t.Errorf("%d buckets and %d users are kept", buckets, users)
	}
	for _, name := range []string{"bucket", "user"} {
		got := counterSamples(t, reg, "ostor_s3gw_"+name+"_req_total")
		bytes := counterSamples(t, reg, "ostor_s3gw_"+name+"_bytes_total")
		requests := 0.0
		for _, v := range got {
			requests += v
		}
		bytesOut := 0.0
		for labels, v := range bytes {
			if strings.Contains(labels, "out") {
				bytesOut += v
			}
		}

		// Besides the series of the names that are kept, one series has the sum of all evicted
		// names. The metric of bytes has twice as many series, because it has two directions.
		const maxSeries = maxUsage + 1
		if len(got) > maxSeries || len(bytes) > 2*maxSeries {
			t.Errorf("%s: %d series of requests and %d of bytes", name, len(got), len(bytes))
		}
		// Each request has sent two bytes.
		if want := float64(many + many/100); requests != want || bytesOut != 2*want {
			t.Errorf("%s: %v requests and %v bytes, want %v and %v", name, requests, bytesOut, want, 2*want)
		}
		// Each metric has only one of these two series: the metric by bucket has the first, and the
		// metric by user the second.
		busy := got["busy,get"] + got["get,0000000000000001"]
		if busy != many/100 {
			t.Errorf("%s: the busy one has %v requests, want %d", name, busy, many/100)
		}
	}
}

// TestUsageAllocatesNothing checks that counting a request for a known bucket and user allocates no
// memory.
func TestUsageAllocatesNothing(t *testing.T) {
	const maxRunning, maxBytes = 1, 1
	m, err := newMetrics(nil, fair.New(maxRunning, maxBytes))
	if err != nil {
		t.Fatal(err)
	}
	c := &call{
		op: operationNamed(t, "GetObject"), bkt: &cluster.Bucket{Name: "box"}, who: principal{user: 7, anonymous: true},
	}
	const received, sent = 1, 1
	m.usage.add(c, received, sent) // The first request creates the counters.
	if n := testing.AllocsPerRun(100, func() { m.usage.add(c, received, sent) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
