package s3

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

// TestWebhook writes objects, and receives their events at a webhook. While the webhook refuses
// events, they must wait, and then arrive in order.
func TestWebhook(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	var refusing atomic.Bool
	type event struct {
		Event     string // set only in the test event
		EventName string
		S3        struct {
			Object struct{ Key, ETag, Sequencer string }
		}
	}
	got := make(chan event, 1000)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var doc struct {
			event
			Records []event
		}
		if err := json.NewDecoder(r.Body).Decode(&doc); err != nil || refusing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		// The test event is the document itself. All other events are in its Records.
		for _, e := range append(doc.Records, doc.event) {
			// Skip an event without a name, such as the document around the Records.
			if e.Event+e.EventName != "" {
				got <- e
			}
		}
	}))
	t.Cleanup(hook.Close)
	must.Succeed(t, s.accounts.PutTarget(t.Context(), account.Target{Name: "t", URL: hook.URL}))
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?notification", body: notificationXML})
	// next receives one event, which must have this name and key.
	next := func(name, key string) event {
		t.Helper()
		select {
		case e := <-got:
			if e.Event+e.EventName != name || e.S3.Object.Key != key {
				t.Errorf("got %+v, want %s of %s", e, name, key)
			}
			return e
		case <-time.After(time.Minute):
			t.Fatalf("there is no %s of %s", name, key)
		}
		return event{}
	}

	// Storing the configuration sends a test event.
	next("s3:TestEvent", "")
	a := s.want(200, "", ask{method: "PUT", target: "/box/a%20b", body: "x"})
	if e := next("ObjectCreated:Put", "a+b"); `"`+e.S3.Object.ETag+`"` != a.header.Get("ETag") {
		t.Errorf("the event has the ETag %s", e.S3.Object.ETag)
	}
	s.want(204, "", ask{method: "DELETE", target: "/box/a%20b"}) // The bucket's rule does not select this event.

	// The webhook refuses the events of three writes, and then recovers.
	refusing.Store(true)
	for range 3 {
		s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"})
	}
	refusing.Store(false)
	// Keep writing, because each write makes the gateway retry the delivery. Without a write, the
	// retry would come only after a minute.
	wrote := 3
	for end := time.Now().Add(time.Minute); len(got) == 0 && time.Now().Before(end); wrote++ {
		s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"})
		time.Sleep(200 * time.Millisecond)
	}

	// Every write must have an event, in the order of their sequencers.
	last := ""
	for range wrote {
		e := next("ObjectCreated:Put", "k")
		if e.S3.Object.Sequencer <= last {
			t.Errorf("event %s follows event %s", e.S3.Object.Sequencer, last)
		}
		last = e.S3.Object.Sequencer
	}
}
