package s3

import (
	"bufio"
	"bytes"
	"io"
	"mime"
	"net/textproto"
	"regexp"
	"strings"
)

const (
	// maxFormFields limits the bytes of a form before its file. S3 allows 20 KB ("POST Object").
	maxFormFields = 20 << 10

	// maxFormType limits the bytes of the Content-Type header, which is parsed before the sender is
	// authenticated.
	maxFormType = 1 << 10
)

// Form is a POST Object request in multipart/form-data, read up to the first byte of its file.
// Names of fields are in lower case.
type Form struct {
	Fields   []FormField // the fields before the file, in order
	FileName string      // the name of the uploaded file, without directories
	// Size is the length of the file, provided that the file is the last field, and that the form
	// ends with the closing boundary and CRLF. It is -1 if the request has no length, or if the
	// file is not larger than the parameter "small" of [OpenForm].
	Size int64

	src    *bufio.Reader
	from   *countingReader // counts the bytes that src has read from the request body
	delim  []byte          // what ends a field: a line ending, "--" and the boundary
	length int64           // the length of the request body; -1 if it is not known
	rest   int64           // how many bytes the body has from the start of the uploaded file to its end
}

// FormField is a field of a form.
type FormField struct{ Name, Value string }

// Get returns the value of a field, or "" when it is missing. name is in lower case.
func (f *Form) Get(name string) string {
	for i := range f.Fields {
		if f.Fields[i].Name == name {
			return f.Fields[i].Value
		}
	}
	return ""
}

// ExpandFileName replaces ${filename} in the fields by the name of the file. It does not change the
// policy or its signature. A form could repeat ${filename} a thousand times, so the expanded values
// together must also stay within maxFormFields.
func (f *Form) ExpandFileName() error {
	const variable = "${filename}"
	left := maxFormFields
	for i := range f.Fields {
		switch v := &f.Fields[i]; v.Name {
		case "policy", "signature", "x-amz-signature": // these fields stay as the client sent them
		default:
			left -= len(v.Value) + strings.Count(v.Value, variable)*len(f.FileName)
			if left < 0 {
				return ErrMaxPostPreDataLengthExceeded
			}
			v.Value = strings.ReplaceAll(v.Value, variable, f.FileName)
		}
	}
	return nil
}

// OpenForm reads a form up to the first byte of its file. It reads at most maxFormFields bytes and
// one buffer. The caller reads the file from Content. length is the length of the body, or -1 if it
// is not known. If the file has at most small bytes, the Size of the form is -1.
//
// Errors: ErrRequestIsNotMultiPartContent, ErrMalformedPOSTRequest,
// ErrMaxPostPreDataLengthExceeded, ErrIncorrectNumberOfFilesInPost, ErrInvalidArgument for a field
// that is given twice, ErrIncompleteBody and ErrRequestTimeout.
func OpenForm(contentType string, length int64, body io.Reader, small int64) (*Form, error) {
	boundary, err := formBoundary(contentType)
	if err != nil {
		return nil, err
	}
	from := &countingReader{r: body}
	f := &Form{src: bufio.NewReader(from), from: from, length: length, Size: -1, delim: []byte("\r\n--" + boundary)}
	err = f.readFields()
	if err == io.EOF {
		return nil, ErrMalformedPOSTRequest
	}
	if err != nil {
		return nil, bodyError(err)
	}
	// Without the length of the request, the size of the file stays unknown.
	if length < 0 {
		return f, nil
	}

	// Estimate the size of the file: assume that only the closing boundary line follows it.
	f.rest = length - f.read()
	// The delimiter begins with a line ending, so its first dash is at 2 for CRLF and at 1 for LF.
	lineEnding := bytes.IndexByte(f.delim, '-')
	closingLine := len(f.delim) + len("--") + lineEnding
	if size := f.rest - int64(closingLine); size > small {
		f.Size = size
	}
	// The request must have room for the closing boundary.
	if f.rest < int64(len(f.delim)+len("--")) {
		return nil, ErrMalformedPOSTRequest
	}
	return f, nil
}

// readFields reads the form up to the first byte of the file.
func (f *Form) readFields() error {
	// Skip any preamble, up to the first line with the boundary. That line is the delimiter without
	// its leading line ending.
	boundary := string(f.delim[len("\r\n"):])
	for line := ""; line != boundary; {
		raw, err := f.rawLine()
		if err != nil {
			return err
		}
		line = strings.TrimRight(strings.TrimPrefix(raw, byteOrderMark), " \t\r\n")
		if line == boundary+"--" { // the form ends before its first field
			return ErrIncorrectNumberOfFilesInPost
		}
		// Some scripts end their lines with LF alone. The delimiter then has no CR.
		if line == boundary && !strings.HasSuffix(raw, "\r\n") {
			f.delim = f.delim[1:]
		}
	}

	// Read the fields until the file begins.
	for {
		name, err := f.partHeader()
		if err != nil || name == "file" {
			return err
		}
		value, last, err := f.value()
		if err != nil {
			return err
		}
		if err := f.add(name, value); err != nil {
			return err
		}
		if last { // the form ends without a file
			return ErrIncorrectNumberOfFilesInPost
		}
	}
}

// formBoundary returns the boundary that a Content-Type names.
func formBoundary(contentType string) (string, error) {
	if len(contentType) > maxFormType {
		return "", ErrRequestIsNotMultiPartContent
	}
	kind, params := headerParameters(contentType)
	boundary := params["boundary"]
	const maxBoundaryBytes = 200
	if kind != "multipart/form-data" || boundary == "" || len(boundary) > maxBoundaryBytes {
		return "", ErrRequestIsNotMultiPartContent
	}
	return boundary, nil
}

