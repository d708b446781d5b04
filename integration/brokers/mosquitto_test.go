//go:build linux

package brokers

import (
	"fmt"
	"net"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"ostor/internal/testkit/must"
)

// startMosquitto starts a Mosquitto with one extra line of configuration. Its user may use only the
// topics below "events".
func startMosquitto(t *testing.T, setting string) *process {
	p := newProcess(t)
	passwords := p.file("passwords", "%s:%s\n", user, secret)
	conf := p.file("conf", "listener %d 127.0.0.1\nlistener %d 127.0.0.1\ncertfile %[3]s\nkeyfile %[3]s\n"+
		"allow_anonymous false\npassword_file %[4]s\npersistence true\npersistence_location %[5]s/\n"+
		"max_queued_messages 0\nuser root\nset_tcp_nodelay true\nacl_file %s\n%s\n", p.port, p.tls, certificate,
		passwords, p.dir, p.file("acl", "user %s\ntopic events/#\n", user), setting)
	p.args = []string{need(t, "mosquitto"), "-c", conf}
	p.hash(passwords)
	must.Succeed(t, p.start())
	return p
}

// mosquitto starts the MQTT broker Mosquitto, with a subscriber that collects the events.
func mosquitto(t *testing.T) *broker {
	const noExtraSetting = ""
	p := startMosquitto(t, noExtraSetting)
	got := make(chan *paho.Publish, 4096)

	// connect connects the subscriber. It has a persistent session, so the broker keeps its
	// messages while it is disconnected.
	connect := func() *paho.Client {
		socket, err := net.Dial("tcp", p.address())
		must.Succeed(t, err)
		c := paho.NewClient(paho.ClientConfig{Conn: packets.NewThreadSafeConn(socket),
			OnPublishReceived: []func(paho.PublishReceived) (bool, error){
				func(m paho.PublishReceived) (bool, error) {
					got <- m.Packet
					return true, nil
				}}})
		_, err = c.Connect(t.Context(), &paho.Connect{ClientID: "reader", Username: user, UsernameFlag: true,
			Password: []byte(secret), PasswordFlag: true,
			Properties: &paho.ConnectProperties{SessionExpiryInterval: new(uint32(3600))}})
		must.Succeed(t, err)
		return c
	}
	c := connect()
	_, err := c.Subscribe(t.Context(), &paho.Subscribe{
		Subscriptions: []paho.SubscribeOptions{{Topic: "events/s3", QoS: 1}}})
	must.Succeed(t, err)
	must.Succeed(t, c.Disconnect(&paho.Disconnect{}))

	// read publishes a last message, "end", and collects all messages that arrive before it.
	read := func(int) (all []stored) {
		c := connect()
		defer c.Disconnect(&paho.Disconnect{})
		_, err := c.Publish(t.Context(), &paho.Publish{Topic: "events/s3", QoS: 1, Payload: []byte("end")})
		must.Succeed(t, err)
		for m := <-got; string(m.Payload) != "end"; m = <-got {
			all = append(all, stored{m.Properties.User.Get("message-id"), m.Payload})
		}
		return all
	}
	return &broker{url: url("mqtts", p.tls, "events/s3"), plain: url("mqtt", p.port, "events/s3"), start: p.start,
		stop: p.stop, read: read, more: func(t *testing.T) {
			// 0x87 is MQTT's reason code for "not authorized".
			refuses(t, url("mqtt", p.port, "denied"), "0x87.*not authorized")
			refuses(t, url("mqtt", p.port, "$SYS/events"), "0x87")
			takes(t, url("mqtt", p.port, "events/without/subscribers"), "k")
			limitsSize(t, url("mqtt", startMosquitto(t, fmt.Sprint("max_packet_size ", sizeLimit)).port, "events/s3"))
			refuses(t, url("mqtt", startMosquitto(t, "message_size_limit 100").port, "events/s3"), "too large")
			refuses(t, url("mqtt", p.tls, "events/s3"), "EOF|reset")
		}}
}
