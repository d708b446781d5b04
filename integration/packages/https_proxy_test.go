//go:build linux

package packages

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// recipe describes one of the manual's set-ups of a proxy, with the limitations that
// docs/reference/proxies.md names.
type recipe struct {
	name  string
	proxy conform.Proxy
	setUp func(*transcript.Reader)

	// program is the path on the machine to which the test copies the proxy's program, from the
	// directory OSTOR_PROXIES. It is empty if the test uses Debian's package.
	program string

	// mtime is the spelling in which boto3 gets the metadata key "mtime" through this proxy. Some
	// proxies capitalise the names of headers.
	mtime string

	// tlsVersion is true if policies can use the condition key s3:TlsVersion.
	tlsVersion bool

	// renewal says what clients notice of a certificate renewal while all gateways are up.
	renewal renewal
}

// olderCaddy is the name of the recipe that uses Debian's package of Caddy, and not the newer
// program in OSTOR_PROXIES.
const olderCaddy = "Caddy of Debian"

var recipes = []recipe{
	{"HAProxy", conform.HAProxy, setUpHAProxy, "", "mtime", true, seamless},
	{"Caddy", conform.Caddy, setUpCaddy, "/usr/bin/caddy", "Mtime", false, needsRetries},
	{olderCaddy, conform.Caddy, setUpCaddy, "", "Mtime", false, needsRetries},
	{"Traefik", conform.Traefik, setUpTraefik, "/usr/local/bin/traefik", "Mtime", false, needsRetries},
}

func setUpHAProxy(r *transcript.Reader) {
	r.Follow("proxy.md", "Set up HAProxy")
	r.Follow("proxy.md", "Add HTTPS and the console")
}

func setUpCaddy(r *transcript.Reader)   { r.Follow("reference/proxies.md", "Caddy") }
func setUpTraefik(r *transcript.Reader) { r.Follow("reference/proxies.md", "Traefik") }

// TestHTTPSByProxy sets up each proxy as the manual says, and checks S3 and the console through it.
// The proxy knows three gateways. Only the first is real, and the others refuse connections.
func TestHTTPSByProxy(t *testing.T) {
	beginHTTPS(t)
	for _, r := range recipes {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, r)
			// One upload lasts for 65 seconds, because proxies often have a timeout of 60 seconds.
			slow, cancel := context.WithTimeout(t.Context(), 65*time.Second)
			defer cancel()
			var upload errgroup.Group
			upload.Go(func() error { return p.uploadUntil(slow, "slow") })
			p.step("console", func(p proxied) { p.signIn("https://console.example.com") })
			p.step("odd keys", proxied.checkOddKeys)
			p.step("much metadata", proxied.checkMuchMetadata)
			p.step("compression", proxied.checkCompression)
			p.step("client address", proxied.checkClientAddress)
			p.step("boto3", proxied.checkBoto3)
			// The older Caddy skips the conformance tables, because the newer one runs them with
			// the same recipe.
			if r.name != olderCaddy {
				p.step("conformance", proxied.checkConformance)
			}
			p.step("broken gateway", proxied.checkBrokenGateway)
			p.step("renewal", proxied.checkRenewal)
			if err := upload.Wait(); err != nil {
				t.Errorf("a slow upload: %v", err)
			}
		})
	}
}

// proxied is a user of a store behind a proxy.
type proxied struct {
	user
	recipe
	m        *machine
	internet internet
}

// startProxy boots a machine with a store and a certificate, and sets up a proxy on it as the
// recipe says.
func startProxy(t *testing.T, r recipe) proxied {
	t.Helper()
	m := newMachine(t, built(t, debFile))
	if r.program != "" {
		m.Copy(filepath.Join(os.Getenv("OSTOR_PROXIES"), filepath.Base(r.program)), r.program)
	}

	// Give the machine the addresses of the manual's three gateways, and start a store on the
	// first.
	for n := range 3 {
		m.AddAddress("10.0.0." + strconv.Itoa(n+1))
	}
	install := installDeb(t)
	m.Run(install[0])
	m.Append("/etc/ostor/kms.keys", conform.KMSKeys)
	m.Append(settings, "listen: 10.0.0.1:9000", "kms: /etc/ostor/kms.keys", "website-domain: "+conform.WebsiteDomain,
		"profile: safe")
	m.Run("chown ostor /etc/ostor/kms.keys; chmod 600 /etc/ostor/kms.keys")
	k := parseKeys(t, m.Run(install[1:]...))

	// Get a certificate, and set up the proxy. The manual's commands are written for a cluster, so
	// adapt them to a single host.
	i := startInternet(m)
	i.certify(m)
	// The manual trusts the proxy at 10.0.0.5. Here the proxy runs on the store's own machine, so
	// trust that machine's network.
	reader := m.reader().Fill("ostor cluster restart", "systemctl restart ostor").Fill("10.0.0.5", "10.0.0.0/24")
	reader.Follow("proxy.md", "Prepare the gateways")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(m.Try("journalctl --lines 30 --unit " + string(r.proxy) + " | cut -c-300"))
		}
	})
	r.setUp(reader)
	p := proxied{user{t, i.client(m, publicIP), s3Domain, k}, r, m, i}
	p.awaitCertificate(m, secureS3)
	if r.proxy == conform.HAProxy {
		reader.Await(slices.Concat(transcript.Read(t, "proxy.md", "See that it works")...)...)
	}
	m.tryHTTPS(k)
	return p
}

