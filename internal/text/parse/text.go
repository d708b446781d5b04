package parse

import (
	"bytes"
	"encoding/binary"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"ostor/internal/fault"
)

// byteOrderMark is the invisible character that editors and shells of Windows put at the start of a
// file.
const byteOrderMark = '\ufeff'

// Text returns the content of a text file in UTF-8, without a byte order mark. It converts UTF-16
// and UTF-32. All other bytes stay as they are, including line ends and invalid UTF-8.
func Text(b []byte) []byte {
	// Try UTF-32 before UTF-16, each in both byte orders. width is the size of a code unit in
	// bytes.
	for _, width := range []int{4, 2} {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			if text, ok := fromWide(b, width, order); ok {
				return bytes.TrimLeft(text, string(byteOrderMark))
			}
		}
	}

	// The text is neither UTF-16 nor UTF-32, so only remove the byte order marks of UTF-8.
	for bytes.HasPrefix(b, []byte(string(byteOrderMark))) {
		b = b[utf8.RuneLen(byteOrderMark):]
	}
	return b
}

// fromWide converts UTF-16 or UTF-32 to UTF-8. width is the size of a code unit in bytes. ok is
// false unless b is valid, has no zero character, and either begins with a byte order mark or is
// all Latin-1.
func fromWide(b []byte, width int, order binary.ByteOrder) (text []byte, ok bool) {
	if len(b) == 0 || len(b)%width != 0 {
		return nil, false
	}

	// next takes one code unit from b.
	next := func() (r rune) {
		if width == 4 {
			r = rune(order.Uint32(b))
		} else {
			r = rune(order.Uint16(b))
		}
		b = b[width:]
		return r
	}
	hasMark := false
	for len(b) > 0 {
		r := next()
		if len(text) == 0 && r == byteOrderMark {
			hasMark = true
		}

		// UTF-16 writes some characters as a pair of surrogates.
		if width == 2 && utf16.IsSurrogate(r) && len(b) > 0 {
			r = utf16.DecodeRune(r, next())
			if r == unicode.ReplacementChar {
				return nil, false
			}
		}

		// Refuse zero and invalid characters. Without a byte order mark, also refuse all characters
		// outside of Latin-1, because other data could pass for UTF-16 or UTF-32 by chance.
		if r == 0 || !utf8.ValidRune(r) {
			return nil, false
		}
		if !hasMark && r > unicode.MaxLatin1 {
			return nil, false
		}
		text = utf8.AppendRune(text, r)
	}
	return text, true
}

// Line removes a byte order mark from the start of a text, and line ends from its end. An
// environment file that was saved on Windows leaves both in the values of its variables. Spaces
// stay, because they can be a part of a password.
func Line(text string) string {
	return strings.TrimRight(strings.TrimPrefix(text, string(byteOrderMark)), "\r\n")
}

// Secret returns the password, key or token in the content of a file. It decodes the content with
// [Text], and removes the white space around it. The result is empty if the file has only white
// space.
func Secret(b []byte) string { return Trim(string(Text(b))) }

// SecretFile reads the Secret in a file. An empty secret is an error.
func SecretFile(name string) (string, error) {
	b, err := ReadFile(name, SecretLimit)
	secret := Secret(b)
	switch {
	case err != nil:
		return "", fault.Wrap(fault.Invalid, err, "")
	case secret == "":
		return "", fault.New(fault.Invalid, "%s is empty; write the secret into it", name)
	}
	return secret, nil
}

// Unexpanded reports whether a secret is, or contains, a variable, command or placeholder that was
// never replaced by its value, such as ${APP_SECRET}. Everybody can guess such a secret.
func Unexpanded(secret string) bool {
	return onlyPlaceholder.MatchString(strings.Trim(secret, `"'`)) || hasPlaceholder.MatchString(secret)
}