// maxLooseParameters limits how many parameters headerParameters reads from a malformed header. It
// bounds the work, because the search for each parameter may scan the rest of the header.
const maxLooseParameters = 6

// looseParameter matches one name=value parameter at the start of a text. The value ends at a
// semicolon that is not between quotes. The groups are the name, a quoted value and a bare value.
// Text that is no parameter matches up to the next semicolon, with empty groups.
var looseParameter = regexp.MustCompile(`^\s*([^=;\s]+)\s*=\s*(?:"(.*?)"\s*(?:;|$)|([^;]*);?)|^[^;]*;?`)

// headerParameters splits a Content-Type or a Content-Disposition into its first word and its
// parameters. Unlike package mime, it also accepts the mistakes of hand-written clients: unquoted
// values with spaces, "=" or "/", and file names with quotes that are not escaped.
func headerParameters(header string) (kind string, params map[string]string) {
	kind, params, err := mime.ParseMediaType(header)
	// end is the end of the first word, or -1 if no parameters follow.
	end := strings.IndexAny(header, ";,")
	if err == nil || end < 0 {
		return kind, params
	}

	// Package mime has refused the header, so parse it leniently.
	params = map[string]string{}
	rest := header[end+1:]
	for n := 0; rest != "" && n < maxLooseParameters; n++ {
		m := looseParameter.FindStringSubmatch(rest)
		name := strings.ToLower(m[1])
		quotedValue, bareValue := m[2], m[3] // at most one of them is set
		// If a parameter is repeated, its first value that is not empty counts.
		if params[name] == "" {
			params[name] = quotedValue + strings.TrimSpace(bareValue)
		}
		rest = rest[len(m[0]):]
	}
	return strings.ToLower(strings.TrimSpace(header[:end])), params
}

// add adds a field. Several fields with the same metadata name become one value with commas (POST
// Object, "HTML Form Fields"). Any other field must not be repeated: the policy could check one
// value, and the object could get the other.
func (f *Form) add(name, value string) error {
	for i := range f.Fields {
		if f.Fields[i].Name != name {
			continue
		}
		if !strings.HasPrefix(name, "x-amz-meta-") {
			return ErrInvalidArgument.With("The field " + name + " is given more than once.")
		}
		f.Fields[i].Value += "," + value
		return nil
	}
	f.Fields = append(f.Fields, FormField{name, value})
	return nil
}

type countingReader struct {
	r io.Reader
	n int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

// read returns how many bytes of the form have been consumed, without the bytes that wait in the
// buffer.
func (f *Form) read() int64 { return f.from.n - int64(f.src.Buffered()) }

// line returns the next line without its CRLF or LF.
func (f *Form) line() (string, error) {
	line, err := f.rawLine()
	return strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"), err
}

// rawLine returns the next line with its line ending. The line must fit into the buffer.
func (f *Form) rawLine() (string, error) {
	b, err := f.src.ReadSlice('\n')
	if err == bufio.ErrBufferFull || f.read() > maxFormFields {
		return "", ErrMaxPostPreDataLengthExceeded
	}
	return string(b), err
}

// partHeader reads the header of a part. It returns the name of the field.
func (f *Form) partHeader() (name string, err error) {
	for {
		line, err := f.line()
		if err != nil {
			return "", err
		}
		if line == "" {
			break
		}
		key, value, ok := strings.Cut(line, ":")
		if !ok {
			return "", ErrMalformedPOSTRequest
		}
		if textproto.CanonicalMIMEHeaderKey(strings.TrimSpace(key)) != "Content-Disposition" {
			continue
		}
		kind, params := headerParameters(value)
		if kind != "form-data" || params["name"] == "" {
			return "", ErrMalformedPOSTRequest
		}
		name = strings.ToLower(params["name"])
		path := params["filename"]
		// Keep only the last element of the path. Each part overwrites FileName, but the file is
		// the last part that is read, so its name stays.
		f.FileName = path[strings.LastIndexAny(path, `/\`)+1:]
	}
	if name == "" {
		return "", ErrMalformedPOSTRequest
	}
	return name, nil
}

// value reads the content of a field and the delimiter after it. The result "last" reports whether
// the form ends there.
func (f *Form) value() (v string, last bool, err error) {
	// Collect bytes until they end with the delimiter.
	b := make([]byte, 0, 128)
	for {
		c, err := f.src.ReadByte()
		if err != nil {
			return "", false, err
		}
		b = append(b, c)
		if f.read() > maxFormFields {
			return "", false, ErrMaxPostPreDataLengthExceeded
		}
		if !bytes.HasSuffix(b, f.delim) {
			continue
		}
		// The delimiter has no CR if the first boundary line ended with a bare LF. But if the first
		// field ends with CRLF, the form uses CRLF after all, so put the CR back.
		if f.delim[0] == '\n' && len(f.Fields) == 0 && bytes.HasSuffix(b[:len(b)-len(f.delim)], []byte("\r")) {
			f.delim = append([]byte("\r"), f.delim...)
		}
		// The rest of the boundary line is "--" at the end of the form, and otherwise empty.
		rest, err := f.line()
		if err != nil {
			return "", false, err
		}
		rest = strings.TrimRight(rest, " \t")
		if rest != "" && rest != "--" {
			return "", false, ErrMalformedPOSTRequest
		}
		return string(b[:len(b)-len(f.delim)]), rest == "--", nil
	}
}
