package accesslog

import (
	"bytes"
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
	json   bool
	volume string
}

// NewWriter returns the writer for a gateway of a volume. Each line is one write.
func NewWriter(to io.Writer, asJSON bool, volume uint64) *Writer {
	return &Writer{to: to, json: asJSON, volume: requests.ID(volume).String()}
}

var lineBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Add writes the line of a request that has just ended. It does not keep e.
func (w *Writer) Add(e *Entry) {
	var room [maxFields + 1]slog.Attr
	fields := append(e.AppendFields(room[:0]), slog.String(logkey.Volume, w.volume))
	line := lineBuffers.Get().(*[]byte)
	*line = appendLine((*line)[:0], w.json, e.Time.Add(e.Duration), slog.LevelInfo, RequestMessage, fields)
	_, _ = w.to.Write(*line) // a request does not fail because of its line
	lineBuffers.Put(line)
}

// LostLine returns the line which says that a number of lines before it are missing.
func LostLine(asJSON bool, now time.Time, count int64) []byte {
	return appendLine(nil, asJSON, now, slog.LevelWarn, lostMessage, []slog.Attr{slog.Int64(logkey.Count, count)})
}

func appendLine(b []byte, asJSON bool, at time.Time, level slog.Level, message string, fields []slog.Attr) []byte {
	if asJSON {
		return appendJSONLine(b, at, level, message, fields)
	}
	b = appendMillis(append(b, "time="...), at)
	b = append(append(b, " level="...), level.String()...)
	b = appendWord(append(b, " msg="...), message)
	for i := range fields {
		v := fields[i].Value
		b = append(append(append(b, ' '), fields[i].Key...), '=')
		switch v.Kind() {
		case slog.KindString:
			b = appendWord(b, v.String())
		case slog.KindDuration:
			b = append(b, v.Duration().String()...)
		default:
			b = appendPlain(b, v)
		}
	}
	return append(b, '\n')
}

func appendJSONLine(b []byte, at time.Time, level slog.Level, message string, fields []slog.Attr) []byte {
	b = at.AppendFormat(append(b, `{"time":"`...), time.RFC3339Nano)
	b = append(append(b, `","level":"`...), level.String()...)
	b = appendJSONString(append(b, `","msg":`...), message)
	for i := range fields {
		v := fields[i].Value
		b = append(append(append(b, `,"`...), fields[i].Key...), `":`...)
		switch v.Kind() {
		case slog.KindString:
			b = appendJSONString(b, v.String())
		case slog.KindDuration:
			b = strconv.AppendInt(b, int64(v.Duration()), 10)
		default:
			b = appendPlain(b, v)
		}
	}
	return append(b, "}\n"...)
}

// appendPlain appends a number or a switch.
func appendPlain(b []byte, v slog.Value) []byte {
	if v.Kind() == slog.KindBool {
		return strconv.AppendBool(b, v.Bool())
	}
	return strconv.AppendInt(b, v.Int64(), 10)
}

// appendMillis appends a time with exactly three decimals. Package time is quick only for the
// layouts of RFC 3339, which drop trailing zeros. So a fourth decimal is added, and removed again.
func appendMillis(b []byte, t time.Time) []byte {
	fourth := len(b) + len("2006-01-02T15:04:05.000")
	b = t.Truncate(time.Millisecond).Add(time.Millisecond/10).AppendFormat(b, time.RFC3339Nano)
	return append(b[:fourth], b[fourth+1:]...)
}

// What a byte demands of the text that has it.
const (
	needsQuotes = 1 << iota
	needsEscape
	notASCII
)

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

// demandsOf returns what a text demands. Printable characters of any script demand nothing.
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

func appendWord(b []byte, s string) []byte {
	switch d := demandsOf(s); {
	case d&needsQuotes == 0 && s != "":
		return append(b, s...)
	case d&needsEscape == 0:
		return append(append(append(b, '"'), s...), '"')
	}
	return strconv.AppendQuote(b, s)
}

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
