package top

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"ostor/internal/observe/rates"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// tables are the tables that top can show, each with the key that selects it.
var tables = []struct {
	key   byte
	title string
	rows  func(*Report) []Load
}{
	{'s', "services", func(c *Report) []Load { return c.Services }},
	{'h', "hosts", func(c *Report) []Load { return c.Hosts }},
	{'b', "buckets", func(c *Report) []Load { return c.Buckets }},
	{'a', "accounts", func(c *Report) []Load { return c.Users }},
	{'u', "users", func(c *Report) []Load { return c.Senders }},
}

// columns are the columns with numbers. Each has a key that the user presses to sort by that
// column.
var columns = []struct {
	key    byte
	name   string // the value of --sort that selects the column
	title  string
	text   func(*Load) string
	always bool // the tables of buckets, accounts and users have this column too
}{
	{'r', "requests", "REQ/S", func(l *Load) string { return rateText(l.Requests) }, true},
	{'i', "in", "IN/S", func(l *Load) string { return sizeText(l.In) }, true},
	{'o', "out", "OUT/S", func(l *Load) string { return sizeText(l.Out) }, true},
	{'l', "latency", "LATENCY", func(l *Load) string { return latencyText(l.Slow) }, false},
	{'e', "errors", "ERRORS/S", func(l *Load) string { return rateText(l.Errors) }, false},
	{'p', "processors", "CPU", func(l *Load) string { return cpuText(l.CPU) }, false},
}

// IsColumn reports whether tables can be sorted by a column of this name.
func IsColumn(name string) bool {
	for _, c := range columns {
		if c.name == name {
			return true
		}
	}
	return false
}

// shownRows is how many buckets and users WriteTables prints.
const shownRows = 10

// WriteTables prints all tables, sorted by the column by.
//
// With forScripts, it keeps the layout that existing scripts parse. The table of accounts then has
// the heading USER, begins with ids, and has the e-mail addresses in its last column. These scripts
// read the table USER up to the end of the output, so it must come last. The table of users, which
// they do not know, is printed first, where they skip it.
func (c *Report) WriteTables(w io.Writer, by string, forScripts bool) error {
	var b strings.Builder
	fmt.Fprintln(&b, strings.Join(c.summary(), "\n"))
	for _, s := range c.Silent {
		escape.Printf(&b, "no answer from %s\n", s)
	}
	inOrder := tables
	if forScripts {
		// The table of users is the last in the list. Move it to the front.
		last := len(tables) - 1
		inOrder = slices.Concat(tables[last:], tables[:last])
	}
	for _, t := range inOrder {
		lines := tableLines(t.title, t.rows(c), by, forScripts)
		// The tables of services and hosts are printed whole, and the others only with their top
		// rows.
		if t.key != 's' && t.key != 'h' {
			// Keep one more line than rows, for the headings.
			lines = lines[:min(len(lines), shownRows+1)]
		}
		fmt.Fprintf(&b, "\n%s\n", strings.Join(lines, "\n"))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// summary describes the load of the whole cluster.
func (c *Report) summary() []string {
	t := &c.Total
	lines := []string{fmt.Sprintf("%s requests/s, %s errors/s, in %s/s, out %s/s, 95 %% of the requests take up to %s",
		rateText(t.Requests), rateText(t.Errors), sizeText(t.In), sizeText(t.Out), latencyText(t.Slow))}
	if len(c.Held) > 0 {
		lines = append(lines, "held requests: "+c.Held.String())
	}
	return lines
}

// tableLines returns the lines of a table, beginning with its headings. It sorts rows by the column
// whose name is by. forScripts is as for WriteTables.
func tableLines(title string, rows []Load, by string, forScripts bool) []string {
	rates.Sort(rows, by)
	// The tables of buckets, accounts and users show only traffic, and no latency, errors or CPU.
	onlyTraffic := title != "services" && title != "hosts"
	heads := map[string]string{"services": "SERVICE", "hosts": "HOST", "buckets": "BUCKET", "accounts": "ACCOUNT",
		"users": "SENT BY"}
	// Decide how rows are named, and how wide a name may be. For scripts, the table of accounts
	// begins with the id, which is in the field Name, and has the account's address in a last
	// column.
	nameOf := titleOf
	widest := 40
	byID := forScripts && title == "accounts"
	if byID {
		heads[title] = "USER"
		nameOf = func(l *Load) string { return l.Name }
	}
	if title == "users" {
		widest = 80
	}
	// The first column is as wide as the longest name, between 20 and widest.
	nameWidth := 20
	for i := range rows {
		nameWidth = min(max(nameWidth, len(nameOf(&rows[i]))), widest)
	}

	// line returns first, the text that names a row, followed by the text of each column with
	// numbers.
	line := func(first string, column func(i int) string) string {
		for i, c := range columns {
			if c.always || !onlyTraffic {
				first += fmt.Sprintf(" %10s", column(i))
			}
		}
		return first
	}
	// describe returns the text that names a row. Only a service has a type and a host.
	describe := func(kind, id, host string) string {
		switch title {
		case "services":
			return fmt.Sprintf("%-5s %-17s %-20s", kind, id, clip(host, 20))
		default:
			return fmt.Sprintf("%-*s", nameWidth, clip(id, nameWidth))
		}
	}

	// Write the headings, with a star at the column that sorts the table, and then the rows.
	lines := []string{line(describe("TYPE", heads[title], "HOST"), func(i int) string {
		if columns[i].name == by {
			return "*" + columns[i].title
		}
		return columns[i].title
	})}
	if byID {
		lines[0] += "  ACCOUNT"
	}
	for i := range rows {
		r := &rows[i]
		text := line(describe(r.Type, nameOf(r), r.Host), func(i int) string { return columns[i].text(r) })
		if byID {
			text += "  " + escape.Line(titleOf(r))
		}
		lines = append(lines, text)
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

// cpuText formats the use of processors, where 1 is a whole processor. For services that share a
// process, v is 0, and is shown as "-".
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
	return parse.ColumnSize.Format(int64(v))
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
