package s3

import (
	"slices"
	"strings"
	"testing"
)

// TestImportHexIDs imports versions from SeaweedFS. Their ids look like ostor's, but are much
// higher, and a newer version has a lower id.
func TestImportHexIDs(t *testing.T) {
	t.Parallel()
	const older, newer = "670b2231a67cb609b208e193d05d5c98", "670b22319da8089e6a69443c558c69e0"
	s := newSite(t, 1, 1)
	send := func(status int, method, target, body string) string {
		t.Helper()
		return s.want(status, "", ask{method: method, target: target, body: body, who: &s.root}).body
	}
	send(200, "PUT", "/box", "")
	send(200, "PUT", "/box?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	// Each import is sent twice, which must not create a second version.
	for range 2 {
		s.want(200, "", s.imported("PUT", "/box/key", older, "05", "older"))
		s.want(200, "", s.imported("PUT", "/box/key", newer, "06", "newer"))
	}

	// A version that a client writes to ostor must come first in the listing. Its id begins with
	// zeros, and so is lower than the imported ids.
	send(200, "PUT", "/box/key", "here")
	if ids := s.versionsOf("box", "key"); len(ids) != 3 || !strings.HasPrefix(ids[0], "000000") ||
		!slices.Equal(ids[1:], []string{newer, older}) {
		t.Errorf("the versions are %q", ids)
	}

	// An imported id works for reading, as a marker of a listing, and for deleting.
	if got := send(200, "GET", "/box/key?versionId="+older, ""); got != "older" {
		t.Errorf("the older version has %q", got)
	}
	page := send(200, "GET", "/box?versions&key-marker=key&version-id-marker="+newer, "")
	if strings.Count(page, "<Version>") != 1 || !strings.Contains(page, older) {
		t.Errorf("after the newer version: %s", page)
	}
	send(204, "DELETE", "/box/key?versionId="+newer, "")
	if ids := s.versionsOf("box", "key"); !slices.Equal(ids[1:], []string{older}) {
		t.Errorf("after the deletion: %q", ids)
	}
}
