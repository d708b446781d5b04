package rpc

import (
	"errors"
	"testing"

	"ostor/internal/fault"
)

// TestNewerCrossesTheWire checks that an error about data of a newer ostor survives encoding. Such
// an error has the kind NotSupported, even if it was wrapped as Corrupt.
func TestNewerCrossesTheWire(t *testing.T) {
	t.Parallel()
	sent := fault.Wrap(fault.Corrupt, fault.Newer("the head", 2), "lookup")
	got := decodeError(fault.KindOf(sent), appendError(nil, sent))
	if !fault.IsNewer(got) || fault.KindOf(got) != fault.NotSupported || got.Error() != sent.Error() {
		t.Errorf("got %v of the kind %v", got, fault.KindOf(got))
	}
}

// TestLockKeepsItsType checks that a fault.Lock survives encoding. It also fixes the encoded bytes,
// because older releases read them as plain text after the first byte.
func TestLockKeepsItsType(t *testing.T) {
	t.Parallel()
	const lock = fault.Lock("any words")
	encoded := appendError(nil, fault.Wrap(fault.Denied, lock, "delete"))
	got := decodeError(fault.Denied, encoded)
	if string(encoded) != "\x03any words" || !errors.Is(got, lock) || fault.KindOf(got) != fault.Denied {
		t.Errorf("%q is decoded as %#v", encoded, got)
	}
}
