package gateway

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"ostor/gateway/proxies"
)

// TestBehindProxy checks that policies and the access log use the client's address and TLS version
// that a trusted proxy reports in its headers. The same headers from another address have no
// effect.
func TestBehindProxy(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	var log bytes.Buffer
	s.gateway.recorder.accessLog = slog.New(slog.NewTextHandler(&log, nil))

	// trust replaces the networks whose proxies the gateway trusts.
	trust := func(networks ...string) {
		const defaultHeader = "" // "" selects the header X-Forwarded-For
		trusted, err := proxies.Parse(networks, defaultHeader)
		if err != nil {
			t.Fatal(err)
		}
		front, err := NewFront(nil, nil, trusted)
		if err != nil {
			t.Fatal(err)
		}
		s.gateway.settings.front = func() *Front { return front }
	}

	// Let everybody read the object who comes from the office's network with TLS 1.2 or later.
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"})
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Version":"2012-10-17","Statement":[{"Effect":
		"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*","Condition":{
		"IpAddress":{"aws:SourceIp":"198.51.100.0/24"},"Bool":{"aws:SecureTransport":"true"},
		"NumericGreaterThanEquals":{"s3:TlsVersion":"1.2"}}}]}`})
	get := func(header ...string) ask { return ask{method: "GET", target: "/box/k", key: nobody, header: header} }
	office := []string{"X-Forwarded-For: 198.51.100.9", "X-Forwarded-Proto: https", "X-Forwarded-Tls-Version: TLSv1.3"}

	// The test connects from the loopback address. Its headers count only once that is trusted.
	s.want(403, "AccessDenied", get(office...))
	trust("127.0.0.0/8")
	s.want(200, "", get(office...))
	if !strings.Contains(log.String(), "addr=198.51.100.9 ") {
		t.Errorf("the access log does not have the client: %s", log.String())
	}

	// Each of these requests fails one condition. They have, in order: no TLS version, plain HTTP,
	// a last hop outside the office, an invalid address, and no address.
	s.want(403, "AccessDenied", get(office[:2]...))
	s.want(403, "AccessDenied", get(office[0], "X-Forwarded-Proto: http", office[2]))
	s.want(403, "AccessDenied", get("X-Forwarded-For: 198.51.100.9, 203.0.113.7", office[1], office[2]))
	s.want(403, "AccessDenied", get("X-Forwarded-For: unknown", office[1], office[2]))
	s.want(403, "AccessDenied", get(office[1:]...))

	// The headers have no effect if the gateway trusts only another network.
	trust("10.0.0.0/8")
	s.want(403, "AccessDenied", get(office...))
}
