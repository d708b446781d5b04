package kms

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

const day = 24 * time.Hour

// oldVault is a fake Vault with one token. It answers 403 with the same text for all causes, as
// OpenBao and older releases of Vault do.
type oldVault struct {
	sync.Mutex
	token string
	life  time.Duration
	// The token expires at the time "ends". If "limit" is set, no renewal extends it beyond that
	// time.
	ends, limit time.Time
	noLookup    bool // the token lacks the policy "default"
	sealed      bool
	renewals    int
}

// change runs f, which changes the fake, under its lock.
func (v *oldVault) change(f func()) {
	v.Lock()
	defer v.Unlock()
	f()
}

// RoundTrip answers the lookup and the renewal of the token, and gives a key of zeros for any other
// call. The key "forbidden" is denied.
func (v *oldVault) RoundTrip(r *http.Request) (*http.Response, error) {
	v.Lock()
	defer v.Unlock()
	w := httptest.NewRecorder()
	last := path.Base(r.URL.Path)
	isValidToken := r.Header.Get("X-Vault-Token") == v.token && time.Now().Before(v.ends)
	isDeniedLookup := v.noLookup && strings.HasSuffix(last, "-self")
	switch {
	case v.sealed:
		http.Error(w, `{"errors":["Vault is sealed"]}`, http.StatusServiceUnavailable)
	case !isValidToken, isDeniedLookup, last == "forbidden":
		http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
	case r.URL.Path == "/v1/auth/token/lookup-self":
		_, _ = fmt.Fprintf(w, `{"data":{"ttl":%d,"creation_ttl":%d,"renewable":true}}`,
			time.Until(v.ends)/time.Second, v.life/time.Second)
	case r.URL.Path == "/v1/auth/token/renew-self":
		v.renewals++
		v.ends = time.Now().Add(v.life)
		if !v.limit.IsZero() && v.limit.Before(v.ends) {
			v.ends = v.limit
		}
		_, _ = fmt.Fprintf(w, `{"auth":{"lease_duration":%d}}`, time.Until(v.ends)/time.Second)
	default:
		_, _ = fmt.Fprintf(w, `{"data":{"plaintext":%q}}`, base64.StdEncoding.EncodeToString(make([]byte, 32)))
	}
	return w.Result(), nil
}

// watched is a Watch of an oldVault in simulated time.
type watched struct {
	*testing.T
	*Watch
	vault *oldVault
	file  string
	log   bytes.Buffer
}

// watch runs a test with a Watch of a token that lives for life. It is not for parallel tests,
// because it replaces the transport of all Vaults.
func watch(t *testing.T, life time.Duration, test func(w *watched)) {
	t.Helper()
	before := vaultClient.Transport
	defer func() { vaultClient.Transport = before }()
	synctest.Test(t, func(t *testing.T) {
		w := &watched{T: t, file: write(t, "token", "s3cr3t\n"),
			vault: &oldVault{token: "s3cr3t", life: life, ends: time.Now().Add(life)}}
		vaultClient.Transport = w.vault
		w.Watch = NewWatch(Vault{URL: "http://vault.test/v1/transit", TokenFile: w.file},
			slog.New(slog.NewTextHandler(&w.log, nil)))
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.Watch.Run(ctx) })
		defer running.Wait()
		defer cancel()
		w.after(0, Works, "")
		test(w)
	})
}

// after waits for d, and checks the state and the log. The log must have exactly one new line,
// which contains the text in the parameter "line". If that is empty, the log must have no new line.
func (w *watched) after(d time.Duration, want State, line string) {
	w.Helper()
	time.Sleep(d)
	synctest.Wait()
	log := w.log.String()
	w.log.Reset()
	// wantLines is 0 for an empty text, and otherwise 1. The log must never have the token of
	// Vault, s3cr3t.
	wantLines := min(len(line), 1)
	logIsRight := strings.Contains(log, line) && strings.Count(log, "\n") == wantLines
	if w.State() != want || !logIsRight || strings.Contains(log, "s3cr3t") {
		w.Fatalf("state %d and log %q, want %d and %q", w.State(), log, want, line)
	}
}

// request asks for a new outer key with the named key, and checks that this fails with the kind
// want.
func (w *watched) request(key string, want fault.Kind) {
	w.Helper()
	_, err := w.NewKey(w.Context(), key)
	// An error must not match fault.Denied in addition to the wanted kind.
	isWronglyDenied := want != fault.Denied && errors.Is(err, fault.Denied)
	if !errors.Is(err, want) || isWronglyDenied {
		w.Fatalf("key %s: %v, want %v", key, err, want)
	}
}

