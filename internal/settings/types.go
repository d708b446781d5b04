package settings

import (
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Type says how the values of a setting are written.
type Type struct {
	Name string // the name that people and the management API see
	Form Form
	Unit string // the unit of Value.Number, with a leading space; "" if it needs none

	parse  func(text string) (Value, error)
	suffix string                  // is appended to the number in Value.Text, unless the number is 0
	check  func(item string) error // checks one item of a list; nil if any item is allowed
}

// Form says which kind of flag and which Go type of field the values of a Type need.
type Form int

// The forms.
const (
	FormText Form = iota
	FormList
	FormSwitch
	FormNumber
	FormDuration
)

// The types of settings whose values are texts.
var (
	Text = textType("text", func(text string) (string, error) { return parse.Trim(text), nil })
	// Password is a text whose leading and trailing white space is kept.
	Password = textType("text", func(text string) (string, error) { return text, nil })
	Path     = textType("path", parse.Path)
	// SidePath is the path of a file that a server can run without, so a start goes on if its file
	// system hangs. The value can also be a URL.
	SidePath = textType("path", sidePath)
	// Address is where a server listens. A port alone means that port at the host's address.
	Address = textType("address", address)
	Webhook = textType("url", webhook)
	// Age is how long something is kept, such as 30d.
	Age  = textType("duration", age)
	Rate = textType("rate", rate)
)

// The types of settings whose values are lists. In a single text, commas separate the items.
var (
	List    = listType(nil)
	Domains = listType(checkDomain)
)

// The types of settings whose values are numbers. A number that is written without a unit counts in
// the unit of its type. Only a Duration must be written with a unit.
var (
	Switch             = numberType(Type{Name: "switch", Form: FormSwitch}, onOrOff)
	Number             = numberType(Type{Name: "number", Form: FormNumber}, parse.Whole[int64])
	Count              = numberType(Type{Name: "number", Form: FormNumber}, notNegative)
	PerSecond          = numberType(Type{Name: "number", Form: FormNumber}, perSecond(parse.Whole[int64]))
	Mebibytes          = numberType(inMiB, sizeIn(parse.MiB))
	MebibytesPerSecond = numberType(inMiB, perSecond(sizeIn(parse.MiB)))
	Gigabytes          = numberType(Type{Name: "size", Form: FormNumber, Unit: " GB"}, sizeIn(parse.GB))
	Duration           = numberType(Type{Name: "duration", Form: FormDuration}, nanoseconds)
	Seconds            = numberType(Type{Name: "duration", Form: FormNumber, Unit: " seconds"}, timeIn(time.Second))
	Days               = numberType(Type{Name: "duration", Form: FormNumber, Unit: " days"}, timeIn(parse.Day))
)

var inMiB = Type{Name: "size", Form: FormNumber, Unit: " MiB", suffix: "MiB"}

// textType returns a type whose values are texts. read checks a text, and returns its usual
// spelling.
func textType(name string, read func(string) (string, error)) *Type {
	return &Type{Name: name, Form: FormText, parse: func(text string) (Value, error) {
		text, err := read(text)
		return Value{Text: text}, err
	}}
}

// listType returns a type whose values are lists. check checks one item, and may be nil.
func listType(check func(item string) error) *Type {
	t := &Type{Name: "list", Form: FormList, check: check}
	t.parse = func(text string) (Value, error) { return t.list(strings.Split(text, ",")) }
	return t
}

// list returns the Value of a list with these items. If an item is invalid, it returns the complete
// Value together with the error.
func (t *Type) list(items []string) (v Value, err error) {
	for _, item := range items {
		item = parse.Trim(item)
		if item == "" { // An item is empty after a trailing comma, for example.
			continue
		}
		if t.check != nil && err == nil {
			err = t.check(item)
		}
		v.Items = append(v.Items, item)
	}
	v.Text = strings.Join(v.Items, ",")
	return v, err
}

// numberType completes t with a parser. read converts a text to a number in the unit of t.
func numberType(t Type, read func(string) (int64, error)) *Type {
	t.parse = func(text string) (Value, error) {
		n, err := read(text)
		return t.number(n), err
	}
	return &t
}

// number returns the Value for the number n, which counts in the unit of the type.
func (t *Type) number(n int64) Value {
	switch {
	case t.Form == FormSwitch:
		return Value{Text: strconv.FormatBool(n != 0), Number: n}
	case t.Form == FormDuration:
		return Value{Text: parse.FormatDuration(time.Duration(n)), Number: n}
	case n == 0:
		return Value{Text: "0"}
	}
	return Value{Text: t.digits(n) + t.suffix, Number: n}
}

// digits formats a number without the type's Unit, for a message that adds the Unit itself.
func (t *Type) digits(n int64) string {
	if t.Form == FormDuration && n != 0 {
		return parse.FormatDuration(time.Duration(n))
	}
	return strconv.FormatInt(n, 10)
}

// onOrOff parses a switch, and returns 1 for on and 0 for off.
func onOrOff(text string) (int64, error) {
	on, err := parse.Bool(text)
	if on {
		return 1, err
	}
	return 0, err
}

// notNegative parses a whole number that is not negative and fits into an int64.
func notNegative(text string) (int64, error) {
	// Parse the text as unsigned first, only to get the error for a negative number.
	if _, err := parse.Whole[uint64](text); err != nil {
		return 0, err
	}
	return parse.Whole[int64](text)
}

// sizeIn returns a parser that reads a size as a number of the given unit.
func sizeIn(unit parse.Unit) func(string) (int64, error) {
	return func(text string) (int64, error) { return parse.SizeIn(text, unit) }
}

// perSecond wraps a parser of numbers, so that it also accepts the suffix "/s".
func perSecond(read func(string) (int64, error)) func(string) (int64, error) {
	return func(text string) (int64, error) { return read(strings.TrimSuffix(strings.TrimSpace(text), "/s")) }
}

func nanoseconds(text string) (int64, error) {
	d, err := parse.Duration(text)
	return int64(d), err
}

// timeIn returns a parser that reads a duration as a whole number of a unit. For a duration that is
// not a multiple of the unit, the parser returns -1, which no range allows.
func timeIn(unit time.Duration) func(string) (int64, error) {
	return func(text string) (int64, error) {
		d, err := parse.DurationIn(text, unit)
		if d%unit != 0 {
			return -1, err
		}
		return int64(d / unit), err
	}
}

// sidePath parses a path. If its file system hangs, it only cleans the path.
func sidePath(text string) (string, error) {
	path, err := stall.Call(text, func() (string, error) { return parse.Path(text) })
	if errors.Is(err, stall.ErrNoAnswer) {
		return parse.CleanPath(text)
	}
	return path, err
}

// address parses the address on which a server listens. It refuses only a URL. Other mistakes show
// when the server tries to listen.
func address(text string) (string, error) {
	text = parse.Trim(text)
	// A port alone gets its usual spelling, without leading zeros.
	if port, err := parse.Whole[uint16](text); err == nil {
		return strconv.Itoa(int(port)), nil
	}
	if strings.Contains(text, "://") && !strings.HasPrefix(text, "unix:") {
		return "", fault.New(fault.Invalid, "%q is a URL; write only host and port, such as 127.0.0.1:9000", text)
	}
	return text, nil
}

// IsPort reports whether the text of an [Address] is a port alone.
func IsPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}

