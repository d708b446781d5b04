package traffic

import (
	"maps"
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGolden checks that the format of a line does not change. It checks a line with the owners of
// buckets, and a line without them, as release 0.5.0 wrote it.
func TestGolden(t *testing.T) {
	t.Parallel()
	full := *goldentest.Full[map[Key]Counts]()
	released := map[Key]Counts{}
	for k, c := range full {
		k.Owner = 0
		released[k] = c
	}
	for name, counts := range map[string]map[Key]Counts{"line": released, "line-with-owner": full} {
		goldentest.Check(t, name, encode(counts))
		// decode returns the number of valid lines.
		if got := (map[Key]Counts{}); decode(encode(counts), got) != 1 || !maps.Equal(got, counts) {
			t.Errorf("%s decodes to %v", name, got)
		}
	}
}
