package rpc

import (
	"testing"

	"ostor/internal/fault"
)

func TestNewerCrossesTheWire(t *testing.T) {
	t.Parallel()
	sent := fault.Wrap(fault.Corrupt, fault.Newer("the head", 2), "lookup")
	got := decodeError(fault.KindOf(sent), appendError(nil, sent))
	if !fault.IsNewer(got) || fault.KindOf(got) != fault.NotSupported || got.Error() != sent.Error() {
		t.Errorf("got %v of the kind %v", got, fault.KindOf(got))
	}
}
