package main

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// table prints each row as soon as it is measured, so the widths of the columns come from the
// titles and not from the values. Tabs separate the cells.
type table struct{ widths []int }

// newTable prints the titles. Blanks before a title widen its column.
func newTable(titles string) table {
	const leastWidth = 7
	var t table
	for title := range strings.SplitSeq(titles, "\t") {
		t.widths = append(t.widths, max(leastWidth, utf8.RuneCountInString(title)))
	}
	t.row("%s", titles)
	return t
}

// row prints a row. It must not have more cells than the table has titles.
func (t table) row(format string, args ...any) {
	cells := strings.Split(fmt.Sprintf(format, args...), "\t")
	for i, cell := range cells {
		cells[i] = fmt.Sprintf("%*s", t.widths[i], cell)
	}
	fmt.Println(strings.TrimRight(strings.Join(cells, "  "), " "))
}
