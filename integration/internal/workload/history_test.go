package workload

import (
	"crypto/md5"
	"math"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
)

// The linearizability checker accepts the histories that a correct store can produce, and rejects
// the others.
func TestModel(t *testing.T) {
	t.Parallel()
	type operations = []porcupine.Operation
	// change returns a request that begins and ends at the given times.
	change := func(call, end int64, s step, out outcome) porcupine.Operation {
		return porcupine.Operation{Input: s, Call: call, Return: end, Output: out}
	}
	// saw returns a short read that finds an ETag, or no object if value is "".
	saw := func(at int64, value string) porcupine.Operation {
		return change(at, at+1, step{read, value, ""}, done)
	}

	// A step has its kind, the ETag that it writes, and the ETag that its condition expects.
	putA := step{put, "a", ""}
	putB := step{put, "b", ""}
	remove := step{put, "", ""}
	createA := step{putIf, "a", ""}
	createB := step{putIf, "b", ""}
	swap := step{putIf, "c", "a"}
	const never = math.MaxInt64
	for name, tc := range map[string]struct {
		history operations
		want    bool
	}{
		"a write is read":           {operations{change(1, 2, putA, done), saw(3, "a")}, true},
		"a write is lost":           {operations{change(1, 2, putA, done), saw(3, "")}, false},
		"no answer, and seen late":  {operations{change(1, never, putA, unknown), saw(3, ""), saw(5, "a")}, true},
		"no answer, seen, and gone": {operations{change(1, never, putA, unknown), saw(3, "a"), saw(5, "")}, false},
		"a deletion is undone": {operations{change(1, 2, putA, done), change(3, 4, remove, done),
			saw(5, "a")}, false},
		"two creations":             {operations{change(1, 4, createA, done), change(2, 3, createB, done)}, false},
		"one creation of two":       {operations{change(1, 4, createA, done), change(2, 3, createB, refused)}, true},
		"refused by its first try":  {operations{change(1, 2, createA, refused)}, false},
		"a swap of another value":   {operations{change(1, 2, putB, done), change(3, 4, swap, done)}, false},
		"a swap is wrongly refused": {operations{change(1, 2, putA, done), change(3, 4, swap, refused)}, false},
		"a write happens twice": {operations{change(1, 20, putA, done), saw(2, "a"), change(4, 5, putB, done),
			saw(6, "b"), saw(21, "a")}, false},
	} {
		if got := porcupine.CheckOperations(model, tc.history); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

// TestVersions checks which listings of versions the checker accepts for a key that was written
// once and then deleted.
func TestVersions(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		versions   map[string]string // ETags by id
		markers    []string
		unanswered bool // a write of "b" has an unknown outcome
		want       bool
	}{
		"one for each":           {map[string]string{"1": "a"}, []string{"2"}, false, true},
		"a version is missing":   {nil, []string{"2"}, false, false},
		"two markers":            {map[string]string{"1": "a"}, []string{"2", "3"}, false, false},
		"no answer, no version":  {map[string]string{"1": "a"}, []string{"2"}, true, true},
		"no answer, one version": {map[string]string{"1": "a", "3": "b"}, []string{"2"}, true, true},
		"the same bytes twice":   {map[string]string{"1": "a", "3": "a"}, []string{"2"}, true, false},
	} {
		h := newHistory()
		o := object{"versions", "key"}
		listing := harness.Listing{}

		// The write has made version "1", and the deletion has made the delete marker "2".
		h.changed(o, h.now(), step{put, "a", ""}, done, new("1"))
		h.changed(o, h.now(), step{put, "", ""}, done, new("2"))
		if tc.unanswered {
			h.changed(o, h.now(), step{put, "b", ""}, unknown, nil)
		}
		e := listing.Of(o.key)
		for id, tag := range tc.versions {
			e.Versions = append(e.Versions, types.ObjectVersion{VersionId: &id, ETag: &tag})
		}
		for _, id := range tc.markers {
			e.Markers = append(e.Markers, types.DeleteMarkerEntry{VersionId: &id})
		}
		if wrong := h.judge(map[string]harness.Listing{o.bucket: listing}); (len(wrong) == 0) != tc.want {
			t.Errorf("%s: got %v", name, wrong)
		}
	}
}

// TestWrongBytes checks that a download counts as wrong if its bytes differ from those that were
// written with its ETag.
func TestWrongBytes(t *testing.T) {
	t.Parallel()
	h := newHistory()
	o := object{Bucket, "key"}

	// The ETag "a" is written with the body "a". Of the two downloads, only the second has other
	// bytes.
	h.offer(o, "a", md5.Sum([]byte("a")))
	h.compare(o, "a", md5.Sum([]byte("a")))
	h.compare(o, "a", md5.Sum([]byte("b")))
	if wrong := h.judge(nil); len(wrong) != 1 {
		t.Errorf("got %v, want one error", wrong)
	}
}
