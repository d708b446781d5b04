package s3admin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"

	"ostor/cmd/internal/endpoint"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/gateway/traffic"
	"ostor/internal/plain"
)

// client sends requests of the management API: to an endpoint, or to a Manager in this process.
type client struct {
	do    admin.Sender
	close func() error
	mount string // "" for an endpoint
}

// openMount returns a client that needs no keys, because it can read the files of the cluster.
func openMount(c daemon.Config, mount string) (*client, error) {
	running, err := daemon.FindRunning(c, mount)
	if err != nil {
		return nil, err
	}
	accounts, err := running.Accounts()
	if err != nil {
		return nil, errors.Join(err, running.Close())
	}
	fs := running.Store.FS
	log, end := c.CommandAudit(fs)
	closer := func() error {
		end()
		return running.Close()
	}
	describer := daemon.NewDescriber(&daemon.Env{Config: c, Path: mount, FS: fs, Log: running.Log}, running.Topology)
	client, err := inProcess(gateway.Options{Topology: running, Accounts: accounts, Logger: running.Log,
		LocalTargets: func() bool { return running.Settings().On(discovery.SettingLocalTargets) },
		Manage: &admin.Options{Volume: running.Volume().ID, Accounts: accounts, Settings: running.Store,
			Traffic: traffic.Periods{FS: fs}, Audit: log, Cluster: describer.Describe}}, mount, closer)
	if err != nil {
		return nil, errors.Join(err, closer())
	}
	return client, nil
}

// inProcess returns a client of a gateway in this process, which serves nobody else.
func inProcess(o gateway.Options, mount string, closer func() error) (*client, error) {
	o.Manage.Secrets = func() bool { return true } // the caller can read the cluster key
	g, err := gateway.New(o)
	if err != nil {
		return nil, err
	}
	handler := g.Management().Handler()
	return &client{mount: mount, close: closer, do: func(r *http.Request) (*http.Response, error) {
		var cause error
		ctx := admin.WithCaller(admin.WithCause(r.Context(), &cause), daemon.Commander())
		w := &recorder{header: http.Header{}, status: http.StatusOK}
		handler.ServeHTTP(w, r.WithContext(ctx))
		if cause != nil {
			cause = oneLine{cause}
		}
		if cause != nil && mount != "" {
			cause = daemon.ExplainUnreachable(cause, mount)
		}
		if cause != nil {
			return nil, cause
		}
		return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.body)}, nil
	}}, nil
}

// oneLine is an error that may quote another server, such as the target of events.
type oneLine struct{ error }

func (e oneLine) Error() string { return plain.Line(e.error.Error()) }
func (e oneLine) Unwrap() error { return e.error }

// recorder keeps a reply in memory.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *recorder) Header() http.Header         { return w.header }
func (w *recorder) WriteHeader(status int)      { w.status = status }
func (w *recorder) Write(p []byte) (int, error) { return w.body.Write(p) }

// openEndpoint returns a client with the keys of a profile, which the AWS tools use too.
func openEndpoint(ctx context.Context, address, profile string) (*client, error) {
	send, err := endpoint.Open(ctx, address, profile)
	if err != nil {
		return nil, err
	}
	return &client{do: send, close: func() error { return nil }}, nil
}

// call sends a request and decodes the reply. Without a body, request is nil.
func call[R any](ctx context.Context, c *client, method, path string, request any) (reply R, err error) {
	reply, _, err = callIf[R](ctx, c, method, path, "", request)
	return reply, err
}

// eachPage calls f for one page of a list after the other. filter selects what is listed. f returns
// where the next page begins, "" after the last one.
func eachPage[P any](ctx context.Context, c *client, path string, filter url.Values,
	f func(page *P) (next string, err error)) error {
	filter.Set("limit", "1000")
	for after, more := "", true; more; more = after != "" {
		filter.Set("after", after)
		page, err := call[P](ctx, c, "GET", path+"?"+filter.Encode(), nil)
		if err != nil {
			return err
		}
		if after, err = f(&page); err != nil {
			return err
		}
	}
	return nil
}

// callIf is call for a resource that must have an ETag, unless that is empty. It returns the new
// one.
func callIf[R any](ctx context.Context, c *client, method, path, ifMatch string, request any) (R, string, error) {
	return admin.Call[R](ctx, c.do, method, path, ifMatch, request)
}
