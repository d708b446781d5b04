package sigv4

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/s3"
)

var sdkCredentials = aws.Credentials{AccessKeyID: exampleKey, SecretAccessKey: exampleSecret}

var sdkSigner = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

// signed returns a request that the AWS SDK has signed, as a server receives it. edit, if not nil,
// changes the request before it is signed.
func signed(t testing.TB, method, target, body string, edit func(*http.Request)) *http.Request {
	t.Helper()
	r, err := http.NewRequest(method, "http://bucket.example.com"+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Amz-Content-Sha256", hashOf(body))
	if edit != nil {
		edit(r)
	}
	if err := sdkSigner.SignHTTP(context.Background(), sdkCredentials, r, r.Header.Get("X-Amz-Content-Sha256"), "s3",
		"us-east-1", exampleTime); err != nil {
		t.Fatal(err)
	}
	return arrive(t, r)
}

// presignedRequest returns a presigned request of the AWS SDK, as a server receives it. seconds is
// the value of X-Amz-Expires. edit, if not nil, changes the request before it is signed.
func presignedRequest(t testing.TB, method, target string, seconds string, edit func(*http.Request)) *http.Request {
	t.Helper()
	r, err := http.NewRequest(method, "http://bucket.example.com"+target, nil)
	if err != nil {
		t.Fatal(err)
	}
	q := r.URL.Query()
	if seconds != "" {
		q.Set("X-Amz-Expires", seconds)
	}
	r.URL.RawQuery = q.Encode()
	if edit != nil {
		edit(r)
	}
	link, head, err := sdkSigner.PresignHTTP(context.Background(), sdkCredentials, r, s3.UnsignedPayload, "s3",
		"us-east-1", exampleTime)
	if err != nil {
		t.Fatal(err)
	}

	// Build what the user of the URL sends: the link, and the headers that the SDK has signed.
	u, err := url.Parse(link)
	if err != nil {
		t.Fatal(err)
	}
	sent := &http.Request{Method: method, URL: u, Host: u.Host, Header: http.Header{}}
	for k, v := range head {
		if k != "Host" {
			sent.Header[k] = v
		}
	}
	return arrive(t, sent)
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

// TestSDKRequests verifies signatures of the AWS SDK for many unusual object keys and queries, in
// the header and presigned.
func TestSDKRequests(t *testing.T) {
	t.Parallel()
	v := New(Options{})
	targets := []string{"/", "/key", "/a//b", "/../x", "/a/../../b", "/%2e%2e%2f", "/%252e", "//", "/%00", "/%01%1F",
		"/%20+%2B", "/~tilde-_.", "/%C3%A4%F0%9F%98%80", "/'()*!@:$&=;,",
		"/?list-type=2&prefix=a%2Fb%20c&delimiter=%2F", "/k?uploadId=x&partNumber=3", "/?acl",
		"/?prefix=%C3%A4&marker=", "/" + strings.Repeat("%C3%A4", 512)}
	for _, target := range targets {
		if _, err := v.Verify(signed(t, "GET", target, "", nil), exampleTime, exampleLookup); err != nil {
			t.Errorf("header, %s: %v", target, err)
		}
		if _, err := v.Verify(presignedRequest(t, "GET", target, "60", nil), exampleTime, exampleLookup); err != nil {
			t.Errorf("presigned, %s: %v", target, err)
		}
	}
}

// TestCanonical checks that a signature stays valid if the request arrives in an equivalent form,
// such as with its query in another order.
func TestCanonical(t *testing.T) {
	t.Parallel()
	edit := func(r *http.Request) {
		r.Header["X-Amz-Meta-Zz"] = []string{"1", "2 3"}
		r.Header.Set("X-Amz-Meta-A", "b c")
		r.Header.Set("X-Amz-Meta-1", "digit")
		r.Header.Set("X-Amz-Meta-~", "tilde")
	}
	for name, change := range map[string]func(*http.Request){
		"as signed":          func(*http.Request) {},
		"query sorted anew":  func(r *http.Request) { r.URL.RawQuery = "b=2&&9z=~&a=1" },
		"values in one line": func(r *http.Request) { r.Header["X-Amz-Meta-Zz"] = []string{"1,2 3"} },
		"more space":         func(r *http.Request) { r.Header.Set("X-Amz-Meta-A", "\tb \t c ") },
		"length from FastCGI": func(r *http.Request) {
			r.ContentLength = -1
			r.Header["Content-Length"] = []string{"4"}
		},
		"no length header from FastCGI": func(r *http.Request) { r.Header.Del("Content-Length") },
	} {
		r := signed(t, "PUT", "/k?a=1&b=2&9z=~", "body", edit)
		change(r)
		if _, err := New(Options{}).Verify(r, exampleTime, exampleLookup); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	// An empty path means the same as "/".
	r := signed(t, "GET", "/", "", edit)
	r.URL.Path = ""
	if _, err := New(Options{}).Verify(r, exampleTime, exampleLookup); err != nil {
		t.Errorf("no path: %v", err)
	}
}

// TestAttacksOnHeaders changes a signed request in many ways. Each change must give the expected
// error.
func TestAttacksOnHeaders(t *testing.T) {
	t.Parallel()
	set := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	// auth returns a change that replaces a text in the Authorization header.
	auth := func(old, new string) func(*http.Request) {
		return func(r *http.Request) {
			a := r.Header.Get("Authorization")
			b := strings.Replace(a, old, new, 1)
			if a == b {
				panic("the test does not change " + a)
			}
			r.Header.Set("Authorization", b)
		}
	}
	tests := []struct {
		name   string
		change func(*http.Request)
		want   error // nil if the request must still be accepted
	}{
		{"as signed", func(*http.Request) {}, nil},
		{"other method", func(r *http.Request) { r.Method = "DELETE" }, s3.ErrSignatureDoesNotMatch},
		{"other path", func(r *http.Request) { r.URL.Path = "/other" }, s3.ErrSignatureDoesNotMatch},
		{"other query", func(r *http.Request) { r.URL.RawQuery = "acl" }, s3.ErrSignatureDoesNotMatch},
		{"parameter of a presigned request", func(r *http.Request) { r.URL.RawQuery = "X%2DAmz-Signature=a" },
			s3.ErrInvalidArgument},
		{"other host", func(r *http.Request) { r.Host = "other.example.com" }, s3.ErrSignatureDoesNotMatch},
		{"forwarded host", set("X-Forwarded-Host", "other.example.com"), nil},
		{"other host, forwarded the right one", func(r *http.Request) {
			r.Host = "other.example.com"
			r.Header.Set("X-Forwarded-Host", "bucket.example.com")
		}, s3.ErrSignatureDoesNotMatch},
		{"other payload hash", set("X-Amz-Content-Sha256", hashOf("other")), s3.ErrSignatureDoesNotMatch},
		{"unsigned payload instead", set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"), s3.ErrSignatureDoesNotMatch},
		{"unsigned trailer instead", set("X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
			s3.ErrSignatureDoesNotMatch},
		{"no payload hash", func(r *http.Request) { r.Header.Del("X-Amz-Content-Sha256") }, s3.ErrInvalidRequest},
		{"payload hash is empty", set("X-Amz-Content-Sha256", ""), s3.ErrInvalidArgument},
		{"payload hash is garbage", set("X-Amz-Content-Sha256", "garbage"), s3.ErrInvalidArgument},
		{"two payload hashes", func(r *http.Request) { r.Header.Add("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD") },
			s3.ErrInvalidArgument},
		{"signed header changed", set("Content-Type", "text/html"), s3.ErrSignatureDoesNotMatch},
		{"signed header doubled", func(r *http.Request) { r.Header.Add("Content-Type", "text/html") },
			s3.ErrSignatureDoesNotMatch},
		{"unsigned copy source", set("X-Amz-Copy-Source", "/secret/key"), s3.ErrAccessDenied},
		{"unsigned acl", set("X-Amz-Acl", "public-read"), s3.ErrAccessDenied},
		{"unsigned metadata", set("X-Amz-Meta-A", "b"), s3.ErrAccessDenied},
		{"unsigned tagging", set("X-Amz-Tagging", "a=b"), s3.ErrAccessDenied},
		{"unsigned token", set("X-Amz-Security-Token", "t"), s3.ErrAccessDenied},
		{"header that is no matter", set("User-Agent", "x"), nil},
		{"credentials in the query too", func(r *http.Request) { r.URL.RawQuery = "X-Amz-Signature=1" },
			s3.ErrInvalidArgument},
		{"version 2 in the query too", func(r *http.Request) { r.URL.RawQuery = "AWSAccessKeyId=1" },
			s3.ErrInvalidArgument},
		{"two authorizations", func(r *http.Request) { r.Header.Add("Authorization", r.Header.Get("Authorization")) },
			s3.ErrInvalidArgument},
		{"parameter twice", func(r *http.Request) { r.URL.RawQuery = "a=1&a=2" }, s3.ErrInvalidArgument},
		{"malformed escape", func(r *http.Request) { r.URL.RawQuery = "a=%zz" }, s3.ErrInvalidURI},
		{"malformed escape in a name", func(r *http.Request) { r.URL.RawQuery = "%zz=a" }, s3.ErrInvalidURI},
		{"128 parameters", func(r *http.Request) { r.URL.RawQuery = manyParameters(128) }, s3.ErrSignatureDoesNotMatch},
		{"513 parameters", func(r *http.Request) { r.URL.RawQuery = manyParameters(513) }, s3.ErrInvalidURI},
		{"no date", func(r *http.Request) { r.Header.Del("X-Amz-Date") }, s3.ErrAccessDenied},
		{"malformed date", set("X-Amz-Date", "20130524T000000"), s3.ErrAccessDenied},
		{"date with a fraction", set("X-Amz-Date", "20130524T000000.0Z"), s3.ErrAccessDenied},
		{"impossible date", set("X-Amz-Date", "20130532T000000Z"), s3.ErrAccessDenied},
		{"two dates", func(r *http.Request) { r.Header.Add("X-Amz-Date", "20130524T000000Z") }, s3.ErrAccessDenied},
		{"two dates and a third", func(r *http.Request) {
			r.Header.Add("X-Amz-Date", "20130524T000000Z")
			r.Header.Set("Date", "Fri, 24 May 2013 00:00:00 GMT")
		}, s3.ErrAccessDenied},
		{"date before 1970", set("X-Amz-Date", "19691231T235959Z"), s3.ErrAccessDenied},
		{"later date", set("X-Amz-Date", "20130524T000001Z"), s3.ErrSignatureDoesNotMatch},
		{"scope of another day", auth("20130524", "20130523"), s3.ErrAuthorizationHeaderMalformed},
		{"scope of another region", auth("us-east-1", "eu-west-1"), s3.ErrAuthorizationHeaderMalformed},
		{"scope of another service", auth("/s3/", "/iam/"), s3.ErrAuthorizationHeaderMalformed},
		{"scope without a region", auth("/us-east-1", ""), s3.ErrAuthorizationHeaderMalformed},
		{"scope without a key", auth(exampleKey+"/20130524/", ""), s3.ErrAuthorizationHeaderMalformed},
		{"scope without end", auth("/aws4_request", ""), s3.ErrAuthorizationHeaderMalformed},
		{"scope with another end", auth("aws4_request", "aws5_request"), s3.ErrAuthorizationHeaderMalformed},
		{"unknown key", auth(exampleKey, "AKIAIOSFODNN7EXAMPLF"), s3.ErrInvalidAccessKeyID},
		{"empty key", auth(exampleKey, ""), s3.ErrAuthorizationHeaderMalformed},
		{"other algorithm", auth("HMAC-SHA256", "HMAC-SHA512"), s3.ErrInvalidArgument},
		{"host not signed", auth(";host;", ";"), s3.ErrAuthorizationHeaderMalformed},
		{"date not signed", auth(";x-amz-date", ""), s3.ErrAccessDenied},
		{"signed headers doubled", auth("host;", "host;host;"), s3.ErrAuthorizationHeaderMalformed},
		{"signed header A", auth("SignedHeaders=", "SignedHeaders=A;"), s3.ErrAuthorizationHeaderMalformed},
		{"signed header Z", auth("SignedHeaders=", "SignedHeaders=Z;"), s3.ErrAuthorizationHeaderMalformed},
		{"signed header with a space", auth("SignedHeaders=", "SignedHeaders=a b;"),
			s3.ErrAuthorizationHeaderMalformed},
		{"signed header with a control character", auth("SignedHeaders=", "SignedHeaders=a\x7f;"),
			s3.ErrAuthorizationHeaderMalformed},
		// signedHeaders is the number of headers that the request has signed already.
		{"128 signed headers", auth("SignedHeaders=", "SignedHeaders="+manyHeaders(128-signedHeaders)),
			s3.ErrSignatureDoesNotMatch},
		{"513 signed headers", auth("SignedHeaders=", "SignedHeaders="+manyHeaders(513-signedHeaders)),
			s3.ErrAuthorizationHeaderMalformed},
		// With its scope, a key of 221 bytes just fits into maxCredential.
		{"key of 221 bytes", auth(exampleKey, strings.Repeat("k", 221)), s3.ErrInvalidAccessKeyID},
		{"key of 222 bytes", auth(exampleKey, strings.Repeat("k", 222)), s3.ErrAuthorizationHeaderMalformed},
		{"signed headers empty", auth("SignedHeaders=", "SignedHeaders=;"), s3.ErrAuthorizationHeaderMalformed},
		{"signature empty, and again", auth("Signature=", "Signature=,Signature="), s3.ErrAuthorizationHeaderMalformed},
		{"no signature", func(r *http.Request) {
			a, _, _ := strings.Cut(r.Header.Get("Authorization"), ", Signature=")
			r.Header.Set("Authorization", a)
		}, s3.ErrAuthorizationHeaderMalformed},
		{"signature short", func(r *http.Request) {
			a := r.Header.Get("Authorization")
			r.Header.Set("Authorization", a[:len(a)-1])
		}, s3.ErrAuthorizationHeaderMalformed},
		{"signature and more", func(r *http.Request) {
			r.Header.Set("Authorization", r.Header.Get("Authorization")+"0")
		}, s3.ErrAuthorizationHeaderMalformed},
		{"signature not hex", func(r *http.Request) {
			a := r.Header.Get("Authorization")
			r.Header.Set("Authorization", a[:len(a)-1]+"g")
		}, s3.ErrAuthorizationHeaderMalformed},
		{"signature twice", func(r *http.Request) {
			r.Header.Set("Authorization", r.Header.Get("Authorization")+", Signature="+strings.Repeat("0", 64))
		}, s3.ErrAuthorizationHeaderMalformed},
		{"field added", func(r *http.Request) {
			r.Header.Set("Authorization",
				r.Header.Get("Authorization")+", Foo=bar")
		}, s3.ErrAuthorizationHeaderMalformed},
	}
	v := New(Options{})
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := signed(t, "PUT", "/key?x-id=PutObject", "body",
				func(r *http.Request) { r.Header.Set("Content-Type", "text/plain") })
			tc.change(r)
			sig, err := v.Verify(r, exampleTime, exampleLookup)
			if !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			if (sig == nil) != (tc.want != nil) {
				t.Errorf("a signature of %+v came with error %v", sig, err)
			}
		})
	}
}

// signedHeaders is how many headers the SDK signs in TestAttacksOnHeaders.
const signedHeaders = 5

// manyHeaders returns n different header names in sorted order, each followed by ";".
func manyHeaders(n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.Repeat("a", i+1) + ";")
	}
	return b.String()
}

