// Package nginxconf writes the configuration with which nginx serves S3 through the gateways of
// this host, and tells the gateways to trust that nginx.
//
// No value that nginx would read as a directive gets into the file. The former file is restored if
// nginx refuses the new one, or if the file for the gateways cannot be written. The package has no
// goroutines and no locks.
package nginxconf

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/gateway/proxies"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Host is the host whose nginx is configured.
type Host struct {
	Config daemon.Config // the settings of the host
	File   string        // the configuration file of nginx
	Volume string        // the volume whose gateways to use; "" = the only one with gateways here
}

// Result says what Create or Update has done.
type Result struct {
	File     string   `json:"file"`
	Changed  bool     `json:"changed"`
	Tested   bool     `json:"tested"` // nginx accepts the file
	Gateways []string `json:"gateways"`
	Warnings []string `json:"-"` // about limits of nginx that only the administrator may change
}

// ValueError says that the caller has given a value that nginx or its clients could not use.
type ValueError struct{ error }

func (e ValueError) Unwrap() error { return e.error }

// Create writes a new configuration for a site.
func Create(h Host, s Site) (_ Result, err error) {
	// Check the site and the host's settings.
	if err := s.check(); err != nil {
		return Result{}, ValueError{err}
	}
	if err := s.withConsole(h.Config.Console); err != nil {
		return Result{}, err
	}
	if !strings.EqualFold(h.Config.ProxyHeader, string(proxies.XForwardedFor)) {
		return Result{}, fault.New(fault.Invalid, "nginx will name its clients in %s, but the setting "+
			"proxy-header is %s: remove that setting", proxies.XForwardedFor, h.Config.ProxyHeader)
	}
	if h.Config.HTTPSCert != "" {
		return Result{}, fault.New(fault.Invalid, "the gateways serve HTTPS themselves, but nginx talks HTTP to them: "+
			"remove https-cert and https-key from their settings, and give the files to nginx with --ssl")
	}

	// Write the configuration. If the gateways cannot be told to trust nginx, put the former one
	// back.
	s.Gateways, err = h.gateways()
	if err != nil {
		return Result{}, err
	}
	s.IPv6 = hasIPv6()
	s.Timeout = timeoutFor(h.Config.HoldFor)
	text, err := s.render()
	if err != nil {
		return Result{}, err
	}
	tested, restore, err := install(h.File, text)
	if err != nil {
		return Result{}, err
	}
	if err := daemon.WriteHostProxy(h.Config.Local, daemon.HostProxy{Domain: s.Domain, Websites: s.Websites,
		URL: s.url()}); err != nil {
		return Result{}, errors.Join(err, restore())
	}
	return Result{File: h.File, Changed: true, Tested: tested, Gateways: s.Gateways,
		Warnings: checkConnections(h.Config.HoldFor)}, nil
}

// Update writes the present gateways into the configuration, and the timeouts that they need. It
// leaves the rest as it is.
func Update(h Host) (Result, error) {
	old, err := parse.ReadFile(h.File, parse.NginxLimit)
	if errors.Is(err, os.ErrNotExist) {
		return Result{}, fault.Wrap(fault.NotFound, err, "there is nothing to update; run ostor configure-nginx create")
	} else if err != nil {
		return Result{}, err
	}
	gateways, err := h.gateways()
	if err != nil {
		return Result{}, err
	}
	text, err := replaceGateways(string(old), gateways)
	if err != nil {
		return Result{}, fault.Wrap(fault.Invalid, err, "%s", h.File)
	}
	text, warnings := allowForHolding(text, h.Config.HoldFor)
	r := Result{File: h.File, Changed: text != string(old), Gateways: gateways}
	if r.Changed {
		r.Tested, _, err = install(h.File, text)
		if err != nil {
			return Result{}, err
		}
	}
	r.Warnings = slices.Concat(warnings, checkConnections(h.Config.HoldFor))
	return r, nil
}

// Remove deletes the configuration, and makes the gateways stop trusting nginx. It reports whether
// there was a file.
func Remove(h Host) (changed bool, err error) {
	err = os.Remove(h.File)
	changed = err == nil
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return changed, errors.Join(err, daemon.RemoveHostProxy(h.Config.Local))
}

// gateways returns the addresses of the gateways of this host, which are safe to write into the
// file of nginx.
func (h *Host) gateways() ([]string, error) {
	if err := checkGateways(h.Config.Gateways); err != nil {
		return nil, ValueError{err}
	}
	all, err := daemon.GatewaysOfHost(h.Config, h.Volume)
	if err != nil {
		return nil, err
	}
	return all, fault.Wrap(fault.Invalid, checkGateways(all), "the configuration of the cluster")
}

// install writes the file, and lets nginx test its whole configuration. If nginx refuses it,
// install puts the former file back, because nginx would fail at its next start. After a success,
// the caller can still put it back by calling restore. tested is false if nginx is not installed.
func install(file, text string) (tested bool, restore func() error, err error) {
	former, err := parse.ReadFile(file, parse.NginxLimit)
	isNew := errors.Is(err, os.ErrNotExist)
	if err != nil && !isNew {
		return false, nil, err
	}
	restore = func() error {
		if isNew {
			return os.Remove(file)
		}
		return daemon.ReplaceFile(file, former, 0o644)
	}
	if err := daemon.ReplaceFile(file, []byte(text), 0o644); err != nil {
		return false, nil, fault.Wrap(fault.Invalid, err, "write the configuration of nginx; is nginx installed?")
	}
	nginx, err := findNginx()
	if err != nil {
		return false, restore, nil //nolint:nilerr // the file can be written before nginx is installed
	}
	out, err := exec.Command(nginx, "-t").CombinedOutput()
	if err == nil {
		return true, restore, nil
	}
	return false, nil, errors.Join(fault.New(fault.Invalid,
		"nginx refuses the new configuration, so %s is as before:\n%s", file, strings.TrimSpace(string(out))),
		restore())
}

// findNginx returns the path of nginx. It also looks in sbin, which the PATH of ordinary users
// lacks.
func findNginx() (string, error) {
	for _, name := range []string{"nginx", "/usr/sbin/nginx", "/usr/local/sbin/nginx"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fault.New(fault.NotFound, "there is no nginx")
}
