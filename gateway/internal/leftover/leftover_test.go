package leftover

import (
	"context"
	"slices"
	"testing"
	"time"

	"ostor/gateway/audit"
	"ostor/gateway/internal/footprint"
	"ostor/internal/testkit/must"
)

var (
	box    = footprint.Thing{Kind: footprint.Bucket, ID: "1", Name: "box"}
	policy = footprint.Spot{Thing: box, Part: "policy"}
	noon   = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
)

// change returns an audit entry in which an access key changes s, which is a thing or one of its
// parts. The parameters "was" and "is" are the digests of s before and after the change.
func change(key string, state audit.State, s footprint.Spot, was, is string) *audit.Entry {
	return &audit.Entry{Time: noon, State: state, AccessKey: key,
		Effects: []footprint.Effect{{Spot: s, Was: was, Is: is}}}
}

// follow follows the access key "leaked" through the audit entries. It returns the trail, and those
// of its changes that are still in effect. The parameter "now" is the store's current fingerprint.
func follow(t *testing.T, now footprint.Print, entries ...*audit.Entry) (*Trail, []*Item) {
	t.Helper()
	trail, err := Follow(func(fn func(*audit.Entry)) error {
		for _, e := range entries {
			fn(e)
		}
		return nil
	}, "leaked", time.Time{})
	must.Succeed(t, err)
	left, err := trail.Left(t.Context(), func(context.Context, footprint.Thing) (footprint.Print, error) {
		return now, nil
	})
	must.Succeed(t, err)
	return trail, left
}

// TestWhatIsLeft lets a leaked key change a bucket's policy, and checks for which current values of
// the policy the change is still reported.
func TestWhatIsLeft(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name         string
		state        audit.State
		was, is, now string // the policy's digest before the change, after it, and at present; "" for none
		left, since  bool   // whether the change must be reported, and whether with ChangedSince
	}{
		{"made", audit.Done, "", "bad", "bad", true, false},
		{"made and removed", audit.Done, "", "bad", "", false, false},
		{"made and edited", audit.Done, "", "bad", "other", true, true},
		{"changed and restored", audit.Done, "good", "bad", "good", false, false},
		{"removed", audit.Done, "good", "", "", true, false},
		{"removed and restored", audit.Done, "good", "", "good", false, false},
		{"failed", audit.Failed, "good", "bad", "other", false, false},
		{"failed but stored", audit.Failed, "good", "bad", "bad", true, false},
	} {
		now := footprint.Print{box.Whole(): "yes", policy: c.now}
		_, left := follow(t, now, change("leaked", c.state, policy, c.was, c.is))
		if isLeft := len(left) == 1; isLeft != c.left {
			t.Errorf("%s: got %+v", c.name, left)
		} else if isLeft && left[0].ChangedSince != c.since {
			t.Errorf("%s: ChangedSince is %t, want %t", c.name, left[0].ChangedSince, c.since)
		}
		// With an empty fingerprint, the bucket is gone, and nothing may be reported.
		if _, left := follow(t, nil, change("leaked", c.state, policy, c.was, c.is)); left != nil {
			t.Errorf("%s: the bucket is gone, but got %+v", c.name, left)
		}
	}
}

// TestClocksDiffer checks that a chain of keys, each made with the one before, is followed although
// its entries are in reverse order in the log.
func TestClocksDiffer(t *testing.T) {
	t.Parallel()
	key := func(name string) footprint.Spot { return footprint.Thing{Kind: footprint.Key, Name: name}.Whole() }
	// The key "leaked" makes "second", which makes "third", which sets the policy. A temporary key
	// of "third" begins a change that never ends. The key "innocent" is not the thief's.
	entries := []*audit.Entry{
		change("third", audit.Done, policy, "", "bad"),
		change("second", audit.Done, key("third"), "", "x"),
		change("leaked", audit.Done, key("second"), "", "x"),
		change("innocent", audit.Done, key("fourth"), "", "x"),
		{State: audit.Begun, ID: "7", AccessKey: "ASIA1", ParentKey: "third"},
	}
	for i, e := range entries {
		e.Time = noon.Add(time.Duration(i) * time.Second)
	}
	trail, left := follow(t, footprint.Print{box.Whole(): "yes", policy: "bad", key("fourth"): "x"}, entries...)
	if len(left) != 1 || left[0].Spot != policy {
		t.Errorf("left %+v, want only the policy", left)
	}
	if len(trail.Unfinished) != 1 {
		t.Errorf("unfinished %v, want one change", trail.Unfinished)
	}
	if got, want := trail.Keys(), []string{"leaked", "second", "third"}; !slices.Equal(got, want) {
		t.Errorf("keys %v, want %v", got, want)
	}
}
