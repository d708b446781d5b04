package s3

import (
	"bufio"
	"bytes"
	"io"
)

// MaxFormEnd limits the bytes that may follow the file of a form, such as an epilogue or more
// fields. These bytes are ignored.
const MaxFormEnd = 1 << 20

const formBuffer = 32 << 10

var (
	errFormEnd = ErrMalformedPOSTRequest.With("More than 1 MiB follows the file of the form.")

	// errMixedLines refuses a form that mixes line endings, because it is not clear whether the CR
	// before the last boundary belongs to the file.
	errMixedLines = ErrMalformedPOSTRequest.With("The lines of the form end with LF before its file, and with CRLF " +
		"after it. End all of them with CRLF.")
)

// Content returns a reader of the file, whatever its size and whatever follows it. The reader
// returns io.EOF only after a boundary has ended the file and the whole request has arrived.
//
// Its errors are ErrMalformedPOSTRequest, ErrIncompleteBody and ErrRequestTimeout.
func (f *Form) Content() io.Reader {
	// A short form gets a smaller buffer, which still has room to peek at a closing boundary.
	size := int64(formBuffer)
	if f.length >= 0 {
		size = min(size, f.rest+int64(len(f.delim)+len("--")))
	}
	return &formContent{f: f, src: bufio.NewReaderSize(f.src, int(size))}
}

// formContent reads the file of a form, up to the boundary that ends it.
type formContent struct {
	f     *Form
	src   *bufio.Reader
	last  byte  // the last byte that Read has returned
	ready int   // how many bytes at the start of src are known to belong to the file
	err   error // what Read returns once the ready bytes are used up
}

// Read implements io.Reader. It returns only bytes that scan has found to belong to the file.
func (r *formContent) Read(p []byte) (int, error) {
	for r.ready == 0 && r.err == nil {
		r.ready, r.err = r.scan()
	}
	if r.ready == 0 {
		return 0, r.err
	}
	n, err := r.src.Read(p[:min(len(p), r.ready)])
	r.ready -= n
	if n > 0 {
		r.last = p[n-1]
	}
	return n, err
}

// scan returns how many of the next bytes belong to the file. At the end of the file it reads the
// rest of the form, and returns io.EOF if the request is complete.
func (r *formContent) scan() (int, error) {
	delim := r.f.delim
	if _, err := r.src.Peek(len(delim) + len("--")); err != nil {
		return 0, r.cutOff(err)
	}
	b, _ := r.src.Peek(r.src.Buffered())
	switch i := bytes.Index(b, delim); {
	case i < 0:
		return len(b) - len(delim) + 1, nil // keep back the last bytes, which may begin a delimiter
	case i > 0:
		return i, nil
	}

	// The buffer begins with the delimiter. What follows decides whether the file ends here.
	after := b[len(delim):]
	closing := bytes.HasPrefix(after, []byte("--"))
	if !closing && !bytes.ContainsAny(after[:1], " \t\r\n") {
		// This line of the file only begins like the boundary. Pass on one byte, so that the next
		// search starts behind this false match.
		return 1, nil
	}
	_, _ = r.src.Discard(len(delim)) // cannot fail: the delimiter is in the buffer

	// Here the form's lines end with LF, and the byte before the delimiter is a CR. If the boundary
	// line ends with CRLF, it is not clear whether that CR belongs to the file or to a line ending,
	// so the form is refused.
	if delim[0] == '\n' && r.last == '\r' {
		end, err := r.src.Peek(len("--\r"))
		if err != nil && !r.complete(err) {
			return 0, bodyError(err)
		}
		if bytes.HasPrefix(bytes.TrimPrefix(end, []byte("--")), []byte("\r")) {
			return 0, errMixedLines
		}
	}

	// If more fields follow, the rest of the boundary line must be blank.
	if !closing {
		line, err := r.src.ReadSlice('\n')
		if err != nil && err != bufio.ErrBufferFull {
			return 0, r.cutOff(err)
		}
		if err != nil || len(bytes.TrimSpace(line)) > 0 {
			return 0, ErrMalformedPOSTRequest
		}
	}
	// The file has ended, so read past the rest of the form.
	return 0, r.skipEnd()
}

