package cli

import (
	"strconv"
	"time"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// ParseTime parses the value of a flag as a time. The text can say how long ago, such as 24h or 7d.
// It can also be a day in the time zone of now, or an exact time. An empty text is the zero time.
func ParseTime(flag, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if day, err := time.ParseInLocation(time.DateOnly, parse.Trim(text), now.Location()); err == nil {
		return day.UTC(), nil
	}
	if t, ok := printedLocally(parse.Trim(text), now.Local()); ok {
		return t.UTC(), nil
	}
	t, err := parse.Past(text, now)
	// Both Wrap and Usage return nil if err is nil.
	return t, Usage(fault.Wrap(fault.Invalid, err, "--%s", flag))
}

// printedLocally parses a time in the formats that ostor trace and ostor status print. Those times
// are in the time zone of now.
func printedLocally(text string, now time.Time) (time.Time, bool) {
	if t, err := time.ParseInLocation(time.DateTime, text, now.Location()); err == nil {
		return t, true
	}
	// Accept only the local zone's abbreviation. For any other, package time makes up a zone with
	// the offset 0.
	t, err := time.ParseInLocation(time.DateTime+" MST", text, now.Location())
	if err == nil && t.Location() == now.Location() {
		return t, true
	}
	// A time without a year is in this year, unless it would then be in the future.
	for _, year := range []int{now.Year(), now.Year() - 1} {
		t, err := time.ParseInLocation("2006 "+time.Stamp, strconv.Itoa(year)+" "+text, now.Location())
		// Allow a day into the future, because the clock of a gateway may be ahead.
		if err == nil && t.Before(now.Add(parse.Day)) {
			return t, true
		}
	}
	return time.Time{}, false
}
