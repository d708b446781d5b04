package format1

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"ostor/internal/base/checksum"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// goldenKinds has the kind of each golden file. The packages that own the kinds test their values.
var goldenKinds = map[string]string{
	"volume": "volume", "fence": "volume", "owner": "owner", "heartbeat": "heartbeat", "heartbeat-bare": "heartbeat",
	"settings": "settings", "user": "user", "delete-bucket": "intent",
}

func golden(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/golden/v1/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// decode translates and decodes a file, as the package that owns its kind does.
func decode(b []byte, kind string) error {
	b, err := Translate(b)
	if err != nil {
		return err
	}
	return control.Decode(b, control.Kind{Name: kind, Version: 1}, new(map[string]any))
}

// withSum returns a copy of a file of 0.1.0 whose checksum is corrected to fit its content.
func withSum(b []byte) []byte {
	// A text file begins with "ostor-" and ends with a checksum line. A binary file has its
	// checksum in the last four bytes.
	if at := bytes.LastIndex(b, []byte("crc32c ")); at >= 0 && b[0] == 'o' {
		return fmt.Appendf(slices.Clone(b[:at]), "crc32c %08x\n", checksum.CRC32C(b[:at]))
	}
	body := slices.Clone(b[:max(0, len(b)-4)])
	return binary.LittleEndian.AppendUint32(body, checksum.CRC32C(body))
}

// TestGoldenFiles checks that each file of release 0.1.0 translates to its kind and to no other,
// and that a second translation changes nothing.
func TestGoldenFiles(t *testing.T) {
	t.Parallel()
	for name, kind := range goldenKinds {
		b := golden(t, name)
		if err := decode(b, kind); err != nil || Kind(b) != kind {
			t.Errorf("%s is of the kind %q: %v", name, Kind(b), err)
		}
		if err := decode(b, "origin"); !errors.Is(err, control.ErrKind) {
			t.Errorf("%s in the place of another kind: %v", name, err)
		}
		current, _ := Translate(b)
		if again, err := Translate(current); err != nil || !bytes.Equal(again, current) || Kind(current) != "" {
			t.Errorf("%s: a control file does not stay as it is: %v", name, err)
		}
	}
}

// TestFence checks the descriptor that keeps release 0.1.0 out of a volume against its golden file,
// and which descriptors need it.
func TestFence(t *testing.T) {
	t.Parallel()
	volume := golden(t, "volume")
	fence := golden(t, "fence")
	const epoch = 2
	if !bytes.Equal(Fence(volume, epoch), fence) || !bytes.Equal(Fence(fence, epoch), fence) {
		t.Error("the fence differs from the golden file")
	}
	// current is the descriptor in the current format. TestGoldenFiles checks that the translation
	// succeeds.
	current, _ := Translate(volume)
	if !NeedsFence(volume) || NeedsFence(fence) || NeedsFence(current) || Fence(current, epoch) != nil {
		t.Error("only a descriptor of version 1 needs a fence")
	}
}

// TestDamage checks that a changed byte or a truncation is detected in each golden file.
func TestDamage(t *testing.T) {
	t.Parallel()
	for name, kind := range goldenKinds {
		b := golden(t, name)
		// Try each of the first 100 offsets, and then take growing steps.
		for at := 1; at < len(b); at += 1 + at/100 {
			flipped := slices.Clone(b)
			flipped[at] ^= 0x10
			if err := decode(flipped, kind); !errors.Is(err, fault.Corrupt) {
				t.Errorf("%s with another byte %d: %v", name, at, err)
			}
			// A truncated file must give ErrCut, so that readers can skip a file whose writer was
			// interrupted. Records are written atomically, so for them ErrChecksum is right too.
			err := decode(b[:at], kind)
			isRecord := kind == "user" || kind == "intent"
			isCut := errors.Is(err, control.ErrCut)
			isDamagedRecord := isRecord && errors.Is(err, control.ErrChecksum)
			if !isCut && !isDamagedRecord {
				t.Errorf("the first %d bytes of %s: %v", at, name, err)
			}
		}
	}
}

// TestImpossibleContent replaces some bytes in a golden file and corrects its checksum. It checks
// that Translate still refuses the file, with the right error.
func TestImpossibleContent(t *testing.T) {
	t.Parallel()
	// Each case names a golden file, the bytes to replace in it, and their replacement. In the
	// binary files, the version follows the four or eight letters of the magic.
	for _, c := range []struct {
		name, old, new string
		want           error
	}{
		{"volume", "OSTORVOL\x01", "OSTORVOL\x02", control.ErrVersion},
		{"volume", "OSTORVOL\x01", "OSTORVOL\x00", control.ErrContent},
		{"volume", "\x03\x00\x02\x00\x00\x10", "\x03\x00\x01\x00\x00\x10", control.ErrContent}, // one class too few
		{"volume", "\x03\x00\x02\x00\x00\x10", "\x03\x00\x02\x00\x00\x20", control.ErrContent}, // 8192 slots
		{"owner", "owner 1", "owner 2", control.ErrVersion},
		{"owner", "host 000000000000feed\n", "", control.ErrContent},
		{"owner", "generation 12", "generation twelve", control.ErrContent},
		{"heartbeat", "state live", "state dead", control.ErrContent},
		{"heartbeat", "wall 1790000000123", "wall 9000000000000000", control.ErrContent},
		{"heartbeat", "failed 0 5 -", "failed 0 5", control.ErrContent},
		{"settings", "enabled=0", "enabled", control.ErrContent},
		{"settings", "set ostor.later", "put ostor.later", control.ErrContent},
		{"user", "OUSR\x01", "OUSR\x02", control.ErrVersion},
		// The flags get an unknown bit.
		{"user", "OUSR\x01\x00\x03", "OUSR\x01\x00\x07", control.ErrContent},
		{"user", "user@", "use\xff@", control.ErrContent},
		// The intent gets an unknown operation.
		{"delete-bucket", "OINT\x01\x00\x01", "OINT\x01\x00\x02", control.ErrContent},
		{"delete-bucket", "photos", "photo", control.ErrContent},
	} {
		b := withSum(bytes.Replace(golden(t, c.name), []byte(c.old), []byte(c.new), 1))
		if _, err := Translate(b); !errors.Is(err, c.want) {
			t.Errorf("%s with %q: got %v, want %v", c.name, c.new, err, c.want)
		}
	}
}

// FuzzTranslate checks that every file of 0.1.0 is refused or becomes a control file of its kind.
func FuzzTranslate(f *testing.F) {
	for name := range goldenKinds {
		f.Add(golden(f, name))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, b := range [][]byte{b, withSum(b)} {
			MayBeFirstUser(b) // It must not panic.
			_, err := Translate(b)
			switch kind := Kind(b); {
			case err != nil && !errors.Is(err, fault.Corrupt) && !errors.Is(err, control.ErrVersion):
				t.Errorf("an error of another kind: %v", err)
			case err == nil && kind != "":
				if err := decode(b, kind); err != nil {
					t.Error(err)
				}
			}
		}
	})
}
