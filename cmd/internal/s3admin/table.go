package s3admin

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cli/progress"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// table is text for people, as rows of cells. It is either a list below a row of headings, or rows
// of a label and a value.
type table [][]string

// add appends a row. Without cells, it appends a blank line.
func (t *table) add(cells ...string) { *t = append(*t, cells) }

// print prints value as JSON if --json is given, and otherwise the table.
func (s *subcommand) print(value any, t table) error {
	if *s.asJSON {
		return writeJSON(s.OutOrStdout(), value)
	}
	return t.write(s.OutOrStdout())
}

// write prints the table in aligned columns. It escapes control characters, and prints "-" for an
// empty cell.
func (t table) write(out io.Writer) error {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 8, 2, ' ', 0)
	for _, row := range t {
		row = slices.Clone(row)
		for i := range row {
			row[i] = escape.Line(cmp.Or(row[i], "-"))
		}
		_, _ = io.WriteString(w, strings.Join(row, "\t")+"\n") // a Builder does not fail
	}
	_ = w.Flush()
	_, err := io.WriteString(out, text.String())
	return err
}

// forPeople reports whether a command of ostor admin writes text to a terminal. It then prints
// names, headings and units, instead of the fixed columns that scripts parse.
func (s *subcommand) forPeople() bool {
	return !*s.asJSON && progress.IsTerminal(s.OutOrStdout())
}

// shown returns how to print an account or user: by name on a terminal, and otherwise by id.
func (s *subcommand) shown(ctx context.Context, c *client, id string) string {
	if !s.forPeople() {
		return id
	}
	return c.namesOf(ctx, id).Of(id)
}

// namesOf returns the names of the accounts and users with the given ids, along with all names that
// it has looked up before. It ignores errors, because a list with ids is better than no list. An
// endpoint of an older release gives no names.
func (c *client) namesOf(ctx context.Context, ids ...string) admin.Names {
	if c.names == nil {
		c.names = admin.Names{}
	}
	_ = c.names.Learn(ctx, c.do, ids...)
	return c.names
}

// sizeText returns a size with about three digits, as in "100 MB".
func sizeText(bytes int64) string {
	return strings.Replace(parse.DecimalSize.Format(bytes), ".0 ", " ", 1)
}

// limitText returns a limit in bytes without rounding, in the unit in which it was probably typed.
func limitText(bytes int64) string {
	// Use the short form if it is exact.
	if n, err := parse.Size(sizeText(bytes), parse.Byte); err == nil && n == bytes {
		return sizeText(bytes)
	}
	// Otherwise use the exact form, with a space between the number and the unit.
	exact := parse.FormatSize(bytes)
	unit := strings.TrimLeft(exact, "0123456789")
	return strings.TrimSuffix(exact, unit) + " " + unit
}

func numberText(n int64) string { return strconv.FormatInt(n, 10) }

// countText returns a number with a noun in singular or plural, as in "2 buckets".
func countText(n int64, noun string) string { return parse.FormatCount(int(n), noun) }

// timeText formats a time in UTC to the minute. It returns "" for nil.
func timeText(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04 UTC")
}

// contentText says what an account or bucket holds.
func contentText(u *admin.Usage) string {
	if u == nil {
		return "unknown, because a name server does not answer or recounts"
	}
	text := sizeText(u.TotalBytes) + " in " + countText(u.Objects, "object")
	for _, more := range []struct {
		n    int64
		noun string
	}{{u.OldVersions, "old version"}, {u.DeleteMarkers, "delete marker"}, {u.Uploads, "unfinished upload"}} {
		if more.n > 0 {
			text += ", " + countText(more.n, more.noun)
		}
	}
	return text
}