// step runs a check as a subtest.
func (p proxied) step(name string, check func(proxied)) {
	p.Run(name, func(t *testing.T) {
		p.T = t
		p.m = &machine{p.m.For(t), t}
		check(p)
	})
}

// checkMuchMetadata checks that the proxy passes an object with much user metadata: nearly as many
// headers as a signature may cover, with nearly 2 KiB in all.
func (p proxied) checkMuchMetadata() {
	var header []string
	for n := range 120 {
		header = append(header, "x-amz-meta-"+strconv.Itoa(n)+": a longer value")
	}
	// A proxy might drop a header whose name has an underscore.
	header = append(header, "x-amz-meta-a_b: v")
	p.send("PUT", photosURL+"metadata", "text", header...)
	got := p.send("GET", photosURL+"metadata", "").Header
	for _, h := range header {
		if name, value, _ := strings.Cut(h, ": "); got.Get(name) != value {
			p.Fatalf("the reply lacks %s", h)
		}
	}
}

// checkCompression checks that the proxy neither compresses nor decompresses objects.
func (p proxied) checkCompression() {
	text := content("text")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	must.Succeed(p, err)
	must.Succeed(p, w.Close())
	for header, body := range map[string]string{"Content-Type: text/plain": text,
		"Content-Encoding: gzip": packed.String()} {
		etag := p.send("PUT", photosURL+"text", body, header).Header.Get("ETag")
		for _, accept := range []string{"Accept: */*", "Accept-Encoding: gzip", "Accept-Encoding: identity"} {
			got := p.send("GET", photosURL+"text", "", accept, "If-Match: "+etag)
			if got.Body != body || got.Header.Get("ETag") != etag {
				p.Errorf("%s, %s: got %d bytes with %v, want %d with %s", header, accept, len(got.Body), got.Header,
					len(body), etag)
			}
		}
	}
}

// checkClientAddress checks that policies see the real address and TLS state of the client, and not
// what the client claims in X-Forwarded headers.
func (p proxied) checkClientAddress() {
	const bucket = "://office." + s3Domain + "/"
	p.send("PUT", "https"+bucket, "")
	p.send("PUT", "https"+bucket+"k", "text")
	for _, c := range []struct {
		scheme, condition string
		holds             bool
	}{
		{"https", `"IpAddress":{"aws:SourceIp":"` + publicIP + `"}`, true},
		{"http", `"IpAddress":{"aws:SourceIp":"` + publicIP + `"}`, true},
		{"https", `"IpAddress":{"aws:SourceIp":"198.51.100.9"}`, false},
		{"https", `"Bool":{"aws:SecureTransport":"true"}`, true},
		{"http", `"Bool":{"aws:SecureTransport":"true"}`, false},
		// Only some proxies tell the gateway the client's TLS version.
		{"https", `"NumericEquals":{"s3:TlsVersion":"1.3"}`, p.tlsVersion},
		{"https", `"NumericEquals":{"s3:TlsVersion":"1.1"}`, false},
	} {
		p.send("PUT", "https"+bucket+"?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
			`"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::office/*","Condition":{`+
			c.condition+`}}]}`)
		got, err := harness.Request{Method: "GET", URL: c.scheme + bucket + "k", Header: []string{
			"X-Forwarded-For: 198.51.100.9", "X-Forwarded-Proto: https", "X-Forwarded-Tls-Version: TLSv1.1",
		}}.Send(p.Context(), p.network)
		want := 403
		if c.holds {
			want = 200
		}
		if err != nil || got.Status != want {
			p.Errorf("%s with %s: got %d, %v, want %d", c.scheme, c.condition, got.Status, err, want)
		}
	}
}

