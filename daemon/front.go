package daemon

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway"
	"ostor/gateway/proxies"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// HostProxy describes the nginx that ostor configure-nginx has put in front of the gateways of this
// host. While there is one, the gateways trust the programs of this host as proxies, and use the
// domains given here. So the administrator names the domains only once, and no gateway needs a
// restart.
type HostProxy struct {
	Domain   string   `json:"domain"`
	Websites []string `json:"websites,omitempty"`
	URL      string   `json:"url,omitempty"` // where clients reach S3, for the links of the console
}

// hostProxyFile is the name of the file with the HostProxy in the host-local directory.
const hostProxyFile = "nginx.json"

// WriteHostProxy tells the gateways of this host about its nginx. They notice it within a second.
func WriteHostProxy(local string, p HostProxy) error {
	// Build a Front only to check that the gateways will accept the domains.
	if _, err := gateway.NewFront([]string{p.Domain}, p.Websites, proxies.Trusted{}); err != nil {
		return err
	}
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := MakeDir(local); err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(local, hostProxyFile), append(b, '\n'), 0o600)
}

// RemoveHostProxy tells the gateways of this host that its nginx is gone. Within a second, they
// stop trusting the programs of this host as proxies.
func RemoveHostProxy(local string) error {
	err := os.Remove(filepath.Join(local, hostProxyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// front returns the function for gateway.Options.Front, which gives the current domains and trusted
// proxies. They come from the settings and from the HostProxy file, which is read again when it
// changes.
func (e *Env) front() (func() *gateway.Front, error) {
	name := filepath.Join(e.Config.Local, hostProxyFile)
	r := &reloaded[gateway.Front]{files: []string{name}, failed: func(err error) {
		e.Log.Warn("the file about nginx is unusable: the former one stays in use", logkey.Error, err)
	}}

	// r.read combines the settings with the file about nginx, if that file exists.
	r.read = func() (*gateway.Front, error) {
		trusted, err := proxies.Parse(e.Config.Proxies, e.Config.ProxyHeader)
		if err != nil {
			return nil, err
		}
		b, err := parse.ReadFile(name, parse.StateLimit)
		if errors.Is(err, fs.ErrNotExist) {
			return gateway.NewFront(e.Config.Domains, e.Config.Websites, trusted)
		}
		var p HostProxy
		if err == nil {
			err = json.Unmarshal(b, &p)
		}
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "%s; run ostor configure-nginx again, or remove it", name)
		}
		trusted.Nginx = true
		f, err := gateway.NewFront(append([]string{p.Domain}, e.Config.Domains...),
			append(p.Websites, e.Config.Websites...), trusted)
		if err == nil {
			f.URL = p.URL
		}
		return f, err
	}
	return r.get, r.open()
}

// https returns the TLS configuration of the S3 endpoint, or nil without --https-cert. If the
// certificate files change, new connections use the new ones within a second.
func (c *Config) https(log *slog.Logger) (*tls.Config, error) {
	if c.HTTPSCert == "" {
		return nil, nil
	}
	r := &reloaded[tls.Certificate]{files: []string{c.HTTPSCert, c.HTTPSKey}, failed: func(err error) {
		log.Error("the new certificate of the S3 endpoint is unusable: the former one stays in use",
			"file", c.HTTPSCert, logkey.Error, err)
	}}
	r.read = func() (*tls.Certificate, error) {
		cert, err := parse.KeyPair(c.HTTPSCert, c.HTTPSKey)
		return &cert, err
	}
	if err := r.open(); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--https-cert and --https-key")
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.get(), nil }}, nil
}

// GatewaysOfHost returns the addresses of the S3 gateways that the agent of this host runs. They
// come from the cluster's configuration, or else from --gateway. volume selects the gateways of one
// volume. It may be "" if only one volume has gateways on this host.
func GatewaysOfHost(c Config, volume string) ([]string, error) {
	// Collect the addresses of this host's gateways from the cluster's configuration, by volume.
	all := map[cluster.ServiceID][]string{}
	if m, err := ReadMembership(c.Local); err == nil && m.Mount != "" {
		host, err := OpenHost(c)
		if err != nil {
			return nil, err
		}
		fsys, err := fsbackend.NewOS(m.Mount)
		if err != nil {
			return nil, err
		}
		s, err := discovery.LoadConfiguration(fsys)
		if err != nil {
			return nil, err
		}
		for _, g := range s.Gateways {
			if g.Host == host.ID {
				all[g.Volume] = append(all[g.Volume], g.Address)
			}
		}
	}
	if len(c.Gateways) > 0 && len(all) == 0 {
		return c.Gateways, nil
	}

	// Select the volume.
	ids := slices.Sorted(maps.Keys(all))
	switch {
	case volume != "":
		id, err := cluster.ParseID(volume)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "--volume")
		}
		if list := all[cluster.ServiceID(id)]; len(list) > 0 {
			return list, nil
		}
	case len(ids) == 1:
		return all[ids[0]], nil
	case len(ids) > 1:
		return nil, fault.New(fault.Invalid, "this host has gateways of %d volumes, choose one with --volume: %v",
			len(ids), ids)
	}
	return nil, fault.New(fault.NotFound, "this host has no S3 gateways: add one with ostor ctl add-s3gw")
}
