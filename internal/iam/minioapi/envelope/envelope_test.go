package envelope

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

// TestEnvelope checks that an envelope opens only with its secret, and not after it was damaged or
// cut short.
func TestEnvelope(t *testing.T) {
	t.Parallel()
	plain := bytes.Repeat([]byte("text"), 10_000) // long enough for several fragments of the stream
	good, err := Seal("secret", plain)
	if got, err2 := Open("secret", good); err != nil || err2 != nil || !bytes.Equal(got, plain) {
		t.Fatal(err, err2)
	}
	if _, err := Open("other", good); !errors.Is(err, errEnvelope) {
		t.Errorf("another secret: %v", err)
	}
	if again, _ := Seal("secret", plain); bytes.Equal(again[:headerBytes], good[:headerBytes]) {
		t.Error("two envelopes have the same salt and nonce")
	}
	// Flip a bit in each part of the envelope, and also cut the envelope off there.
	const fragment = 16<<10 + 16 // 16 KiB of data with their authentication tag
	for _, at := range []int{0, saltBytes, saltBytes + 1, headerBytes, headerBytes + 1, headerBytes + fragment} {
		changed := slices.Clone(good)
		changed[at] ^= 0x80
		for _, bad := range [][]byte{changed, good[:at]} {
			if _, err := Open("secret", bad); !errors.Is(err, errEnvelope) {
				t.Errorf("%d bytes with damage at %d: %v", len(bad), at, err)
			}
		}
	}
}