// manyParameters returns a query with n different parameters.
func manyParameters(n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString("&p" + strings.Repeat("x", i))
	}
	return b.String()[1:]
}

// TestSkew checks that a clock may differ by 15 minutes, but not by more, in both directions.
func TestSkew(t *testing.T) {
	t.Parallel()
	v := New(Options{})
	for _, tc := range []struct {
		off  time.Duration
		want error
	}{
		{15 * time.Minute, nil},
		{-15 * time.Minute, nil},
		{15*time.Minute + time.Second, s3.ErrRequestTimeTooSkewed},
		{-15*time.Minute - time.Second, s3.ErrRequestTimeTooSkewed},
		{24 * time.Hour, s3.ErrRequestTimeTooSkewed},
		{-1000000 * time.Hour, s3.ErrRequestTimeTooSkewed},
	} {
		_, err := v.Verify(signed(t, "GET", "/k", "", nil), exampleTime.Add(tc.off), exampleLookup)
		if !errors.Is(err, tc.want) {
			t.Errorf("%v later: %v, want %v", tc.off, err, tc.want)
		}
	}
}

// TestAttacksOnPresigned changes a presigned request in many ways, and uses it at the limits of its
// lifetime. Each case must give the expected error.
func TestAttacksOnPresigned(t *testing.T) {
	t.Parallel()
	// query returns a change that sets a query parameter, or deletes it if the value is "".
	query := func(name, value string) func(*http.Request) {
		return func(r *http.Request) {
			q := r.URL.Query()
			q.Set(name, value)
			if value == "" {
				q.Del(name)
			}
			r.URL.RawQuery = q.Encode()
		}
	}
	header := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	tests := []struct {
		name   string
		change func(*http.Request)
		want   error
	}{
		{"as signed", func(*http.Request) {}, nil},
		{"copy source added", header("X-Amz-Copy-Source", "/secret/key"), s3.ErrAccessDenied},
		{"acl added", header("X-Amz-Acl", "public-read"), s3.ErrAccessDenied},
		{"metadata added", header("X-Amz-Meta-A", "b"), s3.ErrAccessDenied},
		{"tagging added", header("X-Amz-Tagging", "a=b"), s3.ErrAccessDenied},
		{"token added", header("X-Amz-Security-Token", "t"), s3.ErrAccessDenied},
		{"payload hash added", header("X-Amz-Content-Sha256", hashOf("x")), s3.ErrAccessDenied},
		{"get used as put", func(r *http.Request) { r.Method = "PUT" }, s3.ErrSignatureDoesNotMatch},
		{"get used as delete", func(r *http.Request) { r.Method = "DELETE" }, s3.ErrSignatureDoesNotMatch},
		{"other key", func(r *http.Request) {
			r.URL.Path = "/other"
			r.URL.RawPath = ""
		}, s3.ErrSignatureDoesNotMatch},
		{"other bucket by host", func(r *http.Request) { r.Host = "other.example.com" }, s3.ErrSignatureDoesNotMatch},
		{"bucket in the path instead", func(r *http.Request) {
			r.Host = "example.com"
			r.URL.Path = "/bucket/key"
			r.URL.RawPath = ""
		}, s3.ErrSignatureDoesNotMatch},
		{"parameter added", query("acl", "1"), s3.ErrSignatureDoesNotMatch},
		{"parameter twice", func(r *http.Request) { r.URL.RawQuery += "&X-Amz-Expires=60" }, s3.ErrInvalidArgument},
		{"longer life", query("X-Amz-Expires", "61"), s3.ErrSignatureDoesNotMatch},
		{"expires 0", query("X-Amz-Expires", "0"), s3.ErrAccessDenied},
		{"expires -1", query("X-Amz-Expires", "-1"), s3.ErrAccessDenied},
		{"expires +1", query("X-Amz-Expires", "+1"), s3.ErrAuthorizationQueryParameters},
		{"expires 604801", query("X-Amz-Expires", "604801"), s3.ErrAccessDenied},
		{"expires overflows", query("X-Amz-Expires", "99999999999999999999"), s3.ErrAccessDenied},
		{"expires wraps a duration", query("X-Amz-Expires", "9223372037"), s3.ErrAccessDenied},
		{"expires absent", query("X-Amz-Expires", ""), s3.ErrAuthorizationQueryParameters},
		{"expires is no number", query("X-Amz-Expires", "1m"), s3.ErrAuthorizationQueryParameters},
		{"date absent", query("X-Amz-Date", ""), s3.ErrAuthorizationQueryParameters},
		{"date malformed", query("X-Amz-Date", "tomorrow"), s3.ErrAuthorizationQueryParameters},
		{"signature absent", query("X-Amz-Signature", ""), s3.ErrAuthorizationQueryParameters},
		{"signature empty", query("X-Amz-Signature", "00"), s3.ErrAuthorizationQueryParameters},
		{"algorithm", query("X-Amz-Algorithm", "AWS4-HMAC-SHA1"), s3.ErrAuthorizationQueryParameters},
		{"region", query("X-Amz-Credential", exampleKey+"/20130524/eu-west-1/s3/aws4_request"),
			s3.ErrAuthorizationQueryParameters},
		{"service", query("X-Amz-Credential", exampleKey+"/20130524/us-east-1/ec2/aws4_request"),
			s3.ErrAuthorizationQueryParameters},
		{"day", query("X-Amz-Credential", exampleKey+"/20130525/us-east-1/s3/aws4_request"),
			s3.ErrAuthorizationQueryParameters},
		{"unknown key", query("X-Amz-Credential", "AKIAIOSFODNN7EXAMPLF/20130524/us-east-1/s3/aws4_request"),
			s3.ErrInvalidAccessKeyID},
		{"host not signed", query("X-Amz-SignedHeaders", "date"), s3.ErrAuthorizationQueryParameters},
		{"basic authorization too", header("Authorization", "Basic YTpi"), s3.ErrInvalidArgument},
		{"version 2 authorization too", header("Authorization", "AWS a:b"), s3.ErrInvalidArgument},
	}
	v := New(Options{})
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := presignedRequest(t, "GET", "/key", "60", nil)
			tc.change(r)
			sig, err := v.Verify(r, exampleTime, exampleLookup)
			if !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
			if (sig == nil) != (err != nil) {
				t.Errorf("a signature of %+v came with error %v", sig, err)
			}
		})
	}

	// A URL is valid from 15 minutes before its time, the allowed clock skew, until it expires.
	for _, tc := range []struct {
		seconds string
		after   time.Duration
		want    error
	}{
		{"60", 60 * time.Second, nil},
		{"60", 61 * time.Second, s3.ErrRequestExpired},
		{"60", -15 * time.Minute, nil},
		{"60", -15*time.Minute - time.Second, s3.ErrAccessDenied},
		{"1", time.Second, nil},
		{"604800", 604800 * time.Second, nil},
		{"604800", 604801 * time.Second, s3.ErrRequestExpired},
	} {
		r := presignedRequest(t, "GET", "/key", tc.seconds, nil)
		_, err := v.Verify(r, exampleTime.Add(tc.after), exampleLookup)
		if !errors.Is(err, tc.want) {
			t.Errorf("expires %s, after %v: got %v, want %v", tc.seconds, tc.after, err, tc.want)
		}
		lifetime := s3.Detail{Name: "X-Amz-Expires", Value: tc.seconds}
		if tc.want == s3.ErrRequestExpired && !slices.Contains(s3.DetailsOf(err), lifetime) {
			t.Errorf("expires %s, after %v: the details %v lack X-Amz-Expires", tc.seconds, tc.after, s3.DetailsOf(err))
		}
	}

	// A presigned request may have a signed header, whose value must then not change.
	withHeader := func() *http.Request {
		return presignedRequest(t, "PUT", "/key", "60",
			func(r *http.Request) { r.Header.Set("Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==") })
	}
	if _, err := v.Verify(withHeader(), exampleTime, exampleLookup); err != nil {
		t.Errorf("signed header: %v", err)
	}
	r := withHeader()
	r.Header.Set("Content-Md5", "AAAAAAAAAAAAAAAAAAAAAA==")
	if _, err := v.Verify(r, exampleTime, exampleLookup); !errors.Is(err, s3.ErrSignatureDoesNotMatch) {
		t.Errorf("signed header changed: %v", err)
	}
}

