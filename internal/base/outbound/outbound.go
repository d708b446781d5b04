// Package outbound guards connections to addresses that customers and operators choose.
package outbound

import (
	"net"
	"net/netip"
	"net/url"
)

// sharedAddresses are the addresses that providers use behind their address translation (RFC 6598).
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether an address belongs to this host or to a private network, or cannot be
// parsed. Customers must not be able to send requests there, because some services in such networks
// trust everybody who can reach them.
func IsPrivate(address string) bool {
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		return true
	}
	ip := a.Addr().Unmap()
	return ip.IsLoopback() || ip.IsLinkLocalUnicast() || ip.IsUnspecified() || ip.IsMulticast() ||
		ip.IsPrivate() || sharedAddresses.Contains(ip)
}

// SafeURL parses a URL, and returns nil unless the URL is safe. A safe URL contains no user or
// password, and nobody on the network can read its requests: it uses HTTPS, or HTTP on loopback.
func SafeURL(address string) *url.URL {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil {
		return nil
	}
	isLoopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	if u.Scheme == "https" || (u.Scheme == "http" && isLoopback) {
		return u
	}
	return nil
}
