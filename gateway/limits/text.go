package limits

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Set adds to the change a limit with the value that text says. kind and name are the two keys of
// Names. A bandwidth without a unit counts kilobytes.
func (c Change) Set(kind, name, text string) error {
	field := Names[kind][name]
	if field == "" {
		return fault.New(fault.Invalid, "there is no limit %q of %s: want default, get, put, list or delete of ops, "+
			"or out or in of bandwidth", name, kind)
	}
	return fault.Wrap(fault.Invalid, c.SetText(field, text, Kilobyte), "the limit %s", name)
}

// SetText adds the named limit to the change, with a value that somebody has typed, such as 10GB,
// 500 KiB/s or 0.5. A size without a unit is multiplied by the parameter "bare". Only a zero or a
// word such as "none" gives 0, which is no limit. The word "default" brings the default back.
func (c Change) SetText(name, text string, bare int64) error {
	switch {
	case IsNoLimit(text):
		c[name] = new(0.0)
		return nil
	case strings.EqualFold(parse.Trim(text), "default"):
		c[name] = nil
		return nil
	}
	var v float64
	var n int64
	var err error
	switch strings.ToLower(name) {
	case "quotabytes":
		n, err = parse.Size(text, parse.Unit(bare))
		v = float64(n)
	case "quotaobjects":
		// Accept a count such as "1,000 objects": drop the word and the commas.
		n, err = parse.Between(ungrouped(objects.ReplaceAllString(text, "")), 0, int64(math.MaxInt64))
		v = float64(n)
	case "bytesout", "bytesin":
		n, err = bandwidth(text, parse.Unit(bare))
		v = float64(n)
	default: // all other limits are requests a second
		// Accept a rate such as "1,000 ops/s": drop the unit and the commas.
		v, err = parse.Decimal(ungrouped(perSecond.ReplaceAllString(text, "")))
		if err == nil && (v < 0 || v > MaxRate) {
			err = fault.New(fault.Invalid, "%q is not allowed; write a number from 0 to %.0f", text, MaxRate)
		}
	}
	if err == nil {
		c[name] = &v
	}
	return err
}

// The first three patterns match a unit at the end of a value. grouped matches a number such as
// 1,000.
var (
	perSecond = regexp.MustCompile(`(ops)?/s\s*$`)
	bits      = regexp.MustCompile(`([KMGT]b|(?i:bits?|bps))\s*$`)
	objects   = regexp.MustCompile(`\s*objects?\s*$`)
	grouped   = regexp.MustCompile(`^\s*[1-9]\d{0,2}(,\d{3})+\s*$`)
)

// IsNoLimit reports whether a text is one of the words that ostor prints in place of a limit.
func IsNoLimit(text string) bool {
	return slices.Contains([]string{"none", "no limit", "no quota", "unlimited"}, strings.ToLower(parse.Trim(text)))
}

// ungrouped removes the commas from a count as the console prints it, such as 1,000. It leaves
// other commas, which may be decimal points.
func ungrouped(text string) string {
	if !grouped.MatchString(text) {
		return text
	}
	return strings.ReplaceAll(text, ",", "")
}

// bandwidth parses a bandwidth such as 10MB/s into bytes a second. bare is the unit of a plain
// number. It refuses units that may mean bits.
func bandwidth(text string, bare parse.Unit) (int64, error) {
	// Commands print kilobytes a second as "kbs/s", so accept that unit too.
	size := perSecond.ReplaceAllString(strings.Replace(text, "kbs/s", "kB", 1), "")
	if bits.MatchString(size) {
		return 0, fault.New(fault.Invalid, "%q may mean bits; write bytes a second, such as 12.5MB", text)
	}
	return parse.Size(size, bare)
}

// FormatRate returns operations a second with two decimals, or with as many as they need.
func FormatRate(rate float64) string {
	text := strconv.FormatFloat(rate, 'f', -1, 64)
	if _, decimals, _ := strings.Cut(text, "."); len(decimals) < 2 {
		return strconv.FormatFloat(rate, 'f', 2, 64)
	}
	return text
}

// FormatKilobytes returns a bandwidth in kilobytes, without rounding.
func FormatKilobytes(bytes int64) string {
	return strconv.FormatFloat(float64(bytes)/Kilobyte, 'f', -1, 64)
}
