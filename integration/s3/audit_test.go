package s3

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/admin"
	"ostor/gateway/audit"
)

// TestAudit checks that the audit log lists successful changes, failed changes and refused requests
// in their order, and contains no secret key.
func TestAudit(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	u, _ := manage[admin.User](s, 201, "POST", "/users", `{"email":"new@example.com"}`)
	path := "/users/" + u.ID
	manage[any](s, 200, "PATCH", path, `{"limits":{"quotaBytes":5}}`)
	manage[any](s, 200, "GET", path, "") // The audit log does not record reads.
	k, _ := manage[admin.Key](s, 201, "POST", path+"/keys", `{"secretKey":"very-secret"}`)
	manage[any](s, 409, "POST", "/users", `{"email":"new@example.com"}`)
	manage[any](s, 200, "PATCH", "/settings", `{"ostor.default_cors.enabled":0}`)
	manage[any](s, 200, "PATCH", "/buckets/box", `{"limits":{"quotaBytes":5}}`)
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::box/*"}]}`})
	// Alice is a customer, so the management API refuses her.
	if got := s.do(ask{method: "GET", target: admin.Prefix + "/users"}); got.status != 403 {
		t.Errorf("a customer: %d", got.status)
	}

	// A change has one entry for its beginning and one for its outcome. Only the outcomes are
	// compared, but no entry may contain a secret.
	var got []string
	_, err := audit.Read(s.cluster.FS, func(_ string, e *audit.Entry) error {
		if e.State != audit.Begun {
			got = append(got, string(e.State)+" "+e.Action+" "+e.Subject)
		}
		line, err := json.Marshal(e)
		for _, secret := range []string{u.Keys[0].SecretKey, k.SecretKey, s.root.Keys[0].Secret} {
			if strings.Contains(string(line), secret) {
				t.Errorf("a secret in %s", line)
			}
		}
		if e.State == "done" && e.Action == "change-user" {
			const quota = `"quotaBytes":5`
			showsChange := strings.Contains(string(e.After), quota) && !strings.Contains(string(e.Before), quota)
			namesCaller := e.User == s.root.ID.String() && e.Address != ""
			if !showsChange || !namesCaller {
				t.Errorf("%s", line)
			}
		}
		return err
	})
	want := []string{"done create-user new@example.com", "done change-user " + u.ID, "done create-key " + u.ID,
		"failed create-user new@example.com", "done change-settings ", "done change-bucket box",
		"done PutBucketPolicy box", "refused GET " + admin.Prefix + "/users "}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v\ngot  %q\nwant %q", err, got, want)
	}
}
