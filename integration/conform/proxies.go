package conform

import (
	"fmt"
	"slices"
	"strings"
)

// Proxy is a program in front of a site. The requests that it changes or answers itself are left
// out. docs/reference/proxies.md names those that clients may send.
type Proxy string

// The proxies of docs/proxy.md and docs/reference/proxies.md.
const (
	Nginx   Proxy = "nginx"
	HAProxy Proxy = "haproxy"
	Caddy   Proxy = "caddy"
	Traefik Proxy = "traefik"
)

// changes reports whether a step has another result behind the proxy.
func (p Proxy) changes(s step) bool {
	header := fmt.Sprint(s.header)
	switch p {
	case Nginx:
		// It refuses keys with a NUL, and a repeated If-Unmodified-Since. It may find out the
		// length of a body in chunks.
		return s.code == "MissingContentLength" || strings.Count(header, "If-Unmodified-Since:") > 1 ||
			strings.Contains(fmt.Sprint(s.target, header, s.has), "%00")
	case Traefik: // it replaces both, which the client has signed
		return strings.Contains(s.target, "%7f") || strings.Contains(header, "X-Real-Ip:")
	default:
		return false
	}
}

// changesWire reports the same for a case of runWire.
func (p Proxy) changesWire(name string) bool { return slices.Contains(changedWire[p], name) }

var changedWire = map[Proxy][]string{
	Nginx: {"broken chunks", "body ends early", "no continue", "no continue for a missing bucket",
		"length and chunks", "asterisk", "path to a parent"},
	HAProxy: {"unknown coding", "two hosts", "broken chunks", "body ends early"},
	Caddy: {"no length", "empty length", "odd expectation", "broken chunks", "body ends early", "no continue",
		"no continue for a missing bucket"},
	Traefik: {"no length", "CONNECT", "odd expectation", "broken chunks", "body ends early"},
}
