package sts

import (
	"encoding/json"
	"testing"
)

func TestHasClaims(t *testing.T) {
	t.Parallel()
	var claims map[string]any
	err := json.Unmarshal([]byte(`{"groups":["/a","/b/c"],"runner_id":12345678,"id":9007199254740993,"verified":true,
		"realm_access":{"roles":["x","y"]},"kubernetes.io":{"namespace":"shop","serviceaccount":{"name":"web"}},
		"https://example.com/team":"red"}`), &claims)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, pattern string
		want          bool
	}{
		{"groups", "/b/*", true}, {"groups", "a", false}, {"verified", "true", true},
		// The id is too large to be exact, so not even its rounded value may match.
		{"runner_id", "12345678", true}, {"id", "9007199254740992", false},
		{"realm_access.roles", "y", true}, {"realm_access", "*", false}, {"realm_access_roles", "y", false},
		{"kubernetes.io.namespace", "shop", true}, {"kubernetes.io.serviceaccount.name", "web", true},
		{"kubernetes.io.pod.name", "*", false}, {"https://example.com/team", "red", true},
	} {
		if got := hasClaims(claims, map[string]string{tc.name: tc.pattern}); got != tc.want {
			t.Errorf("%s=%s: got %v", tc.name, tc.pattern, got)
		}
	}
}
