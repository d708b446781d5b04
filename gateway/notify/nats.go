package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"
)

// natsConnection publishes messages on a subject. Without JetStream, a message counts as delivered
// once the server has answered a ping after it. Without JetStream, the server also keeps no
// messages for subscribers that are not connected.
type natsConnection struct {
	*nats.Conn
	subject string
	stream  nats.JetStreamContext // nil without JetStream
	denied  context.Context       // cancelled when the server reports an error, such as a missing permission
}

// natsTooLarge is the error of JetStream for a message above the max_msg_size of its stream.
const natsTooLarge nats.ErrorCode = 10054

// openNATS connects to one of the target's hosts. It logs in with a user and a password, or with
// the secret as a token if the URL has no user.
func openNATS(_ context.Context, a *address) (connection, error) {
	// The context "denied" is cancelled when the server reports an error, such as a missing
	// permission. That ends the wait for an acknowledgement.
	denied, deny := context.WithCancel(context.Background())
	options := []nats.Option{nats.Name("ostor"), nats.NoReconnect(), nats.Timeout(a.hostTimeout()),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { deny() })}
	switch {
	case a.user != "":
		options = append(options, nats.UserInfo(a.user, a.secret))
	case a.secret != "":
		options = append(options, nats.Token(a.secret))
	}
	if a.tls != nil {
		options = append(options, nats.Secure(a.tls))
	}
	var servers []string
	for _, host := range a.hosts {
		servers = append(servers, (&url.URL{Scheme: "nats", Host: host}).String())
	}
	conn, err := nats.Connect(strings.Join(servers, ","), options...)
	if err != nil {
		return nil, err
	}
	c := &natsConnection{Conn: conn, subject: a.path, denied: denied}
	if a.isOn("jetstream") {
		c.stream, err = conn.JetStream()
		if err != nil {
			conn.Close()
			return nil, err
		}
	}
	return c, nil
}

// send publishes a message, through JetStream if the target asks for that. It returns a tooLarge
// error if the message exceeds the limit of the server or of the stream.
func (c *natsConnection) send(ctx context.Context, m *message) error {
	msg := &nats.Msg{Subject: c.subject, Data: m.body}
	if c.HeadersSupported() {
		// With this id, JetStream stores a message only once, even if it is sent again.
		msg.Header = nats.Header{nats.MsgIdHdr: {m.id}}
	}
	publish := c.publish
	if c.stream != nil {
		publish = c.store
	}
	err := publish(ctx, msg)
	e, isAPIError := errors.AsType[*nats.APIError](err)
	tooLargeForStream := isAPIError && e.ErrorCode == natsTooLarge
	if tooLargeForStream || errors.Is(err, nats.ErrMaxPayload) {
		return tooLarge{err}
	}
	return err
}

// publish sends a message without JetStream, and waits until the server has answered a ping.
func (c *natsConnection) publish(ctx context.Context, msg *nats.Msg) error {
	if err := c.PublishMsg(msg); err != nil {
		return err
	}
	// If a permission is missing, the server says so before it answers the ping, so LastError has
	// that error.
	return errors.Join(c.FlushWithContext(ctx), c.LastError())
}

// store sends a message to a stream of JetStream, and waits for its acknowledgement.
func (c *natsConnection) store(ctx context.Context, msg *nats.Msg) error {
	// A message that the server denies gets no reply, so stop waiting when the server reports an
	// error.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(c.denied, cancel)
	defer stop()
	ack, err := c.stream.PublishMsg(msg, nats.Context(ctx))
	switch {
	case errors.Is(err, nats.ErrNoStreamResponse):
		return fmt.Errorf("no stream takes the subject %q: %w", c.subject, err)
	case err != nil:
		return cmp.Or(c.LastError(), err)
	case ack.Sequence == 0:
		// A NATS cluster knows the message's id from an earlier attempt, but has not stored that
		// message yet, and may still fail to. So report an error.
		return errors.New("the stream has not stored the message")
	}
	return nil
}

func (c *natsConnection) close() { c.Close() }
