package parse

import "fmt"

// Rounding is a style of showing rounded sizes to people. For an exact text that Size reads again,
// use FormatSize.
type Rounding struct {
	base   float64
	units  []string
	column bool // for tables: always show one decimal, and never the unit B
}

var binaryUnits = []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}

var (
	// DecimalSize has about three digits, as in "1.5 GB". Disks, bills and quotas count like this.
	DecimalSize = Rounding{base: 1000, units: []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}}
	// BinarySize has about three digits, as in "1.5 GiB".
	BinarySize = Rounding{base: 1024, units: binaryUnits}
	// ColumnSize is BinarySize for terminals, where decimal points line up: "0.5 KiB", "251.9 GiB".
	ColumnSize = Rounding{base: 1024, units: binaryUnits, column: true}
)

// Format returns a size as a rounded number with its unit, such as "1.5 GB".
func (r Rounding) Format(bytes int64) string {
	// r.column is the style for tables, which always has one decimal, and never the unit B.
	if float64(bytes) < r.base && !r.column {
		return fmt.Sprintf("%d B", bytes)
	}

	// Find the unit in which the number has at most three digits before the point.
	value := float64(bytes) / r.base
	unit := 1      // an index into r.units, whose first is B
	limit := 999.5 // a larger value would be rounded to four digits
	if r.column {
		limit = 1000
	}
	for ; value >= limit && unit < len(r.units)-1; unit++ {
		value /= r.base
	}

	// Outside of tables, a number with three digits needs no decimal. From 99.95 on, a value is
	// rounded to three digits.
	decimals := 0
	if value < 99.95 || r.column {
		decimals = 1
	}
	return fmt.Sprintf("%.*f %s", decimals, value, r.units[unit])
}

// Format returns a size in this unit, with one decimal.
func (u Unit) Format(bytes int64) string { return fmt.Sprintf("%.1f %s", float64(bytes)/float64(u), u) }

// FormatTotal formats the total size of many objects: in MiB, or from 10 GiB on in GiB.
func FormatTotal(bytes int64) string {
	if bytes >= 10<<30 {
		return GiB.Format(bytes)
	}
	return MiB.Format(bytes)
}
