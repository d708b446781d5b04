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
	maxFormFields = 20 << 10 // bytes before the file (POST Object: 20 KB)
	maxFormType   = 1 << 10  // bytes of the Content-Type; it is read before the sender is authenticated
)

// Form is a POST Object request in multipart/form-data, read up to the first byte of its file.
// Names of fields are in lower case.
type Form struct {
	Fields   []FormField // in order, without the file
	FileName string      // without directories
	// Size is the length of the file, provided that it is the last field, and that the form ends
	// with the closing boundary and CRLF. It is -1 for a small file, or a form without a length.
	Size int64

	src    *bufio.Reader
	from   *countingReader // the source of src
	delim  []byte          // the end of a line, "--" and the boundary
	length int64           // of the request; -1 if it is not known
	rest   int64           // bytes of the request from the start of the file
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

// ExpandFileName replaces ${filename} in the fields by the name of the file. It leaves out fields
// whose value is signed or a signature. All values together may not become longer than the fields
// of a form may be, because a name can be repeated a thousand times.
func (f *Form) ExpandFileName() error {
	const variable = "${filename}"
	left := maxFormFields
	for i := range f.Fields {
		switch v := &f.Fields[i]; v.Name {
		case "policy", "signature", "x-amz-signature":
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
// one buffer. The caller reads the file from Content. length is -1 if it is not known. Size is -1
// if the file has at most small bytes.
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
	if err := f.readFields(); err == io.EOF {
		return nil, ErrMalformedPOSTRequest
	} else if err != nil {
		return nil, bodyError(err)
	}
	if length < 0 {
		return f, nil
	}
	f.rest = length - f.read()
	newline := bytes.IndexByte(f.delim, '-')
	if size := f.rest - int64(len(f.delim)+len("--")+newline); size > small {
		f.Size = size
	}
	if f.rest < int64(len(f.delim)+2) {
		return nil, ErrMalformedPOSTRequest
	}
	return f, nil
}

// readFields reads the form up to the first byte of the file.
func (f *Form) readFields() error {
	boundary := string(f.delim[2:])
	for line := ""; line != boundary; { // skip a preamble
		raw, err := f.rawLine()
		if err != nil {
			return err
		}
		line = strings.TrimRight(strings.TrimPrefix(raw, byteOrderMark), " \t\r\n")
		if line == boundary+"--" {
			return ErrIncorrectNumberOfFilesInPost
		}
		if line == boundary && !strings.HasSuffix(raw, "\r\n") { // a script that ends its lines with LF
			f.delim = f.delim[1:]
		}
	}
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
		if last {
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
	if kind != "multipart/form-data" || boundary == "" || len(boundary) > 200 {
		return "", ErrRequestIsNotMultiPartContent
	}
	return boundary, nil
}

// maxLooseParameters bounds the work for a header, because each may be searched to its end.
const maxLooseParameters = 6

// looseParameter is a parameter at the start of a text. Its value ends at a semicolon that is not
// between quotes.
var looseParameter = regexp.MustCompile(`^\s*([^=;\s]+)\s*=\s*(?:"(.*?)"\s*(?:;|$)|([^;]*);?)|^[^;]*;?`)

// headerParameters splits a Content-Type or a Content-Disposition. Unlike package mime, it also
// reads what clients put together themselves: values with spaces, "=" or "/" that have no quotes,
// and file names with quotes that are not escaped.
func headerParameters(header string) (kind string, params map[string]string) {
	kind, params, err := mime.ParseMediaType(header)
	end := strings.IndexAny(header, ";,")
	if err == nil || end < 0 {
		return kind, params
	}
	params = map[string]string{}
	for rest, n := header[end+1:], 0; rest != "" && n < maxLooseParameters; n++ {
		m := looseParameter.FindStringSubmatch(rest)
		if name := strings.ToLower(m[1]); params[name] == "" {
			params[name] = m[2] + strings.TrimSpace(m[3])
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

// read returns how many bytes of the form were read and used.
func (f *Form) read() int64 { return f.from.n - int64(f.src.Buffered()) }

// line returns the next line without its CRLF or LF.
func (f *Form) line() (string, error) {
	line, err := f.rawLine()
	return strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"), err
}

// rawLine returns the next line, which must fit into the buffer.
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
		f.FileName = path[strings.LastIndexAny(path, `/\`)+1:] // the file is the last part that is read
	}
	if name == "" {
		return "", ErrMalformedPOSTRequest
	}
	return name, nil
}

// value reads the content of a field and the delimiter after it. last reports whether the form ends
// there.
func (f *Form) value() (v string, last bool, err error) {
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
		if f.delim[0] == '\n' && len(f.Fields) == 0 && bytes.HasSuffix(b[:len(b)-len(f.delim)], []byte("\r")) {
			f.delim = append([]byte("\r"), f.delim...) // only the first line has ended with LF
		}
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