// webhook parses an HTTP URL. The URL may contain a secret, so the error does not repeat it.
func webhook(text string) (string, error) {
	text = parse.Trim(text)
	if !isHTTPURL(text) {
		return "", fault.New(fault.Invalid, "this is not a URL; write one such as https://logs.example.com/ostor")
	}
	return text, nil
}

func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}

// age checks the text of an age such as 30d, and returns it without surrounding space.
func age(text string) (string, error) {
	text = parse.Trim(text)
	_, err := parse.Past(text, time.Now())
	return text, err
}

// rate checks the text of a transfer rate such as 50MiB, and returns it without surrounding space.
func rate(text string) (string, error) {
	_, err := parse.Rate(text)
	return parse.Trim(text), err
}

var hostName = regexp.MustCompile(`^\.*[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*\.*$`)

// checkDomain refuses a domain that can never match the Host header of a request.
func checkDomain(domain string) error {
	switch base, wildcard := strings.CutPrefix(domain, "*."); {
	case wildcard:
		return fault.New(fault.Invalid, "%q has a wildcard; write only the part after the bucket, %q", domain, base)
	// The words true and false are valid host names, but here they are probably a mistake.
	case !hostName.MatchString(domain) || isBoolean(domain):
		return fault.New(fault.Invalid, "%q is not a domain; write one such as s3.example.com, without a scheme or a "+
			"port, and an international one in its form xn--", domain)
	}
	return nil
}
