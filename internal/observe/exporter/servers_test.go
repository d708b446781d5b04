package exporter

import (
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
)

// TestCommitLatency checks that the buckets of the histogram of commits are cumulative. The slowest
// class of commits has no upper bound, so it must appear only in the total count.
func TestCommitLatency(t *testing.T) {
	t.Parallel()
	s := store.Stats{}
	s.Log.CommitTimes[0] = 5
	s.Log.CommitTimes[3] = 2
	s.Log.CommitTimes[redolog.CommitClasses-1] = 1
	s.Log.CommitTime = time.Second
	var out dto.Metric
	if err := commitLatency(&s.Log, nil).Write(&out); err != nil {
		t.Fatal(err)
	}
	h := out.GetHistogram()
	if h.GetSampleCount() != 8 || h.GetSampleSum() != 1e6 || len(h.Bucket) != redolog.CommitClasses-1 {
		t.Errorf("%d commits took %v µs, in %d buckets", h.GetSampleCount(), h.GetSampleSum(), len(h.Bucket))
	}
	for i, want := range map[int]uint64{0: 5, 2: 5, 3: 7, redolog.CommitClasses - 2: 7} {
		// The upper bounds begin at 64 µs, and double with each bucket.
		if b := h.Bucket[i]; b.GetCumulativeCount() != want || b.GetUpperBound() != float64(int(64)<<i) {
			t.Errorf("bucket %d has %d up to %v µs, want %d", i, b.GetCumulativeCount(), b.GetUpperBound(), want)
		}
	}
}
