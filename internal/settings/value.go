package settings

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"ostor/internal/base/invariant"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Value is the parsed value of a setting.
type Value struct {
	// Text is the value in its usual spelling. Parsing it gives the same Value.
	Text   string
	Number int64    // a number, a size or a duration, in the unit of its type; 1 for a switch that is on
	Items  []string // the items of a list
	Off    bool     // true if a text setting is switched off, as with "off"
}

// Parse reads a value as people type it. It does not check the range.
func (s *Setting) Parse(text string) (Value, error) {
	if s.Type.Form == FormText {
		return s.parseText(text)
	}
	if s.CanBeOff && parse.IsOff(text) {
		return s.Type.number(0), nil
	}
	return s.Type.parse(text)
}

// parseText is Parse for a setting whose value is a text.
func (s *Setting) parseText(text string) (Value, error) {
	line := parse.Line(text)
	switch {
	case line == "":
		return Value{}, nil
	// A setting without an example takes any text. The other cases are for settings that name
	// something, such as a file, where a word like "true" is probably a mistake.
	case s.Example == "":
		return s.Type.parse(line)
	case s.Type == Age && parse.Trim(line) == "0":
		return Value{}, fault.New(fault.Invalid, `"0" may mean that all backups stay, or none; write never, or 0s`)
	case s.CanBeOff && parse.IsOff(line):
		return Value{Text: "off", Off: true}, nil
	case s.CanBeOff && isOn(line), isBoolean(line):
		return Value{}, fault.New(fault.Invalid, "%q does not fit, because this is not a switch; write a value such "+
			"as %s", line, s.Example)
	}
	return s.Type.parse(text)
}

// isOn reports whether text is one of the words with which people switch something on.
func isOn(text string) bool {
	return slices.Contains([]string{"true", "yes", "on", "1"}, strings.ToLower(parse.Trim(text)))
}

func isBoolean(text string) bool {
	return strings.EqualFold(text, "true") || strings.EqualFold(text, "false")
}

// ParseItems is Parse for a list that is already split into items.
func (s *Setting) ParseItems(items []string) (Value, error) {
	if s.Type.Form != FormList {
		return Value{}, fault.New(fault.Invalid, "this is a list; write one value, without brackets or a dash")
	}
	return s.Type.list(items)
}

// DefaultValue returns Default as a parsed Value.
func (s *Setting) DefaultValue() Value {
	if s.Default == "" && s.Type.Form != FormText && s.Type.Form != FormList {
		return s.Type.number(0)
	}
	v, err := s.Parse(s.Default)
	invariant.Assert(err == nil, "the default of the setting %s: %v", s.Name, err)
	return v
}

// Range has the lowest and the highest allowed Value.Number of a setting. The zero Range allows all
// numbers.
type Range struct{ Min, Max int64 }

// noMax is the Max of a range that has only a lower end.
const noMax = math.MaxInt64

// Allows reports whether a value is within the range and the choices of the setting.
func (s *Setting) Allows(v Value) bool {
	switch {
	case s.Choices != nil:
		return slices.Contains(s.Choices, v.Text)
	case s.Range == Range{}, s.CanBeOff && v.Number == 0:
		return true
	}
	return s.Range.Min <= v.Number && v.Number <= s.Range.Max
}

// Allowed describes the values that Allows accepts, such as "1 to 1024 MiB". It returns "" if the
// type is the only limit.
func (s *Setting) Allowed() string {
	if last := len(s.Choices) - 1; last > 0 {
		return strings.Join(s.Choices[:last], ", ") + " or " + s.Choices[last]
	}
	if s.Range == (Range{}) {
		return ""
	}
	text := fmt.Sprintf("%s to %s%s", s.Type.digits(s.Range.Min), s.Type.digits(s.Range.Max), s.Type.Unit)
	if s.Range.Max == noMax {
		text = s.Type.digits(s.Range.Min) + s.Type.Unit + " or more"
	}
	if s.CanBeOff && s.Range.Min > 0 {
		text += ", or 0 for off"
	}
	return text
}

// CheckRange returns an error that names the setting's flag if the number in v is out of range.
func (s *Setting) CheckRange(v Value) error {
	if s.Range == (Range{}) || s.Allows(v) {
		return nil
	}
	return fault.New(fault.Invalid, "--%s is %s%s: want %s", s.Name, s.Type.digits(v.Number), s.Type.Unit, s.Allowed())
}