// TestMessages checks the messages of errors that share their code, and differ only in their text.
func TestMessages(t *testing.T) {
	t.Parallel()
	zero := strings.Repeat("0", 64)
	const scope = "/20130524/us-east-1/s3/aws4_request"
	query := "X-Amz-Algorithm=" + Algorithm + "&X-Amz-Credential=" + exampleKey + scope +
		"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=" + zero
	for _, tc := range []struct{ authorization, query, want string }{
		{Algorithm + "," + credential + "SignedHeaders=host,Signature=" + zero, "", "the algorithm is not"},
		{Algorithm + " SignedHeaders=host,Signature=" + zero, "", "must have the fields Credential"},
		{Algorithm + " " + credential + "Signature=" + zero, "", "must have the fields Credential"},
		{Algorithm + " " + credential + "SignedHeaders=host", "", "must have the fields Credential"},
		{Algorithm + " Credential=" + exampleKey + "/20130524/s3/aws4_request,SignedHeaders=host,Signature=" + zero,
			"", "the credential must be of the form"},
		{"", strings.Replace(query, "&X-Amz-Expires=60", "", 1), "requires the X-Amz-Algorithm"},
		{"", strings.Replace(query, "=60", "=1m", 1), "should be a number"},
		{"", strings.Replace(query, "=60", "=%2B1", 1), "should be a number"},
		{"", strings.Replace(query, "=60", "=99999999999999999999", 1), "less than a week"},
		{"", strings.Replace(query, "=60", "=-99999999999999999999", 1), "must be positive"},
	} {
		r := request(t, "GET / HTTP/1.1\nHost: h\nX-Amz-Date: 20130524T000000Z\n", "")
		r.URL.RawQuery = tc.query
		if tc.authorization != "" {
			r.Header.Set("Authorization", tc.authorization)
		}
		_, err := New(Options{AnyRegion: true}).Verify(r, exampleTime, exampleLookup)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s%s: got %v, want %s", tc.authorization, tc.query, err, tc.want)
		}
	}
}

