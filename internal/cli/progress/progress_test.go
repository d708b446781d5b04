package progress

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestQuietInAFile checks that a bar writes nothing into a file.
func TestQuietInAFile(t *testing.T) {
	t.Parallel()
	f, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := Start(f, "copying", Bytes)
	b.SetTotal(10, true)
	b.Add(10)
	b.Title("verifying")
	b.Finish()
	if s, err := f.Stat(); err != nil || s.Size() > 0 || b.Shown() {
		t.Errorf("the file has %d bytes, %v", s.Size(), err)
	}
}

// syncBuffer is a buffer that is safe for concurrent use.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (p *syncBuffer) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(b)
}

func (p *syncBuffer) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.String()
}

// TestBar checks the text of the bar before and after the total is known.
func TestBar(t *testing.T) {
	t.Parallel()
	var p syncBuffer
	b := start(&p, "copying", Bytes)

	// Each Write draws the bar: without a total, with a lower bound, and with the final total.
	b.Add(1 << 20)
	b.bar.Write()
	b.SetTotal(8<<20, false)
	b.bar.Write()
	b.SetTotal(10<<20, true)
	b.Add(4 << 20)
	b.bar.Write()
	b.Finish()
	for _, want := range []string{"copying  1.00 MiB  ", "copying  1.00 MiB of at least 8.00 MiB",
		"copying  5.00 MiB of 10.00 MiB", "50.00%"} {
		if !strings.Contains(p.String(), want) {
			t.Errorf("the bar did not show %q: %q", want, p.String())
		}
	}
}

// TestFollow checks that the total grows when the amount done exceeds its estimate.
func TestFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var p syncBuffer
		b := start(&p, "reading", Items)
		b.SetTotal(10, true)
		b.Follow(func() int64 { return 12 })
		time.Sleep(time.Second)
		b.Finish()
		if !strings.Contains(p.String(), "12 of 12") {
			t.Errorf("the bar: %q", p.String())
		}
	})
}

// TestAbove prints lines while a bar is shown. Each line must stay whole, and must not share its
// row with the bar.
func TestAbove(t *testing.T) {
	t.Parallel()
	var p syncBuffer
	b := start(&p, "copying", Items)
	b.bar.Write()
	out := &above{b.screen, &p}
	for _, part := range []string{"one\n", "two ", "halves\n"} {
		if _, err := out.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
		b.bar.Write()
	}
	b.Finish()

	// Keep what a terminal would show of each line: the text after the last carriage return, or
	// after the K that ends the code for erasing a line. The third line is what remains of the bar.
	var lines []string
	for line := range strings.Lines(p.String()) {
		lines = append(lines, line[strings.LastIndexAny(line, "\rK")+1:])
	}
	if len(lines) != 3 || lines[0] != "one\n" || lines[1] != "two halves\n" {
		t.Errorf("the terminal shows %q", lines)
	}
}
