package ctl

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/internal/plain"
	"ostor/internal/typed"
)

// topView is the screen of top: which table it shows, and in which order.
type topView struct {
	dir   string
	every time.Duration
	table byte // key of topTables
	sort  string
	load  *clusterLoad // nil = not known yet
	err   error        // of the last look
}

// topTables are the tables by their key.
var topTables = []struct {
	key   byte
	title string
	rows  func(*clusterLoad) []load
}{
	{'s', "services", func(c *clusterLoad) []load { return c.Services }},
	{'h', "hosts", func(c *clusterLoad) []load { return c.Hosts }},
	{'b', "buckets", func(c *clusterLoad) []load { return c.Buckets }},
	{'u', "users", func(c *clusterLoad) []load { return c.Users }},
}

// topColumns are the columns with numbers. Each has a key that sorts by it.
var topColumns = []struct {
	key    byte
	name   string // for --sort
	title  string
	text   func(*load) string
	always bool // also for buckets and users
}{
	{'r', "requests", "REQ/S", func(l *load) string { return rateText(l.Requests) }, true},
	{'i', "in", "IN/S", func(l *load) string { return sizeText(l.In) }, true},
	{'o', "out", "OUT/S", func(l *load) string { return sizeText(l.Out) }, true},
	{'l', "latency", "LATENCY", func(l *load) string { return latencyText(l.Slow) }, false},
	{'e', "errors", "ERRORS/S", func(l *load) string { return rateText(l.Errors) }, false},
	{'p', "processors", "CPU", func(l *load) string { return cpuText(l.CPU) }, false},
}

// press changes the view. It returns false for the keys that end top.
func (v *topView) press(key byte) bool {
	const ctrlC, ctrlD = 3, 4
	switch key {
	case 'q', 'Q', ctrlC, ctrlD:
		return false
	}
	for _, t := range topTables {
		if t.key == key {
			v.table = key
		}
	}
	for _, c := range topColumns {
		if c.key == key {
			v.sort = c.name
		}
	}
	return true
}

// Escape sequences of terminals.
const (
	bold, reverse, normal = "\x1b[1m", "\x1b[7m", "\x1b[0m"
	enterScreen           = "\x1b[?1049h\x1b[?25l" // another screen, without a cursor
	leaveScreen           = "\x1b[?25h\x1b[?1049l"
	home, endLine, rest   = "\x1b[H", "\x1b[K", "\x1b[J" // go to the start; clear the rest of the line; of the screen
)

// draw returns the whole screen.
func (v *topView) draw(width, height int, now time.Time) string {
	lines := []string{fmt.Sprintf("ostor top - %s  %s, every %v", v.dir, now.Format(time.TimeOnly), v.every)}
	switch {
	case v.err != nil:
		lines = append(lines, "cannot look at the cluster: "+v.err.Error())
	case v.load == nil:
		lines = append(lines, "looking at the cluster ...")
	default:
		lines = append(lines, v.load.summary())
		for _, s := range v.load.Silent {
			lines = append(lines, "no answer from "+s)
		}
	}
	lines = append(lines, "")
	head := len(lines)
	if v.load != nil {
		for _, t := range topTables {
			if t.key == v.table {
				lines = append(lines, tableLines(t.title, t.rows(v.load), v.sort)...)
			}
		}
	}
	if len(lines) > height-1 {
		lines = lines[:max(height-1, 0)]
	}
	for len(lines) < height-1 {
		lines = append(lines, "")
	}
	lines = append(lines,
		"q quit  s services  h hosts  b buckets  u users   sort: r req  i in  o out  l latency  e errors  p cpu")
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
		case head, len(lines) - 1:
			line = reverse + line + strings.Repeat(" ", max(width-utf8.RuneCountInString(line), 0)) + normal
		}
		b.WriteString(line + endLine)
	}
	return b.String() + rest
}

// clip cuts a line at the edge of the screen. Names of hosts come from files, so it also escapes
// what a terminal would execute.
func clip(line string, width int) string {
	runes := []rune(plain.Line(line))
	return string(runes[:min(len(runes), max(width, 0))])
}

// summary describes the load of the whole cluster.
func (c *clusterLoad) summary() string {
	t := &c.Total
	return fmt.Sprintf("%s requests/s, %s errors/s, in %s/s, out %s/s, 95 %% of the requests take up to %s",
		rateText(t.Requests), rateText(t.Errors), sizeText(t.In), sizeText(t.Out), latencyText(t.Slow))
}

// tableLines returns a table with its heads, sorted by a column.
func tableLines(title string, rows []load, by string) []string {
	sortLoads(rows, by)
	traffic := title == "buckets" || title == "users"
	name := 20
	for i := range rows {
		name = min(max(name, len(rows[i].Name)), 40)
	}
	line := func(first string, column func(i int) string) string {
		for i, c := range topColumns {
			if c.always || !traffic {
				first += fmt.Sprintf(" %10s", column(i))
			}
		}
		return first
	}
	describe := func(kind, id, host string) string {
		switch title {
		case "services":
			return fmt.Sprintf("%-5s %-17s %-20s", kind, id, clip(host, 20))
		default:
			return fmt.Sprintf("%-*s", name, clip(id, name))
		}
	}
	heads := map[string]string{"services": "SERVICE", "hosts": "HOST", "buckets": "BUCKET", "users": "USER"}
	lines := []string{line(describe("TYPE", heads[title], "HOST"), func(i int) string {
		if topColumns[i].name == by {
			return "*" + topColumns[i].title
		}
		return topColumns[i].title
	})}
	for i := range rows {
		r := &rows[i]
		lines = append(lines,
			line(describe(r.Type, r.Name, r.Host), func(i int) string { return topColumns[i].text(r) }))
	}
	if len(rows) == 0 {
		lines = append(lines, "none")
	}
	return lines
}

func rateText(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// cpuText returns the share of a processor. It is not known for services that share a process.
func cpuText(v float64) string {
	if v == 0 {
		return "-"
	}
	return rateText(100*v) + " %"
}

func sizeText(v float64) string {
	if v < 1 {
		return "0"
	}
	return typed.ColumnSize.Format(int64(v))
}

func latencyText(ms float64) string {
	switch {
	case ms == 0:
		return "-"
	case ms < 10:
		return fmt.Sprintf("%.1f ms", ms)
	case ms < 10000:
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.0f s", ms/1000)
}
