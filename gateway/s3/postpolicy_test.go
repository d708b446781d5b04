package s3

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"
)

// parsePostPolicy parses a policy that is given as JSON, for a server that allows files of 100
// bytes.
func parsePostPolicy(text string) (*PostPolicy, error) {
	const maxBytes = 100
	return ParsePostPolicy(base64.StdEncoding.EncodeToString([]byte(text)), maxBytes)
}

// TestPostPolicy checks the fields of forms against conditions, and the text of each error. Every
// field must be named in a condition.
func TestPostPolicy(t *testing.T) {
	t.Parallel()
	expires := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		conditions string
		fields     string // the form's fields, as name=value;name=value
		want       string // a part of the error's text; empty for a valid form
	}{
		{`{"key":"a"}`, "key=a", ""},
		{`{"Key":"a"}`, "key=a", ""},
		{`{"key":"a"}`, "key=ab", `Policy Condition failed: ["eq", "$key", "a"]`},
		{`{"key":"a"}`, "", `Policy Condition failed: ["eq", "$key", "a"]`},
		{`["eq","$key","a"]`, "key=a", ""},
		{`["EQ","$Key","a"]`, "key=b", `Policy Condition failed: ["eq", "$Key", "a"]`},
		{`["starts-with","$key","a/"]`, "key=a/b", ""},
		{`["Starts-With","$key","a/"]`, "key=b/a/", `Policy Condition failed: ["starts-with", "$key", "a/"]`},
		{`["starts-with","$key",""]`, "key=b", ""},
		{`["eq","key","a"]`, "key=a", `Policy Condition failed: ["eq", "key", "a"]`}, // without "$" it names no field
		{`{"key":"a"},{"acl":"private"}`, "key=a;acl=private", ""},
		{`{"key":"a"},{"acl":"private"}`, "key=a;acl=public-read", "Policy Condition failed"},
		{`["content-length-range","a","b"]`, "", `Policy Condition failed: ["content-length-range", "a", "b"]`},
		{`["content-length-range","-1","5"]`, "", `Policy Condition failed: ["content-length-range", "-1", "5"]`},

		{`{"key":"a"}`, "key=a;acl=public-read", "Extra input fields: acl"},
		{`{"key":"a"}`, "key=a;signature=1;x-amz-signature=2;awsaccesskeyid=3;policy=4", ""},
		{`{"key":"a"}`, "key=a;x-ignore-me=1;x-amz-checksum-crc32=2;x-amz-sdk-checksum-algorithm=3;content-md5=4", ""},
		{`{"key":"a"}`, "key=a;x-amz-meta-a=1", "Extra input fields: x-amz-meta-a"},
		{``, "", ""},

		// "\$" is "$", and "\\" stays one backslash.
		{`["eq","\$key","a\$b\\"]`, `key=a$b\`, ""},
		{`["eq","$key","a\n"]`, "key=a\n", ""},
	} {
		p, err := parsePostPolicy(`{"expiration":"2030-01-01T00:00:00Z","conditions":[` + tc.conditions + `]}`)
		if err != nil {
			t.Errorf("%s: %v", tc.conditions, err)
			continue
		}
		var fields []FormField
		if tc.fields != "" {
			for field := range strings.SplitSeq(tc.fields, ";") {
				name, value, _ := strings.Cut(field, "=")
				fields = append(fields, FormField{name, value})
			}
		}

		// Check the form in the last moment in which the policy is valid.
		err = p.Check(fields, expires.Add(-time.Nanosecond))
		var wantErr error
		if tc.want != "" {
			wantErr = ErrAccessDenied
		}
		if !errors.Is(err, wantErr) {
			t.Errorf("%s with %s: got %v, want %v", tc.conditions, tc.fields, err, wantErr)
		}
		if err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s with %s: got %v, want %q", tc.conditions, tc.fields, err, tc.want)
		}
		// At the time of its expiration, the policy refuses every form.
		if err := p.Check(fields, expires); !errors.Is(err, ErrAccessDenied) {
			t.Errorf("%s: after it has expired: %v", tc.conditions, err)
		}
	}
}

// TestPostPolicyErrors checks that policies with malformed conditions, a malformed document, or
// invalid base64 are refused.
func TestPostPolicyErrors(t *testing.T) {
	t.Parallel()
	for _, conditions := range []string{`{}`, `{"a":"b","c":"d"}`, `{"a":1}`, `[]`, `["eq","$key"]`,
		`["eq","$key","a","b"]`,
		`"eq"`, `["ends-with","$key","a"]`, `["eq",1,"a"]`, `["eq","$key",1]`, `["starts-with","$key",1]`,
		`["content-length-range",-1,5]`, `["content-length-range",1,5.5]`, `["content-length-range",1,true]`,
		`["content-length-range",true,1]`, `["content-length-range",true,"b"]`, `["content-length-range","a",true]`} {
		_, err := parsePostPolicy(`{"expiration":"2030-01-01T00:00:00Z","conditions":[` + conditions + `]}`)
		if !errors.Is(err, ErrInvalidPolicyDocument) {
			t.Errorf("%s: got %v", conditions, err)
		}
	}
	for doc, want := range map[string]string{
		``: "Invalid JSON", `[]`: "Invalid JSON", `{}\`: "Invalid JSON",
		`{"conditions":[],"conditions":[]}`:                                     "given twice",
		`{"expiration":"2030-01-01T00:00:00Z","conditions":[],"acl":"private"}`: `Unexpected: "acl"`,

		`{"conditions":[]}`:                                       "missing expiration",
		`{"expiration":1,"conditions":[]}`:                        "missing expiration",
		`{"expiration":"2030","conditions":[]}`:                   "Invalid 'expiration' value",
		`{"expiration":"2030-01-01T00:00:00Z"}`:                   "missing conditions",
		`{"expiration":"2030-01-01T00:00:00Z","conditions":{}}`:   "missing conditions",
		`{"expiration":"2030-01-01T00:00:00Z","conditions":null}`: "missing conditions",
	} {
		_, err := parsePostPolicy(doc)
		if !errors.Is(err, ErrInvalidPolicyDocument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", doc, err, want)
		}
	}
	if _, err := ParsePostPolicy("?", 100); !errors.Is(err, ErrInvalidPolicyDocument) ||
		!strings.Contains(err.Error(), "base64") {
		t.Errorf("no base64: %v", err)
	}
}

// TestPostPolicySize checks that a file must fit all content-length-range conditions of a policy,
// and also the limit of the server, which is 100 bytes here.
func TestPostPolicySize(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		conditions  string
		least, most int64
	}{
		{``, 0, 100},
		{`["content-length-range",5,10]`, 5, 10},
		{`["Content-Length-Range","5","10"]`, 5, 10},
		{`["content-length-range",5,1000]`, 5, 100},
		{`["content-length-range","0","1000"]`, 0, 100},
		{`["content-length-range",0,9223372036854775807]`, 0, 100}, // Java's Long.MAX_VALUE
		{`["content-length-range",5,50],["content-length-range",2,20]`, 5, 20},
	} {
		p, err := parsePostPolicy(`{"expiration":"2030-01-01T00:00:00Z","conditions":[` + tc.conditions + `]}`)
		if err != nil {
			t.Fatal(err)
		}
		// Check looks only at the fields of a form, so a range must not make it fail.
		if err := p.Check(nil, time.Time{}); err != nil {
			t.Errorf("%s: %v", tc.conditions, err)
		}
		for size, want := range map[int64]error{
			tc.least - 1: ErrEntityTooSmall, tc.least: nil, tc.most: nil, tc.most + 1: ErrEntityTooLarge,
		} {
			if err := p.CheckSize(size); !errors.Is(err, want) {
				t.Errorf("%s: %d bytes: got %v, want %v", tc.conditions, size, err, want)
			}
		}
	}
}

func TestPostResponse(t *testing.T) {
	t.Parallel()
	x := &XML{}
	(&PostResponse{Location: "http://h/b/a%26b", Bucket: "b", Key: "a&b", ETag: "e"}).Write(x)
	const want = `<PostResponse><Location>http://h/b/a%26b</Location><Bucket>b</Bucket><Key>a&amp;b</Key>` +
		`<ETag>&quot;e&quot;</ETag></PostResponse>`
	if got := string(x.Bytes()); !strings.HasSuffix(got, want) {
		t.Errorf("got %s", got)
	}
}
