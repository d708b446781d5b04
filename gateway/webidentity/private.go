package webidentity

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"strings"

	"ostor/internal/base/outbound"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Private says how to reach an issuer that does not show its keys to everybody, such as the API
// server of Kubernetes. CAFile and TokenFile are read for each request, so they may be replaced.
// The token is only sent to the host and port of URL.
type Private struct {
	Issuer    string // the issuer as its tokens name it; "" = there is no private issuer
	URL       string // where the issuer answers; "" = Issuer
	CAFile    string // the authority of the issuer's certificate, as PEM; "" = the system's authorities
	TokenFile string // has the bearer token that the issuer wants; "" = none
}

// Check returns fault.Invalid if an address or a file can't be used.
func (p *Private) Check() error {
	for _, address := range []string{p.Issuer, p.base()} {
		if u := outbound.SafeURL(address); u == nil || u.RawQuery != "" || u.Fragment != "" {
			return fault.New(fault.Invalid, "%q is no https URL, such as https://kubernetes.default.svc", address)
		}
	}
	_, err := p.request(p.base())
	return err
}

// base returns the base URL of the issuer, below which it serves its OpenID configuration.
func (p *Private) base() string { return canonical(cmp.Or(p.URL, p.Issuer)) }

// kubernetesKeys is the URL path at which each API server of Kubernetes serves its signing keys.
// The server's OpenID configuration names this path in a URL with the address that the server has
// in the network of the nodes.
const kubernetesKeys = "/openid/v1/jwks"

// keyURLs returns the URLs at which to look for the issuer's keys. The argument "named" is the URL
// that the issuer's configuration gives for them. If the same path can be tried at p.URL, that
// comes first, because only requests to that server carry the bearer token.
func (p *Private) keyURLs(named string) []string {
	own := named
	if path, ok := strings.CutPrefix(named, canonical(p.Issuer)+"/"); ok {
		own = p.base() + "/" + path
	} else if p.TokenFile != "" && strings.HasSuffix(named, kubernetesKeys) && !sameOrigin(named, p.base()) {
		own = p.base() + kubernetesKeys
	}
	if own == named {
		return []string{named}
	}
	return []string{own, named}
}

// request has the HTTP client and the bearer token with which one URL is fetched.
type request struct {
	client *http.Client
	token  string // the bearer token for the issuer; "" = none
}

// request returns the HTTP client and the bearer token for an address, from the present content of
// CAFile and TokenFile. Only the issuer's own server gets the token.
func (p *Private) request(address string) (r request, err error) {
	own := sameOrigin(address, p.base())
	if own && p.TokenFile != "" {
		// stall.Call gives up after a timeout if the file's mount hangs.
		r.token, err = stall.Call(p.TokenFile, func() (string, error) { return parse.SecretFile(p.TokenFile) })
		if err != nil {
			return r, err
		}
	}
	r.client = new(http.Client)
	// Follow no redirect, but return the redirect as the reply.
	r.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if p.CAFile == "" {
		return r, nil
	}
	pem, err := stall.Call(p.CAFile, func() ([]byte, error) { return parse.PEMFile(p.CAFile) })
	if err != nil {
		return r, fault.Wrap(fault.Invalid, err, "")
	}
	roots := x509.NewCertPool()
	// A server other than the issuer's own may be public, so trust the system's authorities too.
	if !own {
		if system, err := x509.SystemCertPool(); err == nil {
			roots = system
		}
	}
	if !roots.AppendCertsFromPEM(pem) {
		return r, fault.New(fault.Invalid, "%s has no certificate in the format PEM", p.CAFile)
	}
	r.client.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots}}
	return r, nil
}

// sameOrigin reports whether two URLs have the same scheme, host and port.
func sameOrigin(a, b string) bool {
	origin := func(address string) string {
		u, err := url.Parse(address)
		if err != nil {
			return ""
		}
		if u.Scheme == "https" {
			u.Host = strings.TrimSuffix(u.Host, ":443")
		}
		return u.Scheme + "://" + strings.ToLower(u.Host)
	}
	return origin(a) != "" && origin(a) == origin(b)
}
