package kms

import (
	"testing"

	"ostor/gateway/sse"
	"ostor/internal/testkit/goldentest"
)

// TestGolden checks that an outer key that an earlier release has encrypted with a file of keys can
// still be decrypted. The golden file has the plain key, followed by the encrypted one.
func TestGolden(t *testing.T) {
	t.Parallel()
	f := File{write(t, "keys", line("s3", 1))}
	b := goldentest.Read(t, "outer-key", func() []byte {
		o, err := f.NewKey(t.Context(), "s3")
		if err != nil {
			t.Fatal(err)
		}
		return append(o.Key[:], o.Sealed...)
	})
	// The conversion takes the first bytes of b, as many as a key has.
	want := sse.Key(b)
	if got, err := f.Open(t.Context(), "s3", b[len(want):]); err != nil || got != want {
		t.Errorf("the outer key of the golden file does not open: %v", err)
	}
}
