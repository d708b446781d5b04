package sso

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// serviceAt returns a service with a fake identity provider, and the counter of that provider's
// requests. In the provider's configuration, field is set to value. The field "redirect" makes the
// provider redirect its first request to value.
func serviceAt(t *testing.T, field, value string) (_ *Service, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 && field == "redirect" {
			http.Redirect(w, r, value, http.StatusFound)
			return
		}
		doc := map[string]string{"issuer": "http://" + r.Host, "authorization_endpoint": "http://" + r.Host}
		doc[field] = value
		_ = json.NewEncoder(w).Encode(doc)
	}))
	t.Cleanup(site.Close)
	return New(Options{Config: &Config{Issuer: site.URL}, Logger: slog.New(slog.DiscardHandler)}), requests
}

// TestWrongDiscovery checks that no sign-in begins if the provider's configuration names another
// issuer, redirects, has an endpoint without TLS, or is too long.
func TestWrongDiscovery(t *testing.T) {
	t.Parallel()
	for field, value := range map[string]string{"issuer": "https://other.test", "redirect": "/moved",
		"authorization_endpoint": "http://plain.test", "padding": strings.Repeat("x", maxReply)} {
		s, _ := serviceAt(t, field, value)
		if _, address, err := s.Begin(t.Context(), false); err == nil {
			t.Errorf("%s: the browser goes to %s", field, address)
		}
	}

	// With a correct provider, discovery still fails if a file of the operator is missing.
	s, _ := serviceAt(t, "", "")
	missing := t.TempDir() + "/missing"
	for _, c := range []*Config{{SecretFile: missing}, {CAFile: missing}} {
		c.Issuer = s.config.Issuer
		if _, err := c.discover(t.Context()); err == nil || !strings.Contains(err.Error(), "no such file") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestBegin checks the attempt and the address that Begin returns. It also checks that not every
// sign-in causes a request to the provider, and that Begin refuses while too many sign-ins wait.
func TestBegin(t *testing.T) {
	t.Parallel()
	// The empty arguments leave the provider's configuration as it is.
	s, requests := serviceAt(t, "", "")
	for i := range 2 * maxWaiting {
		// Every second attempt asks the provider to let the person sign in again.
		again := i%2 == 0
		earliest := time.Now().Add(AttemptTime).Unix()
		a, address, err := s.Begin(t.Context(), again)
		latest := time.Now().Add(AttemptTime).Unix()
		asksAgain := strings.Contains(address, "prompt=login")
		expiresInTime := earliest <= a.Expires && a.Expires <= latest
		if err != nil || asksAgain != again || !expiresInTime {
			t.Fatalf("attempt %d: %+v, %s, %v", i, a, address, err)
		}
	}
	if n := requests.Load(); n > maxWaiting {
		t.Errorf("the provider got %d requests", n)
	}

	// Fill all places, as if that many sign-ins waited for the provider.
	for range maxWaiting {
		s.waiting <- struct{}{}
	}
	if _, _, err := s.Begin(t.Context(), false); !errors.Is(err, errBusy) {
		t.Errorf("while too many wait: %v", err)
	}
}

// noNetwork fails every request with io.EOF.
type noNetwork struct{}

func (noNetwork) RoundTrip(*http.Request) (*http.Response, error) { return nil, io.EOF }

func TestNoSecretsInClearText(t *testing.T) {
	t.Parallel()
	// The transport noNetwork fails with io.EOF, so that error shows that the guard has let the
	// request pass.
	for address, sent := range map[string]bool{"https://a.test": true, "http://localhost": true, "http://[::1]": true,
		"http://a.test": false, "ftp://localhost": false, "https://user@a.test": false, "https:///a": false} {
		reply, err := guardedTransport{noNetwork{}}.RoundTrip(httptest.NewRequest(http.MethodGet, address, http.NoBody))
		if err == nil {
			_ = reply.Body.Close()
		}
		if errors.Is(err, io.EOF) != sent {
			t.Errorf("%s: %v", address, err)
		}
	}
}
