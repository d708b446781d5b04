package worker

import (
	"errors"
	"fmt"
	"testing"

	"ostor/internal/fault"
)

func TestCauseOfJoinedErrors(t *testing.T) {
	t.Parallel()
	away := fault.New(fault.Unavailable, "a server does not answer")
	damaged := fault.New(fault.Corrupt, "a page is damaged")
	for _, tc := range []struct {
		err  error
		want Cause
	}{
		{nil, ""},
		{away, CauseUnavailable},
		{errors.Join(fmt.Errorf("garbage: %w", away)), CauseUnavailable},
		{fmt.Errorf("a round: %w", errors.Join(errors.Join(away), away)), CauseUnavailable},
		{errors.Join(away, damaged), ""},
		{errors.Join(away, errors.New("anything")), ""},
	} {
		if got := CauseOf(tc.err); got != tc.want {
			t.Errorf("%v has the cause %q, want %q", tc.err, got, tc.want)
		}
	}
}
