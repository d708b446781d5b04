// Package proxies finds out who sent a request that came through proxies, such as nginx or a load
// balancer.
//
// A proxy writes the address of its client into a header. Everybody else can write that header too.
// So it counts only if the request comes from a trusted proxy, and only the part that trusted
// proxies wrote: each proxy adds an address at the end. The last address that is not a trusted
// proxy is the client.
//
// Only one kind of header is read ([Header]). A proxy that writes X-Forwarded-For passes on a
// Forwarded header of its client unchanged, and the other way round.
package proxies

import (
	"crypto/tls"
	"iter"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"ostor/internal/fault"
)

// Header names the header in which trusted proxies report the address of their client.
type Header string

// The kinds of headers.
const (
	XForwardedFor Header = "X-Forwarded-For" // with X-Forwarded-Proto and X-Forwarded-Tls-Version
	Forwarded     Header = "Forwarded"       // RFC 7239
	ProxyProtocol Header = "PROXY"           // sent once, at the start of a connection: see Listen
)

// ThisHost is the word that stands for all programs on the gateway's host in a list of trusted
// proxies.
const ThisHost = "this-host"

// Trusted are the trusted proxies. The zero value trusts nobody.
type Trusted struct {
	Header   Header // "" = XForwardedFor
	ThisHost bool   // trust all programs on this host
	// Nginx says to trust the nginx on this host. That proxy always writes X-Forwarded-For,
	// whatever the field Header says.
	Nginx    bool
	networks []netip.Prefix
}

// Parse reads a list of trusted proxies, which has addresses, networks and ThisHost. header names a
// [Header] in any letter case, and "" means XForwardedFor.
func Parse(list []string, header string) (t Trusted, err error) {
	// An empty name selects the first header of this list.
	for _, h := range []Header{XForwardedFor, Forwarded, ProxyProtocol} {
		if strings.EqualFold(header, string(h)) || header == "" {
			t.Header = h
			break
		}
	}
	if t.Header == "" {
		return t, fault.New(fault.Invalid, "%q is no header of proxies: want %s, %s or %s", header, XForwardedFor,
			Forwarded, ProxyProtocol)
	}
	for _, text := range list {
		if text == ThisHost {
			t.ThisHost = true
			continue
		}

		// A single address becomes a network of one.
		network, err := netip.ParsePrefix(text)
		if a, aerr := netip.ParseAddr(text); aerr == nil && a.Zone() == "" {
			network = netip.PrefixFrom(a, a.BitLen())
			err = nil
		}
		if err != nil || network.Addr().Is4In6() {
			return t, fault.New(fault.Invalid, "%q is no address of trusted proxies: want an address such as "+
				"10.0.0.5, a network such as 10.0.0.0/24, or %s", text, ThisHost)
		}
		t.networks = append(t.networks, network.Masked())
	}
	return t, nil
}

// trustsPeer reports whether the other end of a connection is a trusted proxy. local is the address
// of this host that the connection was made to. A program on this host connects from that address
// or from a loopback address. The kernel drops packets from other hosts that claim to come from
// such an address.
func (t *Trusted) trustsPeer(peer, local netip.Addr) bool {
	if t.ThisHost && onThisHost(peer, local) {
		return true
	}
	return t.trusts(peer)
}

// onThisHost reports whether a connection from peer to the local address comes from this host.
func onThisHost(peer, local netip.Addr) bool {
	return peer.IsLoopback() || (peer.IsValid() && peer == local)
}

// trusts reports whether an address in a header belongs to a trusted proxy. It ignores ThisHost: in
// a header, an address of this host belongs to a local client of the proxy, and that client is not
// trusted.
func (t *Trusted) trusts(a netip.Addr) bool {
	return slices.ContainsFunc(t.networks, func(n netip.Prefix) bool { return n.Contains(a) })
}

// Unknown is the RemoteAddr of a request whose client a trusted proxy does not know.
const Unknown = "unknown"

