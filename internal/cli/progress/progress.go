// Package progress shows on a terminal how far a long task has got, and when it will probably end.
// It writes nothing into a pipe, a file or the log of a service.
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

// The units that a bar can count.
const (
	Items Unit = false
	Bytes Unit = true // shown as KiB, MiB and so on
)

// The templates of the bar's line. The bar uses "counting" while the total is not final, and
// "known" afterwards.
const (
	counting = pb.ProgressBarTemplate(`{{string . "title"}}  {{counters . "%s of at least %s" "%[1]s"}}  ` +
		`{{speed . "%s/s" "-"}}`)
	known = pb.ProgressBarTemplate(`{{string . "title"}}  {{counters . "%s of %s"}} ` +
		`{{bar . "[" "=" ">" " " "]"}} {{percent .}}  {{speed . "%s/s" "-"}}  {{rtime . "%s left" "%s" "-"}}`)
)

// Bar is a line that shows the progress of one piece of work.
type Bar struct {
	bar    *pb.ProgressBar // nil if the output is not a terminal
	screen *screen
	stop   func() // stops the goroutine of Follow; nil without Follow
}

// screen is the terminal, which the bar and the lines above it share.
type screen struct {
	mu       sync.Mutex
	w        io.Writer
	halfLine bool // the command has printed the beginning of a line, so the bar must wait
}

// Write draws the bar, unless the command is in the middle of a line.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.halfLine {
		return len(p), nil
	}
	return s.w.Write(p)
}

// Start returns a new bar. It is shown only if w is a terminal; otherwise its methods do nothing.
func Start(w io.Writer, title string, unit Unit) *Bar {
	if !IsTerminal(w) || os.Getenv("TERM") == "dumb" {
		return &Bar{}
	}
	return start(escape.Raw(w), title, unit)
}

// IsTerminal reports whether w is a terminal, or an escape.Writer around one.
func IsTerminal(w io.Writer) bool {
	f, ok := escape.Raw(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// start draws a bar on w, whether or not that is a terminal.
func start(w io.Writer, title string, unit Unit) *Bar {
	s := &screen{w: w}
	b := counting.New(0).Set(pb.Terminal, true).SetWriter(s).Set(pb.Bytes, bool(unit)).Set(pb.CleanOnFinish, true)
	return &Bar{bar: b.Set("title", escape.Line(title)).Start(), screen: s}
}

// Shown reports whether the bar is visible. If not, the caller can skip work that only serves to
// estimate the end.
func (b *Bar) Shown() bool { return b.bar != nil }

// SetTotal sets how much there is to do, or 0 if that is unknown. If final is false, n is only a
// lower bound, and the bar does not estimate the end.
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

// Add adds n to the amount that is done.
func (b *Bar) Add(n int64) {
	if b.bar != nil {
		b.bar.Add64(n)
	}
}

// Follow makes the bar poll done for the amount that is done, until Finish. Call it once, instead
// of Add.
func (b *Bar) Follow(done func() int64) {
	if b.bar == nil {
		return
	}
	b.stop = pause.Every(200*time.Millisecond, func() {
		n := done()
		b.bar.SetCurrent(n)
		if b.bar.Total() > 0 && n > b.bar.Total() {
			b.bar.SetTotal(n) // the total was only an estimate, and has proved too low
		}
	})
}

// Title replaces the title.
func (b *Bar) Title(text string) {
	if b.bar != nil {
		b.bar.Set("title", escape.Line(text))
	}
}

// Above returns a writer for what the command prints while the bar is shown. On a terminal, these
// lines appear above the bar.
func (b *Bar) Above(w io.Writer) io.Writer {
	if b.bar == nil || !IsTerminal(w) {
		return w
	}
	return &above{b.screen, w}
}

// above is the writer of [Bar.Above]. It shares the terminal with the bar.
type above struct {
	*screen
	out io.Writer
}

// Write prints p in place of the bar. If p ends in the middle of a line, the bar stays away until
// that line is complete.
func (a *above) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	if !a.halfLine {
		// Erase the bar's line. The bar draws itself again at its next update.
		if _, err := io.WriteString(a.w, "\r\x1b[K"); err != nil {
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
