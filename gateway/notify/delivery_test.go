package notify

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"
	packets3 "github.com/eclipse/paho.mqtt.golang/packets"

	"ostor/gateway/account"
)

// TestIDs sends the same events from two gateways to two targets. Each pair of event and target
// must have its own id, which is the same on both gateways.
func TestIDs(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	seen := map[string]int{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		seen[r.Header.Get("Webhook-Id")]++
	}))
	defer server.Close()
	for range 2 {
		s := newSender(t, account.Target{Name: "a", URL: server.URL}, account.Target{Name: "b", URL: server.URL})
		if _, err := s.Deliver(t.Context(), bucketWith(t, all("a"), all("b")), written("k", "k", "l")); err != nil {
			t.Fatal(err)
		}
	}

	// Three events for two targets make six ids, and each gateway has sent all of them.
	if len(seen) != 6 {
		t.Errorf("the targets got %d ids, want 6", len(seen))
	}
	for id, n := range seen {
		if n != 2 {
			t.Errorf("the id %q came %d times, want twice", id, n)
		}
	}
}

// TestHostsThatHang checks that the last host is reached within the timeout of one message,
// although all hosts before it hang.
func TestHostsThatHang(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), sendTimeout)
		defer cancel()
		a := address{hosts: []string{"a", "b", "c", "good"}}
		_, err := a.anyHost(ctx, func(ctx context.Context, host string) (connection, error) {
			if host != "good" {
				<-ctx.Done()
			}
			return new(working), ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// TestMQTTVersion checks when the sender falls back to MQTT 3. A fake broker answers the first
// CONNECT of MQTT 5 in several ways. It accepts all messages of MQTT 3 and denies all messages of
// MQTT 5, so the result shows which version was used.
func TestMQTTVersion(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		answer string // the bytes of the broker's CONNACK, before it hangs up
		again  bool   // the broker gives this answer each time
		want   string // a part of the error; "" if MQTT 3 must be used, which succeeds
	}{
		// The fourth byte of a CONNACK is its reason code.
		"old":                {"\x20\x02\x00\x01", true, ""},
		"old and silent":     {"", true, ""},
		"MQTT 5 is off":      {"\x20\x03\x00\x84\x00", true, ""},
		"hangs up only once": {"", false, "refuses the message with reason code 0x87"},
		"busy":               {"\x20\x03\x00\x89\x00", true, "refuses the connection with reason code 0x89"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		var answered atomic.Bool
		serving.Go(func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				// Serve MQTT 3 normally. Give tc.answer to the first CONNECT of MQTT 5, or to each
				// one if tc.again is set. Accept a later connection of MQTT 5, but deny its
				// messages.
				serving.Go(func() {
					defer c.Close()
					hello, _ := packets3.ReadPacket(c)
					if p, ok := hello.(*packets3.ConnectPacket); ok && p.ProtocolVersion < 5 {
						serveMQTT3(c)
					} else if !answered.Swap(true) || tc.again {
						// This is the first CONNECT of MQTT 5, or the broker repeats its answer.
						c.Write([]byte(tc.answer))
					} else {
						denyMQTT5(c)
					}
				})
			}
		})
		err = newSender(t).Try(t.Context(), &account.Target{URL: "mqtt://" + l.Addr().String() + "/t"})
		wantError(t, name, err, tc.want)
		l.Close()
		serving.Wait()
	}
}

// wantError checks that err contains the text want, or that err is nil if want is empty.
func wantError(t *testing.T, name string, err error, want string) {
	t.Helper()
	switch {
	case want == "":
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	case err == nil || !strings.Contains(err.Error(), want):
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

// serveMQTT3 accepts a connection of MQTT 3, and acknowledges all of its messages.
func serveMQTT3(c net.Conn) {
	packets3.NewControlPacket(packets3.Connack).Write(c)
	for p, err := packets3.ReadPacket(c); err == nil; p, err = packets3.ReadPacket(c) {
		if m, ok := p.(*packets3.PublishPacket); ok {
			ack := packets3.NewControlPacket(packets3.Puback).(*packets3.PubackPacket)
			ack.MessageID = m.MessageID
			ack.Write(c)
		}
	}
}

// denyMQTT5 accepts a connection of MQTT 5, and answers all of its messages with "not authorized".
func denyMQTT5(c net.Conn) {
	packets.NewControlPacket(packets.CONNACK).WriteTo(c)
	for p, err := packets.ReadPacket(c); err == nil; p, err = packets.ReadPacket(c) {
		if m, ok := p.Content.(*packets.Publish); ok {
			(&packets.Puback{PacketID: m.PacketID, ReasonCode: packets.PubackNotAuthorized,
				Properties: new(packets.Properties)}).WriteTo(c)
		}
	}
}

// picky is a connection for which the messages of the key "large" are too large.
type picky struct{ working }

// send refuses the message about the key "large" as too large, and accepts all others.
func (p *picky) send(ctx context.Context, m *message) error {
	if m.key == "box/large" {
		return tooLarge{errors.New("no")}
	}
	return p.working.send(ctx, m)
}

// TestTooLarge checks that an event that is too large is kept for later, and that the events of
// other keys are sent without a pause.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	s := newSender(t, account.Target{Name: "t"})
	c := new(picky)
	s.Active() // reads the targets
	s.outlets["t"].open = func(context.Context, *account.Target) (connection, error) { return c, nil }
	for _, key := range []string{"large", "small"} {
		left, err := s.Deliver(t.Context(), bucketWith(t, all("t")), written(key))
		// Only the large event must be left, and the connection must stay open.
		if err != nil || left[0] != (key == "large") || c.closed.Load() != 0 {
			t.Errorf("%s: left %v, %v, closed %d times", key, left, err, c.closed.Load())
		}
	}
}

// TestFailing checks that Failing names a target once it has failed for a minute, and until it
// works again or no event waits for it any more.
func TestFailing(t *testing.T) {
	t.Parallel()
	h := newHook(t)
	now := time.Now()
	s := newSender(t, account.Target{Name: "t", URL: h.URL})
	s.Now = func() time.Time { return now }
	for i, step := range []struct {
		status int64         // the status of the target's reply; with 0, no event is sent
		after  time.Duration // the time since the step before
		want   int           // how many targets are failing
	}{
		{503, 0, 0},
		{503, time.Minute, 1},
		{200, time.Minute, 0},
		{403, 0, 0},
		{403, time.Minute, 1},
		{0, time.Hour, 0},
		{403, 0, 0},
	} {
		now = now.Add(step.after)
		h.status.Store(step.status)
		if step.status != 0 {
			s.Deliver(t.Context(), bucketWith(t, all("t")), written("k"))
		}
		if got := s.Failing(); len(got) != step.want {
			t.Errorf("step %d: got %q", i, got)
		}
	}
}
