package s3

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/intent"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// through returns the site behind another gateway, which uses the topology t.
func (s *site) through(t cluster.Topology) *site {
	s.t.Helper()
	return s.with(gateway.Options{Topology: t, Domains: []string{domain},
		ServiceID: cluster.NewServiceID(cluster.TypeGateway, 2)})
}

// finishInterrupted finishes interrupted operations, as another gateway does within intent.Bound.
func (s *site) finishInterrupted() {
	s.t.Helper()
	clock := fake.ClockAt(time.Unix(1e9, 0))
	f := intent.NewFinisher(intent.New(s.topology, nil), clock.Now)
	for elapsed := time.Duration(0); elapsed <= intent.Bound; elapsed += intent.Interval {
		if _, err := f.Pass(s.t.Context()); err != nil {
			s.t.Errorf("cannot finish the interrupted operations: %v", err)
		}
		clock.Advance(intent.Interval)
	}
	ns, err := s.topology.NameServerOfRecord("/tmp/")
	must.Succeed(s.t, err)
	if left, _, err := ns.ListRecords(s.t.Context(), "/tmp/", "", 0); err != nil || len(left) > 0 {
		s.t.Errorf("after %v there are still records of operations: %v, %v", intent.Bound, left, err)
	}
}

// changing matches the XML elements whose values differ between buckets or runs.
var changing = regexp.MustCompile(`<(LastModified|CreationDate|Initiated|UploadId|NextUploadIdMarker|VersionId|` +
	`Name|Bucket|RequestId|HostId|Resource)>[^<]*</`)

// state returns everything visible of a bucket, without ids and times.
func (s *site) state(bucket string) string {
	s.t.Helper()
	var out strings.Builder
	for _, q := range []string{"?versions", "?uploads", "?versioning", "?policy", "?list-type=2"} {
		a := s.do(ask{method: "GET", target: "/" + bucket + q})
		if a.status >= 500 {
			s.t.Errorf("GET %s%s: %d %s", bucket, q, a.status, a.body)
		}
		fmt.Fprintln(&out, q, a.status, strings.ReplaceAll(changing.ReplaceAllString(a.body, "<$1></"), bucket,
			"BUCKET"))
	}
	if id := s.do(ask{method: "GET", target: "/" + bucket + "?uploads&prefix=up"}).between("UploadId"); id != "" {
		parts := s.do(ask{method: "GET", target: "/" + bucket + "/up/1?uploadId=" + id})
		fmt.Fprintln(&out, "parts", parts.status, strings.Count(parts.body, "<Part>"))
	}
	for _, key := range stepKeys {
		for _, q := range []string{"", "?tagging"} {
			a := s.do(ask{method: "GET", target: "/" + bucket + "/" + key + q})
			if a.status >= 500 {
				s.t.Errorf("GET %s/%s%s: %d %s", bucket, key, q, a.status, a.body)
			}
			if a.status != 200 {
				a.body = a.code()
			}
			fmt.Fprintf(&out, "%s%s %d %.40q %d\n", key, q, a.status, a.body, len(a.body))
		}
	}
	return out.String()
}

// stepKeys are in different directories, and so on different name servers.
var stepKeys = []string{"a/1", "b/1", "c/1", "d/1", "e/1", "new/1", "up/1"}

// interrupted is an operation that is interrupted at each of its steps.
type interrupted struct {
	name    string
	bucket  bool // the bucket exists before the operation
	objects bool // the bucket has objects

	// ask returns the request. upload is the id of an unfinished upload of up/1 with one part.
	ask func(b, upload string) ask

	partly bool  // the operation works key by key, so a partial result is correct too
	again  []int // the possible statuses of a repeated request
}

var largeBody = strings.Repeat("0123456789abcdef", 20<<10)

