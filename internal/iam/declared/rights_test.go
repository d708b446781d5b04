package declared

import (
	"os"
	"strings"
	"testing"
)

// TestRightsOfRelease checks that read and readWrite give the same policies as in release 0.3.0.
// The test's file has one of these policies on each line. If the text changed, an unchanged
// description would show changes, and its users could get more rights.
func TestRightsOfRelease(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("testdata/rights-0.3.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Split(string(b), "\n")
	for i, c := range []struct {
		paths []string
		shown string
	}{
		{[]string{"box"}, "box"},
		{[]string{"box/in"}, "box/in"},
		{[]string{"logs", "box/in/", "box/a <b>", "box-2/", "box"}, "box box-2 box/a <b> box/in logs"},
	} {
		all, err := (&Rights{Read: c.paths, ReadWrite: c.paths}).inline()
		if err != nil {
			t.Fatal(err)
		}
		// The file has two lines for each case: the policy for read, and the one for readWrite.
		for j, p := range all[:2] {
			if want := stored[2*i+j]; p.Text != want {
				t.Errorf("%s of %q:\n got %s\nwant %s", p.Name, c.paths, p.Text, want)
			}
			if got := summary(p); got != c.shown {
				t.Errorf("%s of %q is shown as %s", p.Name, c.paths, got)
			}
			// A policy that somebody has widened must be shown in full, and not as its paths.
			p.Text = strings.Replace(p.Text, "s3:GetBucketLocation", "s3:*", 1)
			if summary(p) != p.Text {
				t.Errorf("a wider policy is shown as %s", summary(p))
			}
		}
	}
}
