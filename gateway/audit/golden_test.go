package audit

import (
	"testing"

	"ostor/internal/testkit/goldentest"
)

// TestGolden compares the encoding of a change's two lines, including the hash that links them,
// with golden files.
func TestGolden(t *testing.T) {
	t.Parallel()
	e := goldentest.Full[Entry]()
	checkGolden(t, "lines-with-keys", *e)
	e.AccessKey = ""
	e.ParentKey = ""
	e.Effects = nil
	checkGolden(t, "lines", *e)
}

// checkGolden encodes an entry as the two linked lines of a change, and compares them with the
// named golden file.
func checkGolden(t *testing.T, name string, e Entry) {
	t.Helper()
	var lines []byte
	// The loop assigns each state directly to e.State.
	for _, e.State = range []State{Begun, Done} {
		line, err := encode(e)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(append(lines, line...), '\n')
		e.Previous = hash(line)
	}
	goldentest.Check(t, name, lines)
}
