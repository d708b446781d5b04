package parse

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// Flags makes the flags of a set read numbers, booleans, durations and lists as this package does.
// The flags keep their variables, types and defaults. Calling it again changes nothing. Package cli
// calls it for all flags of each program.
func Flags(set *pflag.FlagSet) {
	set.VisitAll(func(f *pflag.Flag) {
		// A list of strings only gets a check for line breaks. IsFlag is true for a flag that an
		// earlier call has wrapped already.
		if list, ok := f.Value.(listValue); ok && f.Value.Type() == "stringSlice" && !IsFlag(f) {
			f.Value = oneLine{list}
			if f.DefValue == "[]" {
				f.DefValue = "" // so that the help shows no default
			}
		}

		// Numbers, booleans and durations are parsed by this package, and then handed to pflag.
		respell, known := spellings[f.Value.Type()]
		if !known || IsFlag(f) {
			return
		}
		if d, err := time.ParseDuration(f.DefValue); err == nil && f.Value.Type() == "duration" {
			f.DefValue = FormatDuration(d)
			if d == 0 {
				f.DefValue = "0" // so that the help shows no default
			}
		}
		f.Value = respelled{f.Value, respell}
	})
}

// IsFlag reports whether this package reads the values of a flag.
func IsFlag(f *pflag.Flag) bool {
	switch f.Value.(type) {
	case respelled, oneLine:
		return true
	}
	return false
}

// spellings has a function for each type of flag. It parses a text as this package does, and
// returns the same value in a spelling that pflag reads.
var spellings = map[string]func(string) (string, error){
	"bool": via(Bool), "duration": via(Duration), "float64": via(Decimal), "float32": via(Decimal),
	"int": via(Whole[int]), "int8": via(Whole[int8]), "int16": via(Whole[int16]), "int32": via(Whole[int32]),
	"int64": via(Whole[int64]), "uint": via(Whole[uint]), "uint8": via(Whole[uint8]), "uint16": via(Whole[uint16]),
	"uint32": via(Whole[uint32]), "uint64": via(Whole[uint64]),
}

// via adapts a parser, so that it can be an entry of the map "spellings".
func via[T any](read func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		v, err := read(text)
		return fmt.Sprint(v), err
	}
}

// respelled wraps the value of a flag, and passes each text through respell before pflag parses it.
type respelled struct {
	pflag.Value
	respell func(string) (string, error)
}

// Set implements pflag.Value.
func (v respelled) Set(text string) error {
	text, err := v.respell(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// listValue is the value of a flag that takes a list.
type listValue interface {
	pflag.Value
	pflag.SliceValue
}

// oneLine wraps the value of a list flag, and refuses a text with several lines. pflag would
// silently drop all lines but the first.
type oneLine struct{ listValue }

// Set implements pflag.Value. It ignores line ends at the end of the text.
func (v oneLine) Set(text string) error {
	text = Line(text)
	if strings.ContainsAny(text, "\r\n") {
		return refuse(text, "has several lines; write commas between the values, or repeat the flag")
	}
	return v.listValue.Set(text)
}
