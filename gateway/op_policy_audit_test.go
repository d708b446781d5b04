package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestFullAuditQueueBlamesNoUser checks that a change which is refused because too many changes
// wait for the audit log counts as a failure of the server, and not as a user's exceeded limit.
func TestFullAuditQueueBlamesNoUser(t *testing.T) {
	t.Parallel()
	const costOfChange = 1
	l := newPolicyLog(costOfChange, policyWait)

	// Fill the semaphore, as if the largest allowed number of changes were waiting for the log.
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

// TestSettingsLeaveRoomForRevocations uses up an account's rate limit for audited changes of bucket
// settings. The account must still be able to change its access keys, so that it can revoke rights.
func TestSettingsLeaveRoomForRevocations(t *testing.T) {
	t.Parallel()
	now := time.Now()
	g := newSite(t, 1).gateway
	g.clock = func() time.Time { return now }
	c := &call{g: g, r: httptest.NewRequest("PUT", "/box?tagging", nil)}

	// Change settings until the limit refuses one. take returns how long the account must wait, so
	// 0 admits the change. The allowance is a float, so rounding may cost the last change.
	changes := 0
	for changes <= 50_000 && g.settingLog.take(c.who.user, g.settingLog.cost, now) == 0 {
		changes++
	}
	if changes < 49_999 || changes > 50_000 {
		t.Errorf("an account can change %d settings at once, want 50,000", changes)
	}

	// Changes of access keys come through the control plane, which has a separate allowance.
	if _, err := c.planeRequest().Admit(); err != nil {
		t.Errorf("a change of a key gets %v", err)
	}
}
