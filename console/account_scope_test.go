package console

import (
	"os"
	"strings"
	"testing"
)

// TestScopesOfRelease checks that scopes give keys the same policies as in release 0.3.0. New keys
// must not get more rights, and existing keys must keep their summary. The test data has one policy
// in each line.
func TestScopesOfRelease(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("testdata/scopes-0.3.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Split(string(b), "\n")
	for i, c := range []struct {
		scope scope
		shown string
	}{
		{scope{"", "", mayRead}, "Read all buckets"},
		{scope{"", "", mayWrite}, "Read and write all buckets"},
		{scope{"box", "", mayRead}, "Read box/"},
		{scope{"box", "", mayWrite}, "Read and write box/"},
		{scope{"box", "a/b//", mayRead}, "Read box/a/b//"},
		{scope{"box", "*?${aws:username}<ü>/", mayWrite}, "Read and write box/*?${aws:username}<ü>/"},
	} {
		if got := c.scope.policy(); got != stored[i] {
			t.Errorf("%v:\n got %s\nwant %s", c.scope, got, stored[i])
		}
		if got := summary(stored[i]); got != c.shown {
			t.Errorf("%v is shown as %s", c.scope, got)
		}
		// A policy that allows more than the scope must not be shown as that scope.
		if got := summary(strings.Replace(stored[i], "s3:GetBucketLocation", "s3:*", 1)); got != "Custom policy" {
			t.Errorf("more than %v is shown as %s", c.scope, got)
		}
	}
	for doc, want := range map[string]string{"": "Unrestricted", "{}": "Custom policy", "[": "Custom policy"} {
		if got := summary(doc); got != want {
			t.Errorf("%q is shown as %s", doc, got)
		}
	}
}
