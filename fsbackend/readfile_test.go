package fsbackend_test

import (
	"errors"
	"io"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestReadVerified checks that damage is reported only when the cached and the uncached read agree.
func TestReadVerified(t *testing.T) {
	t.Parallel()
	damaged := fault.New(fault.Corrupt, "damaged")
	broken := io.ErrUnexpectedEOF
	f, err := memfs.New().Create("a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, tc := range []struct {
		first, second, want error // the results of the two attempts, and of ReadVerified
		reads               int   // the number of attempts that must be made
	}{
		{nil, nil, nil, 1},
		{broken, nil, broken, 1},
		{damaged, nil, nil, 2},
		{damaged, damaged, damaged, 2},
		{damaged, broken, broken, 2}, // Without the uncached read, the damage is not proven.
	} {
		reads := 0
		_, err := fsbackend.ReadVerified(func(readAt fsbackend.ReadFunc) (int, error) {
			_, _ = readAt(f, make([]byte, 1), 0)
			reads++
			if reads == 1 {
				return 0, tc.first
			}
			return 0, tc.second
		})
		if !errors.Is(err, tc.want) || (err == nil) != (tc.want == nil) || reads != tc.reads {
			t.Errorf("%v, then %v: %v after %d reads", tc.first, tc.second, err, reads)
		}
	}
}