// TestPresignedPayload checks that a presigned request may name the hash of its body in the query,
// and that it gets no verifier for signed chunks.
func TestPresignedPayload(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]s3.PayloadMode{
		hashOf("body"): s3.PayloadHashed, s3.StreamingPayload: s3.PayloadChunked,
		s3.UnsignedPayload: s3.PayloadUnsigned,
	} {
		const target = "http://bucket.example.com/key?X-Amz-Expires=60&X-Amz-Content-Sha256="
		r, err := http.NewRequest("PUT", target+value, nil)
		if err != nil {
			t.Fatal(err)
		}
		// Presign the request, and make a new request from the URL, as its user would.
		link, _, err := sdkSigner.PresignHTTP(t.Context(), sdkCredentials, r, value, "s3", "us-east-1", exampleTime)
		if err != nil {
			t.Fatal(err)
		}
		r, err = http.NewRequest("PUT", link, nil)
		if err != nil {
			t.Fatal(err)
		}
		sig, err := New(Options{}).Verify(r, exampleTime, exampleLookup)
		if err != nil || sig.Payload != want || sig.Chunks != nil {
			t.Errorf("%s: got %+v, %v", value, sig, err)
		}
	}
}

// TestAttacksOnChunks changes Amazon's examples of chunked bodies in many ways. Reading each body
// must give the expected error.
func TestAttacksOnChunks(t *testing.T) {
	t.Parallel()
	// c[0] and c[1] are the chunks with data, and c[2] is the empty last chunk.
	c := exampleChunks
	// In the body with a trailer, tr[0] to tr[2] are the chunks, tr[3] is the checksum, tr[4] its
	// signature, and tr[5] the empty line at the end.
	tr := exampleTrailerChunks
	zero := strings.Repeat("0", 64)
	for _, tc := range []struct {
		name, head, body string
		want             error
	}{
		{"reordered", chunkedHead, c[1] + c[0] + c[2], s3.ErrSignatureDoesNotMatch},
		{"duplicated", chunkedHead, c[0] + c[0] + c[1] + c[2], s3.ErrIncompleteBody},
		{"first dropped", chunkedHead, c[1] + c[2], s3.ErrSignatureDoesNotMatch},
		{"last data chunk dropped", chunkedHead, c[0] + c[2], s3.ErrSignatureDoesNotMatch},
		{"final chunk dropped", chunkedHead, c[0] + c[1], s3.ErrIncompleteBody},
		{"cut in a chunk", chunkedHead, c[0][:70], s3.ErrIncompleteBody},
		{"cut in the final CRLF", chunkedHead, c[0] + c[1] + c[2][:len(c[2])-1], s3.ErrIncompleteBody},
		// The data of c[0] are letters "a", and its signature begins with "ad".
		{"byte changed", chunkedHead, strings.Replace(c[0], "\r\na", "\r\nb", 1) + c[1] + c[2],
			s3.ErrSignatureDoesNotMatch},
		{"signature changed", chunkedHead, strings.Replace(c[0], "=ad", "=ae", 1) + c[1] + c[2],
			s3.ErrSignatureDoesNotMatch},
		{"signature in capitals", chunkedHead, strings.Replace(c[0], "=ad", "=AD", 1) + c[1] + c[2],
			s3.ErrSignatureDoesNotMatch},
		{"signature missing", chunkedHead, "10000\r\n" + strings.Repeat("a", 65536) + "\r\n",
			s3.ErrIncompleteBody},
		{"signature of the end garbage", chunkedHead, c[0] + c[1] + "0;chunk-signature=" + zero + "\r\n\r\n",
			s3.ErrSignatureDoesNotMatch},
		{"unsigned coding", chunkedHead, "0\r\n\r\n", s3.ErrIncompleteBody},
		{"bytes after the end", chunkedHead, c[0] + c[1] + c[2] + "x", s3.ErrIncompleteBody},
		{"trailer not announced", chunkedHead, c[0] + c[1] + strings.TrimSuffix(c[2], "\r\n") +
			"x-amz-checksum-crc32c:sOO8/Q==\r\n\r\n", s3.ErrIncompleteBody},
		{"trailer dropped", trailerHead, tr[0] + tr[1] + tr[2] + tr[5], s3.ErrMalformedTrailer},
		{"trailer's signature dropped", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + tr[5], s3.ErrMalformedTrailer},
		{"trailer's signature wrong", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + "x-amz-trailer-signature:" + zero +
			"\r\n\r\n", s3.ErrSignatureDoesNotMatch},
		{"trailer's value changed", trailerHead, tr[0] + tr[1] + tr[2] + "x-amz-checksum-crc32c:AAAAAA==\r\n" + tr[4] +
			tr[5], s3.ErrSignatureDoesNotMatch},
		{"trailer doubled", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + tr[3] + tr[4] + tr[5], s3.ErrMalformedTrailer},
		{"other trailer", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + "x-amz-meta-a:b\r\n" + tr[4] + tr[5],
			s3.ErrMalformedTrailer},
		{"field after the signature", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + tr[4] + "x-amz-meta-a:b\r\n" +
			tr[5], s3.ErrMalformedTrailer},
		{"end cut", trailerHead, tr[0] + tr[1] + tr[2] + tr[3] + tr[4], s3.ErrIncompleteBody},
		{"line feed kept by minio-go", trailerHead,
			tr[0] + tr[1] + tr[2] + strings.Replace(tr[3], "\r\n", "\n\r\n", 1) + tr[4] + tr[5], nil},
		{"bare line feed", trailerHead, tr[0] + tr[1] + tr[2] + strings.Replace(tr[3], "\r\n", "\n", 1) + tr[4] + tr[5],
			s3.ErrIncompleteBody},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			got, err := send(t, tc.head, tc.body)
			if !errors.Is(err, tc.want) {
				t.Errorf("got %d bytes, %v, want %v", len(got), err, tc.want)
			}
		})
	}

	// The decoded length is a signed header, so Verify notices a change before the body is read.
	t.Run("decoded length raised", func(t *testing.T) {
		t.Parallel()
		head := strings.Replace(chunkedHead, "decoded-content-length: 66560", "decoded-content-length: 66561", 1)
		_, err := New(Options{}).Verify(request(t, head, ""), exampleTime, exampleLookup)
		if !errors.Is(err, s3.ErrSignatureDoesNotMatch) {
			t.Errorf("got %v, want SignatureDoesNotMatch", err)
		}
	})
}

