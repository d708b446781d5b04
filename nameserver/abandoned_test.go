package nameserver

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/testkit/must"
)

// uploadSite is a name server that aborts uploads which have been idle for expiry.
type uploadSite struct {
	*lifecycleSite
	t      *testing.T
	expiry time.Duration
	ids    map[string]cluster.UploadID // by the key of the upload
}

func newUploadSite(t *testing.T, expiry time.Duration) *uploadSite {
	u := &uploadSite{lifecycleSite: newLifecycleSite(t, cluster.Unversioned), t: t, expiry: expiry,
		ids: map[string]cluster.UploadID{}}
	u.s.opts.Lifecycle.UploadExpiry = func() time.Duration { return u.expiry }
	return u
}

// begin creates a multipart upload for each key.
func (u *uploadSite) begin(keys ...string) {
	for _, key := range keys {
		u.ids[key] = cluster.NewUploadID()
		must.Succeed(u.t, u.s.CreateUpload(u.t.Context(), u.bucket.ID,
			cluster.Upload{ID: u.ids[key], Key: key, Initiated: u.clock.Now()}))
	}
}

// beginPart starts to upload a part: it guards a new object, and returns the object's link.
func (u *uploadSite) beginPart(key string) cluster.Link {
	const objectServer = 1
	link := cluster.Link{Server: u.links.Make(objectServer).Server, Object: cluster.NewObjectID()}
	// The first six bytes of an object's id are its creation time in milliseconds. The server takes
	// that time as the start of the write, so it must come from the test's clock.
	for i := range 6 {
		link.Object[i] = byte(u.clock.Now().UnixMilli() >> (8 * (5 - i)))
	}
	must.Succeed(u.t, u.s.Guard(u.t.Context(),
		cluster.Guard{Bucket: u.bucket.ID, Key: key, Content: link, Timeout: 3 * day}))
	return link
}

// endPart adds the object that beginPart has guarded to the upload of key.
func (u *uploadSite) endPart(key string, number int32, link cluster.Link) {
	must.Succeed(u.t, u.s.PutPart(u.t.Context(), u.bucket.ID, key, u.ids[key],
		cluster.Part{Number: number, Size: 100, ETag: "e", Modified: u.clock.Now(), Content: link}))
}

// part uploads a whole part of 100 bytes.
func (u *uploadSite) part(key string, number int32) { u.endPart(key, number, u.beginPart(key)) }

// wantAfter advances the clock by d, and runs one round of aborting abandoned uploads. The
// parameter "want" has the keys of the uploads that must be left.
func (u *uploadSite) wantAfter(d time.Duration, want ...string) {
	u.t.Helper()
	u.clock.Advance(d)
	must.Succeed(u.t, u.s.abortAbandoned(u.t.Context(), new(atomic.Int64)))
	page, err := u.s.ListUploads(u.t.Context(), cluster.ListUploadsRequest{Bucket: u.bucket.ID})
	must.Succeed(u.t, err)
	var got []string
	for _, upload := range page.Uploads {
		got = append(got, upload.Key)
	}
	if !slices.Equal(got, want) {
		u.t.Fatalf("the uploads are %.10q, want %q", got, want)
	}
}

// TestAbandonedCountsFromLastPart checks, to the millisecond, that an upload expires an hour after
// its last part. A round adds its own duration to the test's clock, so the test runs in a synctest
// bubble, where work takes no time.
func TestAbandonedCountsFromLastPart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUploadSite(t, time.Hour)
		u.begin("empty", "idle", "slow")
		u.part("idle", 1)
		u.part("slow", 2)
		u.wantAfter(time.Hour-time.Millisecond, "empty", "idle", "slow")

		// Only "slow" gets another part in time. wantAfter names the uploads that must be left.
		u.part("slow", 1) // the newest part need not have the highest number
		u.wantAfter(time.Millisecond, "slow")
		u.wantAfter(time.Hour-2*time.Millisecond, "slow")
		u.wantAfter(time.Millisecond)
		if usage := must.Get(u.s.totalUsage(t.Context())); usage != (cluster.ClassUsage{}) {
			t.Errorf("the quota still counts %+v", usage)
		}
	})
}

// TestAbandonedStayWithoutSetting checks that an idle upload stays for ever while no expiry is set,
// and is aborted once one is.
func TestAbandonedStayWithoutSetting(t *testing.T) {
	t.Parallel()
	const noExpiry = 0
	u := newUploadSite(t, noExpiry)
	u.begin("key")
	u.wantAfter(1000*day, "key")
	u.expiry = day
	u.wantAfter(0) // no upload is left
}

