package s3

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/admin"
	"ostor/gateway/history"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestUsageHistory stores an object, and reads the usage after the hour has ended.
func TestUsageHistory(t *testing.T) {
	t.Parallel()
	avoidEndOfPeriod()
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "12345"})
	s.want(200, "", ask{method: "GET", target: "/box/a"})
	_, before := manage[admin.UsageHistory](s, 200, "GET", "/usage-history?bucket=box", "")
	if before.body != `{"step":"day","points":[]}`+"\n" {
		t.Errorf("before the end of the hour: %s", before.body)
	}

	// Closing the traffic log writes its counts.
	s.traffic.Close()
	const fromStart, noLimit, onlyEnded = "", 0, false
	periods, _, err := traffic.Periods{FS: s.cluster.FS}.List(fromStart, noLimit, onlyEnded)
	must.Succeed(t, err)
	// Take the end of the hour from the recorded period, because the current hour may already be
	// the next one.
	end := periods[0].Start.Add(periods[0].Length)
	// Record the history as the background job would, three minutes after that hour.
	recorder := history.New(history.Options{Topology: s.topology, Traffic: traffic.Periods{FS: s.cluster.FS},
		Logger: slog.New(slog.DiscardHandler), Clock: func() time.Time { return end.Add(3 * time.Minute) },
		Space: func() (free, size uint64, err error) { return 60, 100, nil },
		Buckets: func() (func(context.Context) (*cluster.Bucket, error), error) {
			walk, err := admin.WalkBuckets(s.topology, cluster.ListBucketsRequest{}, 1000)
			return walk.Next, err
		}})
	must.Succeed(t, recorder.Record(t.Context()))

	// The bucket and its owner each have one point, which shows the object and its traffic.
	from := "&from=" + end.Add(-2*time.Hour).UTC().Format(time.RFC3339)
	for _, of := range []string{"bucket=box", "user=" + s.alice.ID.String()} {
		h, _ := manage[admin.UsageHistory](s, 200, "GET", "/usage-history?"+of+from, "")
		if len(h.Points) != 1 || h.Step != "hour" || !h.Until.Equal(end) {
			t.Fatalf("%s: %+v", of, h)
		}
		if p := h.Points[0]; p.Bytes != 5 || p.Objects != 1 || p.BytesIn != 5 || p.BytesOut != 5 || p.Requests < 2 {
			t.Errorf("%s: %+v", of, p)
		}
	}

	// If the boundary between two queries falls within an hour, only the earlier query counts that
	// hour. So adjacent billing periods never count an hour twice.
	middle := end.Add(-time.Hour + time.Nanosecond).UTC().Format(time.RFC3339Nano)
	first, _ := manage[admin.UsageHistory](s, 200, "GET", "/usage-history?bucket=box&to="+middle+from, "")
	second, _ := manage[admin.UsageHistory](s, 200, "GET", "/usage-history?bucket=box&from="+middle, "")
	if len(first.Points) != 1 || len(second.Points) != 0 {
		t.Errorf("until %s: %+v; from then: %+v", middle, first, second)
	}
	h, _ := manage[admin.UsageHistory](s, 200, "GET", "/usage-history?user="+s.bob.ID.String(), "")
	if len(h.Points) > 0 {
		t.Errorf("a user without a bucket: %+v", h)
	}

	// A parameter or a header can ask for CSV. The one row is for the whole store and the whole
	// day: 5 bytes in 1 object, and 40 of 100 bytes of storage in use.
	for _, a := range []ask{{target: "?format=csv"}, {header: []string{"Accept: text/csv"}}} {
		a.method = "GET"
		a.target = admin.Prefix + "/usage-history" + a.target
		a.who = &s.root
		got := s.want(200, "", a)
		lines := strings.Split(got.body, "\n")
		isCSV := got.header.Get("Content-Type") == "text/csv; charset=utf-8"
		if !isCSV || len(lines) != 3 {
			t.Fatalf("%v\n%s", got.header, got.body)
		}
		const heading = "time,bytes,objects,requests,bytesIn,bytesOut,storageUsedBytes,storageTotalBytes"
		day := end.Add(-time.Hour).UTC().Format(time.DateOnly)
		rightRow := strings.HasPrefix(lines[1], day+"T00:00:00Z,5,1,") && strings.HasSuffix(lines[1], ",40,100")
		if lines[0] != heading || !rightRow {
			t.Errorf("%v\n%s", got.header, got.body)
		}
	}
	manage[problem](s, 404, "GET", "/usage-history?bucket=missing", "")
	manage[problem](s, 404, "GET", "/usage-history?user=1", "")
	manage[problem](s, 400, "GET", "/usage-history?user=1&bucket=box", "")
	manage[problem](s, 400, "GET", "/usage-history?to=2020-01-01T00:00:00Z&from=2020-01-01T00:00:00Z", "")
}

