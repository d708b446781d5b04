package intent

import (
	"os"
	"testing"
)

// TestRecordOfFormat1 checks that an intent in the format of older releases can still be read.
func TestRecordOfFormat1(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("../../internal/control/format1/testdata/golden/v1/delete-bucket")
	if err != nil {
		t.Fatal(err)
	}
	want := goldenRecord()
	if got, err := decodeRecord(want.recordName(), b); err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
