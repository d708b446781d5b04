package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis" // go-redis would make the program 15 MB larger

	"ostor/internal/fault"
)

// redisConnection adds messages to a list or a stream, or publishes them on a channel.
type redisConnection struct {
	*redis.Pool
	command string
	args    []any // the command's arguments that come before the message
}

// openRedis creates a pool of connections to a Redis target, which connects only when a message is
// sent. The URL's parameter list, stream or channel selects the command.
func openRedis(_ context.Context, a *address) (connection, error) {
	options := []redis.DialOption{redis.DialConnectTimeout(connectTimeout), redis.DialReadTimeout(sendTimeout),
		redis.DialWriteTimeout(sendTimeout), redis.DialUsername(a.user), redis.DialPassword(a.secret)}
	if a.tls != nil {
		options = append(options, redis.DialUseTLS(true), redis.DialTLSConfig(a.tls))
	}
	database, err := redisDatabase(a)
	if err != nil {
		return nil, err
	}
	options = append(options, redis.DialDatabase(database))
	c := &redisConnection{Pool: &redis.Pool{MaxIdle: maxSending,
		DialContext: func(ctx context.Context) (redis.Conn, error) {
			return redis.DialContext(ctx, "tcp", a.hosts[0], options...)
		}}}
	switch {
	case a.query.Get("list") != "":
		c.command = "RPUSH"
		c.args = []any{a.query.Get("list")}
	case a.query.Get("stream") != "":
		c.command = "XADD"
		// The message is appended to these arguments, as the value of the field "event".
		c.args = []any{a.query.Get("stream"), "*", "event"} // with "*", Redis chooses the id
	default:
		c.command = "PUBLISH"
		c.args = []any{a.query.Get("channel")}
	}
	return c, nil
}

// redisDatabase returns the number of the database, which is the path of the URL. The default is 0.
func redisDatabase(a *address) (int, error) {
	database, err := strconv.Atoi(cmp.Or(a.path, "0"))
	if err != nil || database < 0 {
		return 0, fault.New(fault.Invalid, "the path of a redis URL is the number of a database")
	}
	return database, nil
}

// send runs the target's command with the message as its argument. An entry of a stream also gets
// the message's id.
func (c *redisConnection) send(ctx context.Context, m *message) error {
	conn, err := c.GetContext(ctx)
	if err != nil {
		return withoutArguments(err)
	}
	defer func() { _ = conn.Close() }() // returns the connection to the pool
	args := append(slices.Clip(c.args), m.body)
	if c.command == "XADD" {
		args = append(args, idField, m.id)
	}
	_, err = redis.DoContext(conn, ctx, c.command, args...)
	return withoutArguments(err)
}

// withoutArguments removes the command's arguments from the error that Redis returns for an unknown
// command. If that command is AUTH, its arguments are the password.
func withoutArguments(err error) error {
	if e, ok := errors.AsType[redis.Error](err); ok {
		text, _, _ := strings.Cut(string(e), ", with args beginning with")
		return redis.Error(text)
	}
	return err
}

func (c *redisConnection) close() { _ = c.Close() }
