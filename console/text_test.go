package console

import (
	"testing"
	"time"

	"ostor/internal/text/parse"
)

func TestHumanSize(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.0 kB", 99_949: "99.9 kB", 123_456: "123 kB",
		999_499: "999 kB", 999_500: "1.0 MB", 5_000_000_000_000: "5.0 TB", 1<<63 - 1: "9.2 EB"} {
		if got := parse.DecimalSize.Format(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestAgo(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	for d, want := range map[time.Duration]string{0: "just now", time.Minute: "1 minute ago",
		3 * time.Hour: "3 hours ago", 49 * time.Hour: "2 days ago", 40 * 24 * time.Hour: "12 Nov 2026"} {
		if got := ago(now.Add(-d), now); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

// TestPartSize checks that each file up to the largest object of S3 fits in the parts of an upload.
func TestPartSize(t *testing.T) {
	t.Parallel()
	// S3 allows objects of up to 5 TiB, and parts of up to 5 GiB.
	for size := int64(singlePut + 1); size <= 5<<40; size = size*3/2 + 1 {
		p := partSize(size)
		parts := (size + p - 1) / p
		if parts > maxParts || p < minPart || p > 5<<30 {
			t.Errorf("%d bytes: %d parts of %d bytes", size, parts, p)
		}
	}
}