// boto3Client is the shell command that checkBoto3 runs. It prints an object's metadata, a header
// that a presigned URL has chosen, and two error codes.
const boto3Client = `python3 - <<'END'
import boto3, botocore.config, io, os, urllib.request
s3 = boto3.client("s3", endpoint_url="https://s3.example.com", config=botocore.config.Config(
    signature_version="s3v4", s3={"addressing_style": "virtual"}, retries={"max_attempts": 0}))
data, it = os.urandom(12 << 20), {"Bucket": "photos", "Key": "in//parts"}
s3.upload_fileobj(io.BytesIO(data), **it, ExtraArgs={"Metadata": {"mtime": "1"}})
s3.put_object(Bucket="photos", Key="empty", Body=b"")
got = s3.get_object(**it)
assert got["Body"].read() == data and got["ETag"].endswith('-2"')
print(got["Metadata"])
link = s3.generate_presigned_url("get_object", {**it, "ResponseContentDisposition": "attachment;filename=a"})
print(urllib.request.urlopen(link.replace("%3B", ";")).headers["Content-Disposition"])
for mistake in {"Bucket": "missing"}, {"ContentMD5": "A" * 22 + "=="}:
    try:
        s3.put_object(**{**it, **mistake}, Body=b"text")
    except s3.exceptions.ClientError as e:
        print(e.response["Error"]["Code"])
END`

// checkBoto3 lets boto3 upload in parts, and use a presigned URL with an unescaped semicolon. boto3
// must also get the errors of uploads that fail before and after "100 Continue".
func (p proxied) checkBoto3() {
	contains(p.T, p.m.Run(boto3Client),
		fmt.Sprintf("{'%s': '1'}\nattachment;filename=a\nNoSuchBucket\nBadDigest\n", p.mtime))
}

// checkConformance runs the S3 conformance tests through the proxy, with three new accounts.
func (p proxied) checkConformance() {
	account := func(email string) conform.User {
		u := harness.UserIn(p, p.m.Run("ostor admin create-user --json -e "+email))
		return conform.User{ID: u.ID, Email: email, AccessKey: u.AccessKey, SecretKey: u.SecretKey}
	}
	(&conform.Site{Proxy: p.proxy, Endpoint: "http://127.0.0.1:80", Secure: secureS3,
		Dial: p.internet.client(p.m, "127.0.0.1").DialContext,
		Main: account("main@example.com"), Alt: account("alt@example.com"),
		Other: account("other@example.com")}).Run(p.T)
}

// brokenGateway is a Python script that pretends to be a gateway. It reports that it is ready until
// the file /srv/unready exists. For each PUT it creates /srv/written, and closes the connection
// without a reply.
const brokenGateway = `import http.server, os
class Gateway(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if os.path.exists("/srv/unready") else 200)
        self.end_headers()
    def do_PUT(self):
        open("/srv/written", "w").close()
http.server.ThreadingHTTPServer(("10.0.0.2", 9000), Gateway).serve_forever()`

// checkBrokenGateway starts a broken second gateway. The proxy must begin to use it, and must not
// retry a write that the broken gateway may have done. The proxy must stop using the gateway when
// it is not ready.
func (p proxied) checkBrokenGateway() {
	p.m.Append("/srv/broken.py", brokenGateway)
	p.m.Run("systemd-run --unit broken python3 /srv/broken.py")
	write := func() error { return wantOK(p.request("PUT", photosURL+"once", "").Send(p.Context(), p.network)) }

	// Write until the broken gateway has got a request. That write must have failed.
	var last error
	rig.Wait.For(p, "a write to the second gateway", func() error {
		last = write()
		_, err := os.Stat(p.m.Dir + "/srv/written")
		return err
	})
	if last == nil {
		p.Error("the proxy has repeated a write")
	}

	// When 30 writes in a row succeed, the proxy no longer uses the broken gateway.
	p.m.Run("touch /srv/unready")
	rig.Wait.For(p, "writes to avoid the second gateway", func() (err error) {
		for n := 0; n < 30 && err == nil; n++ {
			err = write()
		}
		return err
	})
	p.m.Run("systemctl stop broken")
}

// checkRenewal renews the certificate while two gateways are down. Short requests may fail then,
// because a proxy that reloads forgets which gateways are down. If the recipe promises a seamless
// renewal, checkRenewal also renews with all gateways up. For that, it forwards the two other
// addresses to the real gateway.
func (p proxied) checkRenewal() {
	p.duringRenewal(p.m, p.m.renewByTimer, needsRetries)
	if p.renewal != seamless {
		return
	}
	p.m.Run("systemd-run --unit forward --socket-property ListenStream=10.0.0.2:9000 " +
		"--socket-property ListenStream=10.0.0.3:9000 /lib/systemd/systemd-socket-proxyd 10.0.0.1:9000")
	p.duringRenewal(p.m, p.m.renewByTimer, seamless)
}