// TestUnsignedTrailerNeedsSignature checks that a request with an unsigned body still needs a valid
// signature. Other S3 servers have skipped the check for such requests.
func TestUnsignedTrailerNeedsSignature(t *testing.T) {
	t.Parallel()
	v := New(Options{})
	edit := func(r *http.Request) {
		r.Header.Set("X-Amz-Content-Sha256", s3.StreamingUnsigned)
		r.Header.Set("X-Amz-Trailer", "x-amz-checksum-crc32")
		r.Header.Set("X-Amz-Decoded-Content-Length", "4")
	}
	body := "4\r\nbody\r\n0\r\nx-amz-checksum-crc32:26gLsg==\r\n\r\n"

	// With the right signature, the request is accepted and its body can be read.
	r := signed(t, "PUT", "/key", body, edit)
	sig, err := v.Verify(r, exampleTime, exampleLookup)
	if err != nil || sig.Payload != s3.PayloadUnsignedTrailer || sig.Chunks != nil {
		t.Fatalf("good request: %+v, %v", sig, err)
	}
	const maxBytes = 1 << 20
	b, err := s3.OpenBody(r, sig, maxBytes)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(b); err != nil || string(got) != "body" {
		t.Errorf("got %q, %v", got, err)
	}

	// With zeros in place of the 64 digits of the signature, the same request is refused.
	r = signed(t, "PUT", "/key", body, edit)
	a := r.Header.Get("Authorization")
	r.Header.Set("Authorization", a[:len(a)-64]+strings.Repeat("0", 64))
	if sig, err := v.Verify(r, exampleTime, exampleLookup); !errors.Is(err, s3.ErrSignatureDoesNotMatch) || sig != nil {
		t.Errorf("garbage signature: %+v, %v, want SignatureDoesNotMatch", sig, err)
	}
}

