package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestFullAuditQueueBlamesNoUser(t *testing.T) {
	t.Parallel()
	l := newPolicyLog()
	for range policyPlaces {
		l.places <- struct{}{}
	}
	c := &call{g: &Gateway{clock: time.Now}, r: httptest.NewRequest("PUT", "/box?policy", nil)}
	_, err := l.admit(c)
	if c.limited {
		t.Error("the metrics count the refusal as the client's error, and the log leaves it out")
	}
	if e := errorFor(err); e.Code != "SlowDown" || !strings.Contains(e.Message, "audit log") {
		t.Errorf("got %v", err)
	}
}
