package workload

import (
	"crypto/md5"
	"errors"
	"testing"
)

// An audit counts each key that has lost an acknowledged change or can't be read. Bytes that nobody
// wrote are an error of their own.
func TestAuditCounts(t *testing.T) {
	t.Parallel()
	h := newHistory()
	write := func(key, value string, out outcome) {
		h.changed(object{Bucket, key}, h.now(), step{put, value, ""}, out, nil)
	}
	see := func(key, value string) { h.saw(object{Bucket, key}, h.now(), value) }

	// Each key is named after what the audit will find. Writing "" deletes a key, and seeing ""
	// means that it does not exist.
	write("kept", "a", done)
	write("missing", "a", done)
	write("unreadable", "a", done)
	write("old", "a", done)
	write("deleted", "a", done)
	write("back", "a", done)
	write("unanswered", "a", unknown)
	h.begin = h.begin.Add(-1) // advance the history's clock, which may be too coarse to have moved
	write("old", "b", done)
	write("deleted", "", done)
	write("back", "", done)
	h.begin = h.begin.Add(-1) // the reads must come strictly after the writes

	// Four keys are lost: "missing", "unreadable", "old" and "back". The write of "unanswered" was
	// never acknowledged, so it may be absent.
	see("kept", "a")
	see("missing", "")
	h.cannotRead(object{Bucket, "unreadable"}, errors.New("status 500"))
	see("old", "a")
	see("deleted", "")
	see("back", "a")
	see("unanswered", "")
	if lost, err := h.losses(nil); err != nil || len(lost) != 4 {
		t.Errorf("got %v and %v, want 4 lost keys", lost, err)
	}
	w := Workload{history: h}
	if writes, deletions := w.Acknowledged(); writes != 7 || deletions != 2 {
		t.Errorf("got %d writes and %d deletions, want 7 and 2", writes, deletions)
	}

	// Bytes that do not match the written value are an error.
	h.compare(object{Bucket, "kept"}, "a", md5.Sum([]byte("other bytes")))
	if _, err := h.losses(nil); !errors.Is(err, ErrInvented) {
		t.Errorf("after wrong bytes: got %v, want %v", err, ErrInvented)
	}
}
