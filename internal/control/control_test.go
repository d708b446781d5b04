package control

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden file again")

type sample struct {
	Service   cluster.ServiceID `json:"service"`
	Created   time.Time         `json:"created"`
	Addresses []string          `json:"addresses"`
	Note      string            `json:"note,omitempty"`
}

var sampleKind = Kind{"sample", 1}

func aSample() sample {
	return sample{0x0800000000000001, time.UnixMilli(1790000000123).UTC(), []string{"tcp:10.0.0.1:7400"},
		"a <note> & more"}
}

// TestGolden checks that a sample encodes to its golden file, and that this file decodes to the
// sample.
func TestGolden(t *testing.T) {
	t.Parallel()
	got := Append([]byte("before"), sampleKind, aSample())
	got, found := bytes.CutPrefix(got, []byte("before"))
	if !found {
		t.Error("Append changed the bytes before the file")
	}
	const name = "testdata/golden/v1/sample"
	if *rewrite {
		if err := os.WriteFile(name, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s\nwant %s, %v", got, want, err)
	}
	var s sample
	if err := Decode(want, sampleKind, &s); err != nil || !reflect.DeepEqual(s, aSample()) {
		t.Errorf("got %+v, %v", s, err)
	}
}

// TestDecodeErrors checks which error Decode returns for each kind of wrong file.
func TestDecodeErrors(t *testing.T) {
	t.Parallel()
	good := Append(nil, sampleKind, aSample())
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	tests := []struct {
		name string
		file []byte
		want error
		kind fault.Kind
	}{
		{"empty", nil, ErrEmpty, fault.Corrupt},
		{"only zeros yet", make([]byte, len(good)), ErrEmpty, fault.Corrupt},
		{"cut in the header", good[:10], ErrCut, fault.Corrupt},
		{"cut in the content", good[:len(good)-1], ErrCut, fault.Corrupt},
		{"damaged", flipped, ErrChecksum, fault.Corrupt},
		{"other file", []byte("inode 1\n"), ErrKind, fault.Corrupt},
		{"other kind", Append(nil, Kind{"other", 1}, aSample()), ErrKind, fault.Corrupt},
		{"newer version", Append(nil, Kind{"sample", 2}, aSample()), ErrVersion, fault.NotSupported},
		{"unknown field", Append(nil, sampleKind, struct {
			Color string `json:"color"`
		}{"red"}), ErrContent, fault.Corrupt},
		{"other type", Append(nil, sampleKind, struct {
			Service bool `json:"service"`
		}{true}), ErrContent, fault.Corrupt},
		{"too large", bytes.Repeat([]byte("o"), MaxBytes+1), nil, fault.Corrupt},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var s sample
			err := Decode(tc.file, sampleKind, &s)
			if tc.want != nil && !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			if fault.KindOf(err) != tc.kind {
				t.Errorf("got %v of kind %v, want kind %v", err, fault.KindOf(err), tc.kind)
			}
		})
	}
}

// TestDecodeRefusesDamage checks that Decode refuses a file in which any byte is changed, or that
// is cut at any length.
func TestDecodeRefusesDamage(t *testing.T) {
	t.Parallel()
	good := Append(nil, sampleKind, aSample())
	for i := range good {
		for _, bits := range []byte{1, 0x20, 0xff} {
			c := bytes.Clone(good)
			c[i] ^= bits
			if err := Decode(c, sampleKind, &sample{}); !errors.Is(err, fault.Corrupt) {
				t.Fatalf("byte %d changed by %#x: got %v", i, bits, err)
			}
		}
		if err := Decode(good[:i], sampleKind, &sample{}); !errors.Is(err, ErrCut) && !errors.Is(err, ErrEmpty) {
			t.Fatalf("cut to %d bytes: got %v", i, err)
		}
	}
}

// FuzzDecode decodes each input twice: as a whole file, and as the content below a correct header.
// What decodes must survive a round trip.
func FuzzDecode(f *testing.F) {
	good := string(Append(nil, sampleKind, aSample()))
	_, content, _ := strings.Cut(good, "\n")
	f.Add(good)
	f.Add(content)
	f.Fuzz(func(t *testing.T, s string) {
		// Put a header before the input, and replace the header's placeholder by the right
		// checksum.
		header := magic + "sample v1" + headerField
		file := []byte(header + noSum + "\n" + s)
		copy(file[len(header):], sumOf(file, len(header)))
		for _, b := range [][]byte{file, []byte(s)} {
			var first, second sample
			if err := Decode(b, sampleKind, &first); err != nil {
				if k := fault.KindOf(err); k != fault.Corrupt && k != fault.NotSupported {
					t.Fatalf("kind %v: %v", k, err)
				}
				continue
			}
			if _, err := first.Created.MarshalJSON(); err != nil {
				continue // The year is outside of RFC 3339, so the value cannot be encoded again.
			}
			if err := Decode(Append(nil, sampleKind, first), sampleKind, &second); err != nil ||
				!reflect.DeepEqual(first, second) {
				t.Fatalf("%q decodes to %+v, and after encoding to %+v, %v", b, first, second, err)
			}
		}
	})
}
