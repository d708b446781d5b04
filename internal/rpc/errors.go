package rpc

import (
	"encoding/binary"
	"errors"
	"strings"

	"ostor/internal/fault"
)

// The size limits of the texts in an encoded error. Longer texts are truncated.
const (
	maxTextBytes     = 4096
	maxLocationBytes = 1024
)

// The first byte of an encoded error is its form, which says what follows. A release that does not
// know a form takes it for formText.
const (
	// formText is followed by the text of the error.
	formText = 0
	// formCorruption is followed by the fields of a fault.Corruption: Offset, File, What, Want and
	// Got. The text that precedes the corruption in the error comes last. Each string has a 2-byte
	// length before it.
	formCorruption = 1
	// formNewer is followed by the text of a fault.ErrNewer.
	formNewer = 2
	// formLock is followed by the text of a fault.Lock.
	formLock = 3
)

// refusal marks the error of a call that no handler saw.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// NotExecuted says that the call had no effect and may be sent to another server.
func (refusal) NotExecuted() bool { return true }

// ErrFull is in the error of a call whose server has answered that it has too many connections. The
// answer proves that the server is alive. A server can fill up during a stall of the mount, because
// calls that wait for the mount keep their connections even after their clients have left.
var ErrFull = errors.New("rpc: the server is full")

// fullError is the error with which a full server has refused a connection. It matches ErrFull.
type fullError struct{ error }

func (e fullError) Unwrap() error      { return e.error }
func (fullError) Is(target error) bool { return target == ErrFull }

// newerError is the error of a server that has met data of a newer ostor. It matches
// fault.ErrNewer.
type newerError string

func (e newerError) Error() string { return string(e) }
func (newerError) Unwrap() error   { return fault.ErrNewer }

// appendError encodes err without its kind, which is in the header of the frame.
func appendError(b []byte, err error) []byte {
	text := err.Error()
	if fault.IsNewer(err) {
		return append(append(b, formNewer), clip(text, maxTextBytes)...)
	}
	if lock, ok := errors.AsType[fault.Lock](err); ok {
		return append(append(b, formLock), clip(string(lock), maxTextBytes)...)
	}
	c, ok := errors.AsType[*fault.Corruption](err)
	if !ok {
		return append(append(b, formText), clip(text, maxTextBytes)...)
	}
	b = append(b, formCorruption)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.Offset))
	// The receiver rebuilds the text of the corruption from its fields. So send only the part of
	// the error's text that precedes the corruption.
	before := strings.TrimSuffix(strings.TrimSuffix(text, c.Error()), ": ")
	for _, s := range [...]string{c.File, c.What, c.Want, c.Got} {
		b = appendText(b, clip(s, maxLocationBytes))
	}
	return appendText(b, clip(before, maxTextBytes))
}

// decodeError returns the error that appendError has encoded. It never fails. It takes an unknown
// form for plain text, and leaves the missing fields of a truncated corruption empty.
func decodeError(kind fault.Kind, b []byte) error {
	if len(b) == 0 {
		return &fault.Error{Kind: kind, Msg: kind.Error()}
	}
	// The first byte says what follows: the text of a fault.ErrNewer, the text of a fault.Lock, the
	// fields of a corruption, or plain text.
	form := b[0]
	rest := b[1:]
	if form == formNewer {
		return &fault.Error{Kind: kind, Err: newerError(clip(string(rest), maxTextBytes))}
	}
	if form == formLock {
		return &fault.Error{Kind: kind, Err: fault.Lock(clip(string(rest), maxTextBytes))}
	}
	if form != formCorruption || len(rest) < 8 {
		return &fault.Error{Kind: kind, Msg: clip(string(rest), maxTextBytes)}
	}

	// A corruption is an offset of 8 bytes, and five strings that each begin with their length in 2
	// bytes. The last string, "before", is the part of the error's text that precedes the
	// corruption.
	c := &fault.Corruption{Offset: int64(binary.LittleEndian.Uint64(rest))}
	rest = rest[8:]
	var before string
	for _, s := range [...]*string{&c.File, &c.What, &c.Want, &c.Got, &before} {
		if len(rest) < 2 {
			break
		}
		end := 2 + int(binary.LittleEndian.Uint16(rest))
		if len(rest) < end {
			break
		}
		*s = string(rest[2:end])
		rest = rest[end:]
	}
	return &fault.Error{Kind: kind, Msg: before, Err: c}
}

// appendText appends s with its length, in 2 bytes, before it.
func appendText(b []byte, s string) []byte {
	return append(binary.LittleEndian.AppendUint16(b, uint16(len(s))), s...)
}

// clip returns at most the first n bytes of s.
func clip(s string, n int) string {
	if len(s) > n {
		return s[:n]
	}
	return s
}
