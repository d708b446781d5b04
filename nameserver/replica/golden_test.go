package replica

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGolden checks that the stored state of each role decodes again, and has the recorded bytes.
func TestGolden(t *testing.T) {
	t.Parallel()
	var all []byte
	for _, r := range []role{alone, primary, backup, restored} {
		s := state{role: r, term: 2, seq: 3, nonce: 4}
		if got, err := decodeState(s.encode()); err != nil || got != s {
			t.Errorf("got %+v, %v", got, err)
		}
		all = append(all, s.encode()...)
	}
	goldentest.Check(t, "states", all)
}
