package console

import (
	"fmt"
	"strings"
	"time"

	"ostor/gateway/admin"
)

// chart is a line chart. The page draws the lines with SVG. It writes the labels as text beside the
// drawing, so that they keep their size on small screens.
type chart struct {
	Title       string
	Line, Area  string   // SVG paths in a box of 1000 by 100
	Second      string   // the SVG path of a second curve; "" = none
	Names       []string // the legend, if there are two curves
	Top, Middle string   // the labels of the vertical axis
	Begin, End  string   // the labels of the time axis
	Now, When   string   // the last recorded value, which is not the present one, and its time
}

// curve selects the figure of a usage history that one line of a chart shows.
type curve struct {
	name  string
	value func(*admin.UsagePoint) int64
}

// newChart draws one or two curves of a history. write formats a value for people. The result is
// nil if the history has fewer than two points.
func newChart(title string, h *admin.UsageHistory, write func(int64) string, curves ...curve) *chart {
	if len(h.Points) < 2 {
		return nil
	}
	// The vertical axis ends at a round number above the highest value.
	top := int64(1)
	for _, c := range curves {
		for i := range h.Points {
			top = max(top, c.value(&h.Points[i]))
		}
	}
	top = niceTop(top)
	c := &chart{Title: title, Top: write(top), Middle: write(top / 2)}

	// Label the time axis.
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

	// Draw the curves, as SVG paths in a box of 1000 by 100. The area follows the first curve, and
	// returns along the bottom edge.
	c.Line = pathOfCurve(h, curves[0].value, top)
	c.Area = c.Line + "L1000 100L0 100Z"
	c.Now = write(curves[0].value(last))
	if len(curves) > 1 {
		c.Second = pathOfCurve(h, curves[1].value, top)
		c.Names = []string{curves[0].name, curves[1].name}
	}
	return c
}

// niceTop rounds n up to 1, 2 or 5 times a power of ten, so that the labels of the axis are short.
func niceTop(n int64) int64 {
	for unit := int64(1); ; unit *= 10 {
		for _, f := range []int64{1, 2, 5} {
			// Stop at the largest power of ten that fits into an int64.
			if unit*f >= n || unit > 1e17 {
				return unit * f
			}
		}
	}
}

// pathOfCurve returns the SVG path of a curve in a box of 1000 by 100. The value top lies near the
// upper edge.
func pathOfCurve(h *admin.UsageHistory, value func(*admin.UsagePoint) int64, top int64) string {
	var b strings.Builder
	command := byte('M') // in SVG, M moves to the first point and L draws a line to the next
	for i := range h.Points {
		x := float64(i) / float64(len(h.Points)-1) * 1000
		// A height of 96 instead of 100 leaves room for the width of the line.
		y := 100 - float64(value(&h.Points[i]))/float64(top)*96
		fmt.Fprintf(&b, "%c%.1f %.2f", command, x, y)
		command = 'L'
	}
	return b.String()
}

// timeRange is a period that a chart can cover.
type timeRange struct {
	Name, Text string
	lasts      time.Duration
}

const day = 24 * time.Hour

var (
	week  = timeRange{"week", "7 days", 7 * day}
	month = timeRange{"month", "30 days", 30 * day}
	// ranges are the periods that a user can choose for charts.
	ranges = []timeRange{week, month, {"year", "1 year", 365 * day}}
)
