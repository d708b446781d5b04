package s3

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestChecksumValues compares with the check values in the definitions of the CRCs, and with the
// output of sha1sum, sha256sum, md5sum, sha512sum and xxhsum.
func TestChecksumValues(t *testing.T) {
	t.Parallel()
	digits := []byte("123456789")
	long := make([]byte, 100_000) // xxHash treats long content differently
	for i := range long {
		long[i] = byte(i % 251)
	}
	for _, tc := range []struct {
		a    ChecksumAlgorithm
		text []byte
		want string // the checksum, in hex
	}{
		{ChecksumCRC32, digits, "cbf43926"},
		{ChecksumCRC32C, digits, "e3069283"},
		{ChecksumCRC64NVME, digits, "ae8b14860a799888"},
		{ChecksumSHA1, digits, "f7c3bc1d808e04732adf679965ccc34ca7ae3441"},
		{ChecksumSHA256, digits, "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225"},
		{ChecksumMD5, digits, "25f9e794323b453885f5181f1b624d0b"},
		{ChecksumSHA512, digits, "d9e6762dd1c8eaf6d61b3c6192fc408d4d6d5f1176d0c29169bc24e71c3f274a" +
			"d27fcd5811b313d681f7e55ec02d73d499c95455b6b5bb503acf574fba8ffe85"},
		{ChecksumXXHASH3, digits, "72dcb18b67a17dff"},
		{ChecksumXXHASH3, long, "42c23aeead96750d"},
		{ChecksumXXHASH64, digits, "8cb841db40e6ae83"},
		{ChecksumXXHASH64, long, "4cf75ee72cd8f4cc"},
		{ChecksumXXHASH128, digits, "33119477ede5dcd5e9716427681d5860"},
		{ChecksumXXHASH128, long, "54182c58bbb1337c42c23aeead96750d"},
	} {
		c := SumChecksum(tc.a, tc.text)
		if got := fmt.Sprintf("%x", c.Value); got != tc.want || len(c.Value) != tc.a.Size() {
			t.Errorf("%v: got %s, want %s", tc.a, got, tc.want)
		}
		if a, ok := ChecksumOfHeader(tc.a.Header()); !ok || a != tc.a {
			t.Errorf("%s is %v", tc.a.Header(), a)
		}
		if a, err := ParseChecksumAlgorithm(tc.a.String()); err != nil || a != tc.a {
			t.Errorf("%s is %v, %v", tc.a, a, err)
		}
		back, parts, err := ParseChecksum(tc.a, c.Text(0))
		if err != nil || parts != 0 || string(back.Value) != string(c.Value) || back.Composite {
			t.Errorf("%v: %s is read as %+v, %d, %v", tc.a, c.Text(0), back, parts, err)
		}
	}
}

