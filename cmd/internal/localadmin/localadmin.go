// Package localadmin answers requests of the management API in the caller's own process. It needs
// no keys and no running gateway, because it reads the files of the cluster and calls the name
// servers. Changes appear in the audit log as made by a command. The package has no goroutines or
// locks of its own.
package localadmin

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/gateway/traffic"
	"ostor/internal/iam"
	"ostor/internal/settings/stored"
	"ostor/internal/text/escape"
)

// Open returns a sender for the running cluster in the ostor directory mount. closer closes the
// sender's connections.
func Open(c daemon.Config, mount string) (send admin.Sender, closer func() error, err error) {
	running, err := daemon.FindRunning(c, mount)
	if err != nil {
		return nil, nil, err
	}
	accounts, err := running.Accounts()
	if err != nil {
		return nil, nil, errors.Join(err, running.Close())
	}
	fs := running.Store.FS
	log, end := c.CommandAudit(fs)
	closer = func() error {
		end()
		return running.Close()
	}
	// Connect a gateway's management API to the running cluster.
	describer := daemon.NewDescriber(&daemon.Env{Config: c, Path: mount, FS: fs, Log: running.Log}, running.Topology)
	send, err = Sender(gateway.Options{Topology: running, Accounts: accounts, Logger: running.Log,
		LocalTargets: func() bool { return running.Settings().On(discovery.SettingLocalTargets) },
		SelfService:  func() iam.Settings { return iam.SettingsOf(running.Settings()) },
		Manage: &admin.Options{Volume: running.Volume().ID, Accounts: accounts, Settings: running.Store,
			Traffic: traffic.Periods{FS: fs}, Audit: log, Cluster: describer.Describe,
			Requests: describer.Requests, Config: &stored.Store{FS: fs}}}, mount)
	if err != nil {
		return nil, nil, errors.Join(err, closer())
	}
	return send, closer, nil
}

// Sender creates a gateway in this process that serves only the returned sender. mount is only used
// in error messages.
func Sender(o gateway.Options, mount string) (admin.Sender, error) {
	// Replies may show secrets, because the caller can read the cluster key anyway.
	o.Manage.Secrets = func() bool { return true }
	g, err := gateway.New(o)
	if err != nil {
		return nil, err
	}
	handler := g.Management().Handler()
	return func(r *http.Request) (*http.Response, error) {
		// The handler stores the Go error behind a failed request in cause. Return that error
		// instead of the HTTP reply.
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
	}, nil
}

// oneLine escapes the text of an error, so that it stays on one line. The text may quote another
// server, such as the target of events.
type oneLine struct{ error }

func (e oneLine) Error() string { return escape.Line(e.error.Error()) }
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
