package gateway

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
)

// TestAuthenticate checks who the caller of a request is, for each way to send a signature of
// version 2 and for each way to send no signature. Other tests sign with version 4.
func TestAuthenticate(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	// Set the clock to the date of the requests below, a few minutes before their URLs expire.
	g.clock = func() time.Time { return time.Unix(1175139000, 0) }
	sign := func(text string) string {
		mac := hmac.New(sha1.New, []byte("alice's secret"))
		mac.Write([]byte(text))
		return base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	const date = "Thu, 29 Mar 2007 03:30:00 +0000"
	header := "AWS " + alice + ":" + sign("GET\n\n\n"+date+"\n/box/key")

	// presigned returns the query of a presigned URL. lines has the x-amz- headers that the
	// signature covers, each with a line feed. params is appended to the query.
	presigned := func(lines, params string) string {
		return "AWSAccessKeyId=" + alice + "&Expires=1175139620&Signature=" +
			url.QueryEscape(sign("GET\n\n\n1175139620\n"+lines+"/box/key")) + params
	}
	anonymous := principal{anonymous: true}
	signed := principal{user: 0xa11ce}
	logs := &service{}
	get := operationNamed(t, "GetObject")
	for _, tc := range []struct {
		name, query   string
		authorization []string
		op            *operation // nil for GetObject
		sender        *service   // set if a service of the gateway itself sends the request
		want          error
		who           principal // the caller that the authentication must find
		acl           string    // the header X-Amz-Acl after the authentication
	}{
		{name: "nothing", who: anonymous},
		{name: "header", authorization: []string{header}, who: signed},
		{name: "URL", query: presigned("", ""), who: signed},
		// This signature covers an additional "x" that the request does not have.
		{name: "another signature", query: presigned("x", ""), want: s3.ErrSignatureDoesNotMatch},
		{name: "URL with an ACL", query: presigned("x-amz-acl:private\n", "&x-amz-acl=private"), who: signed,
			acl: "private"},
		// The signature does not cover the parameter, so it must not become a header.
		{name: "header, and an ACL in the query", query: "x-amz-acl=private", authorization: []string{header},
			who: signed},
		// The management API takes no headers from the query of a presigned URL.
		{name: "management", query: presigned("x-amz-acl:private\n", "&x-amz-acl=private"), op: management,
			who: signed},
		{name: "another scheme", authorization: []string{"Bearer x"}, want: s3.ErrInvalidArgument},
		{name: "empty header", authorization: []string{""}, want: s3.ErrAccessDenied},
		{name: "website", authorization: []string{header}, op: websiteRequest, who: anonymous},
		{name: "the gateway itself", sender: logs, who: principal{service: logs}},
		{name: "form without an action", op: operationNamed(t, "SecurityToken"),
			want: controlplane.ErrNoSignature, who: anonymous},
	} {
		c := &call{g: g, r: httptest.NewRequest("GET", "/box/key?"+tc.query, nil), op: tc.op,
			who: principal{service: tc.sender}, sts: &controlplane.Form{}}
		c.bucket = "box"
		c.key = "key"
		c.r.Header.Set("Date", date)
		if tc.authorization != nil {
			c.r.Header["Authorization"] = tc.authorization
		}
		if c.op == nil {
			c.op = get
		}
		opBefore := c.op // Authentication must not change the operation.
		var err error
		c.query, err = parseQuery(tc.query)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.authenticate(); !errors.Is(err, tc.want) || c.who != tc.who {
			t.Errorf("%s: %v, and the caller is %+v", tc.name, err, c.who)
		}
		if got := c.header("X-Amz-Acl"); got != tc.acl || c.op != opBefore {
			t.Errorf("%s: %s with the ACL %q", tc.name, c.op, got)
		}
	}
}

// TestTakeQueryHeaders checks that the x-amz- parameters of a presigned URL become headers of the
// request.
func TestTakeQueryHeaders(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, query string
		sent        []string // the values of the header X-Amz-Acl that the client sends
		acl         string   // the value of X-Amz-Acl after takeQueryHeaders; "" if it is absent
		op          string   // the operation after takeQueryHeaders
		want        error
	}{
		{"none", "prefix=a", nil, "", "PutObject", nil},
		{"one", "X-Amz-ACL=+private+", nil, "private", "PutObject", nil},
		{"sent too", "x-amz-acl=private", []string{"private"}, "private", "PutObject", nil},
		{"sent differently", "x-amz-acl=private", []string{"public-read"}, "", "", s3.ErrInvalidRequest},
		{"sent twice", "x-amz-acl=private", []string{"private", "public-read"}, "", "", s3.ErrInvalidRequest},
		{"line feed", "x-amz-acl=private%0a", nil, "", "", s3.ErrInvalidArgument},
		{"copy", "x-amz-copy-source=box/a", nil, "", "CopyObject", nil},
		{"signature", "X-Amz-Date=20260101T000000Z", nil, "", "PutObject", nil},
	} {
		c := &call{r: httptest.NewRequest("PUT", "/box/key", nil), op: operationNamed(t, "PutObject")}
		c.bucket = "box"
		c.key = "key"
		c.query, _ = parseQuery(tc.query)
		if tc.sent != nil {
			c.r.Header["X-Amz-Acl"] = tc.sent
		}
		err := c.takeQueryHeaders()
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v", tc.name, err)
		}
		if err != nil {
			continue
		}
		// Ordinary parameters and those of the signature must not become headers.
		tookOthers := c.r.Header["Prefix"] != nil || c.r.Header["X-Amz-Date"] != nil
		if c.op.name != tc.op || c.header("X-Amz-Acl") != tc.acl || tookOthers {
			t.Errorf("%s: %s with the headers %v", tc.name, c.op, c.r.Header)
		}
	}
}

// TestPayloadHeaderOfURL checks that policies see the header x-amz-content-sha256 of a presigned
// request only if it is among the signed headers.
func TestPayloadHeaderOfURL(t *testing.T) {
	t.Parallel()
	for signedHeaders, want := range map[string]string{"host": "", "host;x-amz-content-sha256": s3.UnsignedPayload} {
		c := &call{r: httptest.NewRequest("PUT", "/box/key", nil), op: operationNamed(t, "PutObject"),
			sig: &s3.Signature{Version: 4, Presigned: true}, query: query{{"X-Amz-SignedHeaders", signedHeaders}}}
		c.bucket = "box"
		c.key = "key"
		c.r.Header.Set("X-Amz-Content-Sha256", s3.UnsignedPayload)
		if err := c.takeQueryHeaders(); err != nil || c.header("X-Amz-Content-Sha256") != want {
			t.Errorf("%s: %v, and the headers are %v", signedHeaders, err, c.r.Header)
		}
	}
}
