package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/gateway/limits"
	"ostor/integration/internal/harness"
)

// TestQuotas fills a bucket and a user up to their quotas with every kind of upload.
func TestQuotas(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	for _, name := range []string{"box", "free", "source"} {
		s.bucket(name)
	}
	data := strings.Repeat("x", 40_000)
	s.want(200, "", ask{method: "PUT", target: "/source/a", body: data})
	// set sets the quota of a bucket, and waits until it applies. A zero in the quota means no
	// limit.
	set := func(path string, q limits.Quota) {
		t.Helper()
		manage[any](s, 200, "PATCH", path, fmt.Sprintf(`{"limits":{"quotaBytes":%d,"quotaObjects":%d}}`, q.Bytes,
			q.Objects))
		time.Sleep(1100 * time.Millisecond) // gateways cache the record of a bucket for a second
	}
	// put stores an object in "box". code is the expected error, or "" for success.
	put := func(code, key, body string) answer {
		t.Helper()
		status := 200
		if code != "" {
			status = 403
		}
		return s.want(status, code, ask{method: "PUT", target: "/box/" + key, body: body})
	}

	// The bucket's quota of bytes refuses a PUT, a form, a copy and a part that do not fit.
	set("/buckets/box", limits.Quota{Bytes: 100_000})
	put("", "a", data)
	put("", "b", data)
	got := put("QuotaExceeded", "c", data)
	if !strings.Contains(got.body, "100000 bytes. It stores 80000, and the request would add 40000") {
		t.Errorf("the message is %s", got.body)
	}
	fields := append(signV2(&s.alice, policy(time.Hour, inBox, anyKey)), "key", "form")
	s.want(403, "QuotaExceeded", form{fields: fields, file: strings.Repeat(data, 4)}.ask("/box"))
	put("", "small", "12345")
	s.want(403, "QuotaExceeded",
		ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: /source/a"}})
	up := s.want(200, "", ask{method: "POST", target: "/box/up?uploads"}).between("UploadId")
	s.want(403, "QuotaExceeded", ask{method: "PUT", target: "/box/up?partNumber=1&uploadId=" + up, body: data})
	s.want(200, "", ask{method: "PUT", target: "/box/up?partNumber=1&uploadId=" + up, body: "12345"})
	s.want(200, "", ask{method: "PUT", target: "/free/a", body: data})
	s.want(204, "", ask{method: "DELETE", target: "/box/a"})
	time.Sleep(300 * time.Millisecond)
	put("", "c", data) // The deletion has made room for this object.

	// The bucket has three objects. Its unfinished upload counts as a fourth.
	set("/buckets/box", limits.Quota{Objects: 5})
	put("", "d", "x")
	put("QuotaExceeded", "e", "x")
	put("", "d", "xx") // Replacing an object does not raise the count.

	// Remove the bucket's quota, and set one for the account, which covers all its buckets.
	set("/buckets/box", limits.Quota{})
	put("", "e", "x")
	alice := "/users/" + s.alice.ID.String()
	manage[any](s, 200, "PATCH", alice, `{"limits":{"quotaBytes":200000}}`)
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::box/*"}]}`})
	// Retry until the gateway has reloaded the user's limits, which it does every 5 s.
	harness.Within(time.Minute).For(t, "the quota of the user", func() error {
		got := s.do(ask{method: "PUT", target: "/free/b", body: strings.Repeat(data, 2)})
		if got.status == 403 && got.code() == "QuotaExceeded" {
			if !strings.Contains(got.body, "This account may store 200000 bytes") {
				t.Errorf("the message is %s", got.body)
			}
			return nil
		}
		s.want(204, "", ask{method: "DELETE", target: "/free/b"})
		return fmt.Errorf("got %d %s", got.status, got.body)
	})
	// The owner's quota also binds other users who write to the bucket, but their error does not
	// show the figures.
	got = s.want(403, "QuotaExceeded",
		ask{method: "PUT", target: "/box/x", body: strings.Repeat(data, 2), who: &s.bob})
	if strings.Contains(got.body, "200000") {
		t.Errorf("a stranger reads %s", got.body)
	}
}
