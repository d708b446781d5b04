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

// through returns a copy of the site whose requests go to a new gateway. That gateway reaches the
// servers through the topology t.
func (s *site) through(t cluster.Topology) *site {
	s.t.Helper()
	return s.with(gateway.Options{Topology: t, Domains: []string{domain},
		ServiceID: cluster.NewServiceID(cluster.TypeGateway, 2)})
}

// finishInterrupted does the background work by which another gateway completes or undoes the
// operations of a dead one. It simulates the time intent.Bound, after which no intent may be left.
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

	const intents, fromStart, noLimit = "/tmp/", "", 0
	ns, err := s.topology.NameServerOfRecord(intents)
	must.Succeed(s.t, err)
	if left, _, err := ns.ListRecords(s.t.Context(), intents, fromStart, noLimit); err != nil || len(left) > 0 {
		s.t.Errorf("after %v there are still records of operations: %v, %v", intent.Bound, left, err)
	}
}

// changing matches the XML elements whose values differ between buckets or runs.
var changing = regexp.MustCompile(`<(LastModified|CreationDate|Initiated|UploadId|NextUploadIdMarker|VersionId|` +
	`Name|Bucket|RequestId|HostId|Resource)>[^<]*</`)

// state returns what clients can see of a bucket: its listings and settings, the parts of its
// upload, and the objects and tags of stepKeys. It leaves out ids, times and the bucket's name, so
// that the states of two buckets can be compared.
func (s *site) state(bucket string) string {
	s.t.Helper()
	var out strings.Builder
	for _, q := range []string{"?versions", "?uploads", "?versioning", "?policy", "?list-type=2"} {
		a := s.do(ask{method: "GET", target: "/" + bucket + q})
		if a.status >= 500 {
			s.t.Errorf("GET %s%s: %d %s", bucket, q, a.status, a.body)
		}
		// The replacement "<$1></" empties each element that the pattern changing matches.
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

// stepKeys are the keys that the interrupted operations use. They are in different directories,
// which spreads them over the name servers.
var stepKeys = []string{"a/1", "b/1", "c/1", "d/1", "e/1", "new/1", "up/1"}

// interrupted is a case of TestGatewayKilledBetweenSteps: an S3 operation, and the state in which
// it begins.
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
		// The last two keys are left for the objects that the operations create.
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
// changes something. A step is a call to a name server or an object server. Another gateway then
// cleans up within intent.Bound. The operation must be done completely or not at all, the bucket
// must be usable, and the request can be repeated.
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
			// Run the operation without an interruption, to learn the states before and after it.
			upload := s.prepare(in, name+"whole")
			old := s.state(name + "whole")
			if a := s.do(in.ask(name+"whole", upload)); a.status/100 != 2 {
				t.Fatalf("%d %s", a.status, a.body)
			}
			done := s.state(name + "whole")
			if done == old {
				t.Fatal("the operation has no visible effect")
			}

			// Kill a gateway at step n, in a new bucket each time, until the operation has no such
			// step.
			for n := 1; ; n++ {
				pastLastStep := true
				for _, after := range []bool{false, true} {
					bucket := fmt.Sprintf("%s%d-%v", name, n, after)
					upload := s.prepare(in, bucket)
					view := killed(s.topology, n, after)
					dying := s.through(view)
					dying.do(in.ask(bucket, upload)) // Any reply is possible.
					dying.gateway.Stop()
					// view.taken is the number of steps that the operation has reached.
					pastLastStep = pastLastStep && view.taken() < n
					s.finishInterrupted()
					// in.partly is set for an operation that may be left half done.
					if got := s.state(bucket); got != old && got != done && !in.partly {
						t.Errorf("killed at step %d, after it: %v: got\n%s\nwant\n%s\nor\n%s", n, after, got, old, done)
					}
					s.checkUsable(bucket)
					again := s.do(in.ask(bucket, upload))
					// checkUsable has written objects, so the bucket cannot be deleted again.
					if in.name == "DeleteBucket" && again.status == 409 {
						continue
					}
					// in.again lists the statuses that the repeated request may get.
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
func (s *site) checkUsable(bucket string) {
	s.t.Helper()
	if a := s.do(ask{method: "HEAD", target: "/" + bucket}); a.status == 404 {
		s.want(200, "", ask{method: "PUT", target: "/" + bucket})
	}
	// Keys in several directories spread over the name servers.
	for i := range 6 {
		s.want(200, "", ask{method: "PUT", target: fmt.Sprintf("/%s/after-%d/x", bucket, i), body: "x"})
	}
}

// TestDeletionsInterleave pauses the deletion of a bucket at each of its steps, which are its calls
// to servers. Meanwhile a second actor runs up to each of its own steps, and clients write to the
// bucket. The second actor is another deletion, or an intent.Finisher. Then both continue, and a
// third gateway cleans up. No acknowledged object may be lost, and the bucket must be usable.
func TestDeletionsInterleave(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a cluster for each step")
	for _, tc := range []struct {
		name     string
		finisher bool // the second actor is a finisher, which assumes that the first gateway is dead
		object   bool // the bucket has an object, which is deleted before the second actor starts
		late     bool // the object is deleted only after the second actor has paused, so both actors may find it
	}{
		{"a deletion", false, true, false},
		{"a deletion that meets an object", false, true, true},
		{"a finisher", true, false, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 2, 1)
			deepest := 0
			// The first deletion pauses at step n, and the second actor at step m. Each loop ends
			// when its actor finishes before that step.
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
	acked  map[string]bool // the keys whose upload has succeeded
}

// looksEmpty is a topology in which a deletion's first check finds no objects, as if they had all
// arrived just after that check. The deletion then finds them only after it has closed the bucket
// to requests.
type looksEmpty struct{ cluster.Topology }

// Shares reports that no name server has keys of the bucket, so that a listing finds nothing.
func (looksEmpty) Shares(cluster.BucketID) ([]cluster.Share, error) { return nil, nil }

// run deletes the bucket with both actors, and checks the result. It reports whether the first
// actor reached step n, and whether the second reached step m.
//
// If finisher is set, the second actor is an intent.Finisher instead of a deletion. If object is
// set, the bucket begins with an object. That object is deleted before the second actor starts or,
// if late is set, after it has paused.
func (in *interleaving) run(finisher, object, late bool) (first, second bool) {
	s := in.site
	s.want(200, "", ask{method: "PUT", target: "/" + in.bucket})
	if object {
		s.want(200, "", ask{method: "PUT", target: "/" + in.bucket + "/k0/x", body: "x"})
	}
	deleteObjectIf := func(now bool) {
		if object && now {
			// The reply is ignored, because the request fails while the bucket is closed.
			s.do(ask{method: "DELETE", target: "/" + in.bucket + "/k0/x"})
		}
	}

	// The second actor deletes the bucket or finishes the deletion, and pauses at step m.
	stopped := make(chan struct{})
	goOn := make(chan struct{})
	ended := make(chan struct{})
	secondSteps := &steps{Topology: looksEmpty{s.topology}, before: func(step int) error {
		if step == in.m {
			close(stopped)
			<-goOn
		}
		return nil
	}}
	secondSite := s.through(secondSteps)
	defer secondSite.gateway.Stop()
	act := func() { secondSite.do(ask{method: "DELETE", target: "/" + in.bucket}) }
	if finisher {
		act = func() {
			clock := fake.ClockAt(time.Unix(1e9, 0))
			f := intent.NewFinisher(intent.New(secondSteps, nil), clock.Now)
			// The first pass notices the intent, and the second takes it over.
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
	firstSteps := &steps{Topology: looksEmpty{s.topology}, before: func(step int) error {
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
	firstSite := s.through(firstSteps)
	defer firstSite.gateway.Stop()
	firstSite.do(ask{method: "DELETE", target: "/" + in.bucket})

	// The first deletion has ended. If it has started the second actor, let that one finish too.
	first = firstSteps.taken() >= in.n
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
	s.checkUsable(in.bucket)
	return first, secondSteps.taken() >= in.m
}

// write tries to store four objects in different directories, which spreads them over the name
// servers. It remembers the acknowledged ones. round makes their keys unique.
func (in *interleaving) write(round string) {
	for i := range 4 {
		key := fmt.Sprintf("k%d/%s", i, round)
		a := in.do(ask{method: "PUT", target: "/" + in.bucket + "/" + key, body: "x"})
		switch a.status {
		case 200:
			in.acked[key] = true
		case 404, 503: // The bucket is deleted or closed.
		default:
			in.t.Errorf("PUT during a deletion: %d %s", a.status, a.body)
		}
	}
}

// TestFinishersRace kills a gateway at each step of a bucket's deletion. Three other gateways then
// try to finish the deletion at the same time. A forced deletion, which also deletes the objects,
// must be completed once it has begun.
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
			ns, err := s.topology.NameServerOfBucket(bucket)
			must.Succeed(t, err)
			record, err := ns.GetBucket(t.Context(), bucket)
			must.Succeed(t, err)
			afterStep := n%2 == 0
			view := killed(s.topology, n, afterStep)
			// The deletion fails if the gateway is killed before its end.
			_ = intent.New(view, nil).DeleteBucket(t.Context(), record, forced)

			// Each finisher notices the intent in a first pass. Their later passes race to take it
			// over.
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
			begun := n >= 2 // Step 1 stores the intent.
			if forced && begun && a.status != 404 {
				t.Errorf("step %d: a forced deletion was not finished: %d", n, a.status)
			}
			s.checkUsable(bucket)
		}
	}
}

// TestFinisherWaits checks that a finisher takes an intent over only when its record has not
// changed for intent.TakeoverDelay. It must try again if a name server was unavailable.
func TestFinisherWaits(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.want(200, "", ask{method: "PUT", target: "/patient"})
	// A gateway dies during the deletion, and leaves the bucket closed.
	const lastStep, afterStep = 4, true
	dying := s.through(killed(s.topology, lastStep, afterStep))
	dying.do(ask{method: "DELETE", target: "/patient"})
	dying.gateway.Stop()
	s.want(503, "ServiceUnavailable", ask{method: "GET", target: "/patient?list-type=2"})

	unavailable := errors.New("away")
	view := &steps{Topology: s.topology}
	clock := fake.ClockAt(time.Unix(1e9, 0))
	f := intent.NewFinisher(intent.New(view, nil), clock.Now)
	const succeeds, fails = false, true
	// pass runs the finisher once. want is the number of intents that must be left.
	pass := func(want int, failing bool) {
		t.Helper()
		if left, err := f.Pass(t.Context()); left != want || (err != nil) != failing {
			t.Errorf("got %d records, %v; want %d, an error: %v", left, err, want, failing)
		}
	}

	// The finisher leaves the intent alone until the delay has passed.
	pass(1, succeeds)
	clock.Advance(intent.TakeoverDelay - 1)
	pass(1, succeeds)

	// When the delay has passed, the finisher's first call takes the intent over. The test makes
	// all its further calls fail.
	begun := view.taken()
	view.before = func(n int) error {
		if n > begun+1 {
			return unavailable
		}
		return nil
	}
	clock.Advance(1)
	pass(1, fails)

	// Taking the intent over has changed the intent's record, so the takeover delay begins again.
	// After that delay, the finisher undoes the deletion.
	view.before = nil
	pass(1, succeeds)
	clock.Advance(intent.TakeoverDelay)
	pass(0, succeeds)
	s.want(200, "", ask{method: "GET", target: "/patient?list-type=2"})
	pass(0, succeeds)
}
