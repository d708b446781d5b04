package console

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// EndpointSource says where the URL of the S3 endpoint comes from.
type EndpointSource int

const (
	// EndpointConfigured is a URL that the operator has set.
	EndpointConfigured EndpointSource = iota
	// EndpointGuessed is the host name in the request, with the port of S3.
	EndpointGuessed
	// EndpointWrong is guessed like EndpointGuessed, but the gateway is known not to serve S3 under
	// that host name.
	EndpointWrong
)

// endpoint is the address of S3 as a page shows it. The console itself never needs this address,
// but share links and S3 clients do.
type endpoint struct {
	URL   string
	Doubt string // why URL may be wrong; "" = no reason is known

	// Probe is the URL of a health check at this address. It is set if URL is a guess, but a
	// plausible one. The browser fetches Probe, and warns the user if that fails.
	Probe string
}

// endpoint returns where the user reaches S3. The result is most reliable for a POST request, whose
// Origin header has the address under which the browser sees the console.
func (req *request) endpoint() endpoint {
	// A guess must start from the host name that the browser uses.
	seen := browserOrigin(req.r)
	r := req.r.WithContext(req.r.Context())
	r.Host = seen.Host
	e := endpoint{URL: req.Endpoint(r)}
	switch source := req.EndpointSource(r); {
	// The operator has configured the URL, so it needs no warning.
	case source == EndpointConfigured:
	case source == EndpointWrong:
		e.Doubt = "S3 is not served at this address."
	case !isDirect(req.r, seen):
		e.Doubt = "This address is probably wrong: you reach the console through a proxy, a tunnel or a mapped " +
			"port, so it cannot know where S3 is."
	case isLoopback(seen.Hostname()):
		e.Doubt = "This address works only on the computer that runs ostor."
	default:
		e.Probe = e.URL + "/-/healthy"
	}
	return e
}

// probeSource returns the source that connect-src must allow, so that the browser can fetch
// endpoint.Probe. The source begins with a space, and is "" unless the endpoint is guessed. A
// Content-Security-Policy cannot name an IPv6 address, so the source allows any host with the port
// of S3.
func (c *Console) probeSource(r *http.Request) string {
	if c.EndpointSource(r) != EndpointGuessed {
		return ""
	}
	u, err := url.Parse(c.Endpoint(r))
	if err != nil {
		return ""
	}
	return " " + u.Scheme + "://*:" + portOf(u)
}

// sharesOriginWithS3 reports whether a proxy is known to serve S3 and the console on one origin.
// HTML pages in buckets could then use the session of the console.
func (c *Console) sharesOriginWithS3(r *http.Request) bool {
	s3, err := url.Parse(c.Endpoint(r))
	return err == nil && c.EndpointSource(r) == EndpointConfigured && sameOrigin(s3, browserOrigin(r))
}

// browserOrigin returns the origin of the console in the user's browser.
func browserOrigin(r *http.Request) *url.URL {
	if u, err := url.Parse(r.Header.Get("Origin")); err == nil && u.Host != "" {
		return u
	}
	return requestOrigin(r)
}

// requestOrigin returns the scheme and the host with which a request has arrived. Behind a proxy,
// they may differ from those in the browser.
func requestOrigin(r *http.Request) *url.URL {
	if r.TLS != nil {
		return &url.URL{Scheme: "https", Host: r.Host}
	}
	return &url.URL{Scheme: "http", Host: r.Host}
}

// isDirect reports whether the browser seems to reach the console's listener without a proxy, a
// tunnel or a mapped port. The parameter "seen" is the origin of the console in the browser.
func isDirect(r *http.Request, seen *url.URL) bool {
	for _, name := range forwarded {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	// The browser must use the port on which the console listens, and the host that the request
	// names.
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && portOf(seen) == strconv.Itoa(local.Port) && sameOrigin(seen, requestOrigin(r))
}

func sameOrigin(a, b *url.URL) bool {
	return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname()) && portOf(a) == portOf(b)
}

func portOf(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

// isLoopback reports whether a host name or address leads to the computer on which it is used.
func isLoopback(host string) bool {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.IsLoopback() || a.IsUnspecified()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}
