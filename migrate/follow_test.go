package migrate

import (
	"strconv"
	"testing"
	"time"
)

// TestTooManyChanges reports more changes than the queue holds. The follower must say so, and list
// all keys again.
func TestTooManyChanges(t *testing.T) {
	t.Parallel()
	notes := 0
	f := newFollower(&Migration{}, &Following{Every: time.Hour, Note: func(string) { notes++ }})
	f.connect(true)
	f.missed = false // as if a pass had run since the follower connected
	report := func(key string) {
		e := event{EventName: "s3:ObjectCreated:Put"}
		e.S3.Bucket.Name = "b"
		e.S3.Object.Key = key
		f.add(&e)
	}
	for range 2 { // a key that is reported again takes no more room in the queue
		for i := range maxWaiting {
			report(strconv.Itoa(i))
		}
	}
	if notes > 0 || f.missed || len(f.queue) != maxWaiting {
		t.Fatalf("%d changes wait, %d notes, missed: %t", len(f.queue), notes, f.missed)
	}

	// The queue is full. Further changes are dropped, with a single message to the user.
	report("one more")
	report("and another")
	if notes != 1 || !f.missed || len(f.queue) != maxWaiting {
		t.Errorf("%d changes wait, %d notes, missed: %t", len(f.queue), notes, f.missed)
	}
	// The dropped changes make the next pass due after an hour, so wait must return at once.
	f.wait(t.Context(), &Pass{Since: time.Now().Add(-time.Hour)})
}

// TestFailedKeys checks that a failed key is queued again after a minute, without another listing.
func TestFailedKeys(t *testing.T) {
	t.Parallel()
	var told Behind
	f := newFollower(&Migration{}, &Following{Every: time.Hour, Behind: func(b Behind) { told = b }})
	f.connect(true)
	f.missed = false // as if a pass had run since the follower connected

	// The key fails just after a round of retries, so it has to wait.
	f.fail("b", "k", &version{ID: nullID}, errGone)
	f.retried = time.Now()
	if f.missed || len(f.queue) > 0 {
		t.Errorf("%d changes are tried again at once, missed: %t", len(f.queue), f.missed)
	}
	f.reportBacklog()
	if told.Failed != 1 || told.Waiting != 1 {
		t.Errorf("before the next try: %+v", told)
	}

	// Pretend that the interval has passed. reportBacklog then queues the key again.
	f.retried = time.Now().Add(-tryAgain)
	f.reportBacklog()
	if told.Failed != 0 || told.Waiting != 1 {
		t.Errorf("after a minute: %+v", told)
	}
	if c := <-f.queue; c != (change{bucket: "b", key: "k"}) {
		t.Errorf("it tries %+v again", c)
	}
}
