package s3

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// formStart is a form with the boundary "b" and two fields, up to the first byte of its file.
const formStart = "preamble\r\n--b\r\nContent-Disposition: form-data; " +
	"name=\"Key\"\r\n\r\na\r\nb\r\n--b\r\nContent-Disposition: form-data; name=empty\r\nX: y\r\n\r\n\r\n" +
	"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"d/x.txt\"\r\nContent-Type: a/b\r\n\r\n"

// openForm opens a form with the boundary "b", which arrives in short reads. small is passed to
// OpenForm: if it is -1, no file counts as small, so the form has a Size.
func openForm(body string, small int64) (*Form, error) {
	return OpenForm("multipart/form-data; boundary=b", int64(len(body)), iotest.HalfReader(strings.NewReader(body)),
		small)
}

// TestForm reads a form with ReadFile and with File. Some files contain the start of the delimiter.
func TestForm(t *testing.T) {
	t.Parallel()
	const allSmall, noneSmall = 1 << 20, -1 // values for the parameter small of OpenForm
	for _, file := range []string{"", "x", "\r\n--", "\r\n-\r\n--a\r\n--", strings.Repeat("\r\n--\r\n--x", 9999)} {
		// A small file has the Size -1, and is read at once.
		f, err := openForm(formStart+file+"\r\n--b--\r\n", allSmall)
		if err != nil {
			t.Fatal(err)
		}
		if f.Get("key") != "a\r\nb" || len(f.Fields) != 2 || f.FileName != "x.txt" || f.Size != -1 {
			t.Errorf("fields %q, file %q, size %d", f.Fields, f.FileName, f.Size)
		}
		if b, err := f.ReadFile(); err != nil || string(b) != file {
			t.Errorf("%d bytes of %d: %v", len(b), len(file), err)
		}

		// A file that does not count as small has its length in Size, and is streamed.
		f, err = openForm(formStart+file+"\r\n--b--\r\n", noneSmall)
		if err != nil || f.Size != int64(len(file)) {
			t.Fatalf("size %d, %v", f.Size, err)
		}
		if b, err := io.ReadAll(f.File()); err != nil || string(b) != file {
			t.Errorf("streamed %d bytes of %d: %v", len(b), len(file), err)
		}
	}
}

// TestFormEnd checks what may follow the file of a form. File, which streams, needs the closing
// boundary right after the file. ReadFile also accepts more fields.
func TestFormEnd(t *testing.T) {
	t.Parallel()
	const allSmall, noneSmall = 1 << 10, -1 // values for the parameter small of OpenForm
	for _, tc := range []struct {
		end            string
		read, streamed error // the expected errors of ReadFile and of File
	}{
		{"\r\n--b--\r\n", nil, nil},
		{"\r\n--b--", nil, ErrMalformedPOSTRequest},
		{"\r\n--b--\r\nx", nil, ErrMalformedPOSTRequest},
		{"\r\n--b\r\nContent-Disposition: form-data; name=a\r\n\r\nb\r\n--b--\r\n", nil, ErrMalformedPOSTRequest},
		{"\r\n--bb--\r\n", ErrMalformedPOSTRequest, ErrMalformedPOSTRequest},
		{"\r\n--a--\r\n", ErrMalformedPOSTRequest, ErrMalformedPOSTRequest},
	} {
		// Stream the file in reads of 1 to 11 bytes, and afterwards read it at once.
		for piece := 1; piece < 12; piece++ {
			f, err := openForm(formStart+"file"+tc.end, noneSmall)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(shortReader{f.File(), piece})
			if !errors.Is(err, tc.streamed) {
				t.Errorf("%q, streamed in pieces of %d: got %q, %v, want %v", tc.end, piece, b, err, tc.streamed)
			}
			if err == nil && string(b) != "file" {
				t.Errorf("%q, streamed in pieces of %d: the file is %q", tc.end, piece, b)
			}
		}
		f, err := openForm(formStart+"file"+tc.end, allSmall)
		if err != nil {
			t.Fatal(err)
		}
		b, err := f.ReadFile()
		if !errors.Is(err, tc.read) {
			t.Errorf("%q: got %q, %v, want %v", tc.end, b, err, tc.read)
		}
		if err == nil && string(b) != "file" {
			t.Errorf("%q: the file is %q", tc.end, b)
		}
	}
}