// TestAbandonedWaitsForArrivingPart checks that a running write keeps an upload, but only if the
// write began before the upload expired.
func TestAbandonedWaitsForArrivingPart(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	u.begin("arriving", "retried")
	u.clock.Advance(59 * time.Minute)
	link := u.beginPart("arriving")
	u.clock.Advance(2 * time.Minute)
	// This write begins after the expiry, as when a client has started over.
	u.beginPart("retried")
	u.wantAfter(5*time.Hour, "arriving")

	// The hour counts anew from the end of the part.
	u.endPart("arriving", 1, link)
	u.wantAfter(59*time.Minute, "arriving")
	u.wantAfter(time.Minute)
}

// TestAbandonedIsLeftToRule checks that the expiry does not abort an upload to which an enabled
// lifecycle rule for uploads applies. Only the rule aborts it.
func TestAbandonedIsLeftToRule(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	abort := lifecycle.Rule{AbortUploads: &lifecycle.AbortUploads{Days: ptr(7)}}
	disabled := rule("disabled/", abort)
	disabled.Status = "Disabled"
	u.setRules(t, rule("week/", abort), disabled,
		rule("expires/", lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(9)}}))
	u.begin("disabled/a", "expires/a", "other", "week/a")
	u.wantAfter(6*day, "week/a")

	// After eight days, the rule aborts the last upload.
	u.clock.Advance(2 * day)
	u.pass(t)
	u.wantAfter(0)
}

// TestAbandonedWithLargeRules checks that a lifecycle rule also overrides the upload expiry if the
// rules are too large for the record of their bucket.
func TestAbandonedWithLargeRules(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	rules := []lifecycle.Rule{rule("week/", lifecycle.Rule{AbortUploads: &lifecycle.AbortUploads{Days: ptr(7)}})}
	for i := range 999 {
		prefix := fmt.Sprintf("%0100d/", i)
		rules = append(rules, rule(prefix, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(9)}}))
	}
	u.setRules(t, rules...)
	u.begin("other", "week/a")
	u.wantAfter(day, "week/a")
}

// TestAbandonedStaysIfRulesAreUnreadable checks that an expired upload stays if the bucket's
// lifecycle rules cannot be decoded. One of them may apply to it.
func TestAbandonedStaysIfRulesAreUnreadable(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	// A single byte of 255 is no valid encoding of lifecycle rules.
	u.bucket.Attrs = cluster.SetAttribute(u.bucket.Attrs, cluster.AttrLifecycle, []byte{255})
	u.bucket = must.Get(u.s.UpdateBucket(t.Context(), u.bucket))
	u.begin("key")
	u.wantAfter(day, "key")
}

// TestAbandonedDecidesAgain checks that an upload is not aborted if its client continues or
// completes it after the search has found it idle.
func TestAbandonedDecidesAgain(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	u.begin("completed", "continued")
	u.part("completed", 1)
	u.clock.Advance(day)
	found, err := u.s.searchAbandoned().step(t.Context(), u.clock.Now(), u.expiry)
	if err != nil || len(found) != 2 {
		t.Fatalf("found %+v, %v", found, err)
	}

	// Between the search and the abort, one upload gets a part, and the other is completed.
	u.part("continued", 1)
	_, err = u.s.CompleteUpload(t.Context(), cluster.CompleteUploadRequest{Bucket: u.bucket.ID, Key: "completed",
		ID: u.ids["completed"], Modified: u.clock.Now(), Parts: []cluster.CompletePart{{Number: 1, ETag: "e"}}})
	must.Succeed(t, err)
	for _, idle := range found {
		// An error that only says that the upload has changed or ended is fine.
		if ended, err := u.s.abortIfIdle(t.Context(), idle, nil); ended || ignoreChanged(err) != nil {
			t.Errorf("%s: aborted: %t, %v", idle.key, ended, err)
		}
	}
	u.wantAfter(0, "continued")
	if objects := u.list(t); len(objects) != 1 || objects[0].Size != 100 {
		t.Errorf("the objects are %+v", objects)
	}
}