const (
	deleteThree = "<Delete><Object><Key>a/1</Key></Object><Object><Key>b/1</Key></Object>" +
		"<Object><Key>c/1</Key></Object></Delete>"
	enableVersions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	denyTorrents   = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*",
		"Action":"s3:GetObjectTorrent","Resource":"arn:aws:s3:::{b}/*"}]}`
)

var interruptions = []interrupted{
	{"CreateBucket", false, false, request("PUT", "/{b}", ""), false, []int{200}},
	{"DeleteBucket", true, false, request("DELETE", "/{b}", ""), false, []int{204, 404}},
	{"PutBucketVersioning", true, true, request("PUT", "/{b}?versioning", enableVersions), false, []int{200}},
	{"PutBucketPolicy", true, true, request("PUT", "/{b}?policy", denyTorrents), false, []int{204}},
	{"PutObject", true, true, request("PUT", "/{b}/a/1", "changed"), false, []int{200}},
	{"PutObject, large", true, true, request("PUT", "/{b}/new/1", largeBody), false, []int{200}},
	{"PutObjectTagging", true, true, request("PUT", "/{b}/a/1?tagging", tagXML("k", "v")), false, []int{200}},
	{"CopyObject", true, true, request("PUT", "/{b}/new/1", "", "X-Amz-Copy-Source: /{b}/a/1"), false, []int{200}},
	{"DeleteObject", true, true, request("DELETE", "/{b}/a/1", ""), false, []int{204}},
	{"DeleteObjects", true, true, request("POST", "/{b}?delete", deleteThree, md5Header(deleteThree)), true,
		[]int{200}},
	{"CreateMultipartUpload", true, true, request("POST", "/{b}/new/1?uploads", ""), false, []int{200}},
	{"UploadPart", true, true, request("PUT", "/{b}/up/1?partNumber=2&uploadId={u}", "second"), false, []int{200}},
	{"CompleteMultipartUpload", true, true, request("POST", "/{b}/up/1?uploadId={u}",
		completeXML(strings.Trim(etagOf("first"), `"`))), false, []int{200}},
	{"AbortMultipartUpload", true, true, request("DELETE", "/{b}/up/1?uploadId={u}", ""), false, []int{204, 404}},
}

// request returns a function that builds a request. That function replaces {b} with the name of a
// bucket, and {u} with the id of an upload.
func request(method, target, body string, header ...string) func(b, upload string) ask {
	return func(b, upload string) ask {
		r := strings.NewReplacer("{b}", b, "{u}", upload)
		a := ask{method: method, target: r.Replace(target), body: r.Replace(body)}
		for _, h := range header {
			a.header = append(a.header, r.Replace(h))
		}
		return a
	}
}

// prepare creates the bucket and the objects that the operation needs, and returns the id of the
// unfinished upload.
func (s *site) prepare(in *interrupted, bucket string) (upload string) {
	s.t.Helper()
	if in.bucket {
		s.want(200, "", ask{method: "PUT", target: "/" + bucket})
	}
	if in.objects {
		for _, key := range stepKeys[:5] {
			s.want(200, "", ask{method: "PUT", target: "/" + bucket + "/" + key, body: "body of " + key})
		}
		upload = s.want(200, "", ask{method: "POST", target: "/" + bucket + "/up/1?uploads"}).between("UploadId")
		s.want(200, "", ask{method: "PUT", target: "/" + bucket + "/up/1?partNumber=1&uploadId=" + upload,
			body: "first"})
	}
	return upload
}

// TestGatewayKilledBetweenSteps kills the gateway before and after each step of each operation that
// changes something. Another gateway then finishes within intent.Bound. The operation must be done
// completely or not at all, the bucket must be usable, and the request can be repeated.
func TestGatewayKilledBetweenSteps(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a cluster for each step")
	s := newSite(t, 3, 1)
	for i := range interruptions {
		in := &interruptions[i]
		t.Run(in.name, func(t *testing.T) {
			s := *s
			s.t = t
			name := strings.ToLower(regexp.MustCompile(`[^A-Za-z]`).ReplaceAllString(in.name, "")) + "-"
			// The uninterrupted operation shows the final state.
			u := s.prepare(in, name+"whole")
			old := s.state(name + "whole")
			if a := s.do(in.ask(name+"whole", u)); a.status/100 != 2 {
				t.Fatalf("%d %s", a.status, a.body)
			}
			done := s.state(name + "whole")
			if done == old {
				t.Fatal("the operation has no visible effect")
			}
			for n := 1; ; n++ {
				pastLastStep := true
				for _, after := range []bool{false, true} {
					bucket := fmt.Sprintf("%s%d-%v", name, n, after)
					u := s.prepare(in, bucket)
					view := killed(s.topology, n, after)
					dying := s.through(view)
					dying.do(in.ask(bucket, u)) // any reply is possible
					dying.gateway.Stop()
					pastLastStep = pastLastStep && view.taken() < n
					s.finishInterrupted()
					if got := s.state(bucket); got != old && got != done && !in.partly {
						t.Errorf("killed at step %d, after it: %v: got\n%s\nwant\n%s\nor\n%s", n, after, got, old, done)
					}
					s.checkUsable(in, bucket)
					again := s.do(in.ask(bucket, u))
					if in.name == "DeleteBucket" && again.status == 409 { // checkUsable has written to the bucket
						continue
					}
					if !slices.Contains(in.again, again.status) {
						t.Errorf("killed at step %d, after it: %v: the repeated request got %d %s", n, after,
							again.status, again.body)
					}
				}
				if pastLastStep {
					t.Logf("%d steps", n-1)
					return
				}
				if n > 60 {
					t.Fatal("the operation has too many steps")
				}
			}
		})
	}
}

