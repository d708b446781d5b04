package s3

import (
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/text/encoding/unicode"
)

// TestSpellingsOfTimes checks that many spellings of one time are read as that time, and that
// ambiguous or invalid times are refused.
func TestSpellingsOfTimes(t *testing.T) {
	t.Parallel()
	want := time.Date(2030, 1, 5, 8, 0, 0, 0, time.UTC)
	for _, text := range []string{"2030-01-05T08:00:00Z", "2030-01-05T08:00:00", "2030-01-05T08:00:00.0000000",
		"2030-01-05T08:00:00+0000", "2030-01-05T08:00:00.000+00:00", "2030-01-05T09:30:00,0+0130",
		"2030-01-05T03:00-05", "2030-01-05t08:00:00z", "20300105T080000Z", "2030-01-05T8:00:00Z",
		" 2030-01-05T08:00:00UTC\n", "2030-01-05-08:00"} {
		if got, ok := ParseISOTime(text); !ok || got != want {
			t.Errorf("%q: got %v, %v", text, got, ok)
		}
	}
	// A condition such as If-Modified-Since takes the formats of HTTP and of mail too.
	for _, text := range []string{"Sat, 05 Jan 2030 08:00:00 GMT", "Sat, 5 Jan 2030 8:00:00 UTC",
		"Sat, 05 Jan 2030 08:00:00 +0000", "05 Jan 2030 08:00:00", "Sat, 05 Jan 2030 00:00:00 PST",
		"Sat, 05 Jan 2030 09:00:00 GMT+0100 (CET)", "Saturday, 05-Jan-30 08:00:00 GMT", "Sat Jan  5 08:00:00 2030",
		"Sat, 05-Jan-2030 08:00:00.000 GMT", "2030-01-05T08:00:00"} {
		if got, ok := ParseConditionTime(text); !ok || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, ok)
		}
	}
	// These times are incomplete, ambiguous, impossible or in an unknown format.
	for _, text := range []string{"", "0", "2030", "20300105", "1893830400", "01/05/2030", "2030-02-30T00:00:00Z",
		"2030-01-05T25:00:00", "2030-01-05T08", "2030-01-05 08:00:00+00:00", "Sat, 05 Jan 2030 08:00:00 IST"} {
		if got, ok := ParseConditionTime(text); ok {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

// TestEncodingsOfXML checks which encodings and XML declarations a document may have. Each accepted
// document must give the key "café".
func TestEncodingsOfXML(t *testing.T) {
	t.Parallel()
	const doc = "<Delete><Object><Key>café</Key></Object></Delete>"
	declared := func(name string) string { return `<?xml version="1.0" encoding="` + name + `"?>` }
	latin := strings.Replace(doc, "é", "\xe9", 1) // the document in ISO-8859-1
	// wide returns the document in UTF-16.
	wide := func(order unicode.Endianness, mark unicode.BOMPolicy) string {
		text, _ := unicode.UTF16(order, mark).NewEncoder().String(declared("UTF-16") + doc)
		return text
	}
	for text, ok := range map[string]bool{
		`<?xml version="1.1"?>` + doc:                                      true,
		"\r\n  <?xml version = '1.0' standalone='no' ?>\n" + doc:           true,
		`<?xml version="1.0"encoding="UTF-8"?>` + doc:                      true,
		`<?xml version="1.0", charset="utf-8"?>` + doc:                     true,
		`<?xml version=\"1.0\" encoding=\"UTF-8\"?>` + doc:                 true,
		`<?xml version=1.0 encoding=latin1?>` + latin:                      true,
		declared("utf-16") + doc:                                           true,
		declared("UTF8") + doc:                                             true,
		declared("ISO-8859-1") + latin:                                     true,
		declared("latin-1") + latin:                                        true,
		declared("Cp1252") + latin:                                         true,
		byteOrderMark + declared("ISO-8859-1") + doc:                       true,
		wide(unicode.LittleEndian, unicode.UseBOM):                         true,
		wide(unicode.BigEndian, unicode.UseBOM):                            true,
		wide(unicode.LittleEndian, unicode.IgnoreBOM):                      true,
		wide(unicode.LittleEndian, unicode.UseBOM) + "x":                   false,
		declared("UTF-8") + latin:                                          false,
		declared("UTF-7") + doc:                                            false,
		`<?xml version="2.0"?>` + doc:                                      false,
		declared("UTF-8") + declared("ISO-8859-1") + doc:                   false,
		byteOrderMark + declared("UTF-8") + "<!DOCTYPE Delete []>\n" + doc: false,
	} {
		var got Delete
		// 1000 is the limit for the size of the document.
		err := DecodeXML(iotest.OneByteReader(strings.NewReader(text)), 1000, &got)
		if !ok {
			if !errors.Is(err, ErrMalformedXML) {
				t.Errorf("%q: got %+v, %v, want MalformedXML", text, got, err)
			}
			continue
		}
		if err != nil || got.Objects[0].Key != "café" {
			t.Errorf("%q: got %+v, %v", text, got, err)
		}
	}
}

// TestSpellingsOfETags checks that the ETag "ab" in a document is read with any number of quotes,
// however they are escaped.
func TestSpellingsOfETags(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"ab", `"ab"`, `""ab""`, `\"ab\"`, "&amp;quot;ab&amp;quot;", "\n W/&#34;a<![CDATA[b]]>&quot;\n",
		" ", `""`, `""""`, // an empty ETag must stay a condition, and not be read as a missing ETag
	} {
		var got Delete
		doc := "<Delete><Object><Key>k</Key><ETag>" + text + "</ETag></Object></Delete>"
		// 200 is the limit for the size of the document.
		err := DecodeXML(strings.NewReader(doc), 200, &got)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		etag := got.Objects[0].ETag
		wantAB := strings.Contains(text, "b") // false for the empty ETags
		if etag == "" || (TrimETag(etag) == "ab") != wantAB {
			t.Errorf("%q: got the ETag %q", text, etag)
		}
	}
}

// TestSpellingsOfPostPolicies checks that a policy means the same with final commas, single quotes,
// other spellings of its time, and variants of base64.
func TestSpellingsOfPostPolicies(t *testing.T) {
	t.Parallel()
	// The key has quotes, and characters that the lenient parser could mistake for syntax.
	const key = `it's "a",]$>>>???`
	const good = `{"expiration":"2030-01-01T00:00:00Z","conditions":[["eq","$key","it's \"a\",]$>>>???"]]}`
	// with returns the good policy after replacements, which are given as pairs of old and new
	// text.
	with := func(pairs ...string) []byte { return []byte(strings.NewReplacer(pairs...).Replace(good)) }
	encode := base64.StdEncoding.EncodeToString
	// The spellings are, in order: two with final commas, two other forms of the time, an escaped
	// dollar sign, single quotes, base64 for URLs without padding, and base64 with white space in
	// it.
	for i, encoded := range []string{
		encode(with("]]}", "] ,\r\n],\n}")), encode(with(`"]]`, `",]]`)), encode(with(":00Z", ":00")),
		encode(with(":00Z", ":00.000+0000")), encode(with("$", `\$`)),
		encode([]byte(`{'expiration': '2030-01-01T00:00:00Z', 'conditions': [{'key': 'it\'s "a",]$>>>???'},]}`)),
		base64.RawURLEncoding.EncodeToString([]byte(good + " ")),
		encode(with())[:60] + "\r\n " + encode(with())[60:] + "\n",
	} {
		// The second argument is the size of the largest file, and does not matter here.
		p, err := ParsePostPolicy(encoded, 100)
		if err != nil {
			t.Errorf("%d: %v", i, err)
			continue
		}
		end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		acceptsKey := p.Check([]FormField{{"key", key}}, end.Add(-1)) == nil
		expires := p.Check([]FormField{{"key", key}}, end) != nil
		refusesOtherKey := p.Check([]FormField{{"key", "other"}}, end.Add(-1)) != nil
		if !acceptsKey || !expires || !refusesOtherKey {
			t.Errorf("%d is read as %+v", i, p)
		}
	}

	// A comma without an item before it is still an error, and so are quotes that do not match.
	for _, conditions := range []string{`[,]`, `[{"a":"b"},,]`, `[{"a":'b"}]`} {
		_, err := parsePostPolicy(`{"expiration":"2030-01-01T00:00:00Z","conditions":` + conditions + `}`)
		if !errors.Is(err, ErrInvalidPolicyDocument) {
			t.Errorf("%s: %v", conditions, err)
		}
	}
}

// TestSpellingsOfForms checks that forms from sloppy clients give the same field and file: forms
// with unquoted parameters, bare LFs, a preamble, or unusual file names.
func TestSpellingsOfForms(t *testing.T) {
	t.Parallel()
	// The file has a line that begins like the boundary, and ends with a CR.
	const file = "a\r\n--=_/bc\n\r"
	const good = "--=_/b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nk\r\n--=_/b\r\n" +
		"Content-Disposition: form-data; name=\"file\"; filename=\"a b.txt\"\r\n\r\nFILE\r\n--=_/b--\r\n"
	// with returns the good form after replacements, which are given as pairs of old and new text.
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(good) }
	const quoted = `multipart/form-data; boundary="=_/b"`
	// Each case has the Content-Type, the body, and the expected name of the file.
	for _, tc := range []struct{ kind, form, name string }{
		{quoted, good, "a b.txt"},
		{"Multipart/Form-Data; charset=utf-8; boundary==_/b", good, "a b.txt"},
		{"multipart/form-data, boundary==_/b", good, "a b.txt"},
		{quoted, with("\r\n", "\n"), "a b.txt"},
		{quoted, strings.Replace(good, "\r\n", "\n", 1), "a b.txt"},
		{quoted, byteOrderMark + with("/b\r\n", "/b \t\r\n"), "a b.txt"},
		{quoted, "preamble\n\r\n" + good, "a b.txt"},
		{quoted, with(`"`, ""), "a b.txt"},
		{quoted, with("a b", `5" a;b`), `5" a;b.txt`},
		{quoted, with(`filename="a b.txt"`, `filename=x; filename*=utf-8''%C3%A9`), "é"},
	} {
		form := strings.Replace(tc.form, "FILE", file, 1)
		const noneSmall = -1 // no file counts as small, so the form has a Size
		f, err := OpenForm(tc.kind, int64(len(form)), iotest.OneByteReader(strings.NewReader(form)), noneSmall)
		if err != nil {
			t.Errorf("%s %q: %v", tc.kind, form, err)
			continue
		}
		got, err := io.ReadAll(f.Content())
		if err != nil || string(got) != file || f.Size != int64(len(file)) ||
			f.Get("key") != "k" || f.FileName != tc.name {
			t.Errorf("%q: got %q, %+v, %v", form, got, f, err)
		}
	}
}

// TestFormWithMixedLines checks forms whose lines end with LF before the file. If a CR before the
// last boundary may be a part of a line ending, the form must be refused.
func TestFormWithMixedLines(t *testing.T) {
	t.Parallel()
	const start = "--b\nContent-Disposition: form-data; name=key\n\nk\n" +
		"--b\nContent-Disposition: form-data; name=file\n\n"
	// The map goes from the rest of the form to the expected file. "" means that the form is
	// refused, which happens if both the file and the boundary line after it end with CRLF.
	for rest, want := range map[string]string{
		"x\r\n--b--\r\n": "", "x\r\n--b\r\n\r\n\r\n--b--": "",
		"x\r\n--b--\n": "x\r", "x\r\n--b--": "x\r", "x\n--b--\r\n": "x",
	} {
		const unknownLength, small = -1, 0
		f, err := OpenForm("multipart/form-data; boundary=b", unknownLength, strings.NewReader(start+rest), small)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(f.Content())
		if want == "" {
			if !errors.Is(err, ErrMalformedPOSTRequest) {
				t.Errorf("%q: got %q, %v, want MalformedPOSTRequest", rest, got, err)
			}
			continue
		}
		if err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v, want %q", rest, got, err, want)
		}
	}
}
