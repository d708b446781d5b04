//go:build linux

package held

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/intent"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
)

// TestEveryKindIsHeld sends requests of each kind while the only name server is away for longer
// than the time limits of lookups and deletions.
func TestEveryKindIsHeld(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for half a minute")
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 1)
			all := everyKind(s)
			back := fault(s)
			time.Sleep(account.MaxTTL) // the gateway's answers about keys and buckets become old
			var clients sync.WaitGroup
			for _, c := range all {
				clients.Go(func() {
					if c.service == "" {
						s.want(c.status, c.Request)
						return
					}
					c.URL, c.Keys = s.endpoint+c.URL, s.keys
					r, err := c.SignedFor(t.Context(), c.service)
					if err != nil {
						t.Error(err)
					} else if reply, err := harness.Exchange(s.transport, r); err != nil || reply.Status != c.status {
						t.Errorf("%s: got %d: %v %s", c.Body, reply.Status, err, reply.Body)
					}
				})
			}
			harness.Within(patience).Until(t, "all are held", func() bool { return t.Failed() || s.held() == len(all) })
			time.Sleep(intent.AttemptTimeout)
			back()
			clients.Wait()
		})
	}
}

// kind is a request, and the status of its success.
type kind struct {
	harness.Request
	status  int
	service string // "" = S3
}

// everyKind returns requests that do not depend on each other, and makes what they need.
func everyKind(s *site) (all []kind) {
	add := func(status int, method, path, body string, header ...string) *kind {
		all = append(all, kind{Request: harness.Request{Method: method, URL: path, Body: body, Header: header},
			status: status})
		return &all[len(all)-1]
	}
	must := func(method, path, body string) harness.Reply {
		return s.want(http.StatusOK, harness.Request{Method: method, URL: path, Body: body})
	}
	large := strings.Repeat("x", 3<<20)
	must("PUT", "/empty", "")
	must("PUT", "/box/large", large)
	must("PUT", "/box/old", "x")
	upload := "/box/parts?uploadId=" +
		regexp.MustCompile("<UploadId>(.*?)<").FindStringSubmatch(must("POST", "/box/parts?uploads", "").Body)[1]
	etag := must("PUT", upload+"&partNumber=1", "x").Header.Get("ETag")

	add(200, "GET", "/", "")
	add(200, "GET", "/", "").Keys = s.user("unknown-to-the-gateway@example.com")
	add(200, "PUT", "/new", "")
	add(204, "DELETE", "/empty", "")
	add(200, "GET", "/box?list-type=2", "")
	add(200, "GET", "/box/large", "")
	add(200, "PUT", "/box/small", "x", "If-None-Match: *")
	add(200, "PUT", "/box/streamed", large)
	add(200, "PUT", "/box/copy", "", "X-Amz-Copy-Source: /box/large")
	add(200, "PUT", "/box/large?acl", "", "X-Amz-Acl: bucket-owner-full-control")
	add(204, "DELETE", "/box/old", "")
	const keys = "<Delete><Object><Key>a</Key></Object><Object><Key>b</Key></Object></Delete>"
	add(200, "POST", "/box?delete", keys, harness.ContentMD5(keys))
	add(200, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>")
	const form = "Content-Type: application/x-www-form-urlencoded"
	add(200, "POST", "/", "Action=GetSessionToken&Version=2011-06-15", form).service = "sts"
	for i := range 8 { // more than may wait for the audit log
		add(200, "POST", "/", fmt.Sprint("Action=CreateUser&Version=2010-05-08&UserName=u", i), form).service = "iam"
		add(204, "PUT", "/box?policy", `{"Statement":[{"Effect":"Deny","Principal":"*",`+
			`"Action":"s3:PutObject","Resource":"arn:aws:s3:::box/never"}]}`)
	}
	return all
}

// BenchmarkBoundHeld holds 5,000 requests of one user in a gateway, half of them writes. It fails
// if any request fails, if those to a healthy server lose more than a tenth of their rate, or if
// the gateway exceeds its memory. A second gateway, which holds nothing, gives the usual rate.
func BenchmarkBoundHeld(b *testing.B) {
	for _, name := range []string{"killed", "frozen"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				holdThousands(b, faults[name])
			}
		})
	}
}

func holdThousands(b *testing.B, fault func(*site) func()) {
	const crowd, atOnce = 5000, 1000 // more at once are too many for a healthy server too
	s := newSite(b, 2)
	other, away, healthy := s.withGateway(), s.bucketOn(0), s.bucketOn(1)+"key"
	for _, path := range []string{away + "key", healthy} {
		s.want(http.StatusOK, harness.Request{Method: "PUT", URL: path, Body: "x"})
	}
	back := fault(s)
	for range 3 { // the partner takes the records over
		s.rate(healthy, time.Second)
		other.rate(healthy, time.Second)
	}

	var clients sync.WaitGroup
	for sent := 1; sent <= crowd; sent++ {
		q := harness.Request{Method: "GET", URL: away + "key"}
		if sent%2 == 0 {
			q = harness.Request{Method: "PUT", URL: fmt.Sprint(away, sent), Body: strings.Repeat("x", 1000)}
		}
		clients.Go(func() { s.want(http.StatusOK, q) })
		if sent%atOnce == 0 {
			harness.Within(patience).Until(b, "all are held", func() bool { return b.Failed() || s.held() == sent })
		}
	}
	var beside, alone float64
	const rounds = 30
	for range rounds {
		beside += s.rate(healthy, 250*time.Millisecond) / rounds
		alone += other.rate(healthy, 250*time.Millisecond) / rounds
	}
	perRequest := func(metric string) float64 { return (s.metric(metric) - other.metric(metric)) / crowd / 1024 }
	b.ReportMetric(perRequest("ostor_s3gw_held_bytes"), "KiB-counted/request")
	b.ReportMetric(perRequest("go_memstats_stack_inuse_bytes"), "KiB-stack/request")

	var others sync.WaitGroup
	others.Go(func() { s.rate(healthy, 5*time.Second) })
	back()
	begun := time.Now()
	clients.Wait()
	b.ReportMetric(time.Since(begun).Seconds(), "s/wake")
	others.Wait()
	peak, err := s.gateway.PeakMemory()
	harness.Must(b, err)
	b.ReportMetric(alone, "requests/s")
	b.ReportMetric(beside/alone, "of-the-rate")
	b.ReportMetric(float64(peak>>20), "MiB")
	if beside < 0.9*alone || peak > memory<<20 {
		b.Errorf("%.0f requests a second instead of %.0f, with %d MiB", beside, alone, peak>>20)
	}
}

// rate reads an object with 16 clients for a time, and returns the requests a second.
func (s *site) rate(path string, d time.Duration) float64 {
	var clients sync.WaitGroup
	var n atomic.Int64
	begun := time.Now()
	for range 16 {
		clients.Go(func() {
			for ; time.Since(begun) < d && !s.t.Failed(); n.Add(1) {
				s.want(http.StatusOK, harness.Request{Method: "GET", URL: path})
			}
		})
	}
	clients.Wait()
	return float64(n.Load()) / time.Since(begun).Seconds()
}
