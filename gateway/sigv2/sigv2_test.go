package sigv2

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"ostor/gateway/s3"
)

// The credentials of Amazon's examples (developer guide, "Signing and Authenticating REST
// Requests").
const (
	exampleKey    = "AKIAIOSFODNN7EXAMPLE"
	exampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
)

// exampleLookup knows only the access key of Amazon's examples. It gives it the account id 7.
func exampleLookup(_ context.Context, accessKey string) (s3.Credential, error) {
	if accessKey != exampleKey {
		return s3.Credential{}, s3.ErrInvalidAccessKeyID
	}
	return s3.Credential{Secret: exampleSecret, UserID: 7}, nil
}

// readRequest parses a request without a body. The lines of text end with LF.
func readRequest(t testing.TB, text string) *http.Request {
	t.Helper()
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(strings.ReplaceAll(text, "\n", "\r\n") + "\r\n")))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func date(t testing.TB, s string) time.Time {
	t.Helper()
	d, err := s3.ParseDate(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestPublishedExamples verifies the signed requests in Amazon's developer guide.
func TestPublishedExamples(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, bucket, now, text string }{
		{"get", "johnsmith", "Tue, 27 Mar 2007 19:36:42 +0000", `GET /photos/puppy.jpg HTTP/1.1
Host: johnsmith.s3.amazonaws.com
Date: Tue, 27 Mar 2007 19:36:42 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:bWq2s1WEIj+Ydj0vQ697zp+IXMU=
`},
		{"put", "johnsmith", "Tue, 27 Mar 2007 21:15:45 +0000", `PUT /photos/puppy.jpg HTTP/1.1
Content-Type: image/jpeg
Content-Length: 94328
Host: johnsmith.s3.amazonaws.com
Date: Tue, 27 Mar 2007 21:15:45 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:MyyxeRY7whkBe+bq8fHCL/2kKUg=
`},
		{"list", "johnsmith", "Tue, 27 Mar 2007 19:42:41 +0000", `GET /?prefix=photos&max-keys=50&marker=puppy HTTP/1.1
User-Agent: Mozilla/5.0
Host: johnsmith.s3.amazonaws.com
Date: Tue, 27 Mar 2007 19:42:41 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:htDYFYduRNen8P9ZfE/s9SuKy0U=
`},
		{"fetch acl", "johnsmith", "Tue, 27 Mar 2007 19:44:46 +0000", `GET /?acl HTTP/1.1
Host: johnsmith.s3.amazonaws.com
Date: Tue, 27 Mar 2007 19:44:46 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:c2WLPFtWHVgbEmeEG93a4cG37dM=
`},
		{"upload", "static.johnsmith.net", "Tue, 27 Mar 2007 21:06:08 +0000", `PUT /db-backup.dat.gz HTTP/1.1
User-Agent: curl/7.15.5
Host: static.johnsmith.net:8080
Date: Tue, 27 Mar 2007 21:06:08 +0000
x-amz-acl: public-read
content-type: application/x-download
Content-MD5: 4gJE4saaMU4BqNR0kLY+lw==
X-Amz-Meta-ReviewedBy: joe@johnsmith.net
X-Amz-Meta-ReviewedBy: jane@johnsmith.net
X-Amz-Meta-FileChecksum: 0x02661779
X-Amz-Meta-ChecksumAlgorithm: crc32
Content-Disposition: attachment; filename=database.dat
Content-Encoding: gzip
Content-Length: 5913339
Authorization: AWS AKIAIOSFODNN7EXAMPLE:ilyl83RwaSoYIEdixDQcA4OnAnc=
`},
		{"list all my buckets", "", "Wed, 28 Mar 2007 01:29:59 +0000", `GET / HTTP/1.1
Host: s3.amazonaws.com
Date: Wed, 28 Mar 2007 01:29:59 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:qGdzdERIC03wnaRNKh6OqZehG9s=
`},
		{"unicode keys", "", "Wed, 28 Mar 2007 01:49:49 +0000", `GET /dictionary/fran%C3%A7ais/pr%c3%a9f%c3%a8re HTTP/1.1
Host: s3.amazonaws.com
Date: Wed, 28 Mar 2007 01:49:49 +0000
Authorization: AWS AKIAIOSFODNN7EXAMPLE:DNEZGsoieTZ92F3bUfSPQcbGmlM=
`},
		{"query", "johnsmith", "Thu, 29 Mar 2007 03:40:20 +0000", `GET /photos/puppy.jpg?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620 HTTP/1.1
Host: johnsmith.s3.amazonaws.com
`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := readRequest(t, tc.text)
			sig, err := Verify(r, date(t, tc.now), tc.bucket, exampleLookup)
			if err != nil {
				t.Fatalf("Verify: %v", err)
			}
			if sig.Version != 2 || !sig.Time.Equal(date(t, tc.now)) {
				t.Errorf("got %+v", sig)
			}
			if sig.Credential.UserID != 7 || sig.Credential.AccessKey != exampleKey { // as exampleLookup returns them
				t.Errorf("got the credential %+v", sig.Credential)
			}
			presigned := tc.name == "query"
			if sig.Presigned != presigned || InQuery(r) != presigned || InHeader(r) == presigned {
				t.Errorf("Presigned = %v, InQuery = %v, InHeader = %v", sig.Presigned, InQuery(r), InHeader(r))
			}

			// The signature covers the bucket in the Host header.
			_, err = Verify(r, date(t, tc.now), tc.bucket+"x", exampleLookup)
			if !errors.Is(err, s3.ErrSignatureDoesNotMatch) {
				t.Errorf("another bucket: %v", err)
			}
		})
	}
}

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// sign returns a request that minio-go signed, as a server receives it. edit, if not nil, changes
// the request before it is signed.
func sign(t testing.TB, method, target string, edit func(*http.Request)) *http.Request {
	t.Helper()
	r, err := http.NewRequest(method, "http://s3.example.com"+target, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Date", now.Format(http.TimeFormat))
	if edit != nil {
		edit(r)
	}
	const virtualHost = false
	return arrive(t, signer.SignV2(*r, exampleKey, exampleSecret, virtualHost))
}

// arrive converts a request of a client into the request that the server gets.
func arrive(t testing.TB, r *http.Request) *http.Request {
	t.Helper()
	var b bytes.Buffer
	if err := r.Write(&b); err != nil {
		t.Fatal(err)
	}
	s, err := http.ReadRequest(bufio.NewReader(&b))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestResource checks which resource, the last part of the string to sign, a client may sign for
// which URL. For example, botocore signs "/bucket/" and sends "/bucket".
func TestResource(t *testing.T) {
	t.Parallel()
	const now = "Wed, 28 Mar 2007 01:49:49 +0000"
	for _, tc := range []struct {
		sent, signed string
		ok           bool
	}{
		{"http://s3.example.com", "/", true},
		// A proxy may have removed escapes from the path.
		{"/box/(AZaz09-._~:[{", "/box/%28AZaz09-._~%3A%5B%7B", true}, {"/box/(", "/box/%29", false},
		// If the first parameter selects the management API, clients sign only that parameter.
		{"/?ostor-users&acl", "/?ostor-users", true}, {"/?acl&ostor-users", "/?ostor-users", false},
		{"/?acl&ostor-users", "/?acl&ostor-users", true},
		// A prefix is not signed, whatever its value looks like. Empty parameters are skipped.
		{"/box?prefix=a%26versionId%3D1", "/box", true}, {"/box?&&acl&&", "/box?acl", true},
		// Only a bucket's path may be signed with an additional slash at its end.
		{"/box", "/box", true}, {"/box", "/box/", true}, {"/box?acl", "/box/?acl", true}, {"/box/", "/box/", true},
		{"/box", "/other/", false}, {"/box/k", "/box/k/", false}, {"/", "//", false}, {"/box", "/box//", false},
		{"/box?acl", "/box/", false},
	} {
		h := hmac.New(sha1.New, []byte(exampleSecret))
		fmt.Fprintf(h, "PUT\n\n\n%s\n%s", now, tc.signed)
		r := readRequest(t, "PUT "+tc.sent+" HTTP/1.1\nHost: s3.example.com\nDate: "+now+
			"\nAuthorization: AWS "+exampleKey+":"+base64.StdEncoding.EncodeToString(h.Sum(nil))+"\n")
		const noHostBucket = "" // the bucket is in the path
		_, err := Verify(r, date(t, now), noHostBucket, exampleLookup)
		var want error
		if !tc.ok {
			want = s3.ErrSignatureDoesNotMatch
		}
		if !errors.Is(err, want) {
			t.Errorf("%s signed as %s: %v", tc.sent, tc.signed, err)
		}
	}

	// If the host names the bucket, the path is a key, and "k" and "k/" are two different objects.
	for signed, want := range map[string]error{"/box/k": nil, "/box/k/": s3.ErrSignatureDoesNotMatch} {
		h := hmac.New(sha1.New, []byte(exampleSecret))
		fmt.Fprintf(h, "PUT\n\n\n\nx-amz-date:%s\n%s", now, signed)
		r := readRequest(t, "PUT /k HTTP/1.1\nHost: box.s3.example.com\nDate: garbage\nX-Amz-Date: "+now+
			"\nAuthorization: AWS "+exampleKey+":"+base64.StdEncoding.EncodeToString(h.Sum(nil))+"\n")
		if _, err := Verify(r, date(t, now), "box", exampleLookup); !errors.Is(err, want) {
			t.Errorf("a key signed as %s: %v", signed, err)
		}
	}
}

// TestSpellings checks that requests are accepted which real clients send or sign in another way
// than the specification says.
func TestSpellings(t *testing.T) {
	t.Parallel()
	signature := func(text string) string {
		mac := hmac.New(sha1.New, []byte(exampleSecret))
		mac.Write([]byte(text))
		return base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	at := now.Format(http.TimeFormat)
	// header returns a request that is signed in its header. text is the end of the string to sign,
	// after the line for Date.
	header := func(target, headers, text string) string {
		return "GET " + target + " HTTP/1.1\nHost: h\nDate: " + at + "\n" + headers +
			"Authorization: AWS " + exampleKey + ":" + signature("GET\n\n\n"+at+"\n"+text) + "\n"
	}

	// Find an expiry time whose signature has a "+", which the last request sends unescaped.
	var expires, withPlus string
	for i := int64(0); !strings.Contains(withPlus, "+"); i++ {
		expires = strconv.FormatInt(now.Unix()+i, 10)
		withPlus = signature("GET\n\n\n" + expires + "\n/b/k")
	}
	// The requests have raw characters in the path, a signed Date beside x-amz-date, a semicolon in
	// a value, and the unescaped "+".
	for _, text := range []string{
		header("/b/{a|b}", "", "/b/{a|b}"),
		header("/b/k", "X-Amz-Date: "+at+"\n", "x-amz-date:"+at+"\n/b/k"),
		header("/b/k?response-content-type=a;b", "", "/b/k?response-content-type=a;b"),
		"GET /b/k?AWSAccessKeyId=" + exampleKey + "&Expires=" + expires + "&Signature=" + withPlus +
			" HTTP/1.1\nHost: h\n",
	} {
		if _, err := Verify(readRequest(t, text), now, "", exampleLookup); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// parameters returns a query with n different parameters.
func parameters(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "&p%d", i)
	}
	return b.String()
}

// TestMinioRequests verifies signatures of minio-go for unusual paths and queries, in the header
// and presigned.
func TestMinioRequests(t *testing.T) {
	t.Parallel()
	const noHostBucket = "" // the bucket is in the path
	for _, target := range []string{"/", "/b", "/b/k", "/b/a//b", "/b/a%20b+c", "/b/%C3%A4", "/b/k?acl", "/b?uploads",
		"/b?prefix=x&delete", "/b/k?uploadId=a%2Fb&partNumber=2",
		"/b/k?response-content-type=text%2Fplain&versionId=x"} {
		edit := func(r *http.Request) {
			r.Header.Set("X-Amz-Meta-B", "two words")
			r.Header.Set("X-Amz-Acl", "private")
		}
		if _, err := Verify(sign(t, "PUT", target, edit), now, noHostBucket, exampleLookup); err != nil {
			t.Errorf("header, %s: %v", target, err)
		}
		r, err := http.NewRequest("GET", "http://s3.example.com"+target, nil)
		if err != nil {
			t.Fatal(err)
		}
		const validSeconds, virtualHost = 600, false
		presigned := arrive(t, signer.PreSignV2(*r, exampleKey, exampleSecret, validSeconds, virtualHost))
		if _, err := Verify(presigned, time.Now(), noHostBucket, exampleLookup); err != nil {
			t.Errorf("query, %s: %v", target, err)
		}
	}
}

// TestAttacks changes a signed request in many ways. Each change must give the expected error. The
// test's own header X-Test-Skew says by how many seconds the client's clock is ahead.
func TestAttacks(t *testing.T) {
	t.Parallel()
	set := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	for _, tc := range []struct {
		name   string
		change func(*http.Request)
		want   error
	}{
		{"as signed", func(*http.Request) {}, nil},
		{"method", func(r *http.Request) { r.Method = "DELETE" }, s3.ErrSignatureDoesNotMatch},
		{"path", func(r *http.Request) { r.URL.Path = "/b/other" }, s3.ErrSignatureDoesNotMatch},
		{"sub-resource added", func(r *http.Request) { r.URL.RawQuery = "acl" }, s3.ErrSignatureDoesNotMatch},
		{"new sub-resource added", func(r *http.Request) { r.URL.RawQuery = "attributes" },
			s3.ErrSignatureDoesNotMatch},
		{"override added", func(r *http.Request) { r.URL.RawQuery = "response-content-type=text/html" },
			s3.ErrSignatureDoesNotMatch},
		{"management call added", func(r *http.Request) { r.URL.RawQuery = "ostor-users" },
			s3.ErrSignatureDoesNotMatch},
		{"copy source added", set("X-Amz-Copy-Source", "/secret/key"), s3.ErrSignatureDoesNotMatch},
		{"acl added", set("X-Amz-Acl", "public-read"), s3.ErrSignatureDoesNotMatch},
		{"metadata added", set("X-Amz-Meta-X", "y"), s3.ErrSignatureDoesNotMatch},
		{"type changed", set("Content-Type", "text/html"), s3.ErrSignatureDoesNotMatch},
		{"digest added", set("Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg=="), s3.ErrSignatureDoesNotMatch},
		{"date changed", set("Date", now.Add(time.Second).Format(http.TimeFormat)), s3.ErrSignatureDoesNotMatch},
		{"15 minutes old", set("X-Test-Skew", "-900"), nil},
		{"15 minutes ahead", set("X-Test-Skew", "900"), nil},
		{"15:01 old", set("X-Test-Skew", "-901"), s3.ErrRequestTimeTooSkewed},
		{"15:01 ahead", set("X-Test-Skew", "901"), s3.ErrRequestTimeTooSkewed},
		{"no date", func(r *http.Request) { r.Header.Del("Date") }, s3.ErrAccessDenied},
		{"date before 1970", set("Date", "Wed, 31 Dec 1969 23:59:59 GMT"), s3.ErrAccessDenied},
		{"128 parameters", func(r *http.Request) { r.URL.RawQuery = parameters(128) }, nil},
		{"513 parameters", func(r *http.Request) { r.URL.RawQuery = parameters(513) }, s3.ErrInvalidURI},
		{"malformed escape in a name", func(r *http.Request) { r.URL.RawQuery = "%zz=a" }, s3.ErrInvalidURI},
		{"headers in the query do not count", func(r *http.Request) {
			r.URL.RawQuery = "X-Amz-Content-Sha256=garbage&x-amz-acl=public-read"
		}, nil},
		{"payload hash is garbage", set("X-Amz-Content-Sha256", "garbage"), s3.ErrInvalidArgument},
		{"signature and more", set("Authorization", "AWS "+exampleKey+":MyyxeRY7whkBe+bq8fHCL/2kKUg=x"),
			s3.ErrInvalidArgument},
		{"date is garbage", set("Date", "tomorrow"), s3.ErrAccessDenied},
		{"amz date added", set("X-Amz-Date", now.Format(http.TimeFormat)), s3.ErrSignatureDoesNotMatch},
		{"two dates", func(r *http.Request) { r.Header.Add("Date", r.Header.Get("Date")) }, s3.ErrInvalidArgument},
		{"unknown key", set("Authorization", "AWS AKIAIOSFODNN7EXAMPLF:MyyxeRY7whkBe+bq8fHCL/2kKUg="),
			s3.ErrInvalidAccessKeyID},
		{"wrong signature", set("Authorization", "AWS "+exampleKey+":MyyxeRY7whkBe+bq8fHCL/2kKUg="),
			s3.ErrSignatureDoesNotMatch},
		{"no signature", set("Authorization", "AWS "+exampleKey), s3.ErrInvalidArgument},
		{"empty signature", set("Authorization", "AWS "+exampleKey+":"), s3.ErrInvalidArgument},
		{"no key", set("Authorization", "AWS :MyyxeRY7whkBe+bq8fHCL/2kKUg="), s3.ErrInvalidArgument},
		{"short signature", set("Authorization", "AWS "+exampleKey+":AAAA"), s3.ErrInvalidArgument},
		{"two authorizations", func(r *http.Request) { r.Header.Add("Authorization", r.Header.Get("Authorization")) },
			s3.ErrInvalidArgument},
		{"query credentials too", func(r *http.Request) { r.URL.RawQuery = "AWSAccessKeyId=x&Signature=y&Expires=1" },
			s3.ErrInvalidArgument},
		{"version 4 in the query too", func(r *http.Request) { r.URL.RawQuery = "X-Amz-Signature=y" },
			s3.ErrInvalidArgument},
		{"parameter twice", func(r *http.Request) { r.URL.RawQuery = "a=1&a=2" }, s3.ErrInvalidArgument},
		{"malformed escape", func(r *http.Request) { r.URL.RawQuery = "a=%zz" }, s3.ErrInvalidURI},
		{"two types", func(r *http.Request) {
			r.Header.Add("Content-Type", "a")
			r.Header.Add("Content-Type", "b")
		}, s3.ErrInvalidArgument},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := sign(t, "PUT", "/b/k", nil)
			tc.change(r)
			// To simulate a client whose clock is ahead, set the server's clock back.
			at := now
			if skew := r.Header.Get("X-Test-Skew"); skew != "" {
				s, err := strconv.Atoi(skew)
				if err != nil {
					t.Fatal(err)
				}
				at = now.Add(-time.Duration(s) * time.Second)
			}
			sig, err := Verify(r, at, "", exampleLookup)
			if !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			if (sig == nil) != (err != nil) {
				t.Errorf("a signature of %+v came with error %v", sig, err)
			}
			// Only the error about the clock tells the client how much skew is allowed.
			skew := s3.Detail{Name: "MaxAllowedSkewMilliseconds", Value: "900000"}
			if got := slices.Contains(s3.DetailsOf(err), skew); got != (tc.want == s3.ErrRequestTimeTooSkewed) {
				t.Errorf("the details are %v", s3.DetailsOf(err))
			}
		})
	}
}

// TestAttacksOnQuery changes a presigned URL in many ways. Each change must give the expected
// error.
func TestAttacksOnQuery(t *testing.T) {
	t.Parallel()
	base, err := http.NewRequest("GET", "http://s3.example.com/b/k", nil)
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	const validSeconds, virtualHost = 600, false
	link := signer.PreSignV2(*base, exampleKey, exampleSecret, validSeconds, virtualHost).URL.String()
	for _, tc := range []struct {
		name   string
		after  time.Duration // the time between signing and verifying
		change func(*http.Request, url.Values)
		want   error
	}{
		{"as signed", 0, nil, nil},
		{"expired", 602 * time.Second, nil, s3.ErrRequestExpired},
		{"used as put", 0, func(r *http.Request, _ url.Values) { r.Method = "PUT" }, s3.ErrSignatureDoesNotMatch},
		{"copy source added", 0, func(r *http.Request, _ url.Values) { r.Header.Set("X-Amz-Copy-Source", "/a/b") },
			s3.ErrSignatureDoesNotMatch},
		{"longer life", 0, func(_ *http.Request, q url.Values) { q.Set("Expires", "9999999999") },
			s3.ErrSignatureDoesNotMatch},
		{"expires absent", 0, func(_ *http.Request, q url.Values) { q.Del("Expires") }, s3.ErrAccessDenied},
		{"expires negative", 0, func(_ *http.Request, q url.Values) { q.Set("Expires", "-1") }, s3.ErrAccessDenied},
		{"expires with a sign", 0, func(_ *http.Request, q url.Values) { q.Set("Expires", "+9999999999") },
			s3.ErrAccessDenied},
		{"key absent", 0, func(_ *http.Request, q url.Values) { q.Del("AWSAccessKeyId") }, s3.ErrAccessDenied},
		{"expires overflows", 0, func(_ *http.Request, q url.Values) { q.Set("Expires", "99999999999999999999") },
			s3.ErrAccessDenied},
		{"expires 0", 0, func(_ *http.Request, q url.Values) { q.Set("Expires", "0") }, s3.ErrRequestExpired},
		{"signature absent", 0, func(_ *http.Request, q url.Values) { q.Del("Signature") }, s3.ErrAccessDenied},
		{"override added", 0, func(_ *http.Request, q url.Values) { q.Set("response-content-type", "text/html") },
			s3.ErrSignatureDoesNotMatch},
		{"version 4 too", 0, func(_ *http.Request, q url.Values) { q.Set("X-Amz-Algorithm", "x") },
			s3.ErrInvalidArgument},
		{"authorization too", 0, func(r *http.Request, _ url.Values) { r.Header.Set("Authorization", "Basic x") },
			s3.ErrInvalidArgument},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r, err := http.NewRequest("GET", link, nil)
			if err != nil {
				t.Fatal(err)
			}
			if tc.change != nil {
				q := r.URL.Query()
				tc.change(r, q)
				r.URL.RawQuery = q.Encode()
			}
			if _, err := Verify(arrive(t, r), start.Add(tc.after), "", exampleLookup); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// TestPresignedReadsOneWay checks that a request is refused if it has the same string to sign as a
// signed request, but another meaning.
func TestPresignedReadsOneWay(t *testing.T) {
	t.Parallel()
	const sum = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
	// verify signs a string with the lines amz and the given resource. It sends that signature in a
	// request with the given query and headers.
	verify := func(amz, resource, query string, headers ...string) (*s3.Signature, error) {
		expires := strconv.FormatInt(now.Unix()+60, 10)
		mac := hmac.New(sha1.New, []byte(exampleSecret))
		mac.Write([]byte("PUT\n\n\n" + expires + "\n" + amz + resource))
		u := &url.URL{Path: "/b/k", RawQuery: query + "&AWSAccessKeyId=" + exampleKey + "&Expires=" + expires +
			"&Signature=" + url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))}
		r := &http.Request{Method: "PUT", URL: u, Header: http.Header{}}
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		return Verify(r, now, "", exampleLookup)
	}
	// The queries good and bad give the same string to sign.
	for _, tc := range []struct{ name, amz, resource, good, bad string }{
		{"a header in the name of another", "x-amz-copy-source:/a/b\nx-amz-meta-c:d\n", "/b/k",
			"x-amz-copy-source=/a/b&x-amz-meta-c=d", "x-amz-copy-source:/a/b%0ax-amz-meta-c=d"},
		{"a header in the value of another", "x-amz-acl:private\nx-amz-copy-source:/a/b\n", "/b/k",
			"x-amz-acl=private&x-amz-copy-source=/a/b", "x-amz-acl=private%0ax-amz-copy-source:/a/b"},
		{"a value in the name", "x-amz-copy-source:/a/b:c\n", "/b/k", "x-amz-copy-source=/a/b:c",
			"x-amz-copy-source:/a/b=c"},
		{"an upload in the number of its part", "", "/b/k?partNumber=1&uploadId=x", "partNumber=1&uploadId=x",
			"partNumber=1%26uploadId%3Dx"},
		{"a version in a type", "", "/b/k?response-content-type=a&versionId=1&versioning",
			"response-content-type=a&versionId=1&versioning", "response-content-type=a%26versionId%3D1&versioning"},
	} {
		if _, err := verify(tc.amz, tc.resource, tc.good); err != nil {
			t.Errorf("%s: as signed: %v", tc.name, err)
		}
		if _, err := verify(tc.amz, tc.resource, tc.bad); !errors.Is(err, s3.ErrInvalidArgument) {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
	// The SHA-256 of the body may be in the query.
	for _, name := range []string{"x-amz-content-sha256", "X-Amz-Content-Sha256"} {
		sig, err := verify("x-amz-content-sha256:"+sum+"\n", "/b/k", name+"="+sum)
		if err != nil || hex.EncodeToString(sig.SHA256[:]) != sum {
			t.Errorf("%s: got %+v, %v", name, sig, err)
		}
	}
	// A header takes precedence over a query parameter with the same name.
	sig, err := verify("x-amz-content-sha256:"+sum+"\n", "/b/k", "x-amz-content-sha256=UNSIGNED-PAYLOAD",
		"X-Amz-Content-Sha256", sum)
	if err != nil || hex.EncodeToString(sig.SHA256[:]) != sum {
		t.Errorf("header and parameter: got %+v, %v", sig, err)
	}
	// A value may have an ampersand, as long as no name of a signed parameter follows it.
	_, err = verify("", "/b/k?response-content-disposition=a&b=c", "response-content-disposition=a%26b%3Dc")
	if err != nil {
		t.Error(err)
	}
}

// TestKind checks that InHeader does not take a version 4 signature for version 2, and that a
// single parameter is enough for InQuery.
func TestKind(t *testing.T) {
	t.Parallel()
	r := readRequest(t, "GET /?AWSAccessKeyId=a HTTP/1.1\nHost: h\nAuthorization: AWS4-HMAC-SHA256 x\n")
	if InHeader(r) || !InQuery(r) {
		t.Errorf("in the header %v, in the query %v", InHeader(r), InQuery(r))
	}
	r.URL.RawQuery = "Signature=a"
	if !InQuery(r) {
		t.Error("a signature without a key is not seen")
	}
}

// TestLookupErrors checks that an error of the function that looks up access keys is returned. Only
// the error for an unknown key gets details about the signature.
func TestLookupErrors(t *testing.T) {
	t.Parallel()
	down := errors.New("no answer")
	_, err := Verify(sign(t, "GET", "/", nil), now, "",
		func(context.Context, string) (s3.Credential, error) { return s3.Credential{}, down })
	if !errors.Is(err, down) || s3.DetailsOf(err) != nil {
		t.Errorf("got %v, want only the lookup's error", err)
	}
	unknown := func(context.Context, string) (s3.Credential, error) { return s3.Credential{}, s3.ErrInvalidAccessKeyID }
	_, err = Verify(sign(t, "GET", "/", nil), now, "", unknown)
	if !errors.Is(err, s3.ErrInvalidAccessKeyID) || s3.DetailsOf(err) == nil {
		t.Errorf("an unknown key: got %v without details", err)
	}
}

// FuzzVerify checks that no request is accepted when its sender does not know the secret.
func FuzzVerify(f *testing.F) {
	f.Add("AWS a:MyyxeRY7whkBe+bq8fHCL/2kKUg=", "acl&prefix=x", "Tue, 27 Mar 2007 21:15:45 +0000")
	f.Add("", "AWSAccessKeyId=a&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620", "")
	f.Fuzz(func(t *testing.T, auth, query, date string) {
		r := &http.Request{Method: "GET", URL: &url.URL{Path: "/b/k", RawQuery: query},
			Header: http.Header{"Date": {date}}}
		if auth != "" {
			r.Header.Set("Authorization", auth)
		}
		if sig, err := Verify(r, now, "", exampleLookup); err == nil {
			t.Errorf("accepted %+v without the secret", sig)
		}
	})
}

// FuzzTamper changes a request that is signed in its query. If it is still accepted, everything
// that the signature covers must be unchanged.
func FuzzTamper(f *testing.F) {
	f.Add("GET", "/b/k", "acl&versionId=1", "", "") // as it was signed
	f.Add("GET", "/b/k", "acl&versionId=1", "X-Amz-Acl", "private")
	f.Add("PUT", "/b/k%2Fl", "versionId=1&acl=", "X-Amz-Copy-Source", "/box/secret")
	f.Fuzz(func(t *testing.T, method, path, query, name, value string) {
		const signed = "GET\n\n\n1175139700\n/b/k?acl&versionId=1"
		mac := hmac.New(sha1.New, []byte(exampleSecret))
		mac.Write([]byte(signed))
		u := &url.URL{Path: path, RawQuery: query + "&AWSAccessKeyId=" + exampleKey + "&Expires=1175139700&Signature=" +
			url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))}
		r := &http.Request{Method: method, URL: u, Header: http.Header{}}
		if name != "" {
			r.Header.Set(name, value)
		}
		beforeExpiry := time.Unix(1175139700-60, 0)
		if _, err := Verify(r, beforeExpiry, "", exampleLookup); err != nil {
			isUnchanged := method == "GET" && path == "/b/k" && query == "acl&versionId=1" && name == ""
			if isUnchanged {
				t.Fatalf("as signed: %v", err)
			}
			return
		}

		// The changed request was accepted, so it must mean the same as the signed request.
		if method != "GET" || path != "/b/k" {
			t.Errorf("accepted %s %s", method, path)
		}
		q, err := url.ParseQuery(query)
		hasSignedParameters := len(q["acl"]) == 1 && q.Get("versionId") == "1"
		if err == nil && !hasSignedParameters {
			t.Errorf("accepted the query %s", query)
		}
		for key := range q {
			if subresources[key] && key != "acl" && key != "versionId" {
				t.Errorf("accepted %s in addition", key)
			}
		}
		if strings.HasPrefix(http.CanonicalHeaderKey(name), "X-Amz-") {
			t.Errorf("accepted %s: %s", name, value)
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	r := sign(b, "PUT", "/b/dir/key", func(r *http.Request) { r.Header.Set("X-Amz-Meta-A", "b") })
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Verify(r, now, "", exampleLookup); err != nil {
			b.Fatal(err)
		}
	}
}
