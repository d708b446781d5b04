//go:build linux

package packages

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// TestHTTPSOnOneHost follows docs/https.md.
func TestHTTPSOnOneHost(t *testing.T) {
	beginHTTPS(t)
	m := newMachine(t, built(t, debFile))
	k := parseKeys(t, m.Run(installDeb(t)...))
	i := startInternet(m)
	i.certify(m)
	r := m.reader()
	r.Follow("https.md", "Give the certificate to ostor")
	r.Follow("https.md", "Turn on HTTPS")
	r.Follow("https.md", "On a single host")
	m.tryHTTPS(k)
	u := user{t, i.client(m, publicIP), s3Domain, k}
	u.signIn("https://console.example.com:9001")
	u.checkOddKeys()
	m.Run("ostor health", "ostor config", "ostor status", "ostor account create app@example.com")
	contains(t, m.Run("stat -c '%U %a' /etc/ostor/https.pem"), "ostor 600")

	// Replace the certificate in each of three ways. No request may fail, and ostor must not
	// restart.
	started := m.Property("ostor", "InvocationID")
	u.duringRenewal(m, func() { r.Follow("https.md", "Check the renewal") }, seamless)
	u.duringRenewal(m, m.renewByTimer, seamless)
	u.duringRenewal(m, func() {
		m.Run("certbot renew --force-renewal --no-directory-hooks", "cp /etc/letsencrypt/live/ostor/*.pem .")
		r.Follow("https.md", "Use a certificate that you have")
	}, seamless)
	u.awaitCertificate(m, "https://console.example.com:9001")
	m.WantUnit("ostor", "InvocationID="+started)

	// HTTPS must work after a reboot too. The reboot removes the machine's public address, so the
	// client connects to 127.0.0.1.
	m.Reboot()
	u.network = i.client(m, "127.0.0.1")
	u.awaitCertificate(m, secureS3)
}

// TestHTTPSInCluster switches a running host to HTTPS, and adds a host that uses HTTPS from the
// start.
func TestHTTPSInCluster(t *testing.T) {
	beginHTTPS(t)
	s := newFleet(t, 2)
	first, second := s.hosts[0], s.hosts[1]
	k := parseKeys(t, second.Run("ostor cluster create /mnt/cluster/ostor"))
	i := startInternet(first)
	// The second host reaches the DNS server and the certificate authority through the first.
	second.Link.IP("route add 192.0.2.0/24 via " + first.Link.Address)
	for _, h := range s.hosts {
		i.certify(h)
	}
	r := s.reader().Fill("host3", second.Hostname).Fill("10.0.0.3", second.Link.Address)
	r.Follow("https.md", "Give the certificate to ostor")
	r.Follow("https.md", "Turn on HTTPS")
	r.Follow("https.md", "In a cluster")
	second.tryHTTPS(k)
	for _, h := range s.hosts {
		u := user{t, i.client(first, h.Link.Address), s3Domain, k}
		contains(t, u.send("GET", photosURL+"hello.txt", "").Body, "Hello")
		u.signIn("https://console.example.com:9001")
		u.duringRenewal(h, h.renewByTimer, seamless)
	}
	await(t, "a healthy cluster", func() (string, bool) {
		status, err := first.Try("ostor status")
		return status, err == nil
	})
}

// tryHTTPS follows the section "Try it" of docs/https.md, which makes the bucket photos with a real
// client. The keys stay in the machine's environment for later commands.
func (m *machine) tryHTTPS(k keys) {
	m.t.Helper()
	m.Env = append(m.Env, "AWS_ACCESS_KEY_ID="+k.access, "AWS_SECRET_ACCESS_KEY="+k.secret,
		"AWS_EC2_METADATA_DISABLED=true")
	m.reader().Follow("https.md", "Try it")
}

// photosURL is the address of the bucket that tryHTTPS makes.
const photosURL = "https://photos." + s3Domain + "/"

// renewByTimer renews the certificate by starting the service that certbot's timer would start.
func (m *machine) renewByTimer() { m.Run("systemctl start certbot.service") }

// certificate returns certbot's latest certificate.
func (m *machine) certificate() []byte {
	m.t.Helper()
	block, _ := pem.Decode([]byte(m.Run("cat /etc/letsencrypt/live/ostor/cert.pem")))
	if block == nil {
		m.t.Fatal("certbot has no certificate")
	}
	return block.Bytes
}

