package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// amqpConnection publishes persistent messages to an exchange. The broker confirms each message,
// and sends back those that no queue gets.
type amqpConnection struct {
	*amqp.Connection
	channel       *amqp.Channel
	exchange, key string

	// The library sends notices to these channels before it reports the outcome of a message.
	returns chan amqp.Return
	closes  chan *amqp.Error
	blocks  chan amqp.Blocking

	mu sync.Mutex
	// The map "returned" counts, by message id, the messages that the broker has returned as
	// undeliverable. A count stays until the message's sender has seen it.
	returned map[string]int
	closed   *amqp.Error // why the broker has closed the channel
	blocked  amqp.Blocking
}

// openAMQP connects to the first host of an AMQP target that accepts the login.
func openAMQP(ctx context.Context, a *address) (connection, error) {
	return a.anyHost(ctx, func(ctx context.Context, host string) (connection, error) {
		socket, err := a.dial(ctx, host)
		if err != nil {
			return nil, err
		}
		// The library ignores ctx, so abort its handshake by closing the socket.
		stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
		c, err := startAMQP(socket, a)
		if timedOut := !stop(); timedOut && err == nil {
			err = ctx.Err()
		}
		if err != nil {
			_ = socket.Close()
			return nil, err
		}
		return c, nil
	})
}

// startAMQP logs in over an open socket, and opens a channel on which the broker confirms each
// message.
func startAMQP(socket net.Conn, a *address) (*amqpConnection, error) {
	login := &amqp.PlainAuth{Username: cmp.Or(a.user, "guest"), Password: cmp.Or(a.secret, "guest")}
	// The URL is only a placeholder, because Dial returns the socket that is open already.
	conn, err := amqp.DialConfig("amqp://", amqp.Config{
		Vhost:     cmp.Or(a.path, "/"),
		Heartbeat: sendTimeout,
		SASL:      []amqp.Authentication{login},
		Dial:      func(string, string) (net.Conn, error) { return socket, nil },
	})
	if err != nil {
		return nil, err
	}
	channel, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	c := &amqpConnection{
		Connection: conn,
		channel:    channel,
		exchange:   a.query.Get("exchange"),
		key:        a.query.Get("key"),
		returned:   map[string]int{},
		returns:    channel.NotifyReturn(make(chan amqp.Return, maxSending)),
		closes:     channel.NotifyClose(make(chan *amqp.Error, 1)),
		blocks:     conn.NotifyBlocked(make(chan amqp.Blocking, maxSending)),
	}
	const noWait = false
	return c, channel.Confirm(noWait)
}

// send publishes a message, and waits for the broker's confirmation. If the message has not reached
// a queue, the error says why.
func (c *amqpConnection) send(ctx context.Context, m *message) error {
	// The broker sends a mandatory message back if no queue gets it.
	const mandatory, immediate = true, false
	confirmed := false
	sent, err := c.channel.PublishWithDeferredConfirm(c.exchange, c.key, mandatory, immediate,
		amqp.Publishing{MessageId: m.id, ContentType: "application/json", DeliveryMode: amqp.Persistent, Body: m.body})
	if err == nil {
		confirmed, err = sent.WaitContext(ctx)
	}

	// The broker also confirms a message that it has sent back, so check for that first.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readNotices()
	switch {
	case c.returned[m.id] > 0:
		c.returned[m.id]--
		if c.returned[m.id] == 0 {
			delete(c.returned, m.id)
		}
		return fmt.Errorf("no queue gets messages of exchange %q with routing key %q", c.exchange, c.key)
	case confirmed:
		return nil
	case c.blocked.Active:
		return fmt.Errorf("the broker blocks all who publish: %s", c.blocked.Reason)
	case c.closed != nil:
		return c.closed
	case ctx.Err() != nil:
		return errNoAnswer
	case err != nil:
		return err
	}
	return errors.New("the broker did not accept the message; is a queue full?")
}

// readNotices records the returned messages, blocks and closures that the broker has reported. The
// caller holds mu.
func (c *amqpConnection) readNotices() {
	for len(c.returns) > 0 {
		c.returned[(<-c.returns).MessageId]++
	}
	for len(c.blocks) > 0 {
		c.blocked = <-c.blocks
	}
	if len(c.closes) > 0 {
		c.closed = <-c.closes
	}
}

// close closes the connection. It waits at most closeTimeout for a broker that hangs.
func (c *amqpConnection) close() { _ = c.CloseDeadline(time.Now().Add(closeTimeout)) }
