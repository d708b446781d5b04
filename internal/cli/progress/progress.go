// Package progress shows on a terminal how far long work is, and when it will probably end. It
// writes nothing into a pipe, a file or the log of a service.
//
//	bar := progress.Start(os.Stderr, "copying", progress.Bytes)
//	defer bar.Finish()
//	bar.SetTotal(total, true)
//	bar.Add(n)
//
// Any goroutine may call the methods of a [Bar]. The bar draws itself on a goroutine of its own,
// five times a second, until Finish. What the command prints meanwhile goes through [Bar.Above].
package progress

import (
	"io"
	"os"
	"sync"
	"time"

	"github.com/cheggaaa/pb/v3"
	"golang.org/x/term"

	"ostor/internal/base/pause"
	"ostor/internal/text/escape"
)

// Unit is what a bar counts.
type Unit bool

// The units.
const (
	Items Unit = false
	Bytes Unit = true // shown as KiB, MiB and so on
)

const (
	counting = pb.ProgressBarTemplate(`{{string . "title"}}  {{counters . "%s of at least %s" "%[1]s"}}  ` +
		`{{speed . "%s/s" "-"}}`)
	known = pb.ProgressBarTemplate(`{{string . "title"}}  {{counters . "%s of %s"}} ` +
		`{{bar . "[" "=" ">" " " "]"}} {{percent .}}  {{speed . "%s/s" "-"}}  {{rtime . "%s left" "%s" "-"}}`)
)

// Bar is a line that shows the progress of one piece of work.
type Bar struct {
	bar    *pb.ProgressBar // nil: not on a terminal
	screen *screen
	stop   func() // ends Follow; nil = none
}

// screen is the terminal, which the bar and the lines above it share.
type screen struct {
	mu       sync.Mutex
	w        io.Writer
	halfLine bool // the command has printed the beginning of a line, so the bar must wait
}

// Write is called by the bar.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.halfLine {
		return len(p), nil
	}
	return s.w.Write(p)
}

// Start shows a bar when w is a terminal.
func Start(w io.Writer, title string, unit Unit) *Bar {
	if !IsTerminal(w) || os.Getenv("TERM") == "dumb" {
		return &Bar{}
	}
	return start(escape.Raw(w), title, unit)
}

// IsTerminal reports whether w, or the writer that it escapes for, is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := escape.Raw(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func start(w io.Writer, title string, unit Unit) *Bar {
	s := &screen{w: w}
	b := counting.New(0).Set(pb.Terminal, true).SetWriter(s).Set(pb.Bytes, bool(unit)).Set(pb.CleanOnFinish, true)
	return &Bar{bar: b.Set("title", escape.Line(title)).Start(), screen: s}
}

// Shown reports whether there is a terminal. Work that only helps to estimate the end can be left
// out without one.
func (b *Bar) Shown() bool { return b.bar != nil }

// SetTotal sets how much there is to do. Without final, it is only what is known so far, and the
// bar shows no estimate. 0 is unknown.
func (b *Bar) SetTotal(n int64, final bool) {
	if b.bar == nil {
		return
	}
	b.bar.SetTotal(n)
	if final {
		b.bar.SetTemplate(known)
	} else {
		b.bar.SetTemplate(counting)
	}
}

// Add says that more was done.
func (b *Bar) Add(n int64) {
	if b.bar != nil {
		b.bar.Add64(n)
	}
}

// Follow shows what done returns, until Finish. Call it once, instead of Add.
func (b *Bar) Follow(done func() int64) {
	if b.bar == nil {
		return
	}
	b.stop = pause.Every(200*time.Millisecond, func() {
		n := done()
		b.bar.SetCurrent(n)
		if b.bar.Total() > 0 && n > b.bar.Total() {
			b.bar.SetTotal(n) // the total was an estimate
		}
	})
}

// Title replaces the title.
func (b *Bar) Title(text string) {
	if b.bar != nil {
		b.bar.Set("title", escape.Line(text))
	}
}

// Above returns a writer for what the command prints while the bar is there. On a terminal, these
// lines appear above the bar.
func (b *Bar) Above(w io.Writer) io.Writer {
	if b.bar == nil || !IsTerminal(w) {
		return w
	}
	return &above{b.screen, w}
}

type above struct {
	*screen
	out io.Writer
}

func (a *above) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	if !a.halfLine {
		if _, err := io.WriteString(a.w, "\r\x1b[K"); err != nil { // remove the bar, which draws itself again
			return 0, err
		}
	}
	a.halfLine = p[len(p)-1] != '\n'
	return a.out.Write(p)
}

// Finish removes the bar from the terminal.
func (b *Bar) Finish() {
	if b.stop != nil {
		b.stop()
	}
	if b.bar != nil {
		b.bar.Finish()
	}
}
