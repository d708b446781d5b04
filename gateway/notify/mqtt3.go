package notify

import (
	"context"
	"net"
	"net/url"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

// mqtt3Connection publishes messages to a topic with MQTT 3.1.1 or 3.1, and QoS 1. A broker that
// denies a message may hang up, or acknowledge it like any other.
type mqtt3Connection struct {
	mqtt.Client
	topic string
}

// openMQTT3 connects to one host with MQTT 3. The library must not reconnect by itself, and gets
// its socket from a.dial.
func openMQTT3(ctx context.Context, a *address, host string) (connection, error) {
	o := mqtt.NewClientOptions().SetClientID(mqttClientID()).SetUsername(a.user).SetPassword(a.secret).
		SetAutoReconnect(false).SetConnectTimeout(connectTimeout).SetWriteTimeout(sendTimeout).
		SetKeepAlive(mqttKeepAlive * time.Second).
		SetCustomOpenConnectionFn(func(*url.URL, mqtt.ClientOptions) (net.Conn, error) { return a.dial(ctx, host) })
	o.Servers = []*url.URL{{Scheme: "tcp", Host: host}}
	c := &mqtt3Connection{mqtt.NewClient(o), a.path}
	if err := wait(ctx, c.Connect()); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *mqtt3Connection) send(ctx context.Context, m *message) error {
	const qos, retained = 1, false
	return wait(ctx, c.Publish(c.topic, qos, retained, m.body))
}

// wait waits for the result of an operation of the MQTT 3 library. It returns errNoAnswer if ctx
// ends first.
func wait(ctx context.Context, t mqtt.Token) error {
	select {
	case <-t.Done():
		return t.Error()
	case <-ctx.Done():
		return errNoAnswer
	}
}

func (c *mqtt3Connection) close() {
	const waitMilliseconds = 0
	c.Disconnect(waitMilliseconds)
}
