package intent

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// goldenRecord is the record in testdata/golden/v1.
func goldenRecord() record {
	return record{Operation: deleteBucket, Forced: true, Bucket: 0xb0c4e7, Name: "photos.example",
		Attempt: "0000000000001234", Begun: time.UnixMilli(1700000000123).UTC(), Takeovers: 3}
}

// TestGolden checks that the encoding of an intent does not change.
func TestGolden(t *testing.T) {
	t.Parallel()
	r := goldenRecord()
	const file = "testdata/golden/v1/delete-bucket"
	if *rewrite {
		if err := os.WriteFile(file, r.encode(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(r.encode(), want) {
		t.Errorf("encodes as %s, the golden file has %s", r.encode(), want)
	}
	got, err := decodeRecord(r.recordName(), want)
	if err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("got %+v, %v; want %+v", got, err, r)
	}
}

// TestDecodeRefuses checks that damaged and misplaced records are corrupt, and that records of a
// newer gateway are not supported.
func TestDecodeRefuses(t *testing.T) {
	t.Parallel()
	r := goldenRecord()
	newer := r
	newer.Operation = "delete-volume"
	unnamed := r
	unnamed.Name = ""
	for _, tc := range []struct {
		what, name string
		value      []byte
		want       fault.Kind
	}{
		{"cut", r.recordName(), r.encode()[:100], fault.Corrupt},
		{"another bucket's name", bucketPrefix + "0000000000000001-0000000000001234", r.encode(), fault.Corrupt},
		{"no name of the bucket", r.recordName(), unnamed.encode(), fault.Corrupt},
		{"unknown operation", r.recordName(), newer.encode(), fault.NotSupported},
		{"newer version", r.recordName(), control.Append(nil, control.Kind{Name: "intent", Version: 2}, r),
			fault.NotSupported},
	} {
		if _, err := decodeRecord(tc.name, tc.value); fault.KindOf(err) != tc.want && !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.what, err, tc.want)
		}
	}
}

// FuzzDecodeRecord gives the decoder any content after a correct header. What it accepts must
// survive another encoding and decoding.
func FuzzDecodeRecord(f *testing.F) {
	r := goldenRecord()
	_, content, _ := strings.Cut(string(r.encode()), "\n")
	f.Add(content)
	f.Fuzz(func(t *testing.T, content string) {
		first, err := decodeRecord(r.recordName(), controltest.File(intentKind, content))
		if err != nil {
			return
		}
		second, err := decodeRecord(r.recordName(), first.encode())
		if err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%s decodes to %+v, and after encoding to %+v, %v", content, first, second, err)
		}
	})
}
