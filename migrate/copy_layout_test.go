package migrate

import (
	"testing"

	"ostor/internal/cluster"
)

// TestLayoutsFit checks that objects whose original parts are beyond ostor's limits get a layout
// within these limits.
func TestLayoutsFit(t *testing.T) {
	t.Parallel()
	const md5 = "0123456789abcdef0123456789abcdef"
	for _, v := range []version{
		{ETag: md5, Size: cluster.MaxPutBytes + 1}, {ETag: md5 + "-1", Size: 6 << 30},
		{ETag: md5, Size: cluster.MaxObjectBytes}, {ETag: md5 + "-100000", Size: 1 << 40},
	} {
		l, err := new(Store).layoutOf(t.Context(), &object{version: v})
		at := int64(0)
		for i, p := range l.pieces {
			isLast := i == len(l.pieces)-1
			tooSmall := p.size < cluster.MinPartBytes && !isLast
			if p.offset != at || p.size > cluster.MaxPutBytes || tooSmall {
				t.Fatalf("%+v has the piece %+v", v, p)
			}
			at += p.size
		}
		if err != nil || at != v.Size || len(l.pieces) > cluster.MaxParts {
			t.Errorf("%+v has %d pieces with %d bytes, %v", v, len(l.pieces), at, err)
		}
	}
}

// TestLikelyParts checks that the part sizes of the AWS CLI, rclone, s3cmd and MinIO's clients are
// guessed right.
func TestLikelyParts(t *testing.T) {
	t.Parallel()
	// The size of the object is in bytes, and that of a part in MiB.
	for _, tc := range []struct{ size, part int64 }{{20<<20 + 1, 8}, {23 << 20, 5}, {110 << 20, 15}, {17 << 20, 16},
		{21 << 20, 7}} {
		if got := likelyPartBytes(tc.size, divideUp(tc.size, tc.part<<20)); got != tc.part<<20 {
			t.Errorf("%d bytes in parts of %d MiB: the guess is %d", tc.size, tc.part, got)
		}
	}
}
