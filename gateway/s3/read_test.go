package s3

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestParseRange checks which Range headers select a part of an object, which are ignored, and
// which are errors. It also checks the stricter ranges of copies.
func TestParseRange(t *testing.T) {
	t.Parallel()
	whole := Range{-1, -1} // stands for a reply with the whole object
	for _, tc := range []struct {
		header string
		size   int64
		want   Range // set to whole if the header must be ignored
		err    error
	}{
		{"", 10, whole, nil},
		{"bytes=0-0", 10, Range{0, 1}, nil},
		{"bytes=0-9", 10, Range{0, 10}, nil},
		{"bytes=0-", 10, Range{0, 10}, nil},
		{"bytes=9-", 10, Range{9, 1}, nil},
		{"bytes=2-100", 10, Range{2, 8}, nil},
		{"bytes=-3", 10, Range{7, 3}, nil},
		{"bytes=-100", 10, Range{0, 10}, nil},
		{"Bytes=1-2", 10, Range{1, 2}, nil},
		{"bytes= 1-2 ", 10, Range{1, 2}, nil},
		{"bytes=10-", 10, Range{}, ErrInvalidRange},
		{"bytes=10-20", 10, Range{}, ErrInvalidRange},
		{"bytes=-0", 10, Range{}, ErrInvalidRange},
		{"bytes=0-", 0, Range{}, ErrInvalidRange},
		{"bytes=-0", 0, Range{}, ErrInvalidRange},
		{"bytes=-1", 0, whole, nil},
		{"bytes=0-99999999999999999999999999", 10, Range{0, 10}, nil},
		{"bytes=0-9223372036854775807", 5 << 40, Range{0, 5 << 40}, nil},
		{"bytes=99999999999999999999999999-", 10, Range{}, ErrInvalidRange},
		{"bytes=9223372036854775807-9223372036854775807", 10, Range{}, ErrInvalidRange},
		{"bytes=-99999999999999999999999999", 10, Range{0, 10}, nil},
		{"bytes=5-2", 10, whole, nil},
		{"bytes=0-1,3-4", 10, whole, nil},
		{"bytes=" + strings.Repeat("0-1,", 999) + "2-3", 10, whole, nil},
		{"bytes=", 10, whole, nil},
		{"bytes=-", 10, whole, nil},
		{"bytes=a-b", 10, whole, nil},
		{"bytes=+1-2", 10, whole, nil},
		{"bytes=1-+2", 10, whole, nil},
		{"bytes=--1", 10, whole, nil},
		{"bytes=0x1-2", 10, whole, nil},
		{"bytes 0-1", 10, whole, nil},
		{"items=0-1", 10, whole, nil},
	} {
		got, ok, err := ParseRange(tc.header, tc.size)
		// Bring a result without a range into the form that the table uses.
		if !ok {
			got = whole
			if tc.err != nil {
				got = Range{}
			}
		}
		if got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("%q of %d: got %+v, %v, %v, want %+v, %v", tc.header, tc.size, got, ok, err, tc.want, tc.err)
		}
		if ok && err != nil {
			t.Errorf("%q of %d: got a range together with the error %v", tc.header, tc.size, err)
		}
	}

	// The range of a copy needs both offsets, and must lie within the source of 10 bytes.
	for _, tc := range []struct {
		header string
		want   Range
		err    error
	}{{"bytes=0-9", Range{0, 10}, nil}, {"bytes=3-3", Range{3, 1}, nil}, {"bytes=0-10", Range{}, ErrInvalidRange},
		{"bytes=5-", Range{}, ErrInvalidArgument}, {"bytes=-5", Range{}, ErrInvalidArgument},
		{"bytes=4-3", Range{}, ErrInvalidArgument}, {"0-9", Range{}, ErrInvalidArgument},
		{"", Range{}, ErrInvalidArgument}, {"bytes=0-1,2-3", Range{}, ErrInvalidArgument}} {
		if got, err := ParseCopyRange(tc.header, 10); got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("copy of %q: got %+v, %v", tc.header, got, err)
		}
	}
}

