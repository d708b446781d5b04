package s3

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/charmap"

	"ostor/internal/text/parse"
)

const (
	byteOrderMark  = "\ufeff"
	maxDeclaration = 512 // the XML declaration must end within this many bytes
)

var errCharset = errors.New("the document must be in UTF-8, or declare an encoding such as ISO-8859-1")

// These patterns read the XML declaration leniently, because templates leave space before it, and
// people write it by hand. Only its version and its encoding count. XML 1.1 is accepted, because it
// changes the meaning of no S3 document.
var (
	xmlDeclaration = regexp.MustCompile(`^\s*<\?xml(?:\s[^<>]*)?\?>`)
	xmlVersion     = regexp.MustCompile(`version\s*=\s*["']([^"']+)["']`)
	xmlEncoding    = regexp.MustCompile(`encoding\s*=\s*\\?["']?([\w.:-]*)`)
	nameSeparators = strings.NewReplacer("-", "", "_", "", " ", "")
)

// unicodeNames are the declared encodings that are ignored, because the first bytes of the document
// show its real encoding. For example, .NET declares utf-16 in every document that it writes to a
// string, and the string is then sent in UTF-8.
var unicodeNames = []string{
	"", "utf8", "utf8sig", "usascii", "ascii", "unicode", "utf16", "utf16le", "utf16be", "utf32",
}

// xmlText returns a reader of the document in UTF-8, without its byte order mark and its
// declaration. Line numbers do not change. xmlText ignores errors while it peeks, so once r has
// failed, it must return an error from each later Read too.
func xmlText(r io.Reader) (io.Reader, error) {
	// The first bytes can show a Unicode encoding. UTF-16 and UTF-32 are converted to UTF-8.
	in := bufio.NewReaderSize(r, maxDeclaration)
	head, _ := in.Peek(maxDeclaration) // if r fails here, it fails again when the parser reads
	isUnicode := false                 // set if the first bytes show the encoding, whatever the declaration says
	switch {
	case bytes.HasPrefix(head, []byte(byteOrderMark)):
		_, _ = in.Discard(len(byteOrderMark)) // cannot fail: Peek has buffered the bytes
		isUnicode = true
	case isUTF16Or32(head):
		wide, err := io.ReadAll(in)
		if err != nil {
			return nil, err
		}
		in.Reset(bytes.NewReader(parse.Text(wide)))
		isUnicode = true
	}

	// Read the version and the encoding from the declaration, if there is one.
	head, _ = in.Peek(maxDeclaration)
	declaration := string(xmlDeclaration.Find(head))
	if declaration == "" {
		return in, nil
	}
	version := xmlVersion.FindStringSubmatch(declaration)
	if version != nil && !strings.HasPrefix(version[1], "1.") {
		return in, nil // the declaration stays in the text, so that the parser refuses it
	}

	charset := ""
	if m := xmlEncoding.FindStringSubmatch(declaration); m != nil {
		charset = plainName(m[1])
	}
	// Replace the declaration by its line breaks, so that error messages name the right lines.
	lines := strings.Repeat("\n", strings.Count(declaration, "\n"))
	_, _ = in.Discard(len(declaration)) // cannot fail: Peek has buffered the bytes
	text := io.MultiReader(strings.NewReader(lines), in)
	// Convert the text only if the declaration names a character set that is not Unicode or ASCII,
	// and the first bytes have not shown the encoding.
	if isUnicode || slices.Contains(unicodeNames, charset) {
		return text, nil
	}
	if table := charmapNamed(charset); table != nil {
		return table.NewDecoder().Reader(text), nil
	}
	return nil, errCharset
}

// isUTF16Or32 reports whether a document begins like UTF-16 or UTF-32: with a zero byte in the
// first character, or with a byte order mark.
func isUTF16Or32(head []byte) bool {
	if len(head) < 2 {
		return false
	}
	// A byte order mark of UTF-16 or UTF-32 begins with 0xfe, 0xff or a zero byte.
	return head[0] == 0 || head[1] == 0 || head[0] >= 0xfe
}

// charmapNamed returns the single-byte encoding with the given name, or nil. The name must be a
// result of plainName.
func charmapNamed(name string) *charmap.Charmap {
	// Translate common aliases to the names that package charmap uses, such as cp1252 to
	// windows1252.
	name = strings.NewReplacer("latin1", "iso88591", "cp125", "windows125").Replace(name)
	for _, e := range charmap.All {
		if table, ok := e.(*charmap.Charmap); ok && plainName(table.String()) == name {
			return table
		}
	}
	return nil
}

// plainName normalizes the name of an encoding: the result is in lower case, and has no separators.
func plainName(charset string) string { return nameSeparators.Replace(strings.ToLower(charset)) }
