package parse

import (
	"errors"
	"math/big"
	"strconv"
	"strings"
	"unicode"

	"ostor/internal/fault"
)

// Unit is a unit of size, in bytes.
type Unit int64

// The units. Those with an i count in powers of 1024, the others in powers of 1000.
const (
	Byte Unit = 1

	KB = 1000 * Byte
	MB = 1000 * KB
	GB = 1000 * MB
	TB = 1000 * GB
	PB = 1000 * TB

	KiB = 1024 * Byte
	MiB = 1024 * KiB
	GiB = 1024 * MiB
	TiB = 1024 * GiB
	PiB = 1024 * TiB
)

var prefixes = []struct {
	letter          string
	decimal, binary Unit
}{{"k", KB, KiB}, {"m", MB, MiB}, {"g", GB, GiB}, {"t", TB, TiB}, {"p", PB, PiB}}

// String returns the symbol of the unit, such as MiB.
func (u Unit) String() string {
	for _, p := range prefixes {
		switch u {
		case p.decimal:
			return strings.ToUpper(p.letter) + "B"
		case p.binary:
			return strings.ToUpper(p.letter) + "iB"
		}
	}
	return "bytes"
}

// ErrNoSize is wrapped in the error for a text that does not begin with a number.
var ErrNoSize = errors.New("not a size")

// Size reads a size such as 10GB, 10 GiB or 1.5T, and returns it in bytes. The argument bare is the
// unit of a number that is written without one. A unit of a single letter is binary if bare is
// binary: 1G is 1 GiB if bare is MiB, and 1 GB if bare is GB or Byte. A size cannot be negative. A
// tiny size is refused and not rounded to 0, because 0 often means no limit.
func Size(text string, bare Unit) (int64, error) {
	bytes, _, err := size(text, bare)
	if err != nil {
		return 0, err
	}
	return inUnits(text, bytes, Byte)
}

// SizeIn is like Size for a value that is kept as a whole number of a unit, and returns that
// number. It rounds a size with a unit: 1GB is 954 MiB. It refuses a bare number with a fraction,
// whose author probably thought of a larger unit.
func SizeIn(text string, unit Unit) (int64, error) {
	bytes, isBare, err := size(text, unit)
	if err != nil {
		return 0, err
	}
	if isBare {
		_, err := Whole[int64](text)

		// A huge number is left to inUnits, whose error says that the size is too large.
		isHuge := bytes.Cmp(big.NewRat(1<<62, 1)) >= 0
		if err != nil && !isHuge {
			return 0, refuse(text, "is not a whole number of %s; write one such as 512, or a size such as 1.5GiB", unit)
		}
	}
	return inUnits(text, bytes, unit)
}

// size parses a text as an exact number of bytes. bare is the unit of a number that is written
// without one, and isBare reports that case.
func size(text string, bare Unit) (bytes *big.Rat, isBare bool, err error) {
	unit := bare
	n, isBare := number(text)
	if !isBare {
		// The letters at the end are the unit.
		amount := strings.TrimRightFunc(Trim(text), unicode.IsLetter)
		var ok bool
		n, ok = number(amount)
		if !ok {
			err := refuse(text, "is not a size; write a number of %s, or a size such as 500MB or 1.5GiB", bare)
			return nil, false, fault.Tag(err, ErrNoSize)
		}
		symbol := Trim(text)[len(amount):]
		unit, ok = unitOf(symbol, bare)
		if !ok {
			return nil, false, refuse(text, "has the unknown unit %.20q; write B, KB, MB, GB, TB, PB or KiB, MiB, "+
				"GiB, TiB, PiB, as in 10GB", symbol)
		}
	}
	if n.Sign() < 0 {
		return nil, false, refuse(text, "is negative; write a size such as 500MB or 1.5GiB")
	}
	return n.Mul(n, big.NewRat(int64(unit), 1)), isBare, nil
}

// unitOf returns the unit for a symbol such as MB or GiB, in any letter case. The parameter "bare"
// is the default unit. A single letter such as G is binary if that unit is binary, and otherwise
// decimal.
func unitOf(symbol string, bare Unit) (Unit, bool) {
	symbol = strings.ToLower(symbol)
	if symbol == "b" || symbol == "byte" || symbol == "bytes" {
		return Byte, true
	}
	for _, p := range prefixes {
		switch symbol {
		case p.letter + "ib", p.letter + "i":
			return p.binary, true
		case p.letter + "b":
			return p.decimal, true
		case p.letter:
			if strings.HasSuffix(bare.String(), "iB") {
				return p.binary, true
			}
			return p.decimal, true
		}
	}
	return 0, false
}

// inUnits rounds bytes to a whole number of units. It refuses a size that is too large, or above 0
// but below one unit. text is the input, for the error.
func inUnits(text string, bytes *big.Rat, unit Unit) (int64, error) {
	one := big.NewRat(int64(unit), 1)
	if _, fits := nearest(bytes); !fits {
		return 0, refuse(text, "is too large; write a size below 8000PiB, such as 10GB")
	}
	if bytes.Sign() > 0 && bytes.Cmp(one) < 0 {
		return 0, refuse(text, "is too small; write 0, or at least %s", FormatSize(int64(unit)))
	}
	n, _ := nearest(new(big.Rat).Quo(bytes, one))
	return n, nil
}

// FormatSize returns the exact text of a size in the largest unit that divides it, such as 10GB.
func FormatSize(bytes int64) string {
	best := Byte
	for _, p := range prefixes {
		for _, u := range []Unit{p.decimal, p.binary} {
			if bytes != 0 && bytes%int64(u) == 0 {
				best = u
			}
		}
	}
	if best == Byte {
		return strconv.FormatInt(bytes, 10) + "B"
	}
	return strconv.FormatInt(bytes/int64(best), 10) + best.String()
}

// FormatCount returns a number with its noun: "1 host", "2 hosts".
func FormatCount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}
