package ctl

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestPipedPassword checks that a piped password is read correctly with the line ends, byte order
// marks and encodings that shells and editors write.
func TestPipedPassword(t *testing.T) {
	t.Parallel()
	// Each input has the password twice. The last one is in UTF-16.
	for input, want := range map[string]string{
		" a b \n a b ":             " a b ",
		"\ufeffab\r\n\ufeffab\r\n": "ab",
		"\xff\xfe\x16\x04\r\x00\n\x00\x16\x04\r\x00\n\x00": "\u0416",
	} {
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader(input))
		cmd.SetErr(io.Discard)
		if got, err := newPassword(cmd); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", input, got, err, want)
		}
	}
}