// skipEnd reads what follows the file, and returns io.EOF if the request is complete.
func (r *formContent) skipEnd() error {
	// Discard returns no error only if more than MaxFormEnd bytes follow.
	switch _, err := r.src.Discard(MaxFormEnd + 1); {
	case err == nil:
		return errFormEnd
	case r.complete(err):
		return io.EOF
	default:
		return bodyError(err)
	}
}

// complete reports whether err is the regular end of the request: io.EOF, after at least as many
// bytes as the request has announced.
func (r *formContent) complete(err error) bool { return err == io.EOF && r.f.from.n >= r.f.length }

// cutOff returns the error for a form that ends within its file.
func (r *formContent) cutOff(err error) error {
	if r.complete(err) {
		return ErrMalformedPOSTRequest.With("The form ends without a boundary after its file.")
	}
	return bodyError(err)
}

// LeastSize returns a lower bound for the size of the file of a valid form. The bound is below
// Size, because up to MaxFormEnd bytes may follow the file.
func (f *Form) LeastSize() int64 { return max(f.Size-MaxFormEnd, 0) }

// ReadFile reads the file of a form into memory. It is meant for a small file, for which the Size
// of the form is -1. It returns ErrMissingContentLength if the request has no length.
func (f *Form) ReadFile() ([]byte, error) {
	if f.length < 0 {
		return nil, ErrMissingContentLength
	}
	b, err := io.ReadAll(f.Content())
	if err != nil {
		return nil, err
	}
	return b, nil
}

// File is like Content, but its reader returns ErrMalformedPOSTRequest unless the file has exactly
// Size bytes. It returns the last bytes together with io.EOF or the error.
func (f *Form) File() io.Reader { return &sizedFile{content: f.Content(), left: f.Size} }

// sizedFile reads the file of a form, and checks that it has the expected size.
type sizedFile struct {
	content io.Reader
	left    int64
}

// Read implements io.Reader. It fails if the file ends before or after the expected size.
func (r *sizedFile) Read(p []byte) (int, error) {
	n, err := r.content.Read(p[:max(min(int64(len(p)), r.left), 0)])
	r.left -= int64(n)
	if r.left <= 0 && err == nil { // the file should end here, so try to read one more byte
		_, err = r.content.Read(make([]byte, 1))
	}
	tooShort := r.left > 0 && err == io.EOF
	tooLong := r.left <= 0 && err == nil
	if tooShort || tooLong {
		err = ErrMalformedPOSTRequest.With("The file must be the last field of the form, and its closing line must " +
			"end with CRLF.")
	}
	return n, err
}

// Extend lets a Body verify content whose size is not known in advance. The Body must have been
// opened with the size 0. Extend returns a reader that passes all bytes of src through the hashes
// of the Body, and the caller reads from that reader instead of the Body. The reader returns io.EOF
// only when all checks have succeeded. After that, Size and the results of the Body are valid.
func (b *Body) Extend(src io.Reader) io.Reader { return &extendedBody{b, src} }

type extendedBody struct {
	body *Body
	src  io.Reader
}

// Read implements io.Reader. It adds the bytes to the hashes and the size of the Body, and runs the
// checks of the Body at the end of the source.
func (r *extendedBody) Read(p []byte) (int, error) {
	b := r.body
	if b.err != nil {
		return 0, b.err
	}
	n, err := r.src.Read(p)
	b.hash(p[:n])
	b.size += int64(n)
	if err == io.EOF {
		b.err = b.finish()
	} else if err != nil {
		b.err = bodyError(err)
	}
	return n, b.err
}