// TestCombine cuts random content into parts, also empty ones. The combined checksum of the parts
// must be the checksum of the content.
func TestCombine(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		whole := make([]byte, rnd.IntN(3000))
		for j := range whole {
			whole[j] = byte(rnd.Uint32())
		}

		// Cut the content into parts of random lengths.
		var cuts [][]byte
		for rest := whole; len(rest) > 0 || len(cuts) == 0; { // even empty content has one part
			n := rnd.IntN(len(rest) + 1)
			cuts = append(cuts, rest[:n])
			rest = rest[n:]
		}
		for a := ChecksumCRC32; a <= ChecksumXXHASH128; a++ {
			var parts []PartChecksum
			var all []byte
			for _, c := range cuts {
				v := SumChecksum(a, c).Value
				parts = append(parts, PartChecksum{Value: v, Size: int64(len(c))})
				all = append(all, v...)
			}
			// Only the CRCs can be combined into the checksum of the whole content.
			const fullObject, composite = false, true
			got, err := CombineChecksums(a, fullObject, parts)
			if a.FullObject() {
				if err != nil || got.Composite || string(got.Value) != string(SumChecksum(a, whole).Value) {
					t.Fatalf("round %d, %v in %d parts: got %x, %v", i, a, len(parts), got.Value, err)
				}
			} else if !errors.Is(err, ErrInvalidRequest) {
				t.Fatalf("%v: FULL_OBJECT gave %v", a, err)
			}

			// Every algorithm but CRC64NVME has a composite checksum.
			got, err = CombineChecksums(a, composite, parts)
			if a == ChecksumCRC64NVME {
				if !errors.Is(err, ErrInvalidRequest) {
					t.Fatalf("%v: COMPOSITE gave %v", a, err)
				}
			} else if err != nil || !got.Composite || string(got.Value) != string(SumChecksum(a, all).Value) {
				t.Fatalf("round %d, composite %v: got %x, %v", i, a, got.Value, err)
			}
		}
	}

	// Test huge lengths with a terabyte of zeros, whose CRC is computed by doubling. Appending one
	// more block of zeros must give the same CRC as prepending it.
	f := newCRCField(uint64(nvmePolynomial))
	const block = 1 << 20
	one := crc64Of(make([]byte, block))
	doubled := one
	for size := int64(block); size < 1<<40; size *= 2 {
		doubled = f.combine(doubled, doubled, size)
	}
	if got := f.combine(doubled, one, block); got != f.combine(one, doubled, 1<<40) {
		t.Errorf("a terabyte and a block: %x against %x", got, f.combine(one, doubled, 1<<40))
	}

	// A part without a checksum is refused.
	_, err := CombineChecksums(ChecksumCRC32, false, []PartChecksum{{Value: nil, Size: 1}})
	if !errors.Is(err, ErrInvalidRequest) {
		t.Errorf("a part without a value: %v", err)
	}
}

// crc64Of returns the CRC-64/NVME of b as a number.
func crc64Of(b []byte) uint64 {
	var n uint64
	for _, c := range SumChecksum(ChecksumCRC64NVME, b).Value {
		n = n<<8 | uint64(c)
	}
	return n
}

// TestParseChecksum checks that a composite checksum is read with its number of parts, and that
// malformed checksums are refused.
func TestParseChecksum(t *testing.T) {
	t.Parallel()
	v := base64.StdEncoding.EncodeToString([]byte{1, 2, 3, 4})
	c, parts, err := ParseChecksum(ChecksumCRC32, v+"-17")
	if err != nil || parts != 17 || !c.Composite || c.Text(17) != v+"-17" || c.Type() != ChecksumComposite {
		t.Errorf("got %+v, %d, %v", c, parts, err)
	}
	// The last value has bits set in its Base64 padding.
	for _, bad := range []string{"", v + "-", v + "-0", v + "-01", v + "-+1", v + "-10001", v + "-x", "AAA=", v + "\n",
		v + " ", "AQIDBB=="} {
		if c, _, err := ParseChecksum(ChecksumCRC32, bad); !errors.Is(err, ErrBadDigest) {
			t.Errorf("%q: got %+v, %v", bad, c, err)
		}
	}
	if _, _, err := ParseChecksum(ChecksumNone, ""); err == nil {
		t.Error("a checksum of no algorithm was read")
	}
}

// TestMultipartETag checks the ETag of an object with two parts, the refusal of malformed ETags of
// parts, and how TrimETag removes quotes.
func TestMultipartETag(t *testing.T) {
	t.Parallel()
	// These are the MD5s of two parts with the contents "a" and "b".
	got, err := MultipartETag([]string{"0cc175b9c0f1b6a831c399e269772661", "92eb5ffee6ae2fec3ad71c777531578f"})
	if err != nil || got != "96e024ba2074fe77e8e965ba43a704be-2" {
		t.Errorf("got %s, %v", got, err)
	}
	for _, bad := range []string{"", "x", "0cc175b9c0f1b6a831c399e26977266z", "0cc175b9c0f1b6a831c399e269772661-2"} {
		if _, err := MultipartETag([]string{bad}); !errors.Is(err, ErrInvalidPart) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	for in, want := range map[string]string{`"x"`: "x", "x": "x", `W/"x"`: "x", ` "x" `: "x", `"`: `"`, "": "",
		`""`: ""} {
		if got := TrimETag(in); got != want {
			t.Errorf("TrimETag(%q) = %q, want %q", in, got, want)
		}
	}
}