// Restore makes a request look as if the client had sent it directly. It sets RemoteAddr and TLS,
// if the request comes from a trusted proxy. RemoteAddr then has no port.
func (t *Trusted) Restore(r *http.Request) {
	trustsSome := t.ThisHost || len(t.networks) > 0
	readsHeaders := t.Nginx || (trustsSome && t.Header != ProxyProtocol)
	if !readsHeaders {
		return
	}

	// Choose the header to read. That depends on which kind of trusted proxy the peer is.
	peer := AddrOf(r.RemoteAddr)
	var local netip.Addr
	if a, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
		local = a.AddrPort().Addr().Unmap().WithZone("")
	}
	header := t.Header
	switch {
	case t.Nginx && onThisHost(peer, local):
		header = XForwardedFor
	case header == ProxyProtocol || !peer.IsValid() || !t.trustsPeer(peer, local):
		return
	}

	// Go through the forwarded addresses from right to left, and stop at the first address that is
	// not that of a trusted proxy. "hops" counts the entries that were read.
	client := Unknown
	hops := 0
	var scheme string
	for e := range fromRight(r.Header[string(header)]) {
		node := e
		if header == Forwarded {
			node, scheme = parseForwarded(e)
		}
		a := AddrOf(node)
		if !a.IsValid() {
			client = Unknown
			hops++
			break
		}
		client = a.String()
		hops++
		// Stop at an address that is not trusted. Also stop after the entry of the local nginx if
		// the other trusted proxies write a different header, because they have not vouched for
		// this one.
		if !t.trusts(a) || header != t.Header {
			break
		}
	}

	// Replace the address and the TLS state of the proxy's connection with the client's.
	if header == XForwardedFor {
		scheme = schemeAt(r.Header["X-Forwarded-Proto"], hops)
	}
	if hops > 0 {
		r.RemoteAddr = client
	}
	if hops > 0 || scheme != "" {
		r.TLS = nil
	}
	if strings.EqualFold(scheme, "https") {
		// Mark the request as sent over TLS of an unknown version. The map "encrypted" has a
		// connection state for each name of a version.
		r.TLS = encrypted[""]
		// Only the first proxy sees the client's connection, so the TLS version counts only after a
		// single hop.
		v := r.Header["X-Forwarded-Tls-Version"]
		isFromFirstProxy := header == XForwardedFor && hops <= 1 && len(v) == 1
		if isFromFirstProxy && encrypted[v[0]] != nil {
			r.TLS = encrypted[v[0]]
		}
	}
}

// encrypted maps nginx's name for each version of TLS to a connection state with that version.
var encrypted = map[string]*tls.ConnectionState{
	"":        {},
	"TLSv1":   {Version: tls.VersionTLS10},
	"TLSv1.1": {Version: tls.VersionTLS11},
	"TLSv1.2": {Version: tls.VersionTLS12},
	"TLSv1.3": {Version: tls.VersionTLS13},
}

// schemeAt returns the scheme that X-Forwarded-Proto gives for a hop. Hop 1 is the nearest to this
// gateway. Some proxies append a scheme to the list, as they append an address. Others replace the
// list, or keep the value that is there. The list then has fewer elements than hops, and its first
// element counts.
func schemeAt(lines []string, hop int) (scheme string) {
	for e := range fromRight(lines) {
		scheme = e
		hop--
		if hop <= 0 {
			break
		}
	}
	return scheme
}

// fromRight returns the elements of a list in header lines, the last one first. It splits at every
// comma and ignores quotes, because trusted proxies write no commas in quotes. So nothing that a
// client wrote earlier in the list, such as an unclosed quote, can change the elements that these
// proxies have added.
func fromRight(lines []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, line := range slices.Backward(lines) {
			// Cut elements off the end of the line, until no comma is left.
			for more := true; more; {
				at := strings.LastIndexByte(line, ',')
				e := strings.Trim(line[at+1:], " \t")
				more = at >= 0
				if more {
					line = line[:at]
				}
				if e != "" && !yield(e) {
					return
				}
			}
		}
	}
}

// parseForwarded returns the address and the scheme of an element of a Forwarded header. The
// address is empty when the element has none, or has two.
func parseForwarded(element string) (node, scheme string) {
	for pair := range strings.SplitSeq(element, ";") {
		name, value, _ := strings.Cut(strings.Trim(pair, " \t"), "=")
		if n := len(value); n >= 2 && value[0] == '"' && value[n-1] == '"' {
			value = value[1 : n-1]
		}
		switch strings.ToLower(name) {
		case "for":
			if node != "" {
				return "", ""
			}
			node = value
		case "proto":
			scheme = value
		}
	}
	return node, scheme
}

// AddrOf returns the address in "1.2.3.4", "1.2.3.4:80", "2001:db8::1", "[2001:db8::1]" or
// "[2001:db8::1]:80", without a zone. It returns an invalid address for other texts.
func AddrOf(s string) netip.Addr {
	// A failed parse allocates an error, so choose the right parser first.
	opens := strings.HasPrefix(s, "[")
	if n := len(s); opens && n > 2 && s[n-1] == ']' {
		s = s[1 : n-1]
	} else if opens || strings.Count(s, ":") == 1 { // the text has a port
		p, _ := netip.ParseAddrPort(s)
		return p.Addr().Unmap().WithZone("")
	}
	a, _ := netip.ParseAddr(s)
	return a.Unmap().WithZone("")
}
