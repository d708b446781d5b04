package daemon

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ostor/console"
	"ostor/gateway/proxies"
	"ostor/gateway/sigv4"
	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/iam/sso"
	"ostor/internal/observe/logkey"
)

// NoConsole is the value of Config.Console that switches the console off.
const NoConsole = "none"

// ServeConsole serves the web console on the address of the settings, and returns its URL. It
// returns "" if the settings ask for no console. With shared, all gateways of a host listen on the
// same port, and the kernel gives each connection to one of them.
func (g *Gateway) ServeConsole(c *Config, shared bool) (string, error) {
	if c.Console == "" || c.Console == NoConsole {
		return "", nil
	}
	loading := g.files.signOn
	// Reuse the sign-on configuration that the gateway has read or is still reading. Read the file
	// anew if the gateway has read none, or if c names another file.
	if loading == nil || c.SignOn != g.files.signOnFile {
		var err error
		loading, err = c.loadSignOn(g.log)
		if err != nil {
			return "", err
		}
	}
	var o net.ListenConfig
	if shared {
		o.Control = func(_, _ string, conn syscall.RawConn) (err error) {
			cerr := conn.Control(func(fd uintptr) {
				err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
			})
			return errors.Join(cerr, err)
		}
	}
	l, err := g.sockets.listen(o, consoleSocket, c.Console)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err,
			"listen for the console; choose another address with --console, or none")
	}
	// Let the gateway's HTTP server answer on the console's listener too.
	g.Also(l, g.newConsole(c, loading))
	scheme, _, _ := strings.Cut(g.URL, "://")
	return scheme + "://" + l.Addr().String(), nil
}

// newConsole returns the handler of the console. loading is the pending read of the file that
// configures single sign-on, or nil if there is no such file. While that read hangs, the console
// runs without single sign-on, so people can sign in only with keys.
func (g *Gateway) newConsole(c *Config, loading *stall.Pending[*sso.Config]) http.Handler {
	o := console.Options{Gateway: g.handler, Accounts: g.accounts, Region: cmp.Or(c.Region, sigv4.DefaultRegion),
		Endpoint: g.endpointFor(c), EndpointSource: g.endpointSource(c), Logger: g.log}
	if loading == nil {
		return console.New(o)
	}
	management := g.handler.Management()
	file := c.SignOn
	signOn := sso.Options{Accounts: g.accounts, IAM: management.Tenants, Logger: g.log}
	if c.Local != "" {
		signOn.Dir = filepath.Join(c.Local, "sign-on-"+management.Volume.String())
	}

	// Start with a console without single sign-on, and replace it once the file has been read.
	var current atomic.Pointer[console.Console]
	current.Store(console.New(o))
	ctx, cancel := context.WithCancel(context.Background())
	var background sync.WaitGroup
	g.endSignOn = func() {
		cancel()
		background.Wait()
		if o.SignOn != nil {
			o.SignOn.Close()
		}
	}
	addSignOn := func() {
		signOn.Config = g.awaitSignOn(ctx, file, loading)
		if signOn.Config != nil {
			o.SignOn = sso.New(signOn)
			current.Store(console.New(o))
		}
	}
	if loading.Succeeded() {
		addSignOn()
	} else {
		background.Go(addSignOn)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { current.Load().ServeHTTP(w, r) })
}

// awaitSignOn waits until the sign-on file has been read, and returns its configuration. It returns
// nil if ctx ends first, or if the file has a mistake.
func (g *Gateway) awaitSignOn(ctx context.Context, file string, loading *stall.Pending[*sso.Config]) *sso.Config {
	for {
		select {
		case <-loading.Done():
		case <-ctx.Done():
			return nil
		}
		config, err := loading.Result()
		if err == nil {
			return config
		}
		// ErrNoAnswer means that the sign-on file names another file, and that file hangs. Only
		// this error is worth a retry.
		if !errors.Is(err, stall.ErrNoAnswer) {
			g.log.Error("the console has no single sign-on: correct its file, and restart", logkey.Error, err)
			return nil
		}
		if pause.For(ctx, time.Second) != nil {
			return nil
		}
		loading = beginSignOn(file)
	}
}

// endpointFor returns the function that says at which URL a user's browser reaches S3. That is the
// setting public-url, or the URL of this host's nginx, or else the host name of the browser's
// request with the gateway's port.
func (g *Gateway) endpointFor(c *Config) func(r *http.Request) string {
	if c.PublicURL != "" {
		public := strings.TrimSuffix(c.PublicURL, "/")
		return func(*http.Request) string { return public }
	}
	scheme, address, _ := strings.Cut(g.URL, "://")
	_, port, _ := net.SplitHostPort(address) // The address of a listener always has a port.
	return func(r *http.Request) string {
		if nginx := g.front().URL; nginx != "" {
			return nginx
		}
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = strings.Trim(r.Host, "[]")
		}
		return scheme + "://" + net.JoinHostPort(host, port)
	}
}

// endpointSource returns the function that says how far the result of endpointFor can be trusted.
func (g *Gateway) endpointSource(c *Config) func(r *http.Request) console.EndpointSource {
	_, address, _ := strings.Cut(g.URL, "://")
	s3 := proxies.AddrOf(address)
	return func(r *http.Request) console.EndpointSource {
		front := g.front()
		if c.PublicURL != "" || front.URL != "" {
			return console.EndpointConfigured
		}
		// The URL is a guess from the browser's request. It can be right only if S3 listens on the
		// IP address at which the request has arrived, and accepts path-style requests for its host
		// name.
		local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		if !ok {
			return console.EndpointWrong
		}
		s3ListensThere := s3.IsUnspecified() || s3 == proxies.AddrOf(local.String())
		if !s3ListensThere || !front.TakesPathStyle(r.Host) {
			return console.EndpointWrong
		}
		return console.EndpointGuessed
	}
}
