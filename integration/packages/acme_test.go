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
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
)

// The names and addresses of docs/https.md.
const (
	s3Domain  = "s3.example.com"
	secureS3  = "https://" + s3Domain
	publicIP  = "192.0.2.1"
	dnsServer = "192.0.2.53"
)

// beginHTTPS is the first line of the tests that need the larger Debian of `make https`.
func beginHTTPS(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_PROXIES") == "" {
		t.Skip("needs packages, proxies and root: run `make https`")
	}
	t.Parallel()
}

// internet is what a host needs from others to get a certificate. BIND serves example.com, and
// Pebble takes the place of Let's Encrypt. Pebble looks each challenge up in BIND.
type internet struct {
	secret string // of updates of the zone
	roots  string // PEM: of Pebble's own port, and of what it issues
}

// Certificates last 20 days, so certbot's service finds that they are due.
const pebbleSettings = `{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000",
	"certificate": "/srv/pebble.crt", "privateKey": "/srv/pebble.key", "certificateValidityPeriod": 1728000}}`

// startInternet runs both servers on a machine, which also gets the public address.
func startInternet(m *machine) internet {
	m.Helper()
	i := internet{secret: base64.StdEncoding.EncodeToString([]byte(rand.Text()))}
	m.addAddress(dnsServer)
	m.addAddress(publicIP)
	m.run("rm /etc/bind/named.conf")
	m.add("/etc/bind/named.conf",
		`options { directory "/var/cache/bind"; recursion no; dnssec-validation no; notify no; };`,
		`key certbot { algorithm hmac-sha256; secret "`+i.secret+`"; };`,
		`zone example.com { type primary; file "zone"; update-policy { grant certbot zonesub TXT; }; };`)
	m.add("/var/cache/bind/zone", "$TTL 60", "@ SOA dns admin 1 60 60 60 60", "@ NS dns", "dns A "+dnsServer)
	m.add("/var/cache/bind/zone", commands(m.T, "https.md", "Name the host")...)
	m.add("/srv/pebble.json", pebbleSettings)
	harness.Must(m, harness.SelfSigned(m.dir+"/srv/pebble.crt", m.dir+"/srv/pebble.key", "IP:"+dnsServer))
	m.run("systemctl start named", "systemd-run --unit pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 "+
		"-E PEBBLE_AUTHZREUSE=0 pebble -config /srv/pebble.json -dnsserver "+dnsServer+":53")
	await(m.T, "Pebble", func() (string, bool) {
		var err error
		i.roots, err = m.try("cat /srv/pebble.crt; curl -fsS --cacert /srv/pebble.crt https://" + dnsServer +
			":15000/roots/0")
		return i.roots, err == nil
	})
	return i
}

// connect makes a machine use these servers, so that the commands of the manual need no change.
func (i internet) connect(m *machine) {
	m.Helper()
	m.run("rm -f /etc/resolv.conf", "systemctl stop certbot.timer") // tests choose the time of a renewal
	m.add("/etc/resolv.conf", "nameserver "+dnsServer)
	m.add("/etc/ssl/certs/ca-certificates.crt", i.roots)
	m.add("/etc/letsencrypt/cli.ini", "", "server = https://"+dnsServer+":14000/dir",
		"dns-rfc2136-propagation-seconds = 0", "no-random-sleep-on-renew = true")
}

// certify follows the manual until certbot has a certificate.
func (i internet) certify(m *machine) {
	m.Helper()
	i.connect(m)
	m.follow("https.md", "Get a certificate", "SECRET", i.secret)
}

// client returns a transport that checks certificates, and finds every name at an address in the
// network of a machine. Each request has a new connection.
func (i internet) client(m *machine, ip string) *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(i.roots))
	inside := networkOf(m.pid)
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

// typed matches a command after its prompt, with its here-document or its further lines.
var typed = regexp.MustCompile(`(?m)^(?:each)?# (.*<<'END'\n(?s:.*?)\nEND$|(?:.*\\\n)*.*)`)

// follow runs the commands of a section. Each must print the lines that the manual shows below it,
// up to a final "...". fill has pairs of a text that readers must replace, and its replacement.
func (m *machine) follow(page, title string, fill ...string) {
	m.Helper()
	for _, lines := range blocksAsWritten(m.T, page, title) {
		text := strings.NewReplacer(fill...).Replace(lines)
		shown := typed.Split(text, -1)
		if shown[0] != "" {
			m.Fatalf("a block below %q begins without a prompt: %s", title, shown[0])
		}
		for n, command := range typed.FindAllStringSubmatch(text, -1) {
			out := m.run(command[1])
			for line := range strings.Lines(shown[n+1]) {
				contains(m.T, out, strings.TrimSuffix(strings.TrimSpace(line), "..."))
			}
		}
	}
}
