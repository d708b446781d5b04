package console

import (
	"fmt"
	"strings"
	"time"

	"ostor/gateway/admin"
)

// chart is a line chart. The page draws it with SVG, and writes its labels as text beside it, so
// that they keep their size on small screens.
type chart struct {
	Title       string
	Line, Area  string // paths on a field of 1000 by 100
	Second      string // path of another value, "" for none
	Names       []string
	Top, Middle string // labels of the axis
	Begin, End  string // times
	Now, When   string // the last value, and its time. It is not the present one
}

// curve is one value of a history.
type curve struct {
	name  string
	value func(*admin.UsagePoint) int64
}

// newChart draws one or two curves of a history. write writes a value for people.
func newChart(title string, h *admin.UsageHistory, write func(int64) string, curves ...curve) *chart {
	if len(h.Points) < 2 {
		return nil
	}
	top := int64(1)
	for _, c := range curves {
		for i := range h.Points {
			top = max(top, c.value(&h.Points[i]))
		}
	}
	top = niceTop(top)
	c := &chart{Title: title, Top: write(top), Middle: write(top / 2)}
	layout := "2 Jan"
	if h.Step == "hour" {
		layout = "2 Jan 15:04"
	}
	last := &h.Points[len(h.Points)-1]
	c.Begin = h.Points[0].Time.UTC().Format(layout)
	c.End = last.Time.UTC().Format(layout)
	c.When = "on " + c.End
	if h.Step == "hour" {
		c.When = "in the hour from " + c.End + " UTC"
	}
	c.Line = pathOfCurve(h, curves[0].value, top)
	c.Area = c.Line + "L1000 100L0 100Z"
	c.Now = write(curves[0].value(last))
	if len(curves) > 1 {
		c.Second = pathOfCurve(h, curves[1].value, top)
		c.Names = []string{curves[0].name, curves[1].name}
	}
	return c
}

// niceTop returns 1, 2, 5 or 10 times a power of ten, so that the labels of the axis are short.
func niceTop(n int64) int64 {
	for unit := int64(1); ; unit *= 10 {
		for _, f := range []int64{1, 2, 5} {
			if unit*f >= n || unit > 1e17 {
				return unit * f
			}
		}
	}
}

func pathOfCurve(h *admin.UsageHistory, value func(*admin.UsagePoint) int64, top int64) string {
	var b strings.Builder
	command := byte('M')
	for i := range h.Points {
		x := float64(i) / float64(len(h.Points)-1) * 1000
		y := 100 - float64(value(&h.Points[i]))/float64(top)*96 // leaves room for the width of the line
		fmt.Fprintf(&b, "%c%.1f %.2f", command, x, y)
		command = 'L'
	}
	return b.String()
}

// timeRange is a time that a chart covers.
type timeRange struct {
	Name, Text string
	lasts      time.Duration
}

const day = 24 * time.Hour

var (
	week  = timeRange{"week", "7 days", 7 * day}
	month = timeRange{"month", "30 days", 30 * day}
	// ranges are the times that a user can choose.
	ranges = []timeRange{week, month, {"year", "1 year", 365 * day}}
)