// TestTokenIsRenewed checks that a token stays valid for three of its lifetimes, without too many
// renewals.
func TestTokenIsRenewed(t *testing.T) {
	for _, life := range []time.Duration{3 * time.Second, time.Minute, 20 * time.Minute} {
		watch(t, life, func(w *watched) {
			w.after(3*life, Works, "")
			// The token is renewed after a third of its lifetime, so expect about 9 renewals.
			if n := w.vault.renewals; n < 3 || n > 12 {
				w.Errorf("%d renewals in three lives of %v", n, life)
			}
		})
	}
}

// TestTokenEnds lets a token reach the limit of its renewals. The Watch must warn shortly before,
// report the expiry, and recover when the file gets a new token.
func TestTokenEnds(t *testing.T) {
	watch(t, 10*time.Minute, func(w *watched) {
		// The token lives for 10 minutes at a time, and cannot be renewed beyond 20 minutes from
		// the start.
		w.vault.change(func() { w.vault.limit = time.Now().Add(20 * time.Minute) })
		w.after(19*time.Minute, Works, "")
		// The warning is due in the last 30 seconds, a twentieth of the token's lifetime.
		w.after(55*time.Second, TokenEnds, "expires soon")
		w.after(10*time.Second, TokenRefused, "has expired")
		w.request("s3", fault.Unavailable)

		w.vault.change(func() {
			w.vault.token = "new"
			w.vault.ends = time.Now().Add(time.Minute)
			w.vault.limit = time.Time{}
		})
		if err := os.WriteFile(w.file, []byte("new"), 0o600); err != nil {
			w.Fatal(err)
		}
		w.after(tokenPollEvery, Works, "works again")
		w.after(5*time.Minute, Works, "")
	})
}

// TestEndsSoon checks both sides of the two thresholds: a week for a long-lived token, and a
// twentieth of its life for a short-lived one. A token with the life 0 never expires.
func TestEndsSoon(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		life, left time.Duration
		want       bool
	}{
		{0, 0, false}, {32 * day, 8 * day, false}, {32 * day, 6 * day, true},
		{time.Hour, 6 * time.Minute, false}, {time.Hour, 2 * time.Minute, true},
	} {
		token := tokenData{Life: int64(tc.life.Seconds()), Left: int64(tc.left.Seconds())}
		if token.endsSoon() != tc.want {
			t.Errorf("%v of %v are left: want %t", tc.left, tc.life, tc.want)
		}
	}
}

// TestRequestFindsOutage checks that a failed request makes the Watch check at once, instead of a
// minute later.
func TestRequestFindsOutage(t *testing.T) {
	// The Vault token lives for a day. Each call of w.after waits, and then checks the state and
	// the new line in the log.
	watch(t, day, func(w *watched) {
		w.vault.change(func() { w.vault.sealed = true })
		w.request("s3", fault.Unavailable)
		w.after(time.Second, Away, "Vault is sealed")
		w.vault.change(func() { w.vault.sealed = false })
		w.after(retryEvery, Works, "works again")
	})
}

// TestCustomersCauseNoAlarm checks that requests with denied or impossible key names leave the
// state at Works, and cause a single warning. That must also hold for a token that may not look
// itself up.
func TestCustomersCauseNoAlarm(t *testing.T) {
	for _, noLookup := range []bool{false, true} {
		watch(t, day, func(w *watched) {
			w.vault.change(func() { w.vault.noLookup = noLookup })
			for range 3 {
				w.request("forbidden", fault.Denied)
				w.request("dot.", fault.NotFound)
			}
			w.after(2*checkEvery, Works, "denies a key")
		})
	}
}

// TestTokenStaysInTLS checks that a redirect from HTTPS to HTTP is not followed, because it would
// expose the token.
func TestTokenStaysInTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("the token was sent without TLS")
	}))
	defer plain.Close()
	standby := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusTemporaryRedirect))
	defer standby.Close()
	before := vaultClient.Transport
	defer func() { vaultClient.Transport = before }()
	vaultClient.Transport = standby.Client().Transport
	_, err := Vault{URL: standby.URL + "/v1/transit", TokenFile: write(t, "token", "s3cr3t")}.NewKey(t.Context(), "s3")
	if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "without TLS") {
		t.Errorf("got %v", err)
	}
}
