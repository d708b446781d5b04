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

// gatewayFiles is what a gateway reads from the files that its settings name. The result is kept
// from the check of the settings until the start, because a file may be a pipe, which can be read
// only once.
type gatewayFiles struct {
	front  func() *gateway.Front
	https  *tls.Config // nil if the gateway serves plain HTTP
	issuer webidentity.Private
	signOn *stall.Pending[*sso.Config] // nil without single sign-on

	signOnFile string // the file from which signOn was read
}

// ReadGatewayFiles reads and checks the files for StartGateway, so that a mistake shows before
// anything listens. Such an error has the exit code of wrong settings.
func (e *Env) ReadGatewayFiles() (err error) {
	e.files, err = e.gatewayFiles()
	return err
}

// gatewayFiles reads and checks the files that a gateway needs, unless ReadGatewayFiles has done so
// already.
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

	// Only check the key management service and the cluster key here. The start reads them again.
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

// loadSignOn reads the file that describes single sign-on. It returns nil if there is no such file,
// or no console. If the file hangs, it only warns, and the returned read is still pending.
func (c *Config) loadSignOn(log *slog.Logger) (*stall.Pending[*sso.Config], error) {
	if c.SignOn == "" || c.Console == "" || c.Console == NoConsole {
		return nil, nil
	}
	loading := beginSignOn(c.SignOn)
	_, err := loading.Wait()
	return loading, wrongSettings(fault.Wrap(fault.Invalid, stall.Optional(log, "sign-on", err), "--sign-on"))
}

// beginSignOn starts to read the configuration of single sign-on in the background.
func beginSignOn(file string) *stall.Pending[*sso.Config] {
	return stall.Begin(file, func() (*sso.Config, error) { return sso.Load(file) })
}
