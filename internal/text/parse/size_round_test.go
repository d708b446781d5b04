package parse

import (
	"math"
	"testing"
)

// TestRounding checks how each size is printed by DecimalSize, BinarySize and ColumnSize, in that
// order.
func TestRounding(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64][3]string{
		0:             {"0 B", "0 B", "0.0 KiB"},
		1000:          {"1.0 kB", "1000 B", "1.0 KiB"},
		99_949:        {"99.9 kB", "97.6 KiB", "97.6 KiB"},
		999_500:       {"1.0 MB", "976 KiB", "976.1 KiB"},
		1536 << 30:    {"1.6 TB", "1.5 TiB", "1.5 TiB"},
		math.MaxInt64: {"9.2 EB", "8.0 EiB", "8.0 EiB"},
	} {
		got := [3]string{DecimalSize.Format(bytes), BinarySize.Format(bytes), ColumnSize.Format(bytes)}
		if got != want {
			t.Errorf("%d: got %q, want %q", bytes, got, want)
		}
	}
}

func TestFormatTotal(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64]string{0: "0.0 MiB", 10<<30 - 1<<20: "10239.0 MiB", 10 << 30: "10.0 GiB"} {
		if got := FormatTotal(bytes); got != want {
			t.Errorf("%d: got %q, want %q", bytes, got, want)
		}
	}
}