// checkUsable checks that every name server accepts writes in the bucket. If the bucket was
// deleted, it first creates the bucket again.
func (s *site) checkUsable(in *interrupted, bucket string) {
	s.t.Helper()
	if a := s.do(ask{method: "HEAD", target: "/" + bucket}); a.status == 404 {
		s.want(200, "", ask{method: "PUT", target: "/" + bucket})
	}
	for i := range 6 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/%s/after-%d/x", bucket, i), body: "x"})
	}
}

// TestDeletionsInterleave pauses the deletion of a bucket at each of its steps. Meanwhile a second
// deletion or a finisher runs up to each of its own steps, and clients write to the bucket. Then
// both continue, and a third gateway finishes what is left. No acknowledged object may be lost, and
// the bucket must be usable.
func TestDeletionsInterleave(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a cluster for each step")
	for _, tc := range []struct {
		name     string
		finisher bool // the second actor is a finisher, which assumes that the first gateway is dead
		object   bool // the bucket has an object, which is deleted before the second actor starts
		late     bool // the object is deleted only after the second actor has paused, so both may find it
	}{
		{"a deletion", false, true, false},
		{"a deletion that meets an object", false, true, true},
		{"a finisher", true, false, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 2, 1)
			deepest := 0
			for n, reached := 1, true; reached; n++ {
				// Try only every second combination of steps n and m.
				for m, more := 1+n%2, true; more; m += 2 {
					in := &interleaving{site: s, bucket: fmt.Sprintf("twice-%d-%d", n, m), acked: map[string]bool{},
						n: n, m: m}
					reached, more = in.run(tc.finisher, tc.object, tc.late)
					more = more && reached
				}
				deepest = n
			}
			if deepest < 5 {
				t.Errorf("the deletion was stopped at only %d steps", deepest-1)
			}
			t.Logf("the deletion was stopped at each of %d steps", deepest-1)
		})
	}
}

// interleaving is one run of TestDeletionsInterleave. The first deletion pauses at step n, and the
// second actor at step m.
type interleaving struct {
	*site
	bucket string
	n, m   int
	acked  map[string]bool
}

// looksEmpty is a topology in which a deletion's first check finds no objects, as if they had all
// arrived just after that check. The deletion then finds them only once it has closed the bucket.
type looksEmpty struct{ cluster.Topology }

func (looksEmpty) Shares(cluster.BucketID) ([]cluster.Share, error) { return nil, nil }

// run deletes the bucket with both actors, and checks the result. It reports whether the first
// actor reached step n, and whether the second reached step m.
func (in *interleaving) run(finisher, object, late bool) (first, second bool) {
	s := in.site
	s.want(200, "", ask{method: "PUT", target: "/" + in.bucket})
	if object {
		s.want(200, "", ask{method: "PUT", target: "/" + in.bucket + "/k0/x", body: "x"})
	}
	deleteObjectIf := func(now bool) {
		if object && now {
			s.do(ask{method: "DELETE", target: "/" + in.bucket + "/k0/x"}) // fails while the bucket is sealed
		}
	}

	// The second actor deletes the bucket or finishes the deletion, and pauses at step m.
	stopped := make(chan struct{})
	goOn := make(chan struct{})
	ended := make(chan struct{})
	other := &steps{Topology: looksEmpty{s.topology}, before: func(step int) error {
		if step == in.m {
			close(stopped)
			<-goOn
		}
		return nil
	}}
	b := s.through(other)
	defer b.gateway.Stop()
	act := func() { b.do(ask{method: "DELETE", target: "/" + in.bucket}) }
	if finisher {
		act = func() {
			clock := fake.ClockAt(time.Unix(1e9, 0))
			f := intent.NewFinisher(intent.New(other, nil), clock.Now)
			for range 2 {
				if _, err := f.Pass(context.Background()); err != nil {
					s.t.Errorf("steps %d and %d: %v", in.n, in.m, err)
				}
				clock.Advance(intent.TakeoverDelay)
			}
		}
	}

	// At step n, the first deletion starts the second actor, and waits until that one pauses or
	// ends.
	one := &steps{Topology: looksEmpty{s.topology}, before: func(step int) error {
		if step != in.n {
			return nil
		}
		deleteObjectIf(!late)
		go func() {
			defer close(ended)
			act()
		}()
		select {
		case <-stopped:
		case <-ended:
		}
		deleteObjectIf(late)
		in.write("one")
		return nil
	}}
	a := s.through(one)
	defer a.gateway.Stop()
	a.do(ask{method: "DELETE", target: "/" + in.bucket})
	first = one.taken() >= in.n
	if first {
		in.write("two")
		close(goOn)
		<-ended
	}
	s.finishInterrupted()
	for key := range in.acked {
		if got := s.do(ask{method: "GET", target: "/" + in.bucket + "/" + key}); got.status != 200 {
			s.t.Errorf("steps %d and %d: %s was acknowledged and is lost: %d %s", in.n, in.m, key, got.status,
				got.code())
		}
	}
	s.checkUsable(nil, in.bucket)
	return first, other.taken() >= in.m
}

