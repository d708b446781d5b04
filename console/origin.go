package console

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
)

// isOwnRequest reports whether a request changes nothing, or comes from a page of the console.
//
// Over HTTPS and on loopback, browsers say so in Sec-Fetch-Site. Over plain HTTP they send only
// Origin. That differs from Host if a proxy has replaced Host, or has dropped its port. The port
// cannot be ignored, because the pages in customers' buckets are on another port of the same host.
// So the login form proves itself with a token, and the session remembers the Origin of that form.
// Later requests must have the same Origin.
func (c *Console) isOwnRequest(r *http.Request) bool {
	if c.protect.Check(r) == nil {
		return true
	}
	origin := r.Header.Get("Origin")
	// If the browser has sent Sec-Fetch-Site, the refusal by c.protect is final. Any page can make
	// the browser send "Origin: null", so that value proves nothing.
	if r.Header.Get("Sec-Fetch-Site") != "" || origin == "null" {
		return false
	}
	if r.URL.Path == "/login" {
		return c.hasLoginToken(r)
	}
	var s session
	return c.readCookie(r, sessionCookie, &s) && s.Origin == origin
}

// refuseForeign answers a request that isOwnRequest does not accept. Over plain HTTP, a request
// without a session may still come from a page of the console, whose session has expired. Its user
// is asked to sign in.
func (c *Console) refuseForeign(w http.ResponseWriter, r *http.Request) {
	looksLikeOurForm := staysOpen(r) || r.URL.Path == "/logout"
	// Browsers send the header Sec-Fetch-Site only over HTTPS and to localhost. Without that
	// header, a refused request may still come from the console.
	mayBeOwn := r.Header.Get("Sec-Fetch-Site") == "" && looksLikeOurForm
	if mayBeOwn && !c.readCookie(r, sessionCookie, &session{}) {
		c.askForLogin(w, r)
		return
	}
	c.showProblem(w, r, &problem{http.StatusForbidden, "This request came from another website",
		"Open the console in a new tab, sign in, and try again there."}, nil)
}

// loginToken returns the token for a login form, and stores it in a cookie if the browser has none
// yet. All tabs share one token.
func (c *Console) loginToken(w http.ResponseWriter, r *http.Request) (token string, err error) {
	if c.readCookie(r, loginCookie, &token) {
		return token, nil
	}
	token = rand.Text()
	return token, c.setCookie(w, r, loginCookie, token)
}

// hasLoginToken reports whether a login form has the token that the browser has in its cookie.
// Another site cannot know that token.
func (c *Console) hasLoginToken(r *http.Request) bool {
	var token string
	if !c.readCookie(r, loginCookie, &token) || loginInput.checkForm(r) != nil {
		return false
	}
	return subtle.ConstantTimeCompare([]byte(token), []byte(r.PostFormValue("token"))) == 1
}
