package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"
)

// order is the column by which a view is sorted, with a minus in front for descending order. "" is
// the order in which S3 lists.
type order string

func parseOrder(text string) (order, error) {
	if o := order(text); o == "" || slices.Contains([]order{"name", "size", "time"}, o.column()) {
		return o, nil
	}
	return "", invalid("The order is not valid", "A folder can be sorted by name, size or time.")
}

func (o order) column() order { return order(strings.TrimPrefix(string(o), "-")) }

// sortedRows returns the next rows of a sorted view. S3 lists only by key, so each request sorts up
// to maxRead entries again. The URL names the last row and not a count: uploads and deletions
// between two requests must not shift the other rows.
func (req *request) sortedRows(p *folderPage, s *scan, q url.Values) ([]entry, error) {
	start := s.position()
	all, err := s.collect(req, maxRead)
	if err != nil {
		return nil, err
	}
	// The entries that one request can list are a batch. If more follow, link to the next batch.
	p.LaterBatch = !p.First
	if !s.done {
		p.NextBatch = p.url(s.position()...)
	}
	// The query describes the last row that the page already has. A request for the first rows has
	// no such row, so the fields of last stay zero.
	last := entry{Key: q.Get("last"), Folder: isFolder(q.Get("last"))}
	last.Size, _ = strconv.ParseInt(q.Get("last-size"), 10, 64)
	last.Modified, _ = time.Parse(time.RFC3339Nano, q.Get("last-time"))
	p.First = p.First && last.Key == ""
	all = p.Order.sortAfter(all, last)

	// Return one page of rows. The next request sorts the same batch again, and continues behind
	// the last row.
	if len(all) > folderRows {
		all = all[:folderRows]
		last = all[folderRows-1]
		p.Next = p.url(append(start, "last", last.Key, "last-size", strconv.FormatInt(last.Size, 10),
			"last-time", last.Modified.Format(time.RFC3339Nano))...)
	}
	return all, nil
}

// sortAfter returns the entries that follow last, in order. Folders come first in both directions.
func (o order) sortAfter(all []entry, last entry) []entry {
	// Compute the sort key of each name only once.
	names := map[string]string{}
	for _, e := range append(all, last) {
		// Decomposed letters sort with their base letter, so that "ä" comes before "b".
		names[e.Key] = norm.NFD.String(folded(strings.TrimSuffix(e.Key, "/")))
	}
	compare := func(a, b entry) int {
		switch {
		case a.Folder && !b.Folder:
			return -1
		case b.Folder && !a.Folder:
			return 1
		}
		byName := cmp.Or(cmp.Compare(names[a.Key], names[b.Key]), cmp.Compare(a.Key, b.Key))
		byColumn := byName
		switch o.column() {
		case "size":
			byColumn = cmp.Compare(a.Size, b.Size)
		case "time":
			byColumn = a.Modified.Compare(b.Modified)
		}
		// An order is the name of a column, with a minus in front if it is descending.
		if descending := o != o.column(); descending {
			byColumn = -byColumn
		}
		return cmp.Or(byColumn, byName)
	}
	if last.Key != "" {
		all = slices.DeleteFunc(all, func(e entry) bool { return compare(e, last) <= 0 })
	}
	slices.SortFunc(all, compare)
	return all
}

// heading is a column's heading, which sorts the view when it is clicked.
type heading struct {
	Text, Class, URL string
	Direction        string // the value of aria-sort; "" = the view is not sorted by this column
}

// Headings returns the headings of the columns. The first click on the size or the time puts the
// largest or newest object on top.
func (f folderView) Headings() []heading {
	all := []heading{{Text: "Name", Class: "name"}, {Text: "Size", Class: "num"}, {Text: "Changed", Class: "num wide"}}
	// first is the order after the first click on a heading. A further click reverses it.
	for i, first := range []order{"name", "-size", "-time"} {
		next := f
		switch column := first.column(); f.Order {
		case column:
			all[i].Direction = "ascending"
			next.Order = "-" + column
		case "-" + column:
			all[i].Direction = "descending"
			next.Order = column
		default:
			next.Order = first
		}
		all[i].URL = next.url()
	}
	return all
}