// write writes objects to every name server and remembers the acknowledged ones.
func (in *interleaving) write(round string) {
	for i := range 4 {
		key := fmt.Sprintf("k%d/%s", i, round)
		a := in.do(ask{method: "PUT", target: "/" + in.bucket + "/" + key, body: "x"})
		switch a.status {
		case 200:
			in.acked[key] = true
		case 404, 503:
		default:
			in.t.Errorf("PUT during a deletion: %d %s", a.status, a.body)
		}
	}
}

// TestFinishersRace interrupts a deletion at each step. Three gateways then finish it at the same
// time.
func TestFinishersRace(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, 1)
	for _, forced := range []bool{false, true} {
		for n := 1; n < 12; n++ {
			bucket := fmt.Sprintf("race-%v-%d", forced, n)
			s.want(200, "", ask{method: "PUT", target: "/" + bucket})
			if forced {
				s.want(200, "", ask{method: "PUT", target: "/" + bucket + "/k/x", body: "x"})
			}
			home, err := s.topology.NameServerOfBucket(bucket)
			must.Succeed(t, err)
			record, err := home.GetBucket(t.Context(), bucket)
			must.Succeed(t, err)
			view := killed(s.topology, n, n%2 == 0)
			_ = intent.New(view, nil).DeleteBucket(t.Context(), record, forced) // fails, because the gateway is killed
			clock := fake.ClockAt(time.Unix(1e9, 0))
			var wg sync.WaitGroup
			for range 3 {
				f := intent.NewFinisher(intent.New(s.topology, nil), clock.Now)
				_, err := f.Pass(t.Context())
				must.Succeed(t, err)
				wg.Go(func() {
					for range 3 {
						clock.Advance(intent.TakeoverDelay)
						if _, err := f.Pass(context.Background()); err != nil {
							t.Errorf("step %d: %v", n, err)
						}
					}
				})
			}
			wg.Wait()
			s.finishInterrupted()
			a := s.do(ask{method: "HEAD", target: "/" + bucket})
			begun := n >= 2
			if forced && begun && a.status != 404 {
				t.Errorf("step %d: a forced deletion was not finished: %d", n, a.status)
			}
			s.checkUsable(nil, bucket)
		}
	}
}

// TestFinisherWaits checks that a finisher waits for intent.TakeoverDelay after each change of a
// record, and tries again when a name server was unavailable.
func TestFinisherWaits(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.want(200, "", ask{method: "PUT", target: "/patient"})
	dying := s.through(killed(s.topology, 4, true))
	dying.do(ask{method: "DELETE", target: "/patient"})
	dying.gateway.Stop()
	s.want(503, "ServiceUnavailable", ask{method: "GET", target: "/patient?list-type=2"})

	away := errors.New("away")
	view := &steps{Topology: s.topology}
	clock := fake.ClockAt(time.Unix(1e9, 0))
	f := intent.NewFinisher(intent.New(view, nil), clock.Now)
	pass := func(want int, failing bool) {
		t.Helper()
		if left, err := f.Pass(t.Context()); left != want || (err != nil) != failing {
			t.Errorf("got %d records, %v; want %d, an error: %v", left, err, want, failing)
		}
	}
	pass(1, false)
	clock.Advance(intent.TakeoverDelay - 1)
	pass(1, false)
	begun := view.taken()
	view.before = func(n int) error {
		if n > begun+1 { // after the finisher has claimed the record
			return away
		}
		return nil
	}
	clock.Advance(1)
	pass(1, true)
	view.before = nil
	pass(1, false) // the claim has changed the record
	clock.Advance(intent.TakeoverDelay)
	pass(0, false)
	s.want(200, "", ask{method: "GET", target: "/patient?list-type=2"})
	pass(0, false)
}
