package sigv4

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
)

// Mismatch is s3.ErrSignatureDoesNotMatch for a request with a known access key. It keeps what is
// necessary to look for the cause.
type Mismatch struct {
	error
	r     *http.Request
	a     authorization
	key   *cachedKey
	usual spelling // the way in which most clients would write the canonical request
}

// Unwrap returns the error for the client.
func (m *Mismatch) Unwrap() error { return m.error }

// These constants bound the search for the cause of a wrong signature, because anybody can send a
// wrong signature.
const (
	maxGuesses    = 24
	maxGuessBytes = 16 << 10 // no search is made for a longer canonical request
)

// guess is a request that the client may have signed, before something changed it.
type guess struct {
	method, host, path string // an empty field means that this part arrived unchanged
}

// Cause returns one or two sentences about why the signature is wrong. It checks the signature
// against requests that the client may have sent before a proxy changed them. A match only explains
// the error, and never admits the request. publicHost is where clients reach the gateway, or "".
// Host is the only header whose value the text shows.
func (m *Mismatch) Cause(publicHost string) string {
	c := getScratch()
	defer c.release()
	if c.parseQuery(m.r.URL) != nil {
		return ""
	}
	// If the signature fits a guessed original, name the one part in which the guess differs from
	// the request: the method, the path or the host.
	if g, ok := m.findOriginal(c, publicHost); ok {
		const right = "The secret key is right, but "
		switch {
		case g.method != "":
			return fmt.Sprintf(right+"the request was signed as %s and arrived as %s.", g.method, m.r.Method)
		case g.path != "":
			return fmt.Sprintf(right+"a proxy changed the path from %.200q to %.200q.", g.path, m.r.URL.EscapedPath())
		}
		return fmt.Sprintf(right+"a proxy changed the header Host from %.200q to %.200q. It must pass Host on "+
			"unchanged, with the port.", g.host, m.r.Host)
	}
	if lost := m.lostHeaders(c); len(lost) > 0 {
		return fmt.Sprintf("These signed headers did not arrive: %.300s. A proxy dropped them, or the client did not "+
			"send them.", strings.Join(lost, ", "))
	}
	if m.hostLooksReplaced() {
		return fmt.Sprintf("The request came through a proxy, which may have replaced the header Host by %.200q: it "+
			"must pass Host on unchanged. Otherwise the secret key is wrong, or another signed header (%.300s) was "+
			"changed.", m.r.Host, strings.Join(m.a.signed, ", "))
	}
	return fmt.Sprintf("The secret key is probably wrong. Otherwise a proxy changed the path, the query or a signed "+
		"header (%.300s); Host arrived as %.200q.", strings.Join(m.a.signed, ", "), m.r.Host)
}

// findOriginal returns the guess for which the request's signature is right, if there is one.
func (m *Mismatch) findOriginal(c *scratch, publicHost string) (guess, bool) {
	c.canonical(m.r, &m.a, m.usual)
	if len(c.b) > maxGuessBytes {
		return guess{}, false
	}
	// A proxy that has changed the host or path may also have removed Expect or Transfer-Encoding,
	// and replaced Accept-Encoding. So try each guess also with the likely originals of these
	// headers.
	proxied := m.usual
	proxied.consumed = true
	proxied.encoding = encodingIdentity
	r := *m.r
	for _, g := range m.guesses(publicHost) {
		for _, s := range [...]spelling{m.usual, proxied} {
			r.Method = cmp.Or(g.method, m.r.Method)
			s.host = cmp.Or(g.host, s.host)
			s.path = g.path
			if c.matches(&r, &m.a, m.key, s) {
				return g, true
			}
		}
	}
	return guess{}, false
}

// guesses returns likely originals of the request, the likeliest first.
func (m *Mismatch) guesses(publicHost string) (all []guess) {
	// add skips empty and repeated guesses, and enforces the limits.
	add := func(g guess) {
		if g == (guess{}) || slices.Contains(all, g) {
			return
		}
		if len(all) < maxGuesses && len(g.host)+len(g.path) < maxGuessBytes {
			all = append(all, g)
		}
	}
	// first returns the first value of a header that may be a list.
	first := func(header string) string {
		v, _, _ := strings.Cut(m.r.Header.Get(header), ",")
		return strings.TrimSpace(v)
	}

	// Try the hosts that proxies report, with and without a port.
	_, forwarded, _ := strings.Cut(strings.ToLower(first("Forwarded")), "host=")
	forwarded, _, _ = strings.Cut(forwarded, ";")
	for _, host := range [...]string{first("X-Forwarded-Host"), strings.Trim(forwarded, `"`), publicHost, m.r.Host} {
		if host == "" {
			continue
		}
		add(guess{host: host})
		bare := host
		if _, port, err := net.SplitHostPort(host); err == nil {
			bare = strings.TrimSuffix(host, ":"+port)
		}
		add(guess{host: bare})
		if port := first("X-Forwarded-Port"); port != "" {
			add(guess{host: bare + ":" + port})
		}
	}

	// Try other methods. Caches turn HEAD into GET, and people use a presigned URL with another
	// method.
	for _, method := range [...]string{http.MethodGet, http.MethodHead, http.MethodPut} {
		if method != m.r.Method {
			add(guess{method: method})
		}
	}

	// Try the paths that proxies report.
	const keepSlash = true
	addPath := func(path string) { add(guess{path: string(appendEncoded(nil, path, keepSlash))}) }
	path := m.r.URL.Path
	for _, header := range [...]string{"X-Original-Uri", "X-Forwarded-Uri"} {
		if u, err := url.ParseRequestURI(m.r.Header.Get(header)); err == nil {
			addPath(u.Path)
		}
	}
	if prefix := first("X-Forwarded-Prefix"); prefix != "" {
		addPath(strings.TrimSuffix(prefix, "/") + path)
	}

	// Try common ports, because nginx's variable $host drops the port.
	if !strings.Contains(m.r.Host, ":") {
		for _, port := range [...]string{":9000", ":8080", ":8443"} {
			add(guess{host: m.r.Host + port})
		}
	}

	// Try doubling each slash, because proxies merge repeated slashes.
	tries := 0
	for i := 0; i < len(path) && tries < maxGuesses; i++ {
		if path[i] == '/' {
			addPath(path[:i] + "/" + path[i:])
			tries++
		}
	}
	return all
}

// hostLooksReplaced reports whether a proxy seems to have put the gateway's internal address into
// Host. nginx does that by default, and then the only sign of the proxy is that it speaks HTTP/1.0.
func (m *Mismatch) hostLooksReplaced() bool {
	h := m.r.Header
	proxied := !m.r.ProtoAtLeast(1, 1) || h["X-Forwarded-For"] != nil || h["Forwarded"] != nil || h["Via"] != nil
	name := (&url.URL{Host: m.r.Host}).Hostname()
	looksInternal := net.ParseIP(name) != nil || !strings.Contains(name, ".")
	return proxied && looksInternal
}

// lostHeaders returns the names of the signed headers that the request does not have.
func (m *Mismatch) lostHeaders(c *scratch) (lost []string) {
	for _, name := range regularNames(m.a.signed) {
		switch name {
		case "host", "content-length", "accept-encoding", "expect", "transfer-encoding":
			continue // the verifier copes without these headers; see appendHeader
		}
		if _, inQuery := c.hoisted(name); !inQuery && m.r.Header[textproto.CanonicalMIMEHeaderKey(name)] == nil {
			lost = append(lost, name)
		}
	}
	return lost
}
