package notify

import (
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go"
)

// natsConnection publishes messages on a subject. Without JetStream, the server has got a message
// when it answers a ping. It keeps none for subscribers that are away.
type natsConnection struct {
	*nats.Conn
	subject string
	stream  nats.JetStreamContext // nil = none
}

func openNATS(_ context.Context, a *address) (connection, error) {
	options := []nats.Option{nats.Name("ostor"), nats.NoReconnect(), nats.Timeout(connectTimeout)}
	switch {
	case a.user != "":
		options = append(options, nats.UserInfo(a.user, a.secret))
	case a.secret != "":
		options = append(options, nats.Token(a.secret))
	}
	if a.tls != nil {
		c := a.tls.Clone()
		c.ServerName = "" // that of each server
		options = append(options, nats.Secure(c))
	}
	conn, err := nats.Connect("nats://"+strings.Join(a.hosts, ",nats://"), options...)
	if err != nil {
		return nil, err
	}
	c := &natsConnection{Conn: conn, subject: a.path}
	if a.isOn("jetstream") {
		if c.stream, err = conn.JetStream(); err != nil {
			conn.Close()
			return nil, err
		}
	}
	return c, nil
}

func (c *natsConnection) send(ctx context.Context, m *message) error {
	if c.stream != nil {
		_, err := c.stream.Publish(c.subject, m.body, nats.Context(ctx))
		return err
	}
	if err := c.Publish(c.subject, m.body); err != nil {
		return err
	}
	// The server reports a missing permission before it answers the ping.
	return errors.Join(c.FlushWithContext(ctx), c.LastError())
}

func (c *natsConnection) close() { c.Close() }
