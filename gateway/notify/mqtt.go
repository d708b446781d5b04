package notify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// mqttConnection publishes messages to a topic with MQTT 5 and QoS 1. The broker answers each one
// with a reason code.
type mqttConnection struct {
	client    *paho.Client
	socket    net.Conn
	topic     string
	maxPacket int64           // the broker's limit on the size of a packet; 0 if it names none
	ended     context.Context // cancelled when the connection ends, with the reason as its cause
	end       context.CancelCauseFunc
}

const (
	mqttKeepAlive = 30   // the keep-alive interval, in seconds
	mqttTooLarge  = 0x95 // the reason code "Packet too large"
)

// errNoMQTT5 says that a broker has answered a CONNECT of MQTT 5 as older brokers do: with a code
// of MQTT 3, with "unsupported protocol version", or by hanging up.
var errNoMQTT5 = errors.New("the broker does not accept MQTT 5")

// openMQTT connects with MQTT 5 if it can. It falls back to MQTT 3 only for brokers that know
// nothing newer, because MQTT 3 has no way to refuse a message: Mosquitto acknowledges the messages
// that it denies.
func openMQTT(ctx context.Context, a *address) (connection, error) {
	return a.anyHost(ctx, func(ctx context.Context, host string) (connection, error) {
		c, err := openMQTT5(ctx, a, host)
		if !errors.Is(err, errNoMQTT5) {
			return c, err
		}
		old, err := openMQTT3(ctx, a, host)
		if err != nil {
			return nil, err
		}
		// The broker may have hung up on MQTT 5 only because it was starting or full. It accepts
		// connections now, so try MQTT 5 once more.
		c, err = openMQTT5(ctx, a, host)
		if errors.Is(err, errNoMQTT5) {
			return old, nil
		}
		old.close()
		return c, err
	})
}

// mqttClientID returns an id that no other connection has: a broker ends the older of two
// connections with the same id. The id is shorter than 23 bytes, which all brokers accept.
func mqttClientID() string { return "ostor-" + rand.Text()[:16] }

// openMQTT5 connects to one host with MQTT 5. It returns errNoMQTT5 if the broker seems to know
// only older versions.
func openMQTT5(ctx context.Context, a *address, host string) (connection, error) {
	socket, err := a.dial(ctx, host)
	if err != nil {
		return nil, err
	}
	c := &mqttConnection{socket: socket, topic: a.path}
	c.ended, c.end = context.WithCancelCause(context.Background())
	c.client = paho.NewClient(paho.ClientConfig{Conn: packets.NewThreadSafeConn(socket), PacketTimeout: sendTimeout,
		OnClientError: func(err error) { c.end(fmt.Errorf("the connection has ended: %w", err)) },
		OnServerDisconnect: func(d *paho.Disconnect) {
			c.end(mqttRefusal("ends the connection", d.ReasonCode, d.Packet().Reason()))
		}})
	reply, err := c.client.Connect(ctx, &paho.Connect{ClientID: mqttClientID(), CleanStart: true,
		KeepAlive: mqttKeepAlive, Username: a.user, UsernameFlag: a.user != "",
		Password: []byte(a.secret), PasswordFlag: a.secret != ""})
	if err == nil && reply.ReasonCode == packets.ConnackSuccess {
		if p := reply.Properties; p != nil && p.MaximumPacketSize != nil {
			c.maxPacket = int64(*p.MaximumPacketSize)
		}
		return c, nil
	}

	// The broker has refused. Close the socket even without an error, because the library mistakes
	// a refusal in MQTT 3 for a success. The codes of such refusals are below
	// ConnackUnspecifiedError.
	_ = socket.Close()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case reply == nil || reply.ReasonCode < packets.ConnackUnspecifiedError ||
		reply.ReasonCode == packets.ConnackUnsupportedProtocolVersion:
		return nil, errNoMQTT5
	}
	code := reply.ReasonCode
	return nil, mqttRefusal("refuses the connection", code, (&packets.Connack{ReasonCode: code}).Reason())
}

// send publishes a message, and waits for the broker's acknowledgement. It returns a tooLarge error
// for a message that the broker can never accept because of its size.
func (c *mqttConnection) send(ctx context.Context, m *message) error {
	p := &paho.Publish{Topic: c.topic, QoS: 1, Payload: m.body, Properties: &paho.PublishProperties{
		ContentType: "application/json", User: paho.UserProperties{{Key: idField, Value: m.id}}}}
	// Check the size before sending, because the broker hangs up on a packet that is too large.
	if c.maxPacket > 0 {
		if size, _ := p.Packet().WriteTo(io.Discard); size > c.maxPacket {
			return tooLarge{fmt.Errorf("it has %d bytes, and the broker takes %d", size, c.maxPacket)}
		}
	}
	reply, err := c.client.Publish(ctx, p)
	switch {
	case err == nil || errors.Is(err, paho.ErrInvalidArguments):
		return err
	case reply != nil && reply.ReasonCode == mqttTooLarge:
		return tooLarge{mqttRefusal("refuses the message", reply.ReasonCode, "")}
	case reply != nil:
		return mqttRefusal("refuses the message", reply.ReasonCode,
			(&packets.Puback{ReasonCode: reply.ReasonCode}).Reason())
	}

	// The connection has broken. Wait for the reason, which the library reports only after the
	// running calls have returned their errors.
	select {
	case <-c.ended.Done():
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return errNoAnswer
	}
	return context.Cause(c.ended)
}

// mqttRefusal returns the error for a reason code of the broker. what says what the broker does,
// such as "refuses the message". meaning explains the code, and may be empty.
func mqttRefusal(what string, code byte, meaning string) error {
	return errors.New(strings.TrimSpace(fmt.Sprintf("the broker %s with reason code 0x%02X. %s", what, code, meaning)))
}

// close closes the connection. It waits at most closeTimeout for a broker that hangs.
func (c *mqttConnection) close() {
	c.end(net.ErrClosed)
	_ = c.socket.SetDeadline(time.Now().Add(closeTimeout))
	_ = c.client.Disconnect(&paho.Disconnect{})
}
