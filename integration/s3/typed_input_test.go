package s3

import (
	"slices"
	"testing"

	"ostor/gateway/admin"
)

// TestPolicyWithByteOrderMark stores a policy that an editor has saved with a byte order mark. It
// must be accepted, and read back without the mark.
func TestPolicyWithByteOrderMark(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	const doc = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"*"}}`
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: "\ufeff" + doc})
	if got := s.want(200, "", ask{method: "GET", target: "/box?policy"}); got.body != doc {
		t.Errorf("the policy is %q", got.body)
	}
}

// TestTypedValuesInAPI checks that the management API accepts values as people type them on the
// command line, such as "1.5T" and "off".
func TestTypedValuesInAPI(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	u, _ := manage[admin.User](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"limits":{"quotaBytes":"1.5T"}}`)
	if q := u.Limits.QuotaBytes; q == nil || *q != 1.5e12 {
		t.Errorf("the limits are %+v", u.Limits)
	}
	const name = "ostor.default_cors.enabled"
	for text, want := range map[string]int{`"off"`: 0, `"yes"`: 1} {
		list, _ := manage[admin.SettingList](s, 200, "PATCH", "/settings", `{"`+name+`":`+text+`}`)
		isSet := func(s admin.Setting) bool { return s.Name == name && s.Value == want }
		if !slices.ContainsFunc(list.Settings, isSet) {
			t.Errorf("after %s: %+v", text, list)
		}
	}
	// These values are refused. The last one makes the request name the setting twice.
	for _, text := range []string{`null`, `"maybe"`, `0.5`, `[]`, `0,"` + name + `":1`} {
		manage[problem](s, 400, "PATCH", "/settings", `{"`+name+`":`+text+`}`)
	}
}
