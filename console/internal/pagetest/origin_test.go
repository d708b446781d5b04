package pagetest

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// postFrom posts a form as a page of this origin does over plain HTTP, where browsers send no
// Sec-Fetch-Site. host is the Host header that reaches the console.
func (b *browser) postFrom(origin, host, path string, form url.Values, headers ...string) (int, string) {
	b.t.Helper()
	status, _, page := b.send("POST", path, "application/x-www-form-urlencoded", form.Encode(),
		append(headers, "Sec-Fetch-Site", "", "Origin", origin, "Host", host)...)
	return status, page
}

// loginForm opens the login page, and returns its form with the token and the operator's keys. host
// is the Host header to send, or "" for the usual one.
func (b *browser) loginForm(host string) url.Values {
	b.t.Helper()
	_, h, page := b.send("GET", "/login", "", "", "Host", host)
	if policy := h.Get("Referrer-Policy"); policy != "same-origin" {
		b.t.Fatalf("with the Referrer-Policy %q, browsers may hide the origin of the form", policy)
	}
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindStringSubmatch(page)
	if token == nil {
		b.t.Fatalf("no token in\n%s", page)
	}
	return url.Values{"access-key": {server.AccessKey}, "secret-key": {server.SecretKey}, "token": {token[1]}}
}

// TestPlainHTTP signs in where browsers send no Sec-Fetch-Site, also behind proxies that change the
// header Host. Forms of other origins are refused there too.
func TestPlainHTTP(t *testing.T) {
	t.Parallel()
	const origin = "http://nas.test:8080"
	for name, host := range map[string]string{"direct": "nas.test:8080", "port dropped": "nas.test",
		"host replaced": "127.0.0.1:9001"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBrowser(t)
			b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			if status, page := b.postFrom(origin, host, "/login", b.loginForm(host)); status != http.StatusSeeOther {
				t.Fatalf("the login got %d:\n%s", status, page)
			}

			// Only forms from the origin of the login are accepted.
			for from, want := range map[string]int{origin: http.StatusSeeOther, "null": http.StatusForbidden,
				"http://nas.test:9000": http.StatusForbidden, "http://other.test:8080": http.StatusForbidden} {
				if status, _ := b.postFrom(from, host, "/admin/settings", nil); status != want {
					t.Errorf("a form of %s got %d, want %d", from, status, want)
				}
			}
			if status, _ := b.postFrom(origin, host, "/logout", nil); status != http.StatusSeeOther {
				t.Errorf("the logout got %d", status)
			}
			status, page := b.postFrom(origin, host, "/admin/settings", nil, "HX-Request", "true")
			if status != http.StatusUnauthorized {
				t.Errorf("a form after the logout got %d:\n%s", status, page)
			}
		})
	}
}

// TestForeignLogin checks that another website cannot sign a user in as somebody else.
func TestForeignLogin(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	// The other website has a valid token from its own visit. The user's browser has no token at
	// first, and then a different one.
	foreign := newBrowser(t).loginForm("")
	for _, when := range []string{"without a cookie", "with another cookie"} {
		if status, _ := b.postFrom("http://other.test", "", "/login", foreign); status != http.StatusForbidden {
			t.Errorf("%s: got %d", when, status)
		}
		// Opening the login page gives the browser a token of its own for the next round.
		b.loginForm("")
	}
}

// TestSecureCookie checks that the session's cookie is Secure behind a proxy that ends TLS, even if
// the proxy adds no header that says so.
func TestSecureCookie(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	_, h, _ := b.send("POST", "/login", "application/x-www-form-urlencoded", b.loginForm("").Encode(),
		"Origin", "https://nas.test")
	if cookie := h.Get("Set-Cookie"); !strings.Contains(cookie, "; Secure") {
		t.Errorf("the cookie is %q", cookie)
	}
}
