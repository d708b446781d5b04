package agent

import (
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/must"
)

// garblingFile is a file whose reads succeed with wrong bytes.
type garblingFile struct{ fsbackend.File }

func (garblingFile) ReadAt(p []byte, _ int64) (int, error) { return copy(p, "wrong"), nil }

// TestProbeNamesWrongBytes checks that the error of probeSync shows both the bytes that a faulty
// file has returned and the bytes that were written.
func TestProbeNamesWrongBytes(t *testing.T) {
	t.Parallel()
	f := must.Get(memfs.New().Create("probe"))
	defer f.Close()
	const want = `read "wrong" back, want "ostor"`
	if err := probeSync(garblingFile{f}); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
