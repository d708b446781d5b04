package history

import (
	"encoding/json"
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGoldenFields checks that the JSON of the stored records does not change. The state is checked
// twice: with the field Census, which has the usage summary of a volume with many buckets, and
// without that field, as any other volume stores the state.
func TestGoldenFields(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[state](t, "state-0.5.0")
	goldentest.CheckJSON[DeletedAccount](t, "deleted-account")
	small := goldentest.Full[state]()
	small.Census = nil
	b, err := json.Marshal(small)
	if err != nil {
		t.Fatal(err)
	}
	goldentest.Check(t, "state", b)
}
