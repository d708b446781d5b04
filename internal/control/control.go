package control

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"ostor/internal/base/checksum"
	"ostor/internal/base/invariant"
	"ostor/internal/fault"
)

// MaxBytes is the largest size of a control file. The package that owns a kind must limit its lists
// and texts, so that no content comes near this size.
const MaxBytes = 4 << 20

// Kind is a kind of control file, in the only version that this program reads and writes.
type Kind struct {
	Name    string // lower-case letters and hyphens
	Version int    // starts at 1; a new field needs a new version
}

// The errors of [Decode]. They name the problem and the remedy. ErrVersion is a fault.NotSupported,
// and all others are fault.Corrupt. A caller that reads several versions of a kind should try the
// next version after ErrVersion.
var (
	ErrEmpty = fault.New(fault.Corrupt, "it is empty: its writer is still writing or was interrupted; "+
		"try again in a few seconds, and restore the file from a backup if it stays empty")
	ErrCut = fault.New(fault.Corrupt, "its end is missing: its writer was interrupted, or the copy is incomplete; "+
		"restore the file from a backup if it is still needed")
	ErrChecksum = fault.New(fault.Corrupt, "its checksum does not match: it was damaged, or edited by hand; "+
		"restore the file from a backup")
	ErrKind    = fault.New(fault.Corrupt, "it is another kind of file: was it copied to a wrong place?")
	ErrVersion = fault.ErrNewer
	ErrContent = fault.New(fault.Corrupt, "its content does not belong to its kind and version: "+
		"restore the file from a backup")
)

const (
	magic       = "ostor "
	noSum       = "00000000" // the placeholder in the header until the checksum is known
	headerField = " crc32c "
	end         = "\n}\n" // ends each file; indented JSON has this line nowhere else
)

// Append adds a control file with the fields of v to b. v must be a struct that encoding/json can
// encode.
func Append(b []byte, k Kind, v any) []byte {
	// Write the header with a placeholder for the checksum, then the JSON, and last the checksum.
	start := len(b)
	buf := bytes.NewBuffer(fmt.Appendf(b, "%s%s v%d%s", magic, k.Name, k.Version, headerField))
	at := buf.Len() - start // the offset of the checksum in the file
	buf.WriteString(noSum + "\n")
	e := json.NewEncoder(buf)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(v)
	b = buf.Bytes()
	file := b[start:]
	invariant.Assert(err == nil && len(file) <= MaxBytes && bytes.HasSuffix(file, []byte(end)),
		"control file %s of %d bytes: %v", k.Name, len(file), err)
	copy(file[at:], sumOf(file, at))
	return b
}

// Decode reads a control file that Append wrote and stores its fields in v. The file must be of
// kind k. A field that v does not have is an error.
func Decode(b []byte, k Kind, v any) error {
	switch {
	// A mount may show the size of a new file before its bytes, which then read as zeros.
	case len(b) == 0, b[0] == 0:
		return ErrEmpty
	case len(b) > MaxBytes:
		return fault.New(fault.Corrupt, "it has %d bytes: want at most %d", len(b), MaxBytes)
	// A file that is cut within the magic still counts as a control file.
	case !bytes.HasPrefix(b, []byte(magic)[:min(len(b), len(magic))]):
		return ErrKind
	}

	// The first line is the header, which ends with the checksum of the rest of the file.
	line, content, _ := bytes.Cut(b, []byte("\n"))
	header, sum, _ := strings.Cut(string(line), headerField)
	// "at" is the offset of the checksum's digits, and noSum is a placeholder of their length.
	at := len(header) + len(headerField)
	intact := at+len(noSum) == len(line) && sum == sumOf(b, at)
	// Check the kind and the version before the content, because another version may end in a
	// different way.
	if intact && header != fmt.Sprintf("%s%s v%d", magic, k.Name, k.Version) {
		return otherKind(strings.TrimPrefix(header, magic), k)
	}
	// A complete file ends with the closing brace of its JSON, on a line of its own.
	if !bytes.HasSuffix(b, []byte(end)) {
		return ErrCut
	}
	if !intact {
		return ErrChecksum
	}

	// The content must be exactly one JSON value.
	d := json.NewDecoder(bytes.NewReader(content))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%s: %w", err.Error(), ErrContent)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("there is more than one JSON value: %w", ErrContent)
	}
	return nil
}

// otherKind returns the error for an intact file of an unexpected kind or version. The parameter
// "found" has the kind and the version from the file's header, such as "owner v2".
func otherKind(found string, want Kind) error {
	name, version, _ := strings.Cut(found, " v")
	if name != want.Name {
		return fmt.Errorf("it is %s, want %s v%d: %w", found, want.Name, want.Version, ErrKind)
	}
	// The header differs from the expected one. So if its number equals the wanted version, that
	// number is spelled wrongly, as in "v01".
	if n, err := strconv.Atoi(version); err != nil || n < 1 || n == want.Version {
		return fmt.Errorf("it is %s: %w", found, ErrContent)
	}
	return fmt.Errorf("it is %s: %w", found, ErrVersion)
}

// sumOf returns the CRC32C of the control file b as eight hex digits. It leaves out the eight bytes
// at the offset at, where the checksum itself stands.
func sumOf(b []byte, at int) string {
	return fmt.Sprintf("%08x", checksum.Update(checksum.CRC32C(b[:at]), b[at+len(noSum):]))
}
