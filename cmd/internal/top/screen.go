package top

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/daemon"
	"ostor/internal/base/pause"
	"ostor/internal/text/escape"
)

// view is the screen of top: which table it shows, and in which order.
type view struct {
	dir   string
	every time.Duration
	table byte // the key on the keyboard that selects the shown table
	sort  string
	names NamesOf
	load  *Report // nil until the second sample has arrived
	err   error   // the error of the last poll
}

// run shows the view until somebody presses q, or ctx is cancelled. size returns the width and
// height of the terminal.
func (v *view) run(ctx context.Context, out io.Writer, poll Sampler, keys <-chan byte, size func() (int, int)) (
	err error) {
	if _, err := io.WriteString(out, enterScreen); err != nil {
		return err
	}
	defer func() { _, _ = io.WriteString(out, leaveScreen) }()
	type result struct {
		load *Report // nil for the first sample
		err  error
	}
	// Poll in a goroutine, because a host may answer slowly, and keys must work meanwhile.
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan result)
	done := make(chan struct{})
	go func() {
		defer close(done)
		var last []daemon.HostMetrics
		for ctx.Err() == nil {
			hosts, err := poll(ctx)
			r := result{err: err}
			if err == nil && last != nil {
				r.load = ratesBetween(last, hosts)
				r.load.addNames(ctx, v.names)
			}
			if err == nil {
				last = hosts
			}
			select {
			case results <- r:
			case <-ctx.Done():
			}
			_ = pause.For(ctx, v.every)
		}
	}()
	defer func() {
		cancel()
		<-done
	}()

	// Draw after each key and each sample. Also draw every second, because the terminal's size may
	// change.
	redraw := time.NewTicker(time.Second)
	defer redraw.Stop()
	for {
		width, height := size()
		if _, err := io.WriteString(out, v.draw(width, height, time.Now())); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		// The method "press" returns false for a key that quits.
		case key, ok := <-keys:
			if !ok || !v.press(key) {
				return nil
			}
		case r := <-results:
			v.err = r.err
			if r.load != nil {
				v.load = r.load
			}
		case <-redraw.C:
		}
	}
}

// press handles a key. It returns false for the keys that quit top.
func (v *view) press(key byte) bool {
	const ctrlC, ctrlD = 3, 4
	switch key {
	case 'q', 'Q', ctrlC, ctrlD:
		return false
	}
	for _, t := range tables {
		if t.key == key {
			v.table = key
		}
	}
	for _, c := range columns {
		if c.key == key {
			v.sort = c.name
		}
	}
	return true
}

// Escape sequences of terminals.
const (
	bold        = "\x1b[1m"
	reverse     = "\x1b[7m"
	normal      = "\x1b[0m"
	enterScreen = "\x1b[?1049h\x1b[?25l" // switches to the alternate screen, and hides the cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	home        = "\x1b[H" // moves the cursor to the top left corner
	endLine     = "\x1b[K" // clears the rest of the line
	rest        = "\x1b[J" // clears the rest of the screen
)

// draw returns the whole screen.
func (v *view) draw(width, height int, now time.Time) string {
	// Collect the lines: the title, the summary, and the selected table.
	lines := []string{fmt.Sprintf("ostor top - %s  %s, every %v", v.dir, now.Format(time.TimeOnly), v.every)}
	switch {
	case v.err != nil:
		lines = append(lines, "cannot look at the cluster: "+v.err.Error())
	case v.load == nil:
		lines = append(lines, "looking at the cluster ...")
	default:
		lines = append(lines, v.load.summary()...)
		for _, s := range v.load.Silent {
			lines = append(lines, "no answer from "+s)
		}
	}
	lines = append(lines, "")
	headingRow := len(lines)
	if v.load != nil {
		for _, t := range tables {
			if t.key == v.table {
				const forScripts = false
				lines = append(lines, tableLines(t.title, t.rows(v.load), v.sort, forScripts)...)
			}
		}
	}

	// Cut or pad the lines to the height of the screen. The screen's last line lists the keys.
	if len(lines) > height-1 {
		lines = lines[:max(height-1, 0)]
	}
	for len(lines) < height-1 {
		lines = append(lines, "")
	}
	lines = append(lines, "q quit  s services  h hosts  b buckets  a accounts  u users   "+
		"sort: r req  i in  o out  l latency  e errors  p cpu")

	// Draw over the previous screen, beginning at its top left corner. The title is bold, and the
	// table's heading and the last line are inverted. The codes in the constants "endLine" and
	// "rest" clear what is left of each old line and of the old screen.
	var b strings.Builder
	b.WriteString(home)
	for i, line := range lines {
		if i > 0 {
			b.WriteString("\r\n")
		}
		line = clip(line, width)
		switch i {
		case 0:
			line = bold + line + normal
		case headingRow, len(lines) - 1:
			line = reverse + line + strings.Repeat(" ", max(width-utf8.RuneCountInString(line), 0)) + normal
		}
		b.WriteString(line + endLine)
	}
	return b.String() + rest
}

// clip cuts a line at the edge of the screen. Names of hosts come from files, so it also escapes
// what a terminal would execute.
func clip(line string, width int) string {
	runes := []rune(escape.Line(line))
	return string(runes[:min(len(runes), max(width, 0))])
}