// awaitCertificate waits until the server at a URL answers with 200, and presents the latest
// certificate that certbot has on the machine m.
func (u user) awaitCertificate(m *machine, server string) {
	u.Helper()
	want := m.certificate()
	await(u.T, "the certificate at "+server, func() (string, bool) {
		r, err := (&http.Client{Transport: u.network, Timeout: rig.Timeout}).Head(server)
		if err != nil {
			return err.Error(), false
		}
		defer r.Body.Close()
		got := r.TLS.PeerCertificates[0]
		return fmt.Sprint(r.Status, " with a certificate of ", got.NotBefore),
			r.StatusCode == http.StatusOK && bytes.Equal(got.Raw, want)
	})
}

// renewal says what clients notice when a server loads a new certificate.
type renewal int

const (
	// seamless means that no request fails.
	seamless renewal = iota

	// needsRetries means that for a moment, new requests may be cut off, or get status 502 or 503.
	needsRetries
)

// duringRenewal calls renew, which must bring a new certificate into use on the machine m. An
// upload that runs during the whole renewal must survive. If kind is seamless, short requests on
// new connections must not fail either.
func (u user) duringRenewal(m *machine, renew func(), kind renewal) {
	u.Helper()
	old := m.certificate()
	renewing, stop := context.WithCancel(u.Context())
	var load errgroup.Group
	defer func() {
		stop()
		if err := load.Wait(); err != nil {
			u.Errorf("during a renewal: %v", err)
		}
	}()
	load.Go(func() error { return u.uploadUntil(renewing, "long") })
	load.Go(func() error {
		for ; renewing.Err() == nil; time.Sleep(20 * time.Millisecond) {
			reply, err := u.request("PUT", photosURL+"short", "text").Send(u.Context(), u.network)
			transient := err != nil || reply.Status == http.StatusBadGateway ||
				reply.Status == http.StatusServiceUnavailable
			if transient && kind == needsRetries {
				continue
			}
			if err := wantOK(reply, err); err != nil {
				return fmt.Errorf("a short request: %w", err)
			}
		}
		return nil
	})
	renew()
	if bytes.Equal(m.certificate(), old) {
		u.Fatal("certbot has renewed nothing")
	}
	u.awaitCertificate(m, secureS3)
}

// uploadUntil stores an object in one request. It sends the body slowly until the context slow is
// done, and then sends the rest at full speed.
func (u user) uploadUntil(slow context.Context, key string) error {
	r, err := u.request("PUT", photosURL+key, strings.Repeat("x", 32<<20)).Signed(u.Context())
	if err != nil {
		return err
	}
	r.Body = trickle{r.Body, slow.Done()}
	// Without GetBody, the transport cannot retry the upload.
	r.GetBody = nil
	return wantOK(harness.Exchange(u.network, r))
}

// trickle is a reader that delivers at most 80 KiB a second until the channel hurry is closed, and
// then reads at full speed.
type trickle struct {
	io.ReadCloser
	hurry <-chan struct{}
}

func (t trickle) Read(b []byte) (int, error) {
	select {
	case <-t.hurry:
	case <-time.After(100 * time.Millisecond):
	}
	return t.ReadCloser.Read(b[:min(len(b), 8<<10)])
}

// checkOddKeys checks that keys such as "a//b" and "a/../b" arrive unchanged, although a proxy
// might want to normalise them. It writes with the bucket in the host name, and reads with the
// bucket in the path.
func (u user) checkOddKeys() {
	u.Helper()
	keys := []string{"a//b", "/a", "a/./b", "a/../b", "../../b", "a%252Fb", "a%3Bb%20%2B%3F%23", "-/ready"}
	for _, key := range keys {
		u.send("PUT", photosURL+key, key)
		if got := u.send("GET", secureS3+"/photos/"+key, "").Body; got != key {
			u.Errorf("the object %s has %q", key, got)
		}
	}
}

// request returns a request with the user's keys, without sending it.
func (u user) request(method, url, body string, header ...string) harness.Request {
	return harness.Request{Method: method, URL: url, Body: body, Header: header,
		Keys: harness.Keys{AccessKey: u.access, SecretKey: u.secret}}
}

// send sends a signed request without retries. The request must succeed.
func (u user) send(method, url, body string, header ...string) harness.Reply {
	u.Helper()
	reply, err := u.request(method, url, body, header...).Send(u.Context(), u.network)
	if err := wantOK(reply, err); err != nil {
		u.Fatalf("%s %s: %v", method, url, err)
	}
	return reply
}

// wantOK returns err, or an error for a reply whose status is 300 or above.
func wantOK(reply harness.Reply, err error) error {
	if err == nil && reply.Status >= http.StatusMultipleChoices {
		return fmt.Errorf("status %d: %.500s", reply.Status, reply.Body)
	}
	return err
}