// FuzzRange checks that every accepted range is not empty, and lies within the object.
func FuzzRange(f *testing.F) {
	f.Add("bytes=0-0", int64(1))
	f.Add("bytes=-99999999999999999999", int64(5<<40))
	f.Add("bytes=9223372036854775807-", int64(0))
	f.Fuzz(func(t *testing.T, header string, size int64) {
		// 5 TiB is the largest object that the test tries.
		if size < 0 || size > 5<<40 {
			t.Skip()
		}
		fits := func(r Range) bool { return r.Offset >= 0 && r.Length >= 1 && r.Offset+r.Length <= size }
		r, ok, err := ParseRange(header, size)
		if ok && err != nil {
			t.Errorf("%q of %d: got a range together with the error %v", header, size, err)
		}
		if ok && !fits(r) {
			t.Errorf("%q of %d: %+v", header, size, r)
		}
		if r, err := ParseCopyRange(header, size); err == nil && !fits(r) {
			t.Errorf("copy: %q of %d: %+v", header, size, r)
		}
	})
}

// TestConditions checks the combinations that the documentation of GetObject and RFC 9110, 13.2.2
// describe.
func TestConditions(t *testing.T) {
	t.Parallel()
	const etag = "abc"
	modified := time.Date(2026, 1, 2, 3, 4, 5, 678e6, time.UTC)
	same := "Fri, 02 Jan 2026 03:04:05 GMT"
	before := "Fri, 02 Jan 2026 03:04:04 GMT"
	after := "Fri, 02 Jan 2026 03:04:06 GMT"
	for _, tc := range []struct {
		name    string
		headers []string
		want    error
	}{
		{"none", nil, nil},
		{"match", []string{"If-Match", `"abc"`}, nil},
		{"match without quotes", []string{"If-Match", `abc`}, nil},
		{"match of any", []string{"If-Match", `*`}, nil},
		{"match in a list", []string{"If-Match", `"x", "abc"`}, nil},
		{"match in a second header", []string{"If-Match", `"x"`, "If-Match", `"abc"`}, nil},
		{"no match", []string{"If-Match", `"x"`}, ErrPreconditionFailed},
		{"none match", []string{"If-None-Match", `"x"`}, nil},
		{"none match fails", []string{"If-None-Match", `"abc"`}, ErrNotModified},
		{"none match weak", []string{"If-None-Match", `W/"abc"`}, ErrNotModified},
		{"none match of any", []string{"If-None-Match", `*`}, ErrNotModified},
		{"modified since before", []string{"If-Modified-Since", before}, nil},
		{"modified since the same second", []string{"If-Modified-Since", same}, ErrNotModified},
		{"modified since after", []string{"If-Modified-Since", after}, ErrNotModified},
		{"unmodified since before", []string{"If-Unmodified-Since", before}, ErrPreconditionFailed},
		{"unmodified since the same second", []string{"If-Unmodified-Since", same}, nil},
		{"unmodified since after", []string{"If-Unmodified-Since", after}, nil},
		{"match overrules unmodified since", []string{"If-Match", `"abc"`, "If-Unmodified-Since", before}, nil},
		{"none match overrules modified since", []string{"If-None-Match", `"x"`, "If-Modified-Since", after}, nil},
		{"none match fails although modified", []string{"If-None-Match", `"abc"`, "If-Modified-Since", before},
			ErrNotModified},
		{"match fails before none match", []string{"If-Match", `"x"`, "If-None-Match", `"abc"`}, ErrPreconditionFailed},
		{"no date", []string{"If-Modified-Since", "yesterday", "If-Unmodified-Since", "tomorrow"}, nil},
	} {
		h := http.Header{}
		copyHeaders := http.Header{}
		for i := 0; i < len(tc.headers); i += 2 {
			h.Add(tc.headers[i], tc.headers[i+1])
			copyHeaders.Add("X-Amz-Copy-Source-"+tc.headers[i], tc.headers[i+1])
		}
		c := ParseConditions(h)
		if err := c.EvaluateRead(etag, modified); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}

		// For the source of a copy, every failed condition is PreconditionFailed.
		c = ParseCopyConditions(copyHeaders)
		want := tc.want
		if want != nil {
			want = ErrPreconditionFailed
		}
		if err := c.EvaluateCopy(etag, modified); !errors.Is(err, want) {
			t.Errorf("copy, %s: got %v, want %v", tc.name, err, want)
		}
		// Headers whose dates cannot be read count as no condition.
		if c.IsZero() != (tc.headers == nil || tc.name == "no date") {
			t.Errorf("%s: IsZero = %v", tc.name, c.IsZero())
		}
	}
}

