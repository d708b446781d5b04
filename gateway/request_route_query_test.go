package gateway

import (
	"strings"
	"testing"
)

// TestSemicolonInQuery checks that an unescaped semicolon in a query is plain text, and never
// separates parameters.
func TestSemicolonInQuery(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/a;b", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	list := s.want(200, "", ask{method: "GET", target: "/box?prefix=a;b"}).body
	if !strings.Contains(list, "<Key>a;b</Key>") || strings.Contains(list, "<Key>a</Key>") {
		t.Errorf("the prefix a;b lists %s", list)
	}

	// A semicolon makes the parameter of these two requests unknown. They would delete the object
	// if the gateway ignored that parameter.
	s.want(501, "NotImplemented", ask{method: "DELETE", target: "/box/a?tagging;versionId=null"})
	s.want(501, "NotImplemented", ask{method: "DELETE", target: "/box/a?x-id=DeleteObjectTagging&amp;tagging"})
	got := s.want(200, "", ask{method: "GET", target: "/box/a?response-content-disposition=inline;filename=a"})
	if d := got.header.Get("Content-Disposition"); d != "inline;filename=a" {
		t.Errorf("Content-Disposition is %q", d)
	}
}
