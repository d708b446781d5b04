package history

import (
	"encoding/json"
	"testing"

	"ostor/internal/testkit/goldentest"
)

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
