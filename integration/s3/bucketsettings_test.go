package s3

import (
	"fmt"
	"strings"
	"testing"

	"ostor/nameserver"
)

// TestSettingsTooLarge: the error names the limit of a bucket's settings, not the size of objects.
func TestSettingsTooLarge(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	rule := "<Rule><Filter><Prefix>logs/</Prefix></Filter><Status>Enabled</Status>" +
		"<Expiration><Days>9</Days></Expiration></Rule>"
	rules := "<LifecycleConfiguration>" + strings.Repeat(rule, 1000) + "</LifecycleConfiguration>"
	got := s.want(400, "EntityTooLarge",
		ask{method: "PUT", target: "/box?lifecycle", body: rules, header: []string{md5Header(rules)}})
	if limit := fmt.Sprintf("may take %d KiB", nameserver.MaxEntryBytes>>10); !strings.Contains(got.body, limit) {
		t.Errorf("got %s, want a message with %q", got.body, limit)
	}
	s.want(404, "NoSuchLifecycleConfiguration", ask{method: "GET", target: "/box?lifecycle"})
}
