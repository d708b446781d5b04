package gateway

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor/gateway/sigv2"
)

// TestVersion2SignsSubresources checks that signature version 2, which covers only a fixed list of
// parameters, covers every sub-resource. Otherwise somebody with a presigned URL for a listing
// could append "?policy", and read the bucket's policy.
func TestVersion2SignsSubresources(t *testing.T) {
	t.Parallel()
	now := time.Unix(1175139000, 0)
	lookup := fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}}.Lookup
	// verify makes a presigned URL for target, appends query without signing it, and verifies the
	// signature.
	verify := func(method, target, query string) error {
		mac := hmac.New(sha1.New, []byte("alice's secret"))
		mac.Write([]byte(method + "\n\n\n1175139620\n" + target))
		r := httptest.NewRequest(
			method,
			target+"?AWSAccessKeyId="+alice+"&Expires=1175139620&Signature="+url.QueryEscape(
				base64.StdEncoding.EncodeToString(mac.Sum(nil)))+query,
			http.NoBody)
		const pathStyle = "" // No bucket is in the host name.
		_, err := sigv2.Verify(r, now, pathStyle, lookup)
		return err
	}
	for i := range operations {
		op := &operations[i]
		method, target, _ := strings.Cut(op.request, " ")
		path, subresource, found := strings.Cut(target, "?")
		if !found || op.handle == nil {
			continue
		}
		if err := verify(method, path, ""); err != nil {
			t.Fatalf("as signed: %v", err)
		}
		if err := verify(method, path, "&"+subresource); err == nil {
			t.Errorf("%s %s becomes %s when somebody adds %s: add it to gateway/sigv2", method, path, op, subresource)
		}
	}

	// The signature must also cover the parameters that override headers of the reply, and those
	// that select a version or a part.
	for _, o := range overrides {
		if verify("GET", "/box/key", "&"+o.param+"=x") == nil {
			t.Errorf("%s can be added", o.param)
		}
	}
	for _, name := range []string{"versionId", "partNumber"} {
		if verify("GET", "/box/key", "&"+name+"=1") == nil {
			t.Errorf("%s can be added", name)
		}
	}
}
