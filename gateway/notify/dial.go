package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// anyHost calls open for one host after the other, and returns the first connection that it gets.
func (a *address) anyHost(ctx context.Context, open func(ctx context.Context, host string) (connection, error)) (
	connection, error) {
	var failed error
	for _, host := range a.hosts {
		ctx, cancel := context.WithTimeout(ctx, a.hostTimeout())
		c, err := open(ctx, host)
		if err != nil && ctx.Err() != nil {
			// The timeout has closed the socket, and the client library reports only the closing.
			err = errNoAnswer
		}
		cancel()
		if err == nil {
			return c, nil
		}
		failed = errors.Join(failed, fmt.Errorf("%s: %w", host, err))
	}
	return nil, failed
}

var errNoAnswer = errors.New("the broker does not answer")

// hostTimeout returns how long the attempt to connect to one host may take. Even if all other hosts
// hang, there must be time left for the last host, and for the message.
func (a *address) hostTimeout() time.Duration {
	return max(sendTimeout/time.Duration(len(a.hosts)+1), time.Second)
}

// dial connects to one of the hosts. With TLS, the certificate must have the name of this host.
func (a *address) dial(ctx context.Context, host string) (net.Conn, error) {
	if a.tls == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", host)
	}
	return (&tls.Dialer{Config: a.tls}).DialContext(ctx, "tcp", host)
}
