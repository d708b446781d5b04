package console

import (
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/gateway/s3"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// ago returns how long ago something was, in the largest fitting unit.
func ago(t, now time.Time) string {
	d := now.Sub(t)
	switch {
	case d < time.Minute:
		return "just now"
	case d < time.Hour:
		return plural(int64(d/time.Minute), "minute") + " ago"
	case d < 24*time.Hour:
		return plural(int64(d/time.Hour), "hour") + " ago"
	case d < 30*24*time.Hour:
		return plural(int64(d/(24*time.Hour)), "day") + " ago"
	}
	return t.UTC().Format("2 Jan 2006")
}

// lasts formats a number of seconds in the largest unit that fits.
func lasts(seconds int64) string {
	switch {
	case seconds < 60:
		return plural(seconds, "second")
	case seconds < 3600:
		return plural(seconds/60, "minute")
	case seconds < 86400:
		return plural(seconds/3600, "hour")
	}
	return plural(seconds/86400, "day")
}

// sentence returns a text with a capital first letter.
func sentence(s string) string {
	_, n := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:n]) + s[n:]
}

// plural returns a number with a noun, such as "1,234 objects".
func plural(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return grouped(n) + " " + what + "s"
}

// grouped formats a number with commas between its thousands.
func grouped(n int64) string {
	s := strconv.FormatInt(n, 10)
	// Insert the commas from the right, but none behind a minus sign.
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// perSecond formats a rate of events for people. A rate below 10 gets one decimal, and shows as 0
// only if it is 0.
func perSecond(r float64) string {
	if r < 10 && r > 0 {
		return strconv.FormatFloat(max(r, 0.1), 'f', 1, 64)
	}
	return grouped(int64(r))
}

// speed formats a rate of bytes per second for people.
func speed(bytes float64) string { return parse.DecimalSize.Format(int64(bytes)) + "/s" }

// busy formats a number of busy processors as top does: in percent of one processor.
func busy(processors float64) string { return grouped(int64(math.Round(processors*100))) + " %" }

func milliseconds(ms float64) string {
	return requests.FormatTime(time.Duration(ms * float64(time.Millisecond)))
}

// label returns a name that people can see and click, also when it has nothing but spaces.
func label(name string) string {
	switch {
	case name == "":
		return "/" // a folder without a name
	case strings.TrimSpace(name) == "":
		return "“" + name + "”"
	}
	return s3.Shown(name)
}
