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
	usual spelling
}

// Unwrap returns the error for the client.
func (m *Mismatch) Unwrap() error { return m.error }

// Anybody can send a wrong signature, so the search for its cause is bounded.
const (
	maxGuesses    = 24
	maxGuessBytes = 16 << 10 // of the canonical request
)

// guess is a request that the client may have signed, before something changed it.
type guess struct {
	method, host, path string // "" = as it arrived
}

// Cause returns one or two sentences about why the signature is wrong. It tries the signature on
// likely originals of the request, which never admits the request. publicHost is where clients
// reach the gateway, or "". The text has no value of a header except of Host.
func (m *Mismatch) Cause(publicHost string) string {
	c := getScratch()
	defer c.release()
	if c.parseQuery(m.r.URL) != nil {
		return ""
	}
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

// findOriginal returns the guess that has the request's signature, if there is one.
func (m *Mismatch) findOriginal(c *scratch, publicHost string) (guess, bool) {
	c.canonical(m.r, &m.a, m.usual)
	if len(c.b) > maxGuessBytes {
		return guess{}, false
	}
	// The same proxy may have made the changes that the verifier tolerates.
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
	add := func(g guess) {
		if g != (guess{}) && len(all) < maxGuesses && len(g.host)+len(g.path) < maxGuessBytes &&
			!slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	first := func(header string) string {
		v, _, _ := strings.Cut(m.r.Header.Get(header), ",")
		return strings.TrimSpace(v)
	}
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
	// Caches turn HEAD into GET, and people use a presigned URL with another method.
	for _, method := range [...]string{http.MethodGet, http.MethodHead, http.MethodPut} {
		if method != m.r.Method {
			add(guess{method: method})
		}
	}
	addPath := func(path string) { add(guess{path: string(appendEncoded(nil, path, true))}) }
	path := m.r.URL.Path
	for _, header := range [...]string{"X-Original-Uri", "X-Forwarded-Uri"} {
		if u, err := url.ParseRequestURI(m.r.Header.Get(header)); err == nil {
			addPath(u.Path)
		}
	}
	if prefix := first("X-Forwarded-Prefix"); prefix != "" {
		addPath(strings.TrimSuffix(prefix, "/") + path)
	}
	for _, port := range [...]string{":9000", ":8080", ":8443"} { // nginx's $host has no port
		if !strings.Contains(m.r.Host, ":") {
			add(guess{host: m.r.Host + port})
		}
	}
	for i, tries := 0, 0; i < len(path) && tries < maxGuesses; i++ {
		if path[i] == '/' { // proxies merge slashes
			addPath(path[:i] + "/" + path[i:])
			tries++
		}
	}
	return all
}

// hostLooksReplaced reports whether a proxy seems to have put the gateway's address into Host. By
// default nginx does that, and shows itself only by speaking HTTP/1.0.
func (m *Mismatch) hostLooksReplaced() bool {
	h := m.r.Header
	proxied := !m.r.ProtoAtLeast(1, 1) || h["X-Forwarded-For"] != nil || h["Forwarded"] != nil || h["Via"] != nil
	name := (&url.URL{Host: m.r.Host}).Hostname()
	return proxied && (net.ParseIP(name) != nil || !strings.Contains(name, "."))
}

// lostHeaders returns the names of the signed headers that the request does not have.
func (m *Mismatch) lostHeaders(c *scratch) (lost []string) {
	for _, name := range regularNames(m.a.signed) {
		switch name {
		case "host", "content-length", "accept-encoding", "expect", "transfer-encoding": // see appendHeader
			continue
		}
		if _, inQuery := c.hoisted(name); !inQuery && m.r.Header[textproto.CanonicalMIMEHeaderKey(name)] == nil {
			lost = append(lost, name)
		}
	}
	return lost
}
