package gateway

import (
	"net"
	"slices"
	"strings"

	"ostor/gateway/proxies"
	"ostor/internal/fault"
)

// Front describes how clients reach a gateway: under which host names, and through which proxies.
// It must not be modified once a gateway uses it.
type Front struct {
	domains []domain // longest first
	// customerDomains says that a host name that is not below any of the domains counts as a
	// customer's own domain for a website (docs/reference/websites.md).
	customerDomains bool
	proxies         proxies.Trusted
	URL             string // where clients reach S3 through the proxy; "" = not known
}

// domain is a host name below which buckets are virtual hosts, as in BUCKET.DOMAIN.
type domain struct {
	name    string // lower case
	website bool   // the domain serves websites, and not the S3 API
}

// NewFront returns a Front. Buckets are virtual hosts below the domains, and websites below the
// website domains. It returns fault.Invalid when a domain is not a host name, or is in both lists.
func NewFront(domains, websites []string, trusted proxies.Trusted) (*Front, error) {
	// With both kinds of domains, any other host name counts as a customer's own domain for a
	// website.
	f := &Front{customerDomains: len(domains) > 0 && len(websites) > 0, proxies: trusted}
	for i, d := range slices.Concat(domains, websites) {
		name := strings.ToLower(strings.Trim(d, "."))
		if name == "" || strings.ContainsAny(name, "/:@ ") {
			return nil, fault.New(fault.Invalid, "gateway: %q is not a domain", d)
		}
		// The website domains come second in the joined list. Refuse a name that is known already
		// as the other kind.
		website := i >= len(domains)
		if slices.Contains(f.domains, domain{name, !website}) {
			return nil, fault.New(fault.Invalid, "gateway: %s cannot be for the S3 API and for websites", name)
		}
		f.domains = append(f.domains, domain{name, website})
	}
	// Put the longest domain first, so that a subdomain matches before its parent.
	slices.SortFunc(f.domains, func(a, b domain) int { return len(b.name) - len(a.name) })
	return f, nil
}

// TakesPathStyle reports whether requests with this Host header name their bucket in the path.
func (f *Front) TakesPathStyle(host string) bool {
	bucket, website := f.hostedBucket(host)
	return bucket == "" && !website
}

// hostName returns the name in a Host header in lower case, without a final dot or a port.
func hostName(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// isAddress reports whether host is an IP address. An IPv6 address may stand in brackets.
func isAddress(host string) bool { return net.ParseIP(strings.Trim(host, "[]")) != nil }

// isOwn reports whether a Host header names this endpoint: a domain, an address or localhost.
// If the gateway has no domain for the S3 API, every name counts as its own.
func (f *Front) isOwn(host string) bool {
	if !slices.ContainsFunc(f.domains, func(d domain) bool { return !d.website }) {
		return true
	}
	host = hostName(host)
	return host == "localhost" || isAddress(host) || slices.Contains(f.domains, domain{name: host})
}