// TestNames checks which bucket names and keys are valid.
func TestNames(t *testing.T) {
	t.Parallel()
	for name, ok := range map[string]bool{
		"abc": true, "a1b": true, "0ab": true, "my-bucket": true, "my_bucket": true, "my.bucket.eu": true,
		strings.Repeat("a", 63): true, "1.2.3": true, "1.2.3.4.5": true, "1a.2.3.4": true,
		"a--b": true, "ab": false, "": false, strings.Repeat("a", 64): false, "Abc": false, "a b": false, "-ab": false,
		"ab-": false, ".ab": false, "ab.": false, "a..b": false, "a.-b": false, "a-.b": false,
		"_ab": false, "ab_": false, "a/b": false, "a%2fb": false, "ä-b": false, "a\x00b": false, "192.168.1.1": false,
		"1.2.3.4": false, "999.1.1.1": false, "xn--abc": false, "sthree-x": false,
		"abc-s3alias": false, "abc--ol-s3": false, "abc--x-s3": false, "abc.mrap": false, "..": false, "../": false,
	} {
		var want error
		if !ok {
			want = ErrInvalidBucketName
		}
		if err := CheckBucketName(name); !errors.Is(err, want) {
			t.Errorf("bucket %q: %v", name, err)
		}
	}
	// The two booleans say whether CheckMinIOBucketName and CheckExistingBucketName accept the
	// name.
	for name, want := range map[string][2]bool{
		"xn--abc": {true, true}, "a--table-s3": {true, true}, "a.mrap": {true, true}, "a_b": {true, true},
		"Photos": {false, true}, "a:b": {false, true}, "a_.b": {false, true}, "ab": {}, "_ab": {}, "ab:": {},
		"a..b": {}, "a.-b": {}, "a-.b": {}, "a b": {}, "a/b": {}, "a*b": {}, "äbc": {}, "1.2.3.4": {},
		strings.Repeat("A", 64): {},
	} {
		if got := [2]bool{CheckMinIOBucketName(name) == nil, CheckExistingBucketName(name) == nil}; got != want {
			t.Errorf("bucket %q: got %v, want %v", name, got, want)
		}
	}
	// A key must be valid UTF-8 of 1 to 1024 bytes. "ä" has two bytes, and the last case is a
	// surrogate.
	for key, want := range map[string]error{
		"a": nil, "..": nil, "../x": nil, "a/../../b": nil, "//": nil, "/": nil, `\`: nil, "\x00": nil, "\x01\x1f": nil,
		"a b\n": nil, "%2e": nil, strings.Repeat("k", 1024): nil,
		strings.Repeat("ä", 512): nil, strings.Repeat("k", 1025): ErrKeyTooLong,
		strings.Repeat("ä", 513): ErrKeyTooLong, "": ErrInvalidURI, "\xff": ErrInvalidURI, "a\xc3": ErrInvalidURI,
		"\xed\xa0\x80": ErrInvalidURI,
	} {
		if err := CheckKey(key); !errors.Is(err, want) {
			t.Errorf("key %q: got %v, want %v", key, err, want)
		}
	}
}

// TestErrors checks that With keeps the code and the status, and leaves the shared error unchanged.
// It also checks that an *Error is found among joined errors.
func TestErrors(t *testing.T) {
	t.Parallel()
	special := ErrNoSuchKey.With("another message")
	if !errors.Is(special, ErrNoSuchKey) || errors.Is(special, ErrNoSuchBucket) || special.Status != 404 ||
		ErrNoSuchKey.Message == "another message" {
		t.Errorf("got %+v", special)
	}
	if e, ok := errors.AsType[*Error](errors.Join(errors.New("x"), special)); !ok || e != special {
		t.Errorf("AsType gave %v", e)
	}
}
