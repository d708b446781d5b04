package s3

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// lockedBuffer can be read while the server writes its log.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// TestSecretsStayInside sends a request for each operation with every type of signature, both valid
// and tampered with. The gateway logs at the most verbose level. Its logs and metrics must contain
// no secret keys, signatures or contents of objects.
func TestSecretsStayInside(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "tries each operation")
	s := newSite(t, 2, 1)
	var logs lockedBuffer
	all := slog.New(slog.NewJSONHandler(&logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.metrics = prometheus.NewRegistry()
	s = s.with(gateway.Options{Domains: []string{domain}, Logger: all, AccessLog: all, Metrics: s.metrics})
	samples := s.samples()

	// Send the requests, and collect their signatures.
	var signatures []string
	for i := range samples {
		for _, w := range ways {
			for _, change := range []func(*site, way, *http.Request){nil, breakSignature, addCopySource} {
				if samples[i].method == "DELETE" && change == nil {
					// Skip a valid DELETE, because other samples need what it would delete.
					continue
				}
				req := w.sign(s, samples[i].ask, &s.alice, time.Now())
				if change != nil {
					change(s, w, req)
				}
				q := req.URL.Query()
				for _, v := range []string{q.Get("X-Amz-Signature"), q.Get("Signature"),
					req.Header.Get("Authorization")} {
					// Skip the values that this type of signature leaves empty.
					if len(v) > 20 {
						// The signature follows the last "=" or ":" that is not base64 padding.
						i := strings.LastIndexAny(strings.TrimRight(v, "="), "=:")
						signatures = append(signatures, v[i+1:])
					}
				}
				s.send(req)
			}
		}
	}
	s.do(s.goodForm("V4", &s.alice).ask("/box"))

	// Search all metrics and logs for the secrets.
	families, err := s.metrics.Gather()
	must.Succeed(t, err)
	var text bytes.Buffer
	for _, f := range families {
		text.WriteString(f.String())
	}
	logs.mu.Lock()
	text.Write(logs.b.Bytes())
	logs.mu.Unlock()
	out := text.String()
	if strings.Count(out, `"msg":"request"`) < len(samples)*len(ways) {
		t.Fatalf("only %d requests were logged", strings.Count(out, `"msg":"request"`))
	}
	clusterKey := make([]byte, account.KeyBytes) // The cluster key of tests is all zeros.
	// "c0ntent" and "s3cr3t" are contents of objects.
	secrets := append(signatures, s.alice.Keys[0].Secret, s.bob.Keys[0].Secret, "c0ntent", "s3cr3t",
		"alice@example.com", hex.EncodeToString(clusterKey), base64.StdEncoding.EncodeToString(clusterKey))
	for _, secret := range secrets {
		if i := strings.Index(out, secret); i >= 0 {
			t.Errorf("%q is in %q", secret, out[max(0, i-100):i+len(secret)])
		}
	}
	t.Logf("%d values looked for in %d bytes", len(secrets), len(out))
}

func addCopySource(_ *site, _ way, r *http.Request) { r.Header.Add("X-Amz-Copy-Source", "bobs/secret") }

// TestRevokedKeys uses a revoked key, and the key of a disabled user. The gateway that made the
// change must refuse them immediately. account.TestRevokedWithin5s checks how soon other gateways
// do.
func TestRevokedKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	second, err := s.accounts.GenerateKey(ctx, s.bob.ID)
	must.Succeed(t, err)
	secondKey := s.bob // a copy of bob who signs with his second key
	secondKey.Keys = []account.KeyPair{second}
	// list sends ListBuckets with every type of signature, and checks the replies.
	list := func(status int, code string, u *account.User) {
		t.Helper()
		for _, w := range ways {
			if got := s.send(w.sign(s, ask{method: "GET", target: "/"}, u, time.Now())); got.status != status ||
				got.code() != code {
				t.Errorf("%s: %d %s, want %d %s", w.name, got.status, got.code(), status, code)
			}
		}
	}
	list(200, "", &s.bob)
	list(200, "", &secondKey)

	// Revoking the first key leaves the second one valid.
	must.Succeed(t, s.accounts.RevokeKey(ctx, s.bob.ID, s.bob.Keys[0].AccessKey))
	list(403, "InvalidAccessKeyId", &s.bob)
	list(200, "", &secondKey)

	// The second key is refused while bob is disabled, and works again when he is enabled.
	must.Succeed(t, s.accounts.SetDisabled(ctx, s.bob.ID, true))
	list(403, "InvalidAccessKeyId", &secondKey)
	must.Succeed(t, s.accounts.SetDisabled(ctx, s.bob.ID, false))
	list(200, "", &secondKey)
	list(200, "", &s.alice)
}

// TestUnknownKeyLooksLikeBadSignature checks that the replies to an unknown key and to a wrong
// signature have the same status, headers and XML elements. Only their values may differ.
func TestUnknownKeyLooksLikeBadSignature(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	// shape returns the status, the header names and the XML tags of a reply, without any values.
	shape := func(got answer) string {
		elements := slices.Sorted(maps.Keys(got.header))
		for part := range strings.SplitSeq(got.body, "<") {
			name, _, _ := strings.Cut(part, ">")
			elements = append(elements, name)
		}
		return http.StatusText(got.status) + strings.Join(elements, "<")
	}
	for _, w := range ways {
		// Send a wrong signature, a well-formed access key that does not exist, and a malformed
		// one.
		var shapes []string
		for _, change := range []func(*site, way, *http.Request){breakSignature,
			func(s *site, _ way, r *http.Request) { replaceKey(s, r, "00000000000000ffZZZZ") },
			func(s *site, _ way, r *http.Request) { replaceKey(s, r, "nonsense") }} {
			req := w.sign(s, ask{method: "GET", target: "/"}, &s.alice, time.Now())
			change(s, w, req)
			shapes = append(shapes, shape(s.send(req)))
		}
		if shapes[0] != shapes[1] || shapes[0] != shapes[2] {
			t.Errorf("%s: %q", w.name, shapes)
		}
	}
}
