package parse

import (
	"math"
	"math/big"
	"regexp"
	"strings"
)

// Integer is a type that Whole can fill.
type Integer interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Whole reads a whole number that fits into T. Leading zeros do not mean octal: 0512 is 512. It
// also takes 1_000, 1e6, 2.0 and 0x10.
func Whole[T Integer](text string) (T, error) {
	n, ok := number(text)
	switch {
	case !ok:
		return 0, refuse(text, "is not a whole number; write only digits, such as 1000")
		// A text such as 1.000 is refused too, because it may mean one or a thousand.
	case !n.IsInt() || thousands.MatchString(Trim(text)):
		return 0, refuse(text, "is not a whole number; write one without a point, such as 2 or 1000")
	}

	// A number fits into T if the conversion to T and back does not change it.
	i := n.Num()
	// With all bits set, only an unsigned number is positive.
	isUnsigned := ^T(0) > 0
	switch {
	case i.Sign() < 0 && isUnsigned:
		return 0, refuse(text, "is negative; write 0 or more")
	case i.Sign() < 0 && i.IsInt64() && int64(T(i.Int64())) == i.Int64():
		return T(i.Int64()), nil
	case i.IsUint64() && T(i.Uint64()) >= 0 && uint64(T(i.Uint64())) == i.Uint64():
		return T(i.Uint64()), nil
	}
	return 0, refuse(text, "is out of range; write a number with fewer digits, such as 100")
}

// Between reads a whole number from low to high.
func Between[T Integer](text string, low, high T) (T, error) {
	n, err := Whole[T](text)
	_, isNumber := number(text)

	// Any number that is not allowed gets an error that names the bounds.
	isAllowed := err == nil && low <= n && n <= high
	if isNumber && !isAllowed {
		return 0, refuse(text, "is not allowed; write a whole number from %d to %d", low, high)
	}
	return n, err
}

// Decimal reads a finite number that may have a fraction, such as 0.5.
func Decimal(text string) (float64, error) {
	n, ok := number(text)
	if !ok {
		return 0, refuse(text, "is not a number; write digits with at most one point, such as 1000 or 0.5")
	}
	f, _ := n.Float64()
	underflows := f == 0 && n.Sign() != 0
	if math.IsInf(f, 0) || underflows {
		return 0, refuse(text, "is out of range; write a number with fewer digits, such as 1000 or 0.5")
	}
	return f, nil
}

// Bool reads true or false, yes or no, on or off, enabled or disabled, 1 or 0, in capitals or not.
func Bool(text string) (bool, error) {
	switch strings.ToLower(Trim(text)) {
	case "true", "t", "yes", "y", "on", "enabled", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "disabled", "0":
		return false, nil
	}
	return false, refuse(text, "is neither true nor false; write true or false, yes or no, on or off")
}

// maxNumberBytes is the longest text of a number. Together with the limit of three digits in an
// exponent, it bounds the work of exact arithmetic.
const maxNumberBytes = 100

const (
	digits   = `[0-9]+(?:_[0-9]+)*`
	fraction = `(?:` + digits + `(?:\.[0-9]*)?|\.[0-9]+)`
)

var (
	decimalNumber = regexp.MustCompile(`^[+-]?` + fraction + `(?:[eE][+-]?[0-9]{1,3})?$`)
	otherBase     = regexp.MustCompile(`^[+-]?0[xXoObB][0-9a-fA-F_]+$`)
	// thousands matches an ambiguous number such as 1.000, which means one to some people and a
	// thousand to others.
	thousands = regexp.MustCompile(`^[+-]?[1-9][0-9]{0,2}\.000$`)
)

// number parses a number without rounding, and reports whether the text is one.
func number(text string) (*big.Rat, bool) {
	text = Trim(text)
	switch {
	case len(text) > maxNumberBytes: // too long to be parsed
	case decimalNumber.MatchString(text):
		return new(big.Rat).SetString(strings.ReplaceAll(text, "_", ""))
	case otherBase.MatchString(text):
		if i, ok := new(big.Int).SetString(text, 0); ok {
			return new(big.Rat).SetInt(i), true
		}
	}
	return nil, false
}

// nearest rounds a number that is not negative to the nearest integer. It reports whether the
// result fits into an int64.
func nearest(n *big.Rat) (int64, bool) {
	up := new(big.Rat).Add(n, big.NewRat(1, 2))
	i := new(big.Int).Quo(up.Num(), up.Denom())
	return i.Int64(), i.IsInt64()
}