// TestSummaryAndSearchOfManyBuckets checks the usage summary and the search for buckets in a store
// with more buckets than one request may search.
func TestSummaryAndSearchOfManyBuckets(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "creates 10,000 buckets")
	const many, owners = 10_000, 50
	s := newSite(t, 1, 1)
	// record runs the job that records the history. The argument later says how far the job's clock
	// is ahead.
	record := func(later time.Duration) {
		must.Succeed(t, history.New(history.Options{Topology: s.topology, Traffic: traffic.Periods{FS: s.cluster.FS},
			Logger: slog.New(slog.DiscardHandler), Clock: func() time.Time { return time.Now().Add(later) },
			Space: func() (free, size uint64, err error) { return 60, 100, nil }}).Record(t.Context()))
	}
	// check reads the usage summary. Its arguments are the query, whether the figures must come
	// from the stored daily count instead of a new count, the total buckets, the total bytes, and
	// the number of accounts that the summary must list. A summary lists at most 20 buckets. The
	// bucket "the-last" has all bytes, so it must come first.
	check := func(query string, recorded bool, buckets, bytes int64, accounts int) {
		t.Helper()
		got, _ := manage[admin.UsageSummary](s, 200, "GET", "/usage-summary"+query, "")
		if got.Recorded != recorded || got.Incomplete {
			t.Errorf("want a complete summary with Recorded=%t, got %+v", recorded, got)
		}
		if got.Total.Buckets != buckets || got.Total.Bytes != bytes {
			t.Errorf("want %d buckets with %d bytes, got %+v", buckets, bytes, got)
		}
		if len(got.Accounts) != accounts || len(got.Buckets) != min(20, int(buckets)) {
			t.Fatalf("wrong number of accounts or buckets in %+v", got)
		}
		topAccount := got.Accounts[0]
		topBucket := got.Buckets[0]
		if topAccount.TotalBytes != bytes || topBucket.Bucket != "the-last" || topBucket.Owner != topAccount.Owner {
			t.Errorf("want the-last and its owner first, got %+v", got)
		}
	}

	// A store with few buckets is counted anew for each summary.
	s.bucket("the-last")
	record(0)
	s.want(200, "", ask{method: "PUT", target: "/the-last/a", body: "12345"})
	check("", false, 1, 5, 1)

	// A store with many buckets is also counted anew, until the job has stored a daily count. A
	// summary lists only the 20 largest accounts.
	ns, err := s.topology.NameServerOfBucket("any")
	must.Succeed(t, err)
	var work errgroup.Group
	work.SetLimit(500)
	for i := range many {
		work.Go(func() error {
			_, err := ns.CreateBucket(t.Context(), cluster.Bucket{Name: fmt.Sprint("bucket", i),
				ID: cluster.BucketID(1 + i), Owner: cluster.UserID(1 + i%owners), Created: time.Now()})
			return err
		})
	}
	must.Succeed(t, work.Wait())
	check("", false, many+1, 5, 20)
	record(time.Hour)

	// The daily count does not show a later upload. A query can ask for a new count.
	s.want(200, "", ask{method: "PUT", target: "/the-last/b", body: "67"})
	check("", true, many+1, 5, 20)
	check("?fresh=true", false, many+1, 7, 20)
	check("?all=true", false, many+1, 7, owners+1)

	// The count of the next day shows the upload.
	record(25 * time.Hour)
	check("", true, many+1, 7, 20)

	// One request searches 10,000 buckets, so only the second page finds "the-last".
	first, _ := manage[admin.BucketPage](s, 200, "GET", "/buckets?find=LAST", "")
	second, _ := manage[admin.BucketPage](s, 200, "GET", "/buckets?after="+first.Next+"&find=LAST", "")
	if len(first.Buckets) != 0 || len(second.Buckets) != 1 || second.Next != "" {
		t.Errorf("the search found %+v, and then %+v", first, second)
	}
}
