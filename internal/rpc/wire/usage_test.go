package wire

import (
	"context"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// serverWithoutClosing is a name server of 0.5.0, which knows only the older call for usage.
type serverWithoutClosing []cluster.Usage

// Call answers the operation USAGE with the figures in s, and refuses all others.
func (s serverWithoutClosing) Call(_ context.Context, op uint16, _, reply []byte) ([]byte, error) {
	if op != readUsage.code {
		return reply, fault.New(fault.NotSupported, "unknown operation %d", op)
	}
	return encode(reply[:0], (*[]cluster.Usage)(&s), readUsage.reply), nil
}

// TestClosingUsageOfOlderServer checks how the usage at the end of an hour is estimated from the
// figures of an older server, as during an upgrade.
func TestClosingUsageOfOlderServer(t *testing.T) {
	t.Parallel()
	const hour = 500_000 // counted from 1970
	for _, tc := range []struct {
		name           string
		lastHour, peak int64
		want           cluster.Closing
	}{
		{"it has not grown since", hour, 900, cluster.Closing{Bytes: 700, Objects: 3, Changed: hour}},
		{"it has grown since", hour, 200, cluster.Closing{Bytes: 200, Objects: 3, Changed: hour}},
		{"it was empty in that hour", hour, 0, cluster.Closing{Changed: hour}},
		{"the peak is of a later hour", hour + 1, 200, cluster.Closing{Bytes: 700, Objects: 3, Changed: hour}},
	} {
		// The bucket has 700 bytes now, in current and old versions together.
		now := cluster.Usage{Hour: tc.lastHour, PeakBytes: tc.peak}
		now.Classes[0] = cluster.ClassUsage{Objects: 3, Bytes: 600, OldVersions: 1, OldBytes: 100}
		server := NewNameServer(serverWithoutClosing{now})
		got, err := server.Usage(t.Context(), cluster.UsageRequest{Buckets: []cluster.BucketID{1}, EndOf: hour})
		if err != nil || len(got) != 1 || got[0].Closing != tc.want {
			t.Errorf("%s: got %+v, %v, want %+v", tc.name, got, err, tc.want)
		}
	}
}
