//go:build linux

package packages

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"net/http"
	"os"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// The names and addresses of docs/https.md.
const (
	s3Domain  = "s3.example.com"
	secureS3  = "https://" + s3Domain
	publicIP  = "192.0.2.1"
	dnsServer = "192.0.2.53"
)

// beginHTTPS starts a test that needs the larger Debian image of `make https`. It skips the test in
// other runs, and otherwise marks it as parallel.
func beginHTTPS(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_PROXIES") == "" {
		t.Skip("needs packages, proxies and root: run `make https`")
	}
	t.Parallel()
}

// internet simulates the services that a host needs to get a certificate. BIND serves the zone
// example.com, and Pebble takes the place of Let's Encrypt. Pebble looks up each DNS challenge in
// BIND.
type internet struct {
	secret string // the TSIG key that allows updates of the zone
	// roots has two certificates in PEM: the certificate of Pebble's own port, and the root of the
	// certificates that Pebble issues.
	roots string
}

// pebbleSettings configures Pebble, the test server for ACME. Its certificates last only 20 days,
// so that certbot's service always finds them due for renewal.
const pebbleSettings = `{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000",
	"certificate": "/srv/pebble.crt", "privateKey": "/srv/pebble.key", "certificateValidityPeriod": 1728000}}`

// startInternet runs BIND and Pebble on a machine. The machine also gets the public address of
// docs/https.md.
func startInternet(m *machine) internet {
	m.t.Helper()
	i := internet{secret: base64.StdEncoding.EncodeToString([]byte(rand.Text()))}
	m.AddAddress(dnsServer)
	m.AddAddress(publicIP)

	// Configure BIND with the zone example.com and the manual's records. certbot may add TXT
	// records.
	m.Run("rm /etc/bind/named.conf")
	m.Append("/etc/bind/named.conf",
		`options { directory "/var/cache/bind"; recursion no; dnssec-validation no; notify no; };`,
		`key certbot { algorithm hmac-sha256; secret "`+i.secret+`"; };`,
		`zone example.com { type primary; file "zone"; update-policy { grant certbot zonesub TXT; }; };`)
	m.Append("/var/cache/bind/zone", "$TTL 60", "@ SOA dns admin 1 60 60 60 60", "@ NS dns", "dns A "+dnsServer)
	m.Append("/var/cache/bind/zone", commands(m.t, "https.md", "Name the hosts")...)

	// Start both servers. Pebble is told not to delay or reject requests at random, and to check
	// each challenge anew.
	m.Append("/srv/pebble.json", pebbleSettings)
	must.Succeed(m.t, harness.SelfSigned(m.Dir+"/srv/pebble.crt", m.Dir+"/srv/pebble.key", "IP:"+dnsServer))
	m.Run("systemctl start named", "systemd-run --unit pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 "+
		"-E PEBBLE_AUTHZREUSE=0 pebble -config /srv/pebble.json -dnsserver "+dnsServer+":53")

	// Pebble makes a new root certificate at each start, and serves it on its management port.
	await(m.t, "Pebble", func() (string, bool) {
		var err error
		i.roots, err = m.Try("cat /srv/pebble.crt; curl -fsS --cacert /srv/pebble.crt https://" + dnsServer +
			":15000/roots/0")
		return i.roots, err == nil
	})
	return i
}

// connect makes a machine use BIND and Pebble by default, so that the commands of the manual work
// unchanged.
func (i internet) connect(m *machine) {
	m.t.Helper()
	// Stop certbot's timer, because the tests choose when a renewal happens.
	m.Run("rm -f /etc/resolv.conf", "systemctl stop certbot.timer")
	m.Append("/etc/resolv.conf", "nameserver "+dnsServer)
	m.Append("/etc/ssl/certs/ca-certificates.crt", i.roots)
	m.Append("/etc/letsencrypt/cli.ini", "", "server = https://"+dnsServer+":14000/dir",
		"dns-rfc2136-propagation-seconds = 0", "no-random-sleep-on-renew = true")
}

// certify connects a machine to BIND and Pebble, and follows the manual's steps that get a
// certificate with certbot.
func (i internet) certify(m *machine) {
	m.t.Helper()
	i.connect(m)
	m.reader().Fill("SECRET", i.secret).Follow("https.md", "Get a certificate")
}

// client returns a transport that trusts Pebble's certificates. It sends the requests for all host
// names to the address ip in the network of a machine. Each request uses a new connection.
func (i internet) client(m *machine, ip string) *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(i.roots))
	inside := rig.TransportOf(m.Pid)
	return &http.Transport{DisableKeepAlives: true, DisableCompression: true, ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return inside.DialContext(ctx, network, net.JoinHostPort(ip, port))
		}}
}
