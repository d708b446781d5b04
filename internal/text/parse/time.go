package parse

import (
	"regexp"
	"strings"
	"time"
)

const timeExamples = "a day such as 2026-12-31, or a time such as 2026-12-31T08:00:00Z"

// moment matches a date, optionally followed by a time of day and its zone. It expects capital
// letters.
var moment = regexp.MustCompile(
	`^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$`)

// Time reads a day such as 2026-12-31, which begins at midnight UTC, or a time with its zone such
// as 2026-12-31T08:00:00Z or "2026-12-31 09:00 +01:00". The result is in UTC. It also
// reads what the console prints, such as "31 Dec 2026, 08:00 UTC".
func Time(text string) (time.Time, error) {
	m := moment.FindStringSubmatch(inDigits(text))
	if m == nil {
		return time.Time{}, refuse(text, "is not a time; write "+timeExamples)
	}
	day := m[1]
	clock := m[2]
	seconds := m[3]
	zone := m[4]

	// Bring the parts into the one layout that time.Parse gets below.
	switch {
	case clock == "":
		clock = "00:00"
		zone = "Z"
	case zone == "":
		return time.Time{}, refuse(text,
			"has no time zone; add Z for UTC or an offset, as in 2026-12-31T08:00:00+01:00")
	case zone == "UTC":
		zone = "Z"
	case zone != "Z":
		// Write an offset such as +01 or +01:00 as +0100.
		zone = (strings.ReplaceAll(zone, ":", "") + "00")[:len("+0100")]
	}
	if seconds == "" {
		seconds = ":00"
	}
	t, err := time.Parse("2006-01-02T15:04:05Z0700", day+"T"+clock+seconds+zone)
	if err != nil {
		return time.Time{}, refuse(text, "is not in the calendar; write year, month and day: "+timeExamples)
	}
	return t.UTC(), nil
}

// namedMonth matches a date with the name of its month, such as 31 DEC 2026, at the start of a
// text.
var namedMonth = regexp.MustCompile(`^(\d\d? [A-Z]{3,9} \d{4}),?`)

// inDigits prepares a text for the regular expression in the variable "moment". It converts the
// text to capitals, and rewrites a date such as 31 Dec 2026 as 2026-12-31.
func inDigits(text string) string {
	text = strings.ToUpper(Trim(text))
	m := namedMonth.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	for _, layout := range []string{"2 Jan 2006", "2 January 2006"} {
		if day, err := time.Parse(layout, m[1]); err == nil {
			return day.Format(time.DateOnly) + text[len(m[0]):]
		}
	}
	return text
}

// Past reads a time as [Time] does, or a duration before now, such as 24h, 7d or "3 hours ago".
func Past(text string, now time.Time) (time.Time, error) {
	if word := strings.ToLower(Trim(text)); word == "now" || word == "just now" {
		return now.UTC(), nil
	}
	const backwards = -1
	return relative(strings.TrimSuffix(text, " ago"), now, backwards)
}

// Future reads a time as [Time] does, or a duration after now, such as 24h or 30d.
func Future(text string, now time.Time) (time.Time, error) {
	const forwards = 1
	return relative(text, now, forwards)
}

// likeDuration matches a text that seems to be meant as a duration, even a malformed one, and not
// as a date.
var likeDuration = regexp.MustCompile(`^[+-]?` + fraction + `[\s\p{Zs}]*(\pL|$)`)

// relative reads a time, or a duration from now. direction is 1 for the future and -1 for the past.
func relative(text string, now time.Time, direction time.Duration) (time.Time, error) {
	if moment.MatchString(inDigits(text)) {
		return Time(text)
	}

	// A bare number such as 20261201 may be meant as a date, so its error names both forms.
	n, isBare := number(text)
	lacksUnit := isBare && n.Sign() != 0
	if !likeDuration.MatchString(Trim(text)) || lacksUnit {
		return time.Time{}, refuse(text,
			"is not a time; write a duration with its unit such as 24h or 7d, "+timeExamples)
	}
	d, err := Duration(text)
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(direction * d).UTC(), nil
}
