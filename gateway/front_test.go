package gateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// deadlineRecorder is an http.ResponseWriter that records the read deadline which the handler sets.
type deadlineRecorder struct {
	http.ResponseWriter
	at time.Time
}

func (d *deadlineRecorder) SetReadDeadline(t time.Time) error {
	d.at = t
	return nil
}

// TestUnsentBody checks that every request gets a read deadline, so that a client cannot keep its
// connection for ever by not sending its body.
func TestUnsentBody(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	for _, target := range []string{"/-/healthy", "/-/ready", "/-/other", "/"} {
		d := deadlineRecorder{ResponseWriter: httptest.NewRecorder()}
		s.gateway.ServeHTTP(&d, httptest.NewRequest("POST", target, strings.NewReader("body")))
		if d.at.IsZero() {
			t.Errorf("POST %s has no deadline", target)
		}
	}
}

// TestOneFront checks that a request reads the gateway's domains only once. The domains may change
// at any time, but all steps of a request must agree about whether its host name contains a bucket.
func TestOneFront(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)

	// settings.front returns the domains. Count how often the gateway calls it.
	front := s.gateway.settings.front
	calls := 0
	s.gateway.settings.front = func() *Front {
		calls++
		return front()
	}
	r := httptest.NewRequest("GET", "/key", nil)
	r.Host = "box.s3.example.com"
	s.gateway.ServeHTTP(httptest.NewRecorder(), r)
	if calls != 1 {
		t.Errorf("a request has read the domains %d times", calls)
	}
}
