//go:build linux

package brokers

import (
	"testing"

	"github.com/nats-io/nats.go"

	"ostor/internal/testkit/must"
)

// jetStream starts a NATS server with a stream that keeps the events. Its user may not publish to
// the subject "denied".
func jetStream(t *testing.T) *broker {
	p := newProcess(t)
	conf := p.file("conf", "listen: 127.0.0.1:%d\njetstream {store_dir: %q}\nmax_payload: %d\n"+
		"authorization {users: [{user: %s, password: %q, permissions: {publish: {deny: denied}}}]}\n"+
		"allow_non_tls: true\ntls {cert_file: %[6]q, key_file: %[6]q, timeout: 60}\n", p.port, p.dir, sizeLimit, user,
		secret, certificate)
	p.tls = p.port // NATS serves connections with and without TLS on one port.
	p.args = []string{need(t, "nats-server"), "-c", conf}
	must.Succeed(t, p.start())
	connect := func() nats.JetStreamContext {
		c, err := nats.Connect("nats://"+p.address(), nats.UserInfo(user, secret), nats.NoReconnect())
		must.Succeed(t, err)
		t.Cleanup(c.Close)
		js, err := c.JetStream(nats.Context(t.Context()))
		must.Succeed(t, err)
		return js
	}
	addStream := func(c nats.StreamConfig) {
		_, err := connect().AddStream(&c)
		must.Succeed(t, err)
	}
	addStream(nats.StreamConfig{Name: "EVENTS", Subjects: []string{"s3.events"}})
	read := func(stream string) (all []stored) {
		js := connect()
		info, err := js.StreamInfo(stream)
		must.Succeed(t, err)
		for n := info.State.FirstSeq; n <= info.State.LastSeq; n++ {
			m, err := js.GetMsg(stream, n)
			must.Succeed(t, err)
			all = append(all, stored{m.Header.Get(nats.MsgIdHdr), m.Data})
		}
		return all
	}
	more := func(t *testing.T) {
		to := func(subject string) string { return url("nats", p.port, subject) }
		// Only with JetStream does the sender wait for a stream to store the event. So only then
		// does it notice that the subject has no stream.
		takes(t, to("no.stream?jetstream=0"), "k")
		refuses(t, to("no.stream?jetstream=yes"), "no stream takes")
		refuses(t, to("denied"), "Permissions Violation")
		refuses(t, to("denied?jetstream=1"), "Permissions Violation")
		limitsSize(t, to("other"))
		addStream(nats.StreamConfig{Name: "tiny", MaxMsgSize: 100})
		refuses(t, to("tiny?jetstream=1"), "too large")

		// The stream "one" has room for one message. It acknowledges a repeated event as a
		// duplicate, without storing it. But the retry of an event that it has refused is no
		// duplicate: that must be refused again, and be stored once there is room.
		addStream(nats.StreamConfig{Name: "one", MaxMsgs: 1, Discard: nats.DiscardNew})
		takes(t, to("one?jetstream=1"), "k")
		takes(t, to("one?jetstream=1"), "k")
		refuses(t, to("one?jetstream=1"), "maximum messages")
		refuses(t, to("one?jetstream=1"), "maximum messages")
		must.Succeed(t, connect().PurgeStream("one"))
		takes(t, to("one?jetstream=1"), "refused")
		if got := read("one"); len(got) != 1 {
			t.Errorf("the stream has %q", got)
		}
	}
	return &broker{url: url("natss", p.tls, "s3.events?jetstream=1"), plain: url("nats", p.port, "other"),
		start: p.start, stop: p.stop, read: func(int) []stored { return read("EVENTS") }, more: more}
}