// TestOptions checks that Options.Skew can shorten the allowed clock skew. It also checks that the
// result has the request's access key, even if the lookup returns only a secret.
func TestOptions(t *testing.T) {
	t.Parallel()
	v := New(Options{Skew: time.Minute})
	secretOnly := func(context.Context, string) (s3.Credential, error) {
		return s3.Credential{Secret: exampleSecret}, nil
	}
	sig, err := v.Verify(signed(t, "GET", "/", "", nil), exampleTime.Add(time.Minute), secretOnly)
	if err != nil || sig.Credential.AccessKey != exampleKey {
		t.Errorf("after a minute: %+v, %v", sig, err)
	}
	_, err = v.Verify(signed(t, "GET", "/", "", nil), exampleTime.Add(time.Minute+time.Second), secretOnly)
	if !errors.Is(err, s3.ErrRequestTimeTooSkewed) {
		t.Errorf("after more than a minute: %v", err)
	}
}

// TestSTS checks that the signature of a request to the Security Token Service covers the body.
func TestSTS(t *testing.T) {
	t.Parallel()
	const body = "Action=AssumeRole"
	// The signature is always made for body. The verifier gets that body, or another one.
	for sent, want := range map[string]error{body: nil, "Action=GetFederationToken": s3.ErrSignatureDoesNotMatch} {
		r, err := http.NewRequest("POST", "http://sts.example.com/", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if err := sdkSigner.SignHTTP(t.Context(), sdkCredentials, r, hashOf(body), "sts", "us-east-1",
			exampleTime); err != nil {
			t.Fatal(err)
		}
		_, err = New(Options{}).VerifySTS(arrive(t, r), []byte(sent), exampleTime, exampleLookup)
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", sent, err, want)
		}
	}
}

