package s3

import (
	"net/http"
	"regexp"
	"strings"
	"time"
)

// isoTime matches a time of ISO 8601 in upper case: a day, an optional time of day, and an optional
// zone. Groups 1 to 3 are the day, hours with minutes, and seconds of the extended format, as in
// 2030-01-31T08:00:00. Groups 4 to 6 are the same for the basic format, as in 20300131T080000.
// Group 7 is the zone.
var isoTime = regexp.MustCompile(`^(?:(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d)(:\d\d(?:[.,]\d+)?)?)?|` +
	`(\d{8})T(\d{4})(\d\d(?:[.,]\d+)?))(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$`)

// ParseISOTime reads a time of ISO 8601, as in XML documents, POST policies and the headers of
// object lock. As at Amazon, a time without a zone is in UTC. A day without a time means midnight.
// An offset needs no colon.
func ParseISOTime(text string) (time.Time, bool) {
	if t, err := time.Parse(time.RFC3339, text); err == nil { // this also accepts an hour with one digit
		return t.UTC(), true
	}
	m := isoTime.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if m == nil {
		return time.Time{}, false
	}
	// Groups 1 to 3 belong to the extended format, and groups 4 to 6 to the basic format. Only one
	// format has matched, so the groups of the other one are empty.
	day := strings.ReplaceAll(m[1]+m[4], "-", "")
	clock := strings.ReplaceAll(m[2]+m[3]+m[5]+m[6], ":", "")
	clock += "000000"[min(len(clock), 6):] // pad to hhmmss
	zone := m[7]
	return parseInZone("20060102150405", day+clock, zone)
}

// mailTime matches a date of RFC 822 in upper case. The weekday and the zone are optional, because
// clients leave them out. The groups are the day, month, year, time of day and zone.
var mailTime = regexp.MustCompile(
	`^(?:[A-Z]{3,9},? *)?(\d\d?)[ -]([A-Z]{3})[ -](\d{4}) (\d\d?:\d\d:\d\d(?:\.\d+)?) ?(\S*)(?: \(.*\))?$`)

// ParseConditionTime reads the time of a condition such as If-Modified-Since: the formats of HTTP,
// RFC 822 with any of its zones or none, and what [ParseISOTime] reads.
func ParseConditionTime(text string) (time.Time, bool) {
	if t, err := time.Parse(http.TimeFormat, text); err == nil { // fast path for the format that caches send
		return t, true
	}
	if m := mailTime.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text))); m != nil {
		// Groups 1 to 4 are the day, the month, the year and the time of day.
		dateAndTime := strings.Join(m[1:5], " ")
		zone := m[5]
		return parseInZone("2 Jan 2006 15:04:05", dateAndTime, zone)
	}
	for _, obsolete := range [...]string{"Monday, 02-Jan-06 15:04:05 GMT", time.ANSIC} {
		if t, err := time.Parse(obsolete, text); err == nil {
			return t, true
		}
	}
	return ParseISOTime(text)
}

// zoneOffsets maps the zone names of RFC 822 to their offsets. Other names are refused: they are
// ambiguous, and package time would take them for UTC.
var zoneOffsets = map[string]string{
	"": "+00", "Z": "+00", "UT": "+00", "UTC": "+00", "GMT": "+00",
	"EDT": "-04", "EST": "-05", "CDT": "-05", "CST": "-06", "MDT": "-06", "MST": "-07", "PDT": "-07", "PST": "-08",
}

// parseInZone reads a time whose zone is a name, or an offset such as +01, +01:00 or GMT+0100. The
// result is in UTC.
func parseInZone(layout, text, zone string) (time.Time, bool) {
	// Bring the zone into the form +hhmm.
	offset, named := zoneOffsets[zone]
	if !named {
		offset = strings.Replace(strings.TrimPrefix(zone, "GMT"), ":", "", 1)
	}
	if len(offset) == len("+01") {
		offset += "00"
	}
	t, err := time.Parse(layout+" -0700", text+" "+offset)
	return t.UTC(), err == nil
}
