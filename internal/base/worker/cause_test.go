package worker

import (
	"errors"
	"fmt"
	"testing"

	"ostor/internal/fault"
)

// TestCauseOfJoinedErrors checks that joined errors have the cause CauseUnavailable only if each of
// them is of the kind fault.Unavailable.
func TestCauseOfJoinedErrors(t *testing.T) {
	t.Parallel()
	unavailable := fault.New(fault.Unavailable, "a server does not answer")
	damaged := fault.New(fault.Corrupt, "a page is damaged")
	for _, tc := range []struct {
		err  error
		want Cause
	}{
		{nil, ""},
		{unavailable, CauseUnavailable},
		{errors.Join(fmt.Errorf("garbage: %w", unavailable)), CauseUnavailable},
		{fmt.Errorf("a round: %w", errors.Join(errors.Join(unavailable), unavailable)), CauseUnavailable},
		{errors.Join(unavailable, damaged), ""},
		{errors.Join(unavailable, errors.New("anything")), ""},
	} {
		if got := CauseOf(tc.err); got != tc.want {
			t.Errorf("%v has the cause %q, want %q", tc.err, got, tc.want)
		}
	}
}
