package accesslog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"ostor/internal/observe/logkey"
	"ostor/internal/observe/requests"
	"ostor/internal/text/escape"
)

// Writer turns entries into the same lines as the handlers of package slog do, in a fraction of
// their time (BenchmarkLine). It is safe for concurrent use if its destination is.
type Writer struct {
	to     io.Writer
	form   form
	volume string
}

// NewWriter returns a Writer for a gateway of the given volume. It writes each line with one call
// of to.Write.
func NewWriter(to io.Writer, isJSON bool, volume uint64) *Writer {
	return &Writer{to: to, form: formOf(isJSON), volume: requests.ID(volume).String()}
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// Add writes the line of a request that has just ended. It does not keep e.
func (w *Writer) Add(e *Entry) {
	to := encoders.Get().(*encoder)
	to.begin(w.form, e.Time.Add(e.Duration))
	to.word(slog.LevelKey, "INFO")
	to.word(slog.MessageKey, RequestMessage)
	e.encode(to)
	to.word(logkey.Volume, w.volume)
	_, _ = w.to.Write(to.end()) // a request must not fail because its line cannot be logged
	encoders.Put(to)
}

// LostLine returns the line which says that a number of lines before it are missing.
func LostLine(isJSON bool, now time.Time, count int64) []byte {
	var to encoder
	to.begin(formOf(isJSON), now)
	to.word(slog.LevelKey, "WARN")
	to.text(slog.MessageKey, lostMessage)
	to.number(logkey.Count, count)
	return to.end()
}

// form is the output format of an encoder.
type form int

const (
	asText form = iota
	asJSON
	asAttrs
)

func formOf(isJSON bool) form {
	if isJSON {
		return asJSON
	}
	return asText
}

// encoder collects the fields of one line.
type encoder struct {
	form  form
	line  []byte
	attrs []slog.Attr
}

// begin starts a new line with its time.
func (e *encoder) begin(f form, at time.Time) {
	e.form = f
	if f == asJSON {
		e.line = append(e.line[:0], `{"time":"`...)
		e.line = at.AppendFormat(e.line, time.RFC3339Nano)
		e.line = append(e.line, '"')
	} else {
		e.line = append(e.line[:0], "time="...)
		e.line = appendMillis(e.line, at)
	}
}

// end finishes the line and returns it, with its line feed.
func (e *encoder) end() []byte {
	if e.form == asJSON {
		e.line = append(e.line, '}')
	}
	e.line = append(e.line, '\n')
	return e.line
}

// named returns the line with the name of a new field appended. The caller appends the value.
func (e *encoder) named(name string) []byte {
	if e.form == asJSON {
		return append(append(append(e.line, ',', '"'), name...), '"', ':')
	}
	return append(append(append(e.line, ' '), name...), '=')
}

// text adds a field with any text, with quotes and escapes where they are needed.
func (e *encoder) text(name, value string) {
	switch e.form {
	case asText:
		e.line = appendWord(e.named(name), value)
	case asJSON:
		e.line = appendJSONString(e.named(name), value)
	case asAttrs:
		e.attrs = append(e.attrs, slog.String(name, value))
	}
}

// optional adds a text field unless its value is empty.
func (e *encoder) optional(name, value string) {
	if value != "" {
		e.text(name, value)
	}
}

// word adds a field whose text ostor has chosen, so that it needs no escapes.
func (e *encoder) word(name, value string) {
	switch {
	// A text line needs quotes around an empty value, which e.text adds.
	case e.form == asAttrs || value == "":
		e.text(name, value)
	case e.form == asJSON:
		e.line = append(append(append(e.named(name), '"'), value...), '"')
	default:
		e.line = append(e.named(name), value...)
	}
}

// id adds a field with an id as 16 hexadecimal digits. In a text line it does so without
// allocating.
func (e *encoder) id(name string, id requests.ID) {
	if e.form != asText {
		e.word(name, id.String())
		return
	}
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], uint64(id))
	e.line = hex.AppendEncode(e.named(name), number[:])
}

// number adds a field with an integer.
func (e *encoder) number(name string, n int64) {
	if e.form == asAttrs {
		e.attrs = append(e.attrs, slog.Int64(name, n))
	} else {
		e.line = strconv.AppendInt(e.named(name), n, 10)
	}
}

// duration adds a field with a duration. A text line shows its unit, and JSON has nanoseconds.
func (e *encoder) duration(name string, d time.Duration) {
	switch e.form {
	case asText:
		e.line = append(e.named(name), d.String()...)
	case asJSON:
		e.number(name, int64(d))
	case asAttrs:
		e.attrs = append(e.attrs, slog.Duration(name, d))
	}
}

// flag adds a field with the value true.
func (e *encoder) flag(name string) {
	if e.form == asAttrs {
		e.attrs = append(e.attrs, slog.Bool(name, true))
	} else {
		e.line = append(e.named(name), "true"...)
	}
}

// appendMillis appends a time with exactly three decimals. Package time is fast only for the
// layouts of RFC 3339, which drop trailing zeros. So appendMillis formats the time with a fourth
// decimal that is not zero, and then removes that digit.
func appendMillis(b []byte, t time.Time) []byte {
	fourth := len(b) + len("2006-01-02T15:04:05.000")
	b = t.Truncate(time.Millisecond).Add(time.Millisecond/10).AppendFormat(b, time.RFC3339Nano)
	return append(b[:fourth], b[fourth+1:]...)
}

// These flags say how a text must be written if it contains a certain byte.
const (
	needsQuotes = 1 << iota
	needsEscape
	notASCII
)

// demands says for each byte whether it needs quotes, needs an escape, or is not ASCII.
var demands = func() (of [256]uint8) {
	for c := range of {
		switch {
		case c >= utf8.RuneSelf:
			of[c] = notASCII
		case c < ' ', c == '"', c == '\x7f':
			of[c] = needsQuotes | needsEscape
		case c == '\\':
			of[c] = needsEscape
		case c == ' ', c == '=':
			of[c] = needsQuotes
		}
	}
	return of
}()

// demandsOf returns the flags that say whether a text needs quotes or escapes. Printable characters
// outside of ASCII need neither.
func demandsOf(s string) (all uint8) {
	for i := range len(s) {
		all |= demands[s[i]]
	}
	isOdd := func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }
	if all&notASCII != 0 && strings.ContainsFunc(s, isOdd) {
		all |= needsQuotes | needsEscape
	}
	return all
}

// appendWord appends s as the value of a text line, with quotes and escapes only if it needs them.
func appendWord(b []byte, s string) []byte {
	switch d := demandsOf(s); {
	case d&needsQuotes == 0 && s != "":
		return append(b, s...)
	case d&needsEscape == 0:
		return append(append(append(b, '"'), s...), '"')
	}
	return strconv.AppendQuote(b, s)
}

// appendJSONString appends s as a JSON string that is safe to print. It uses package json only if s
// needs escapes.
func appendJSONString(b []byte, s string) []byte {
	if demandsOf(s)&needsEscape == 0 {
		return append(append(append(b, '"'), s...), '"')
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(s) // every string can be encoded
	return append(b, escape.Line(strings.TrimSuffix(text.String(), "\n"))...)
}