// TestAbandonedInMovedSlot checks that a server does not abort an idle upload whose slot has begun
// to move after the search. The slot's new server may have received newer parts.
func TestAbandonedInMovedSlot(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	u.begin("key")
	u.clock.Advance(day)
	found := must.Get(u.s.searchAbandoned().step(t.Context(), u.clock.Now(), u.expiry))

	// Make the server refuse requests for the slot. It must neither abort the upload, nor find it
	// again.
	moved := &slotState{}
	moved.closed.Add(moved.slotOf(u.bucket.ID, "key"))
	before := u.s.slots.state.Swap(moved)
	if ended, err := u.s.abortIfIdle(t.Context(), found[0], nil); ended || ignoreChanged(err) != nil {
		t.Errorf("aborted: %t, %v", ended, err)
	}
	if again := must.Get(u.s.searchAbandoned().step(t.Context(), u.clock.Now(), u.expiry)); len(again) > 0 {
		t.Errorf("found %+v", again)
	}

	// With the slot back, the upload is still there, and the next round aborts it.
	u.s.slots.state.Store(before)
	must.Get(u.s.GetUpload(t.Context(), u.bucket.ID, "key", u.ids["key"]))
	u.wantAfter(0)
}

// TestAbandonedInManySteps aborts the uploads of two buckets, which are more than one step of the
// search can find. Only one bucket has an access log, and each of its aborted uploads must queue a
// change for that log.
func TestAbandonedInManySteps(t *testing.T) {
	t.Parallel()
	u := newUploadSite(t, time.Hour)
	u.begin("first")
	u.bucket = must.Get(u.s.CreateBucket(t.Context(), cluster.Bucket{Name: "logged", ID: 8, Owner: 5,
		Attrs: cluster.SetAttribute(nil, cluster.AttrLogging, []byte("x"))}))
	const uploads = lifecycleFound + 10
	for i := range uploads {
		u.begin(fmt.Sprint(i))
	}
	u.wantAfter(day)
	changes := allChanges(t, u.s)
	if len(changes) != uploads || changes[0].Kind != cluster.ChangeAborted || changes[0].BucketName != "logged" {
		t.Errorf("%d changes, want %d aborted uploads", len(changes), uploads)
	}
	if left := must.Get(u.s.bucketsWithUploads()); len(left) > 0 {
		t.Errorf("these buckets still have uploads: %v", left)
	}
}

// TestCountAbandoned checks that an upload counts as abandoned if it was idle for a day, and no
// lifecycle rule will abort it. With an expiry, none counts, because the server aborts them itself.
func TestCountAbandoned(t *testing.T) {
	t.Parallel()
	const noExpiry = 0
	u := newUploadSite(t, noExpiry)
	u.setRules(t, rule("ruled", lifecycle.Rule{AbortUploads: &lifecycle.AbortUploads{Days: ptr(7)}}))
	u.begin("idle", "ruled", "running")
	for key := range u.ids {
		u.part(key, 1)
		u.part(key, 2)
	}
	u.clock.Advance(day)
	u.part("running", 3)
	want := cluster.AbandonedUploads{Uploads: 1, Bytes: 200} // "idle", with two parts of 100 bytes
	if got, err := u.s.CountAbandoned(t.Context()); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	u.expiry = 30 * day
	if got, err := u.s.CountAbandoned(t.Context()); got != (cluster.AbandonedUploads{}) || err != nil {
		t.Errorf("with the setting: got %+v, %v", got, err)
	}
}

// TestAbandonedSchedule checks when the next search for abandoned uploads is due, counted from the
// server's start. One schedule has had no round yet. The other had one an hour after the start,
// with an expiry of a day.
func TestAbandonedSchedule(t *testing.T) {
	t.Parallel()
	start := time.Unix(1000, 0)
	fresh := abandonedSchedule{started: start}
	running := abandonedSchedule{started: start, last: start.Add(time.Hour), expiry: day}
	for name, c := range map[string]struct {
		schedule     abandonedSchedule
		expiry, want time.Duration
	}{
		"clients get time after a start": {fresh, day, abandonedGrace},
		"a short expiry has less of it":  {fresh, 4 * time.Minute, time.Minute},
		// The last round was at 1 h, and the next is a quarter of a day later.
		"four rounds for each expiry": {running, day, 7 * time.Hour},
		"a new value is due at once":  {running, 2 * day, abandonedGrace},
	} {
		if got := c.schedule.wait(c.expiry, start); got != c.want {
			t.Errorf("%s: the round is %s after the start, want %s", name, got, c.want)
		}
	}
}
