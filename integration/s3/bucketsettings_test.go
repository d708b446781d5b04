package s3

import (
	"fmt"
	"strings"
	"testing"

	"ostor/gateway"
	"ostor/internal/cluster/overflow"
)

// TestSettingsTooLarge checks that the error for oversized bucket settings names their limit, and
// not the size limit of objects.
func TestSettingsTooLarge(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	rules := element("NotificationConfiguration", times(100, func(i int) string {
		escapes := filled(i, ">", 1024) // each ">" takes 6 bytes in the stored form
		return "<QueueConfiguration><Queue>arn:aws:sqs:::q</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key>" +
			"<FilterRule><Name>prefix</Name><Value>" + escapes + "</Value></FilterRule>" +
			"<FilterRule><Name>suffix</Name><Value>" + escapes + "</Value></FilterRule></S3Key></Filter>" +
			"</QueueConfiguration>"
	}))
	got := s.want(400, "EntityTooLarge", ask{method: "PUT", target: "/box?notification", body: rules,
		header: []string{"X-Amz-Skip-Destination-Validation: true"}})
	if limit := fmt.Sprintf("may take %d MiB", overflow.MaxShownBytes>>20); !strings.Contains(got.body, limit) {
		t.Errorf("got %s, want a message with %q", got.body, limit)
	}
	if n := s.count("/box?notification", "<Queue>"); n != 0 {
		t.Errorf("the bucket has %d rules", n)
	}
}

// TestLargeRecordCountsAsMemory checks that a bucket's large settings count towards the memory of
// each request for that bucket. A gateway with little memory refuses these requests, but still
// serves other buckets.
func TestLargeRecordCountsAsMemory(t *testing.T) {
	t.Parallel()
	s := newLargeSite(t)
	// The bucket "big" gets the largest possible notification and routing rules. The bucket
	// "copies" has only small settings.
	for _, l := range settingLimits() {
		if l.name == "notifications" || l.name == "routing rules" {
			l.reach(s)
		}
	}
	small := s.with(gateway.Options{Limits: gateway.Limits{Memory: 512 << 10}})
	small.want(503, "SlowDown", ask{method: "GET", target: "/big/key"})
	small.want(404, "NoSuchKey", ask{method: "GET", target: "/copies/key"})
}
