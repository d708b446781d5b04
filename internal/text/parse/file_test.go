package parse

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"ostor/internal/fault"
)

// TestReadInput checks that an input may be as large as its limit. The errors for larger, endless
// and unreadable inputs must name the input.
func TestReadInput(t *testing.T) {
	t.Parallel()
	limit := Limit{4, "a word"}
	if b, err := ReadInput("-", strings.NewReader("four"), limit); string(b) != "four" || err != nil {
		t.Errorf("at the limit: got %q, %v", b, err)
	}
	for _, tc := range []struct {
		name, want string
		kind       error
	}{
		{"-", "standard input is larger than 4B, the limit for a word", fault.TooLarge},
		{"/dev/zero", "/dev/zero is larger than 4B, the limit for a word", fault.TooLarge},
		{".", "read .: is a directory", syscall.EISDIR},
		{"none", "open none: no such file or directory", fs.ErrNotExist},
	} {
		b, err := ReadInput(tc.name, strings.NewReader("fiver"), limit)
		if b != nil || !errors.Is(err, tc.kind) || !strings.HasPrefix(err.Error(), tc.want) {
			t.Errorf("%s: got %q, %v", tc.name, b, err)
		}
	}
}

// TestDistanceOfLongWords checks that a word of a million letters gets the right distance.
func TestDistanceOfLongWords(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a", 1<<20)
	if d := Distance(long, "aa"); d != len(long)-2 {
		t.Errorf("got %d", d)
	}
}
