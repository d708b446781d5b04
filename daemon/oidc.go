package daemon

import (
	"ostor/gateway/webidentity"
	"ostor/internal/fault"
)

// privateIssuer returns the settings with which gateways reach an OpenID Connect provider that is
// not public. The result is zero if there is no such provider.
func (c *Config) privateIssuer() (webidentity.Private, error) {
	p := webidentity.Private{Issuer: c.OIDCIssuer, URL: c.OIDCURL, CAFile: c.OIDCCA, TokenFile: c.OIDCToken}
	switch {
	case p == webidentity.Private{}:
		return p, nil
	case p.Issuer == "":
		return p, fault.New(fault.Invalid, "--oidc-url, --oidc-ca and --oidc-token need --oidc-issuer: the provider "+
			"that they are for")
	}
	if err := p.Check(); err != nil {
		return p, fault.Wrap(fault.Invalid, err, "the settings for --oidc-issuer %s", p.Issuer)
	}
	return p, nil
}