// shortReader reads at most n bytes at once.
type shortReader struct {
	r io.Reader
	n int
}

func (s shortReader) Read(p []byte) (int, error) { return s.r.Read(p[:min(len(p), s.n)]) }

// TestFormCut breaks the connection after each byte of a form, and checks the error.
func TestFormCut(t *testing.T) {
	t.Parallel()
	const text = formStart + "file\r\n--b--\r\n"
	for cause, want := range map[error]error{
		os.ErrDeadlineExceeded: ErrRequestTimeout, io.ErrUnexpectedEOF: ErrIncompleteBody, io.EOF: ErrIncompleteBody,
	} {
		for at := range text {
			// "small" is the size up to which a form is read at once. So with -1 the file is
			// streamed.
			for _, small := range []int64{-1, 1 << 10} {
				body := io.MultiReader(strings.NewReader(text[:at]), iotest.ErrReader(cause))
				f, err := OpenForm("multipart/form-data; boundary=b", int64(len(text)), body, small)
				switch {
				case err != nil && cause == io.EOF: // an EOF within the fields makes the form malformed
					if !errors.Is(err, ErrMalformedPOSTRequest) {
						t.Errorf("the fields end after %d bytes: %v", at, err)
					}
					continue
				case err == nil && small < 0:
					_, err = io.ReadAll(f.File())
				case err == nil:
					_, err = f.ReadFile()
				}
				if !errors.Is(err, want) {
					t.Errorf("%v after %d bytes, small are %d: got %v, want %v", cause, at, small, err, want)
				}
			}
		}
	}
}

// TestFormFields checks how the fields before the file are parsed, and which of them are refused.
func TestFormFields(t *testing.T) {
	t.Parallel()
	field := func(name, value string) string {
		return "--b\r\nContent-Disposition: form-data; name=" + name + "\r\n\r\n" + value + "\r\n"
	}
	long := strings.Repeat("a", 19_000)
	for _, tc := range []struct {
		name, body string
		fields     string // the expected fields, as name=value;name=value;
		want       error
	}{
		{"none", "", "", nil},
		{"metadata twice", field("x-amz-meta-a", "1") + field("key", "k") + field("X-Amz-Meta-A", "2"),
			"x-amz-meta-a=1,2;key=k;", nil},
		{"key twice", field("key", "1") + field("key", "2"), "", ErrInvalidArgument},
		{"space after the boundary", strings.Replace(field("a", "1")+field("b", "2"), "1\r\n--b", "1\r\n--b \t", 1),
			"a=1;b=2;", nil},
		{"long value", field("a", long), "a=" + long + ";", nil},
		{"value too long", field("a", long+long), "", ErrMaxPostPreDataLengthExceeded},
		{"values too long", field("a", long) + field("b", long), "", ErrMaxPostPreDataLengthExceeded},
		{"line too long", "--b\r\nX: " + long + "\r\n", "", ErrMaxPostPreDataLengthExceeded},
		{"text after the boundary", field("a", "1\r\n--bb\r\nContent-Disposition: form-data; name=b\r\n\r\n2"), "",
			ErrMalformedPOSTRequest},
		{"no colon", "--b\r\nX\r\nContent-Disposition: form-data; name=a\r\n\r\n1\r\n", "", ErrMalformedPOSTRequest},
		{"no name", "--b\r\nContent-Disposition: form-data\r\n\r\n1\r\n", "", ErrMalformedPOSTRequest},
		{"no form-data", "--b\r\nContent-Disposition: attachment; name=a\r\n\r\n1\r\n", "", ErrMalformedPOSTRequest},
		// [5:] cuts the boundary line off the field, so that one part has both headers.
		{"malformed name, and a good one", "--b\r\nContent-Disposition: form-data; name\r\n" + field("a", "1")[5:], "",
			ErrMalformedPOSTRequest},
		{"no file", field("a", "1") + "--b--\r\n", "", ErrIncorrectNumberOfFilesInPost},
		{"nothing", "--b--\r\n", "", ErrIncorrectNumberOfFilesInPost},
	} {
		f, err := openForm(tc.body+field("file", "x")+"--b--\r\n", 1<<20)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
			continue
		}
		got := ""
		for i := 0; err == nil && i < len(f.Fields); i++ {
			got += f.Fields[i].Name + "=" + f.Fields[i].Value + ";"
		}
		if got != tc.fields {
			t.Errorf("%s: got %.99s", tc.name, got)
		}
	}
}