// onlyPlaceholder matches a secret that is nothing but a placeholder, and hasPlaceholder matches
// one amid other text. Random secrets contain $, { and < too, so hasPlaceholder demands a realistic
// name.
var (
	onlyPlaceholder = regexp.MustCompile(`^(\$([A-Z_][A-Z0-9_]*|[a-z]+_[a-z0-9_]+)|\$\{[A-Za-z_].*\}|` +
		`\$\(.+\)|\$?\{\{.+\}\}|%[A-Z_][A-Z0-9_]*%|\$env:\w+|<[A-Za-z][A-Za-z0-9]*([ _-][A-Za-z0-9]+)*>)$`)
	hasPlaceholder = regexp.MustCompile(`\$\{([A-Z][A-Z0-9_]{2,}|[a-z][a-z0-9_]{2,})(\}|:-)|` +
		`\$[A-Z]{2,}(_[A-Z0-9]{3,})+\b|\$\([A-Z][A-Z0-9_]{3,}\)|\{\{( .+ |[\w.]{3,})\}\}`)
)

// Lines reads secrets from the standard input, one on each line, in the encodings that [Text]
// accepts. It never reads beyond the end of a line, so it does not wait for a writer that keeps the
// pipe open.
type Lines struct {
	r       io.Reader
	newline []byte // the line feed in the input's encoding; nil until the first bytes reveal the encoding
}

// NewLines returns a [Lines] that reads from r.
func NewLines(r io.Reader) *Lines { return &Lines{r: r} }

// Next returns the next line without its LF or CRLF, and without a byte order mark. Other white
// space stays. The last line needs no line end. After the last line, Next returns io.EOF.
func (l *Lines) Next() (string, error) { return Await(Stdin, l.next) }

// next is Next without the goroutine that lets a signal end the wait.
func (l *Lines) next() (string, error) {
	// Read byte by byte, so that nothing beyond the line is consumed.
	var line []byte
	b := make([]byte, 1)
	for !l.complete(line) {
		if int64(len(line)) > SecretLimit.Bytes {
			return "", fault.New(fault.Invalid, "the line is longer than 1 MiB; give only the secret")
		}
		_, err := io.ReadFull(l.r, b)
		if err == io.EOF && len(line) > 0 {
			break
		}
		if err != nil {
			return "", err
		}
		line = append(line, b[0])
	}

	// Give each UTF-16 line a byte order mark. The function Text needs the mark to decode more than
	// Latin-1, and the input has a mark only on its first line.
	if len(l.newline) == 2 {
		bom := []byte{0xfe, 0xff} // big endian
		if l.newline[0] == '\n' {
			bom = []byte{0xff, 0xfe} // little endian
		}
		line = append(bom, line...)
	}
	return strings.TrimRight(string(Text(line)), "\r\n"), nil
}

// complete reports whether line ends with a line feed. It detects the input's encoding from the
// first two bytes: UTF-16 has a byte order mark there, or one zero byte.
func (l *Lines) complete(line []byte) bool {
	if l.newline == nil {
		switch {
		case len(line) < 2:
			return len(line) == 1 && line[0] == '\n'
		case line[0] == 0xff && line[1] == 0xfe, line[0] != 0 && line[1] == 0:
			l.newline = []byte{'\n', 0} // UTF-16, little endian
		case line[0] == 0xfe && line[1] == 0xff, line[0] == 0 && line[1] != 0:
			l.newline = []byte{0, '\n'} // UTF-16, big endian
		default:
			l.newline = []byte{'\n'}
		}
	}

	// In UTF-16, the line feed must be a whole code unit, and not parts of two.
	return len(line)%len(l.newline) == 0 && bytes.HasSuffix(line, l.newline)
}

// SecretLine reads the first line of r as [Lines] does, and removes the white space around it. The
// result is empty if r is empty.
func SecretLine(r io.Reader) (string, error) {
	line, err := NewLines(r).Next()
	if err == io.EOF {
		return "", nil
	}
	return Trim(line), err
}

// Trim removes white space and byte order marks from both ends of a text.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == byteOrderMark })
}