// TestExplain checks that the reply to a wrong signature shows the canonical request, unless a
// signed header may have been added by a proxy. Otherwise a client could claim to have signed such
// a header, and would see its value.
func TestExplain(t *testing.T) {
	t.Parallel()
	for header, shown := range map[string]bool{
		"X-Amz-Meta-A": true, "Amz-Sdk-Request": true, "Content-Type": true, "If-Match": true, "Range": true,
		"X-Forwarded-For": false, "Via": false, "Cookie": false,
	} {
		// The request lists the header as signed, and has a wrong signature.
		r := signed(t, "GET", "/key", "", func(r *http.Request) { r.Header.Set("X-Amz-Meta-B", "b") })
		r.Header.Set(header, "the value")
		names := []string{"host", "x-amz-content-sha256", "x-amz-date", "x-amz-meta-b", strings.ToLower(header)}
		slices.Sort(names)
		r.Header.Set("Authorization", Algorithm+" "+credential+"SignedHeaders="+strings.Join(names, ";")+
			",Signature="+strings.Repeat("0", 64))
		_, err := New(Options{}).Verify(r, exampleTime, exampleLookup)
		details := map[string]string{}
		for _, d := range s3.DetailsOf(err) {
			details[d.Name] = d.Value
		}
		if !errors.Is(err, s3.ErrSignatureDoesNotMatch) || !strings.HasPrefix(details["StringToSign"], Algorithm) {
			t.Errorf("%s: %v, %v", header, err, details)
		}
		if got := strings.Contains(details["CanonicalRequest"], ":the value\n"); got != shown {
			t.Errorf("%s: the reply shows %q", header, details["CanonicalRequest"])
		}

		// An unknown access key must get as many details as a wrong signature.
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), exampleKey, "unknown", 1))
		_, unknown := New(Options{}).Verify(r, exampleTime, exampleLookup)
		if !errors.Is(unknown, s3.ErrInvalidAccessKeyID) || len(s3.DetailsOf(unknown)) != len(s3.DetailsOf(err)) {
			t.Errorf("%s: an unknown key gets %v, %v", header, unknown, s3.DetailsOf(unknown))
		}
	}
}