// TestOpenForm checks which values of Content-Type and Content-Length a form may have.
func TestOpenForm(t *testing.T) {
	t.Parallel()
	const typ = "multipart/form-data; boundary="
	const end = "\r\n--b--"
	// longestType is a Content-Type of exactly the 1024 bytes that are allowed.
	longestType := typ + "b; x="
	longestType += strings.Repeat("a", 1024-len(longestType))
	for _, tc := range []struct {
		name, typ string
		length    int // added to the real length of the body
		want      error
	}{
		{"good", typ + "b", 0, nil},
		{"long type", longestType, 0, nil},
		{"type too long", longestType + "a", 0, ErrRequestIsNotMultiPartContent},
		{"another type", "multipart/mixed; boundary=b", 0, ErrRequestIsNotMultiPartContent},
		{"no boundary", "multipart/form-data", 0, ErrRequestIsNotMultiPartContent},
		// the boundary is valid, but the body does not contain it
		{"long boundary", typ + strings.Repeat("b", 200), 0, ErrMalformedPOSTRequest},
		{"boundary too long", typ + strings.Repeat("b", 201), 0, ErrRequestIsNotMultiPartContent},
		// The lengths of the next three cases are -1 (unknown), 0, and one byte too few.
		{"no length", typ + "b", -len(formStart+end) - 1, nil},
		{"length 0", typ + "b", -len(formStart + end), ErrMalformedPOSTRequest},
		{"length without the end", typ + "b", -1, ErrMalformedPOSTRequest},
	} {
		body := formStart + end
		const small = 9
		_, err := OpenForm(tc.typ, int64(len(body)+tc.length), strings.NewReader(body), small)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}

	// A file of 4 bytes has its length in Size only if it is larger than the parameter "small".
	// Otherwise Size is -1.
	for small, want := range map[int64]int64{3: 4, 4: -1} {
		if f, err := openForm(formStart+"file"+end+"\r\n", small); err != nil || f.Size != want {
			t.Errorf("a file of 4 bytes, small are %d: size %d, %v, want %d", small, f.Size, err, want)
		}
	}
}

// TestExpandFileName checks that ${filename} is replaced except in the policy and its signature,
// and that the expanded values together have a limit.
func TestExpandFileName(t *testing.T) {
	t.Parallel()
	f := &Form{FileName: "x.txt", Fields: []FormField{
		{"key", "a/${filename}-${filename}"}, {"policy", "${filename}"}, {"signature", "${filename}"},
		{"x-amz-signature", "${filename}"}, {"acl", "private"},
	}}
	if err := f.ExpandFileName(); err != nil {
		t.Errorf("got %v, %v", f.Fields, err)
	}
	for name, want := range map[string]string{
		"key": "a/x.txt-x.txt", "acl": "private",
		"policy": "${filename}", "signature": "${filename}", "x-amz-signature": "${filename}",
	} {
		if got := f.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}

	// Once the file name is expanded, the two fields together count as "size" bytes. The limit is
	// 20 KiB.
	for size, want := range map[int]error{20 << 10: nil, 20<<10 + 1: ErrMaxPostPreDataLengthExceeded} {
		f := &Form{FileName: strings.Repeat("a", 1000), Fields: []FormField{
			{"a", "${filename}"}, {"b", strings.Repeat("b", size-1000-len("${filename}"))},
		}}
		if err := f.ExpandFileName(); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", size, err, want)
		}
	}
}

