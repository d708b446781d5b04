// Package table encodes the keys and values in the store of a name server. nameserver/FORMAT.md
// describes the bytes, and nameserver/testdata/golden has an example of each value.
//
// The first byte of a key names its table (key.go). Keys sort as their object keys do, and the
// versions of a key newest first. The values here hold names: entries and heads, parts, uploads,
// buckets, seals, guards, garbage entries and records. Values that hold the state of one feature,
// such as slots or usage, are encoded beside that feature with a [Decoder].
//
// The first byte of a value is its format version. A decoder never panics. It returns fault.Corrupt
// for malformed bytes, and fault.ErrNewer for a version that it does not know.
//
// The package reads no store, and has no state, goroutines or locks.
package table

import (
	"time"

	"ostor/internal/fault"
)

// Format versions: the first byte of every value (FORMAT.md, "History").
const (
	formatEntry  = 1
	FormatHead   = 1
	formatPart   = 1
	formatChunk  = 1
	formatUpload = 1
	formatBucket = 1
	FormatOwned  = 2 // an entry of TagOwner; in format 1 it had no fields
	formatGuard  = 1
	formatSeal   = 2 // a Seal; in format 1 it had no epoch
	// formatHold is the format of a Seal in the state Closed. It keeps this name because the
	// recorded interfaces in integration/compat use it.
	formatHold         = 3
	formatGarbage      = 1
	formatRecord       = 1
	formatReceipt      = 1
	FormatCompleteness = 1
	FormatLink         = 1
	FormatIndexState   = 1
	FormatRefused      = 1
	FormatUsage        = 1
	FormatUsageState   = 1
	FormatLifecycle    = 1
	FormatChange       = 1

	formatEncryptedChunk = 2 // a chunk of encrypted parts
)

// ErrMalformed is the error for a value whose fields cannot be read.
var ErrMalformed = fault.New(fault.Corrupt, "a stored value is malformed")

// Millis returns a time as it is stored, in milliseconds since 1970. The caller has made sure that
// the time is in range.
func Millis(t time.Time) int64 { return t.UnixMilli() }

// FromMillis is the inverse of Millis.
func FromMillis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }
