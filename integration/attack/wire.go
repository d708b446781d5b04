//go:build linux

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
)

// These are the source addresses of the clients. In a proxied attack, all connections come from the
// address of the proxy, and X-Forwarded-For names the client.
const (
	tenantsAddress = "127.0.0.1"
	crowdAddress   = "127.0.0.2"
	proxyAddress   = "127.0.0.9"
)

// client signs requests in advance, and sends them as raw bytes. That way a request costs the
// client far less CPU time than the server, with which it shares the machine.
type client struct {
	Endpoint string // host:port of the gateway
	User     harness.Keys
	Address  string // the client's own IP address
	Proxied  bool
}

// head returns the request line and the signed headers of a request whose body has size bytes. The
// signature is valid for 15 minutes.
func (c client) head(method, target string, size int, header ...string) []byte {
	path, query, _ := strings.Cut(target, "?")
	r := &http.Request{Method: method, Header: http.Header{}, Host: c.Endpoint, ContentLength: int64(size)}
	// r.URL is still nil here, so its method Parse only parses the absolute URL.
	r.URL = must.Get(r.URL.Parse("http://" + c.Endpoint + path))
	r.URL.RawQuery = query
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	for _, h := range header {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	if c.User.AccessKey != "" {
		if err := s3client.Sign(r, c.User, "UNSIGNED-PAYLOAD", "us-east-1", time.Now()); err != nil {
			panic(err) // cannot happen, because the credentials are complete
		}
	}
	if c.Proxied {
		r.Header.Set("X-Forwarded-For", c.Address)
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", method, target, c.Endpoint, size)
	_ = r.Header.Write(&b) // a buffer does not fail
	b.WriteString("\r\n")
	return b.Bytes()
}

// sign returns a signed request with its body.
func (c client) sign(method, target string, body []byte, header ...string) []byte {
	return append(c.head(method, target, len(body), header...), body...)
}

// conn is a connection that stays open between requests.
type conn struct {
	net.Conn
	r *bufio.Reader
}

// dial opens a connection to an address. It comes from the client's own IP address, or from that of
// the proxy.
func (c client) dial(to string) (*conn, error) {
	from := c.Address
	if c.Proxied {
		from = proxyAddress
	}
	d := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	nc, err := d.Dial("tcp", to)
	if err != nil {
		return nil, err
	}
	return &conn{nc, bufio.NewReader(nc)}, nil
}

// do sends a request and reads the reply. ended reports that the connection can't be used again,
// because the server closes it or it has failed.
func (c *conn) do(request []byte) (status int, ended bool, err error) {
	if _, err := c.Write(request); err != nil {
		return 0, true, err
	}
	return c.reply()
}

// reply reads one reply, and discards its body. ended reports that the connection can't be used
// again.
func (c *conn) reply() (status int, ended bool, err error) {
	resp, err := http.ReadResponse(c.r, nil)
	if err != nil {
		return 0, true, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, resp.Close || err != nil, err
}

// once sends one request, and returns an error if it does not succeed.
func (c client) once(request []byte) error {
	k, err := c.dial(c.Endpoint)
	if err != nil {
		return err
	}
	defer k.Close()
	status, _, err := k.do(request)
	if err == nil && status/100 != 2 {
		line, _, _ := bytes.Cut(request, []byte("\r\n"))
		err = fmt.Errorf("%s: status %d", line, status)
	}
	return err
}
