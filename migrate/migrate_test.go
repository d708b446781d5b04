package migrate

import (
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// at returns the time that many seconds after the Unix epoch.
func at(seconds int64) time.Time { return time.Unix(seconds, 0).UTC() }

// TestOrderOfUploads checks that versions keep the order of the listing. At Amazon S3 a multipart
// object has the time at which its upload began, so sorting by time would make an older object the
// current version.
func TestOrderOfUploads(t *testing.T) {
	t.Parallel()
	// The listing goes from new to old, so the version with the id "upload" is the current one,
	// although its time is not the latest.
	p := pair{from: &listedKey{name: "k", versions: []version{
		{ID: "upload", Modified: at(10)}, {ID: "between", Modified: at(15)}, {ID: "first", Modified: at(5)}}}}
	var got []int64
	for o := range missing("b", p) {
		got = append(got, o.order.Unix())
	}
	// The versions come oldest first. The upload gets the time 15 of the version before it, not its
	// own time 10.
	if want := []int64{5, 15, 15}; !slices.Equal(got, want) {
		t.Errorf("the versions have the order %d, want %d", got, want)
	}

	// A version does not count as missing if the target has it with a more precise time.
	p.to = &listedKey{versions: []version{{ID: "first", Modified: at(5).Add(time.Millisecond)}}}
	var ids []string
	for o := range missing("b", p) {
		ids = append(ids, o.ID)
	}
	if want := []string{"between", "upload"}; !slices.Equal(ids, want) {
		t.Errorf("missing are %q, want %q", ids, want)
	}
}

// TestSameVersion compares versions that differ only in their times.
func TestSameVersion(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		a, b time.Duration
		want bool
	}{
		{0, 0, true}, {0, 7 * ms, true}, {7 * ms, 0, true}, {7 * ms, 7*ms + 1, true},
		{7 * ms, 8 * ms, false}, // written twice in a second
		{0, 1000 * ms, false},
	} {
		v := version{Modified: at(5).Add(tc.a)}
		if got := v.same(version{Modified: at(5).Add(tc.b)}); got != tc.want {
			t.Errorf("versions %s and %s after a second are the same: %t", tc.a, tc.b, got)
		}
	}
}

// TestWindow finishes keys in another order than they began. The state must not name a key before
// all earlier ones are copied, because the next run begins after it.
func TestWindow(t *testing.T) {
	t.Parallel()
	s, err := openState(filepath.Join(t.TempDir(), "dir", "state"), "x y")
	if err != nil {
		t.Fatal(err)
	}
	w := s.begin("b")
	done := map[string]func(bool) error{}
	for _, k := range []string{"1", "2", "3", "4"} {
		done[k] = w.add(k)
	}

	// finish ends a key, and checks that the saved state says that all keys up to the key "after"
	// are copied.
	finish := func(k string, failed bool, after string) {
		t.Helper()
		if err := done[k](failed); err != nil {
			t.Fatal(err)
		}
		if err := s.save(); err != nil {
			t.Fatal(err)
		}
		again, err := openState(s.file, "x y")
		if err != nil || again.after("b") != after {
			t.Errorf("after key %s the state has %q, want %q, %v", k, again.after("b"), after, err)
		}
	}
	const succeeds, fails = false, true
	finish("2", succeeds, "")
	finish("1", succeeds, "2")
	finish("3", fails, "2") // the next run must copy the failed key
	finish("4", succeeds, "2")
	if err := w.end(); err != nil || s.isDone("b") {
		t.Errorf("a bucket with a failed key is done: %v", err)
	}
	if other, err := openState(s.file, "x z"); err != nil || other.after("b") != "" {
		t.Errorf("the state of another migration is used: %v", err)
	}
}

// TestFinalErrors checks which errors are final, and so not retried.
func TestFinalErrors(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		err  error
		want bool
	}{
		{errors.New("connection reset"), false},
		{&s3client.Refusal{Status: http.StatusServiceUnavailable, Code: "SlowDown"}, false},
		{&s3client.Refusal{Status: http.StatusTooManyRequests}, false},
		{&s3client.Refusal{Status: http.StatusInsufficientStorage}, true},
		{&s3client.Refusal{Status: http.StatusForbidden, Code: "AccessDenied"}, true},
		{errGone, true},
		{fault.New(fault.Corrupt, "x"), false},
		{triedError{errors.New("connection reset")}, true},
	} {
		if got := isFinal(tc.err); got != tc.want {
			t.Errorf("%v is final: %t", tc.err, got)
		}
	}
}
