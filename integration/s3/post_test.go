package s3

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"mime/multipart"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
)

// form is a POST Object request. Its fields are pairs of name and value.
type form struct {
	fields   []string
	file     string
	filename string
	after    []string // fields after the file
	noFile   bool
}

// ask encodes the form as multipart/form-data, and returns the request that posts it to target. The
// request has no signature of its own, because a form carries that in its fields.
func (f form) ask(target string) ask {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	_ = w.SetBoundary("a-boundary") // This fails only for an invalid boundary.
	for i := 0; i+1 < len(f.fields); i += 2 {
		_ = w.WriteField(f.fields[i], f.fields[i+1]) // Writes to a buffer do not fail.
	}
	if !f.noFile {
		name := f.filename
		if name == "" {
			name = "file.txt"
		}
		part, _ := w.CreateFormFile("file", name)
		_, _ = part.Write([]byte(f.file))
	}
	for i := 0; i+1 < len(f.after); i += 2 {
		_ = w.WriteField(f.after[i], f.after[i+1])
	}
	_ = w.Close()
	return ask{method: "POST", target: target, body: b.String(), anonymous: true,
		header: []string{"Content-Type: " + w.FormDataContentType()}}
}

// policy returns the base64-encoded policy of a POST form. It has these conditions, and expires
// after the given lifetime.
func policy(life time.Duration, conditions ...string) string {
	doc := fmt.Sprintf(`{"expiration": %q, "conditions": [%s]}`,
		time.Now().Add(life).UTC().Format("2006-01-02T15:04:05.000Z"), strings.Join(conditions, ","))
	return base64.StdEncoding.EncodeToString([]byte(doc))
}

// signV2 returns the form fields that carry a policy and its version 2 signature.
func signV2(u *account.User, policy string) []string {
	mac := hmac.New(sha1.New, []byte(u.Keys[0].Secret))
	mac.Write([]byte(policy))
	return []string{"AWSAccessKeyId", u.Keys[0].AccessKey, "Signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)),
		"Policy", policy}
}

// v4Fields returns the form fields that a version 4 signature needs, and a policy condition for
// each field. The policy for signV4 must contain these conditions.
func v4Fields(u *account.User) (fields []string, conditions []string) {
	date := time.Now().UTC()
	fields = []string{"X-Amz-Algorithm", "AWS4-HMAC-SHA256", "X-Amz-Credential",
		u.Keys[0].AccessKey + "/" + date.Format("20060102") + "/us-east-1/s3/aws4_request", "X-Amz-Date",
		date.Format("20060102T150405Z")}
	for i := 0; i < len(fields); i += 2 {
		conditions = append(conditions, fmt.Sprintf(`{%q: %q}`, strings.ToLower(fields[i]), fields[i+1]))
	}
	return fields, conditions
}

// signV4 returns the fields from v4Fields, followed by those that carry a policy and its version 4
// signature.
func signV4(u *account.User, fields []string, policy string) []string {
	key := []byte("AWS4" + u.Keys[0].Secret)
	// A chain of HMACs over the credential's date, region, service and terminator derives the
	// signing key. One more over the policy gives the signature. fields[3] is the value of
	// X-Amz-Credential, which has the access key before these four parts.
	credential := fields[3]
	for _, part := range append(strings.Split(credential, "/")[1:], policy) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	return append(append([]string{}, fields...), "Policy", policy, "X-Amz-Signature", hex.EncodeToString(key))
}

const (
	inBox  = `{"bucket": "box"}`
	anyKey = `["starts-with", "$key", ""]`
)

// TestLargeForms uploads forms whose file is so large that it streams to the object servers. If
// such a form is refused after its file, no bytes may be left behind.
func TestLargeForms(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 2)
	s.bucket("box")
	big := string(content(3<<20 + 17))
	fields := append(signV2(&s.alice, policy(time.Hour, inBox, anyKey)), "key", "big")
	upload := form{fields: fields, file: big}.ask("/")
	upload.host = "box." + domain
	s.want(204, "", upload)
	if got := s.want(200, "", ask{method: "GET", target: "/box/big"}); got.body != big {
		t.Errorf("the object has %d bytes and is wrong, want %d", len(got.body), len(big))
	}

	// If a field follows the file, the gateway cannot know the file's size in advance. It stores an
	// object as large as the rest of the form, and then clones the file's part of it.
	s.want(204, "", form{fields: fields, file: big, after: []string{"submit", "x"}}.ask("/box"))
	if got := s.want(200, "", ask{method: "GET", target: "/box/big"}); got.body != big {
		t.Errorf("with a field after the file, the object has %d bytes and is wrong", len(got.body))
	}

	// These forms are refused: one is cut off, and two have a file outside the policy's range of
	// sizes.
	cut := form{fields: fields, file: big}.ask("/box")
	cut.body = cut.body[:len(cut.body)-10]
	s.want(400, "MalformedPOSTRequest", cut)
	limited := signV2(&s.alice, policy(time.Hour, inBox, anyKey, `["content-length-range", 1, 100]`))
	s.want(400, "EntityTooLarge", form{fields: append(limited, "key", "big"), file: big}.ask("/box"))
	s.want(400, "EntityTooSmall", form{fields: append(limited, "key", "big")}.ask("/box"))

	s.want(204, "", ask{method: "DELETE", target: "/box/big"})
	s.nothingLeft()
}
