package s3admin

import (
	"encoding/json"
	"strings"
	"testing"

	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
)

// TestSlowListings checks that bucket show gives its advice only for many delete markers, and
// prints no command that would replace a bucket's lifecycle rules. e2e.TestOldBucket runs the
// command that it prints.
func TestSlowListings(t *testing.T) {
	t.Parallel()
	ruled := &admin.BucketAccess{Lifecycle: []json.RawMessage{json.RawMessage(`{}`)}}
	for _, tc := range []struct {
		name          string
		markers       int64
		access        *admin.BucketAccess
		rule, command bool // whether the output must have the rule, and the aws command
	}{
		{name: "few markers", markers: 49_999, access: &admin.BucketAccess{}},
		{name: "no rules", markers: 50_000, access: &admin.BucketAccess{}, rule: true, command: true},
		{name: "other rules", markers: 50_000, access: ruled, rule: true},
		{name: "unknown rules", markers: 50_000, rule: true},
	} {
		b := &ownedBucket{Bucket: admin.Bucket{Name: "logs"}, Access: tc.access}
		b.SlowListings = slowListingsOf(&admin.Usage{ClassUsage: admin.ClassUsage{DeleteMarkers: tc.markers}})
		var lines table
		lines.addSlowListings(b)
		var out strings.Builder
		must.Succeed(t, lines.write(&out))
		rule := strings.Contains(out.String(), `"ExpiredObjectDeleteMarker":true`)
		command := strings.Contains(out.String(), "put-bucket-lifecycle-configuration --bucket logs")
		if rule != tc.rule || command != tc.command {
			t.Errorf("%s: got %q, want the rule: %t, and the command: %t", tc.name, out.String(), tc.rule, tc.command)
		}
	}
}
