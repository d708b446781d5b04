package daemon

import (
	"crypto/tls"
	"log/slog"

	"ostor/gateway"
	"ostor/gateway/webidentity"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/iam/sso"
)

// gatewayFiles is what a gateway gets from the files that its settings name. It is kept from the
// check until the start, because a pipe can be read only once.
type gatewayFiles struct {
	front  func() *gateway.Front
	https  *tls.Config // nil = HTTP
	issuer webidentity.Private
	signOn *stall.Pending[*sso.Config] // nil = none

	signOnFile string // the source of signOn
}

// ReadGatewayFiles reads and checks the files for StartGateway, so that a mistake shows before
// anything listens. Such an error has the exit code of wrong settings.
func (e *Env) ReadGatewayFiles() (err error) {
	e.files, err = e.gatewayFiles()
	return err
}

func (e *Env) gatewayFiles() (_ *gatewayFiles, err error) {
	if e.files != nil {
		return e.files, nil
	}
	defer func() { err = wrongSettings(err) }()
	c := e.Config
	f := &gatewayFiles{signOnFile: e.Config.SignOn}
	f.front, err = e.front()
	if err != nil {
		return nil, err
	}
	f.https, err = c.https(e.Log)
	if err != nil {
		return nil, err
	}
	f.issuer, err = c.privateIssuer()
	if stall.Optional(e.Log, "oidc-ca, oidc-token", err) != nil {
		return nil, err
	}
	f.signOn, err = c.loadSignOn(e.Log)
	if err != nil {
		return nil, err
	}
	if _, err := e.kms(); err != nil {
		return nil, err
	}
	if c.Key != "" {
		if _, err := ClusterKeys(e.FS, c); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// loadSignOn reads the sign-on file. It returns nil without that file, or without a console. If the
// file hangs, the result comes later.
func (c *Config) loadSignOn(log *slog.Logger) (*stall.Pending[*sso.Config], error) {
	if c.SignOn == "" || c.Console == "" || c.Console == NoConsole {
		return nil, nil
	}
	loading := beginSignOn(c.SignOn)
	_, err := loading.Wait()
	return loading, wrongSettings(fault.Wrap(fault.Invalid, stall.Optional(log, "sign-on", err), "--sign-on"))
}

func beginSignOn(file string) *stall.Pending[*sso.Config] {
	return stall.Begin(file, func() (*sso.Config, error) { return sso.Load(file) })
}
