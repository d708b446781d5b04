package parse

import (
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Day is 24 hours, whatever the clocks of a time zone do.
const Day = 24 * time.Hour

var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond,
	"s":  time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": Day, "day": Day, "days": Day,
	"w": 7 * Day, "week": 7 * Day, "weeks": 7 * Day,
}

// durationPart matches a number and its unit at the start of a text.
var durationPart = regexp.MustCompile(`^(` + fraction + `)[\s\p{Zs}]*(\pL*)[\s\p{Zs}]*`)

// Duration reads a length of time such as 90s, 1h30m, 7d or "2 weeks". Only 0 needs no unit. A
// duration is not negative.
func Duration(text string) (time.Duration, error) {
	if n, ok := number(text); ok && n.Sign() > 0 {
		return 0, refuse(text, "has no unit; write %ss, 1h or 2d", Trim(text))
	}
	return DurationIn(text, time.Second)
}

// DurationIn is like Duration, but accepts a number without a unit. Such a number counts in the
// unit that the argument bare gives. It is for values whose name states a unit.
func DurationIn(text string, bare time.Duration) (time.Duration, error) {
	// Compute the exact number of nanoseconds.
	total, isBare := number(text)
	if isBare {
		total.Mul(total, big.NewRat(int64(bare), 1))
	} else {
		var err error
		total, err = sumOfParts(text)
		if err != nil {
			return 0, err
		}
	}
	if total.Sign() < 0 {
		return 0, refuse(text, "is negative; write a duration such as 90s, 1h30m or 7d")
	}
	d, fits := nearest(total)
	switch {
	case !fits:
		return 0, refuse(text, "is too long; write less than 292 years, such as 36500d")
	case d == 0 && total.Sign() > 0:
		return 0, refuse(text, "is too short; write 0, or a duration such as 90s")
	}
	return time.Duration(d), nil
}

// sumOfParts returns the nanoseconds of a text such as 1h30m.
func sumOfParts(text string) (*big.Rat, error) {
	rest, negative := strings.CutPrefix(Trim(text), "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	total := new(big.Rat)
	for {
		// The match has three elements: the whole part, its number and its unit.
		part := durationPart.FindStringSubmatch(rest)
		missesUnitInside := part != nil && part[2] == "" && len(part[0]) < len(rest)
		if part == nil || missesUnitInside || len(rest) > maxNumberBytes {
			return nil, refuse(text, "is not a duration; write one such as 90s, 1h30m or 7d")
		}

		symbol := part[2]
		unit, known := timeUnits[strings.ToLower(symbol)]
		switch {
		case symbol == "":
			return nil, refuse(text, "ends without a unit; write a duration such as 90s, 1h30m or 7d")
		case symbol == "M":
			return nil, refuse(text, "may mean minutes or months; write minutes as in 30m, and months as in 30d")
		case !known:
			return nil, refuse(text, "has the unknown unit %.20q; write ms, s, m, h, d or w, as in 1h30m or 365d",
				symbol)
		}

		n, _ := number(part[1])
		total.Add(total, n.Mul(n, big.NewRat(int64(unit), 1)))
		rest = rest[len(part[0]):]
		if rest == "" {
			break
		}
	}
	if negative {
		total.Neg(total)
	}
	return total, nil
}

// FormatDuration returns a short text that Duration reads, such as 7d or 1h30m.
func FormatDuration(d time.Duration) string {
	if d > 0 && d%Day == 0 {
		return strconv.FormatInt(int64(d/Day), 10) + "d"
	}

	// Drop the zeros at the end of a text such as 1h0m0s.
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
