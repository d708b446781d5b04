package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestFullAuditQueueBlamesNoUser(t *testing.T) {
	t.Parallel()
	l := newPolicyLog(1, policyWait)
	for range policyConcurrency {
		l.semaphore <- struct{}{}
	}
	c := &call{g: &Gateway{clock: time.Now}, r: httptest.NewRequest("PUT", "/box?policy", nil)}
	_, err := l.admit(c)
	if c.limits.wereReached() {
		t.Error("the metrics count the refusal as the client's error, and the log leaves it out")
	}
	if e := errorFor(err); e.Code != "SlowDown" || !strings.Contains(e.Message, "audit log") {
		t.Errorf("got %v", err)
	}
}

// TestSettingsLeaveRoomForRevocations changes the settings of buckets until the account has used up
// its share of the audit log for them. Changes that take rights away must still be possible.
func TestSettingsLeaveRoomForRevocations(t *testing.T) {
	t.Parallel()
	now := time.Now()
	g := newSite(t, 1).gateway
	g.clock = func() time.Time { return now }
	c := &call{g: g, r: httptest.NewRequest("PUT", "/box?tagging", nil)}
	changes := 0
	for changes <= 50_000 && g.settingLog.take(c.who.user, g.settingLog.cost, now) == 0 {
		changes++
	}
	if changes < 49_999 || changes > 50_000 {
		t.Errorf("an account can change %d settings at once, want 50,000", changes)
	}
	if _, err := c.planeRequest().Admit(); err != nil {
		t.Errorf("a change of a key gets %v", err)
	}
}
