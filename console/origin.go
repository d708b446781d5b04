package console

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
)

// isOwnRequest reports whether a request changes nothing, or comes from a page of the console.
//
// Over HTTPS and on loopback, Sec-Fetch-Site tells. Over plain HTTP there is only Origin, which
// differs from Host when a proxy has replaced that or dropped its port. The port matters, because
// pages of customers are on another port of the same host. So the login form proves itself with a
// token, and the session remembers the origin of that form.
func (c *Console) isOwnRequest(r *http.Request) bool {
	if c.protect.Check(r) == nil {
		return true
	}
	origin := r.Header.Get("Origin")
	if r.Header.Get("Sec-Fetch-Site") != "" || origin == "null" { // every page can send null
		return false
	}
	if r.URL.Path == "/login" {
		return c.hasLoginToken(r)
	}
	var s session
	return c.readCookie(r, sessionCookie, &s) && s.Origin == origin
}

// refuseForeign answers a request that isOwnRequest does not accept. Without a session, that may be
// a page of the console whose session has ended.
func (c *Console) refuseForeign(w http.ResponseWriter, r *http.Request) {
	mayBeOwn := r.Header.Get("Sec-Fetch-Site") == "" && (staysOpen(r) || r.URL.Path == "/logout")
	if mayBeOwn && !c.readCookie(r, sessionCookie, &session{}) {
		c.askForLogin(w, r)
		return
	}
	c.showProblem(w, r, &problem{http.StatusForbidden, "This request came from another website",
		"Open the console in a new tab, sign in, and try again there."}, nil)
}

// loginToken returns the token for a login form, which the browser also has in a cookie. All tabs
// share one.
func (c *Console) loginToken(w http.ResponseWriter, r *http.Request) (token string, err error) {
	if c.readCookie(r, loginCookie, &token) {
		return token, nil
	}
	token = rand.Text()
	return token, c.setCookie(w, r, loginCookie, token)
}

func (c *Console) hasLoginToken(r *http.Request) bool {
	var token string
	if !c.readCookie(r, loginCookie, &token) || loginInput.checkForm(r) != nil {
		return false
	}
	return subtle.ConstantTimeCompare([]byte(token), []byte(r.PostFormValue("token"))) == 1
}
