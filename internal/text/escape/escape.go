// Package escape makes untrusted text safe to show, so that a terminal or a shell does not
// interpret it.
//
// Characters that a terminal obeys, or that hide or reorder text, become escapes such as \n, \x1b
// and \u202e. So do bytes that are not UTF-8. Ordinary text in any script stays as it is, and so
// does the backslash: escaping twice changes nothing. The result is for people. Programs that need
// the exact text read --json.
package escape

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Line returns s as a part of one line. Line breaks and tabs are escaped too, so that s cannot pose
// as another line or another column.
func Line(s string) string {
	const keepNothing = ""
	return escape(s, keepNothing)
}

// Text is like Line, but keeps line feeds and tabs. It is for text that ostor has laid out itself,
// and whose untrusted parts have gone through Line. JSON from encoding/json keeps its meaning.
func Text(s string) string { return escape(s, "\n\t") }

// Printf is like fmt.Fprintf, but each argument goes through Line. So only format can add line
// breaks and tabs.
func Printf(w io.Writer, format string, args ...any) { fmt.Fprint(w, Sprintf(format, args...)) }

// Sprintf is like Printf, but returns the text.
func Sprintf(format string, args ...any) string {
	wrapped := make([]any, len(args))
	for i, a := range args {
		// Do not wrap an int, because fmt needs a plain int as the width in %*s.
		if _, isInt := a.(int); isInt {
			wrapped[i] = a
		} else {
			wrapped[i] = argument{a}
		}
	}
	return fmt.Sprintf(format, wrapped...)
}

// argument formats its value as fmt does, and escapes the result.
type argument struct{ value any }

func (a argument) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, Line(fmt.Sprintf(fmt.FormatString(f, verb), a.value)))
}

// Writer returns a writer that passes everything through Text. Each of its writes makes one write
// to w. If a write ends in the middle of a UTF-8 character, those bytes wait for the next write.
// Any goroutine may use it.
func Writer(w io.Writer) io.Writer { return &writer{to: Raw(w)} }

// Raw returns the writer that a [Writer] wraps, for output that is not text, or that controls the
// terminal on purpose. It returns other writers as they are.
func Raw(w io.Writer) io.Writer {
	if w, ok := w.(*writer); ok {
		return w.to
	}
	return w
}

// writer is the result of [Writer].
type writer struct {
	mu      sync.Mutex
	to      io.Writer
	partial string // the first bytes of an incomplete character from the last write
}

// Write escapes p, and passes it on in one write.
func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.partial == "" && isPlainASCII(p) { // the fast path, for nearly all lines of an access log
		return w.to.Write(p)
	}
	s := w.partial + string(p)

	// Keep an incomplete character at the end for the next write.
	end := len(s)
	for i := max(end-utf8.UTFMax+1, 0); i < end; i++ {
		if !utf8.FullRuneInString(s[i:]) {
			end = i
		}
	}
	w.partial = s[end:]
	if _, err := io.WriteString(w.to, Text(s[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// isPlainASCII reports whether p has only printable ASCII and line feeds, which need no escapes.
func isPlainASCII(p []byte) bool {
	for _, c := range p {
		isPrintable := ' ' <= c && c <= '~'
		if !isPrintable && c != '\n' {
			return false
		}
	}
	return true
}

// Word returns s as one word of a shell command that people paste. A word that needs escapes has
// the form $'...', which bash, zsh and the shells of POSIX.1-2024 read.
func Word(s string) string {
	const harmless = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_@%+:,./-"
	if s != "" && strings.Trim(s, harmless) == "" {
		return s
	}

	// Single quotes are enough if the word has no hidden characters.
	if Line(s) == s {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(s) {
		// Write a quote as an octal escape, so that a shell without $'...' still sees one quoted
		// word.
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&b, `\%03o`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}

// Hidden reports whether Line escapes r, because it is a control or format character, or separates
// lines or paragraphs.
func Hidden(r rune) bool {
	switch r {
	case '\u200c', '\u200d', '\u180e': // Persian, Indic and Mongolian words and emoji need these joiners
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) &&
		// these marks of Arabic numbers are visible
		!unicode.Is(unicode.Prepended_Concatenation_Mark, r)
}

// escape replaces the characters of s for which [Hidden] is true, and bytes that are not UTF-8, by
// escapes. It spares the characters in keep.
func escape(s, keep string) string {
	var b strings.Builder
	copied := 0 // b has the result for s[:copied]
	for i, r := range s {
		_, size := utf8.DecodeRuneInString(s[i:])
		invalid := r == utf8.RuneError && size == 1
		if ' ' <= r && r <= '~' {
			continue // printable ASCII
		}
		needsEscape := invalid || (Hidden(r) && !strings.ContainsRune(keep, r))
		if !needsEscape {
			continue
		}

		// Copy the ordinary text before the character, and then write its escape.
		b.WriteString(s[copied:i])
		copied = i + size
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case invalid || r < ' ':
			fmt.Fprintf(&b, `\x%02x`, s[i])
		default:
			// Use the escapes of JSON, so that a JSON string with such a character keeps its
			// meaning.
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}

// ASCII replaces each character that is not printable ASCII with a question mark. HTTP headers and
// heartbeats need such text.
func ASCII(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, s)
}
