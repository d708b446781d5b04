package escape

import "testing"

func TestShortened(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"123456789": "123456789", "1234567890": "123...890", "äääää": "ä...ä"} {
		if got := Shortened(text, 9); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
