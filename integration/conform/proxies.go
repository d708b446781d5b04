package conform

import (
	"fmt"
	"slices"
	"strings"
)

// Proxy names a reverse proxy in front of a site. Run skips the requests that this proxy changes or
// answers itself. docs/reference/proxies.md says which of these requests real clients may send.
type Proxy string

// These are the proxies that docs/proxy.md and docs/reference/proxies.md describe.
const (
	Nginx   Proxy = "nginx"
	HAProxy Proxy = "haproxy"
	Caddy   Proxy = "caddy"
	Traefik Proxy = "traefik"
)

// changes reports whether the proxy changes the result of a step, so that the step must be skipped.
func (p Proxy) changes(s step) bool {
	header := fmt.Sprint(s.header)
	switch p {
	case Nginx:
		// nginx refuses keys with a NUL byte, and requests that repeat If-Unmodified-Since. It may
		// also add a Content-Length to a chunked body, and then the expected MissingContentLength
		// does not occur.
		return s.code == "MissingContentLength" || strings.Count(header, "If-Unmodified-Since:") > 1 ||
			strings.Contains(fmt.Sprint(s.target, header, s.has), "%00")
	case Traefik:
		// Traefik rewrites the escape %7f in a path, and replaces the header X-Real-Ip. Either
		// change breaks the client's signature.
		return strings.Contains(s.target, "%7f") || strings.Contains(header, "X-Real-Ip:")
	default:
		return false
	}
}

// changesWire reports whether the proxy changes the reply to one of the raw HTTP requests that
// runWire sends. name is the name of that request.
func (p Proxy) changesWire(name string) bool { return slices.Contains(changedWire[p], name) }

// changedWire lists, for each proxy, the names of the raw HTTP requests whose replies it changes.
var changedWire = map[Proxy][]string{
	Nginx: {"broken chunks", "body ends early", "no continue", "no continue for a missing bucket",
		"length and chunks", "asterisk", "path to a parent"},
	HAProxy: {"unknown coding", "two hosts", "broken chunks", "body ends early"},
	Caddy: {"no length", "empty length", "odd expectation", "broken chunks", "body ends early", "no continue",
		"no continue for a missing bucket"},
	Traefik: {"no length", "CONNECT", "odd expectation", "broken chunks", "body ends early"},
}