// TestEndlessForm checks that OpenForm gives up early on an endless preamble, and on an endless
// field.
func TestEndlessForm(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"", "--b\r\nContent-Disposition: form-data; name=a\r\n\r\n"} {
		body := strings.NewReader(start + strings.Repeat("a\r\n", 1<<20))
		const length, small = 1 << 40, 1 << 20
		_, err := OpenForm("multipart/form-data; boundary=b", length, body, small)
		// OpenForm may read the 20 KiB that are allowed for fields, and one buffer of 4 KiB more.
		if read := body.Size() - int64(body.Len()); !errors.Is(err, ErrMaxPostPreDataLengthExceeded) || read > 25_000 {
			t.Errorf("%q: got %v after %d bytes", start, err, read)
		}
	}
}

// FuzzForm reads any body with ReadFile and with File. Both must end, and give the same file when
// both succeed. A file must not contain the delimiter line, though a line may begin like it.
func FuzzForm(f *testing.F) {
	f.Add([]byte(formStart + "content\r\n--b--\r\n"))
	f.Add([]byte(formStart + "content\r\n--b\r\nContent-Disposition: form-data; name=x\r\n\r\ny\r\n--b--\r\n"))
	f.Add([]byte("--b--\r\n"))
	f.Add([]byte(formStart + "content\r\n--bx\r\n--b--\r\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		const allSmall, noneSmall = 1 << 30, -1 // values for the parameter small of OpenForm
		whole, err := openForm(string(body), allSmall)
		stream, err2 := openForm(string(body), noneSmall)
		if (err == nil) != (err2 == nil) {
			t.Fatalf("%v, but %v", err, err2)
		}
		if err != nil || stream.Size < 0 {
			return
		}
		read, readErr := whole.ReadFile()
		streamed, streamErr := io.ReadAll(stream.File())
		if readErr == nil && bytes.Contains(read, []byte("\r\n--b\r\n")) {
			t.Fatalf("the file %q contains the delimiter", read)
		}
		if streamErr != nil {
			return
		}
		if readErr != nil || !bytes.Equal(read, streamed) {
			t.Fatalf("File gives %q, but ReadFile gives %q, %v", streamed, read, readErr)
		}
	})
}

// TestPostPolicyContentType checks starts-with conditions. A Content-Type is read as a list, in
// which each value must have the prefix. Any other field is one value.
func TestPostPolicyContentType(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		field, value string
		ok           bool
	}{
		{"Content-Type", "image/png", true},
		{"Content-Type", "image/png,image/gif", true},
		{"Content-Type", "image/png, image/gif", true},
		{"Content-Type", "image/png, \timage/gif", true},
		{"Content-Type", "image/png, text/html", false},
		{"Content-Type", "image/png,", false},
		{"Content-Type", " image/png", false},
		{"Cache-Control", "image/png, text/html", true},
	} {
		policy := `{"expiration":"2030-01-01T00:00:00Z","conditions":[["starts-with","$` + tc.field + `","image/"]]}`
		p, err := ParsePostPolicy(base64.StdEncoding.EncodeToString([]byte(policy)), 100)
		if err != nil {
			t.Fatal(err)
		}
		fields := []FormField{{strings.ToLower(tc.field), tc.value}}
		err = p.Check(fields, time.Date(2029, 1, 1, 0, 0, 0, 0, time.UTC))
		var want error
		if !tc.ok {
			want = ErrAccessDenied
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: %q: %v", tc.field, tc.value, err)
		}
	}
}

// FuzzPostPolicy checks that no policy allows a negative size, or a file above the server's limit.
func FuzzPostPolicy(f *testing.F) {
	// The seed is a policy in base64, with the condition ["eq", "$key", "a"].
	f.Add("eyJleHBpcmF0aW9uIjogIjIwMzAtMDEtMDFUMDA6MDA6MDBaIiwgImNvbmRpdGlvbnMiOiBbWyJlcSIsICIka2V5IiwgImEiXV19")
	f.Fuzz(func(t *testing.T, text string) {
		const maxBytes = 100
		p, err := ParsePostPolicy(text, maxBytes)
		if err != nil {
			return
		}
		if p.max > maxBytes || p.min < 0 {
			t.Fatalf("a range of %d to %d", p.min, p.max)
		}
	})
}
