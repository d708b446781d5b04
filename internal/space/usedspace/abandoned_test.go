package usedspace

import (
	"strings"
	"testing"

	"ostor/internal/cluster"
)

// TestAbandonedNotices checks from which size abandoned uploads get a notice, and what it says.
func TestAbandonedNotices(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, c := range map[string]struct {
		counts   []cluster.AbandonedUploads
		contents int64
		want     string
	}{
		"no answers":              {nil, 0, ""},
		"little, but all":         {[]cluster.AbandonedUploads{{Uploads: 1, Bytes: 9 * mib}}, 9 * mib, ""},
		"little of a large store": {[]cluster.AbandonedUploads{{Uploads: 1, Bytes: 100 * mib}}, 1001 * mib, ""},
		"a tenth":                 {[]cluster.AbandonedUploads{{Uploads: 1, Bytes: 100 * mib}}, 1000 * mib, "take 100"},
		"much on two servers": {[]cluster.AbandonedUploads{{Uploads: 1, Bytes: 512 * mib, More: true},
			{Uploads: 2, Bytes: 512 * mib}}, 1 << 50, "at least 1.0 GiB, and nothing removes them (3 uploads"},
	} {
		got := abandonedNotices(c.counts, c.contents, "/my store")
		if c.want == "" {
			if len(got) != 0 {
				t.Errorf("%s: got %+v, want no notice", name, got)
			}
			continue
		}
		if len(got) != 1 || !strings.Contains(got[0].What, c.want) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
			continue
		}
		if !strings.HasSuffix(got[0].Advice, "put-settings '/my store' ostor.abandoned_uploads.seconds=1d") {
			t.Errorf("%s: the advice is %q", name, got[0].Advice)
		}
	}
}
