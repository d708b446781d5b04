package status

import "testing"

// TestStatusOfFreeSpace checks that the status is "degraded" for a nearly full storage, and "down"
// for a full one.
func TestStatusOfFreeSpace(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		free uint64
		want string
	}{{50 << 30, "well"}, {5 << 30, "degraded"}, {100 << 20, "down"}} {
		s := Report{Free: tc.free, Size: 100 << 30}
		s.judge()
		hasProblems := len(s.Problems) > 0
		wantProblems := tc.want != "well"
		if s.Status != tc.want || hasProblems != wantProblems {
			t.Errorf("%d bytes free: %+v, want %s", tc.free, s, tc.want)
		}
	}
}

// TestStatusOfUnusualStorages checks that the status is "well" for a storage that does not report
// its size, and "degraded" for a very large storage of which only a small share is free.
func TestStatusOfUnusualStorages(t *testing.T) {
	t.Parallel()
	s := Report{}
	s.judge()
	if s.Status != "well" {
		t.Errorf("a storage without a size: %+v", s)
	}
	s = Report{Free: 5 << 40, Size: 1 << 50}
	s.judge()
	if s.Status != "degraded" {
		t.Errorf("5 TiB of 1 PiB are free: %+v", s)
	}
}
