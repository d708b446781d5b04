package wire

import (
	"context"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// serverWithoutReservations plays a name server of 0.5.0, which refuses reserved version ids. Its
// value is the id that it gives to a new version.
type serverWithoutReservations cluster.VersionID

// Call answers a COMPLETE_UPLOAD request, unless it has a reserved version id.
func (s serverWithoutReservations) Call(_ context.Context, _ uint16, request, reply []byte) ([]byte, error) {
	r, err := decode(request, completeUpload.request)
	if err != nil || !r.Reserved.IsZero() {
		return reply, fault.New(fault.Invalid, "wire: malformed message: unknown bits")
	}
	return encode(reply[:0], &cluster.Entry{Version: cluster.VersionID(s)}, entry), nil
}

// TestReservationAtOlderServer checks that a request with a reserved version id succeeds after a
// host with an older release has taken the name server over.
func TestReservationAtOlderServer(t *testing.T) {
	t.Parallel()
	want := cluster.VersionID{Generation: 4, Sequence: 1}
	e, err := NewNameServer(serverWithoutReservations(want)).CompleteUpload(t.Context(),
		cluster.CompleteUploadRequest{Reserved: cluster.VersionID{Generation: 3, Sequence: 9}})
	if err != nil || e.Version != want {
		t.Errorf("got the version %s and the error %v, want %s", e.Version, err, want)
	}
}