// TestInQuery checks that a single parameter of a signature is enough for InQuery to report true.
func TestInQuery(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]bool{
		"X-Amz-Algorithm=a": true, "X-Amz-Signature=a": true, "X-Amz-Credential=a": true, "X-Amz-Date=a": false,
	} {
		if got := InQuery(&http.Request{URL: &url.URL{RawQuery: query}}); got != want {
			t.Errorf("%s: %v", query, got)
		}
	}
}

// TestLookupErrors checks that an error of the function that looks up access keys is returned, and
// not reported as a wrong signature. It also checks that a changed secret takes effect at once.
func TestLookupErrors(t *testing.T) {
	t.Parallel()
	down := errors.New("no answer")
	_, err := New(Options{}).Verify(signed(t, "GET", "/", "", nil), exampleTime,
		func(context.Context, string) (s3.Credential, error) { return s3.Credential{}, down })
	if !errors.Is(err, down) || s3.DetailsOf(err) != nil {
		t.Errorf("got %v, want only the lookup's error", err)
	}

	// The cache of signing keys must notice a changed secret.
	v := New(Options{})
	if _, err := v.Verify(signed(t, "GET", "/", "", nil), exampleTime, exampleLookup); err != nil {
		t.Fatal(err)
	}
	_, err = v.Verify(signed(t, "GET", "/", "", nil), exampleTime,
		func(context.Context, string) (s3.Credential, error) {
			return s3.Credential{AccessKey: exampleKey, Secret: "other"}, nil
		})
	if !errors.Is(err, s3.ErrSignatureDoesNotMatch) {
		t.Errorf("another secret: %v", err)
	}
}
