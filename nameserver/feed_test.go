package nameserver

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
)

func feedEnd(t *testing.T, s *Server) cluster.FeedPosition {
	t.Helper()
	end, err := s.FeedEnd(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return end
}

// feedSince returns the kinds of the changes that the server's feed of recent changes has after the
// position "from", for keys that begin with "in/".
func (l *lifecycleSite) feedSince(t *testing.T, from cluster.FeedPosition) (kinds []cluster.FeedKind, err error) {
	t.Helper()
	page, err := l.s.ReadFeed(t.Context(), cluster.ReadFeedRequest{From: from, Until: feedEnd(t, l.s).Count,
		Buckets: []cluster.BucketID{l.bucket.ID}, Prefix: "in/"})
	for _, c := range page.Changes {
		kinds = append(kinds, c.Kind)
	}
	return kinds, err
}

// TestFeedHasExpirations checks that the feed of recent changes shows an expiry by a lifecycle rule
// as a removal. It also checks that the feed records nothing until somebody reads it.
func TestFeedHasExpirations(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 3
	l := newLifecycleSite(t, cluster.Unversioned)
	l.setRules(t, rule("in/", lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}}))
	l.put(t, "in/old", noTag, size)
	if len(l.s.feed.items) > 0 {
		t.Error("the feed works without readers")
	}
	l.clock.Advance(3 * day)
	from := feedEnd(t, l.s) // turns the feed on
	l.pass(t)
	l.put(t, "in/new", noTag, size)
	l.put(t, "out", noTag, size)
	// feedSince asks only for the prefix "in/", so the feed has the expiry of "in/old" and the
	// creation of "in/new".
	got, err := l.feedSince(t, from)
	if err != nil || !slices.Equal(got, []cluster.FeedKind{cluster.FeedRemoved, cluster.FeedCreated}) {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestFeedDoesNotMisleadMirrors checks that the feed of recent changes leaves out the expiry of a
// noncurrent version, and a delete marker on top of another one. Neither changes what is current:
// see cluster.Feed.
func TestFeedDoesNotMisleadMirrors(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 3
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	l.setRules(t, rule("in/", lifecycle.Rule{NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(1)}}))
	l.put(t, "in/a", noTag, size)
	l.put(t, "in/a", noTag, size)
	l.clock.Advance(3 * day)
	from := feedEnd(t, l.s)
	l.pass(t)
	for range 2 {
		if _, err := l.s.DeleteEntry(t.Context(), cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
			Bucket: l.bucket.ID, Key: "in/a"}); err != nil {
			t.Fatal(err)
		}
	}
	// One version has expired, but the feed has only the first delete marker.
	got, err := l.feedSince(t, from)
	if err != nil || l.s.counters.lifecycle.Load() != 1 || !slices.Equal(got, []cluster.FeedKind{cluster.FeedHidden}) {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestFeedReportsLosses checks that a reader of the feed of recent changes gets an error if the
// feed may have lost changes since the reader's position.
func TestFeedReportsLosses(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 3
	for name, lose := range map[string]func(*lifecycleSite){
		"restart": func(l *lifecycleSite) {
			l.kill(l.s)
			l.reopen(t)
		},
		"idle": func(l *lifecycleSite) { l.clock.Advance(2 * feedIdle) },
		"overflow": func(l *lifecycleSite) {
			item := feedItem{Key: strings.Repeat("k", 1000)}
			for range feedBytes / 1000 {
				l.s.feed.add(&item)
			}
		},
	} {
		l := newLifecycleSite(t, cluster.Unversioned)
		from := feedEnd(t, l.s)
		lose(l)
		l.put(t, "in/a", noTag, size)
		if got, err := l.feedSince(t, from); !errors.Is(err, fault.NotFound) || l.s.feed.bytes > feedBytes {
			t.Errorf("%s: got %v, %v, with %d bytes", name, got, err, l.s.feed.bytes)
		}
	}
}

// TestFeedEndsAtDurableChanges checks that the feed shows its readers only changes whose log
// records are durable.
func TestFeedEndsAtDurableChanges(t *testing.T) {
	t.Parallel()
	var f feed
	f.start(time.Time{})
	for _, lsn := range []uint64{4, 5, 5, 6} {
		f.add(&feedItem{lsn: lsn})
	}
	const lastDurable = 5
	if end := f.settle(lastDurable); end.Count != 3 {
		t.Errorf("got %+v", end)
	}
}
