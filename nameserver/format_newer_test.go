package nameserver

import (
	"bytes"
	"errors"
	"testing"

	"ostor/internal/fault"
)

// TestNewerValues sets the format version in each kind of value. A future version must be reported
// as newer, and version 0 as corrupt.
func TestNewerValues(t *testing.T) {
	t.Parallel()
	for name, f := range formats() {
		b := bytes.Clone(f.encoded)
		b[0] = 9
		if _, err := f.decode(b); !fault.IsNewer(err) || errors.Is(err, fault.Corrupt) {
			t.Errorf("%s of version 9: %v", name, err)
		}
		b[0] = 0
		if _, err := f.decode(b); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s of version 0: %v", name, err)
		}
	}
}
