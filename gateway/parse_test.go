package gateway

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ostor/gateway/s3"
)

// FuzzRequestLine parses any method, host, path and query. The result must be an operation or an S3
// error, and the gateway's parsers must agree with those of net/url.
func FuzzRequestLine(f *testing.F) {
	f.Add("GET", "localhost", "/box/a%2F..%2Fb", "prefix=a+b&max-keys=10&versionId=")
	f.Add("PUT", "box.s3.example.com", "/%2e%2e/%00", "uploadId=1&partNumber=1")
	f.Add("POST", "s3.example.com:80", "//", "delete;&delete&%64elete")
	front := &Front{domains: []domain{{name: "s3.example.com"}}}
	f.Fuzz(func(t *testing.T, method, host, path, rawQuery string) {
		u, err := url.ParseRequestURI(path)
		if err != nil || u.Host != "" || u.RawQuery != "" {
			t.Skip("net/http refuses this input, or it is meant for a proxy")
		}
		r := &http.Request{Method: method, Host: host, URL: u, Header: http.Header{}}

		// The bucket and the key together must give the decoded path.
		bucket, _ := front.hostedBucket(r.Host)
		addr, err := addressOf(r, bucket)
		if err != nil {
			wantS3Error(t, err)
			return
		}
		whole := "/" + addr.bucket
		if addr.key != "" {
			whole += "/" + addr.key
		}
		if bucketInHost := addr.hosted != ""; bucketInHost {
			whole = "/" + addr.key
		}
		if decoded := u.Path; whole != decoded && whole+"/" != decoded {
			t.Fatalf("%q is %q, %+v", path, decoded, addr)
		}

		// The parameters must be those that net/url finds, except that a semicolon is plain text.
		q, err := parseQuery(rawQuery)
		if err != nil {
			wantS3Error(t, err)
			return
		}
		want, err := url.ParseQuery(strings.ReplaceAll(rawQuery, ";", "%3B"))
		if err != nil || len(want) != len(q) {
			t.Fatalf("%q: %d parameters of %d, %v", rawQuery, len(q), len(want), err)
		}
		for _, p := range q {
			if v := want[p.name]; len(v) != 1 || v[0] != p.value {
				t.Fatalf("%q: %q is %q, not %q", rawQuery, p.name, p.value, v)
			}
		}

		// An accepted max-keys must be within its limit.
		const defaultKeys, maxKeys = 1000, 1000
		n, err := q.count("max-keys", defaultKeys, maxKeys)
		inRange := n >= 0 && n <= maxKeys
		if err == nil && !inRange {
			t.Fatalf("max-keys %q is %d", q.get("max-keys"), n)
		}

		op, err := routes.find(r, addr, q)
		if err != nil {
			wantS3Error(t, err)
		} else if op == nil {
			t.Fatal("no operation and no error")
		}
	})
}

// FuzzCopySource parses any text as the header x-amz-copy-source. An accepted header must name a
// valid bucket and key, and the conditions of a policy must see the same names.
func FuzzCopySource(f *testing.F) {
	f.Add("/box/a%2Fb%20c?versionId=null")
	f.Add("box/../x")
	f.Add("%2Fbox%2Fkey?versionId=")
	f.Fuzz(func(t *testing.T, header string) {
		src, _, err := parseCopySource(header)
		if err != nil {
			wantS3Error(t, err)
			return
		}

		// src.request is the lookup that the gateway will send to the name server.
		if s3.CheckExistingBucketName(src.bucket) != nil || s3.CheckKey(src.key) != nil || src.request.Key != src.key {
			t.Fatalf("%q is %+v", header, src)
		}
		namesVersion := !src.request.Version.IsZero() || src.request.Null
		if src.versioned != namesVersion {
			t.Fatalf("%q is version %+v", header, src.request)
		}

		// copySourceNames returns the values of the condition key s3:x-amz-copy-source.
		c := &call{r: &http.Request{Header: http.Header{"X-Amz-Copy-Source": {header}}}}
		seen := c.copySourceNames()
		if len(seen) == 0 || strings.TrimPrefix(seen[0], "/") != src.bucket+"/"+src.key {
			t.Fatalf("%q is %s/%s, and a policy is told %q", header, src.bucket, src.key, seen)
		}
	})
}

// FuzzTokens parses any text as a continuation token and as a part number. The parsers must return
// a valid result or an S3 error, and never panic.
func FuzzTokens(f *testing.F) {
	f.Add(encodeToken("a key"))
	f.Add("null")
	f.Add("10001")
	f.Fuzz(func(t *testing.T, v string) {
		if name, err := decodeToken(v); err != nil {
			wantS3Error(t, err)
		} else if again, err := decodeToken(encodeToken(name)); err != nil || again != name {
			t.Fatalf("%q is %q, then %q, %v", v, name, again, err)
		}
		if n, err := parsePartNumber(v); err != nil {
			wantS3Error(t, err)
		} else if n < 1 || n > 10000 {
			t.Fatalf("%q is part %d", v, n)
		}
	})
}

// wantS3Error requires that err is an S3 error, and not InternalError.
func wantS3Error(t *testing.T, err error) {
	t.Helper()
	if e, ok := errors.AsType[*s3.Error](err); !ok || e.Status < 400 || e.Status == 500 {
		t.Fatalf("%v is not an S3 error of the client", err)
	}
}
