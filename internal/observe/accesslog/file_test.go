package accesslog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"ostor/internal/testkit/must"
)

func open(t testing.TB, path string, size int64) *File {
	t.Helper()
	f, err := Open(path, size)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func write(t *testing.T, f *File, text string) {
	t.Helper()
	if n, err := f.Write([]byte(text)); err != nil || n != len(text) {
		t.Errorf("%d of %d bytes are written: %v", n, len(text), err)
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if b, err := os.ReadFile(path); err != nil || string(b) != want {
		t.Errorf("%s has %q, want %q: %v", path, b, want, err)
	}
}

// TestRotationByOthers renames the log's file, and later removes it. Each time, the next line must
// go to a new file.
func TestRotationByOthers(t *testing.T) {
	t.Parallel()
	// With the size 0, the log never rotates itself. With MinSize it can.
	for _, size := range []int64{0, MinSize} {
		path := filepath.Join(t.TempDir(), "access.log")
		f := open(t, path, size)
		write(t, f, "one\n")
		must.Succeed(t, os.Rename(path, path+".1"))
		write(t, f, "two\n")
		wantContent(t, path, "two\n")
		must.Succeed(t, os.Remove(path))
		write(t, f, "three\n")
		wantContent(t, path, "three\n")
		wantContent(t, path+".1", "one\n")
	}
}

// TestSizeIsBounded lets several writers share a log, and reopen it for each batch, as restarting
// gateways would. The log must stay within its size, and lose only its oldest lines.
func TestSizeIsBounded(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "missing")
	path := filepath.Join(dir, "access.log")
	open(t, path, MinSize)
	must.Succeed(t, os.WriteFile(path+".1", nil, 0o600))

	// Together the writers write about three times the log's size. Each line has the number of its
	// writer, and its own number.
	const writers, rounds, lines = 3, 10, 100
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for round := range rounds {
				var batch strings.Builder
				for i := range lines {
					fmt.Fprintf(&batch, "%d %d %s\n", w, round*lines+i, strings.Repeat("x", 1000))
				}
				write(t, open(t, path, MinSize), batch.String())
			}
		})
	}
	wg.Wait()

	// Read all files from the oldest to the newest. No writer's lines may have a gap.
	wantContent(t, path+".1", "") // ostor deletes only its own files
	names, err := filepath.Glob(path + ".0*")
	must.Succeed(t, err)
	total := 0
	last := map[int]int{} // by writer, the number of its latest line
	for _, name := range append(names, path) {
		b, err := os.ReadFile(name)
		must.Succeed(t, err)
		total += len(b)
		for text := range strings.Lines(string(b)) {
			var w, n int
			var rest string
			_, err := fmt.Sscan(text, &w, &n, &rest)
			before, seen := last[w]
			isWhole := err == nil && len(rest) == 1000
			isNext := !seen || n == before+1
			if !isWhole || !isNext {
				t.Fatalf("%s has %.20q after line %d", name, text, before)
			}
			last[w] = n
		}
	}

	// The log must be nearly full, and have the last line of each writer.
	if total > MinSize || total < MinSize*3/4 {
		t.Errorf("the log has %d bytes, and its size is %d", total, MinSize)
	}
	for w, n := range last {
		if n != rounds*lines-1 {
			t.Errorf("the last line of writer %d is %d", w, n)
		}
	}
}

// TestTornLineIsEnded checks that half a line at the end of a log gets a newline before the next
// line is written.
func TestTornLineIsEnded(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "access.log")
	must.Succeed(t, os.WriteFile(path, []byte("one\ntw"), 0o600))
	write(t, open(t, path, MinSize), "three\n")
	wantContent(t, path, "one\ntw\nthree\n")
}
