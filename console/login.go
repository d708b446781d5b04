package console

import (
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/observe/logkey"
	"ostor/internal/s3client"
)

// loginPage is the content of the login page.
type loginPage struct {
	AccessKey string
	Next      string // the page to open after the login
	Token     string // proves that the form comes from the console: see isOwnRequest
	Error     string

	SignOn *signOnLink // nil = there is no single sign-on
	Again  bool        // the identity provider must ask for the user, even if it remembers one
}

const sharedOrigin = "S3 is served at this address too, so pages in buckets could use your session. " +
	"Give the console another host name or port."

// loginURL returns the URL of the login page. After the login, that page leads back to the page
// that r has asked for.
func loginURL(r *http.Request) string {
	isFirstPage := r.URL.Path == "/" && r.URL.RawQuery == ""
	if r.Method != http.MethodGet || isFirstPage {
		return "./login"
	}
	return "./login?next=" + url.QueryEscape(r.URL.RequestURI())
}

func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	c.renderLogin(w, r, http.StatusOK, &loginPage{Next: q.Get("next"), Again: q.Has("again")})
}

// renderLogin sends the login page with a status, after adding the form's token and the button for
// single sign-on.
func (c *Console) renderLogin(w http.ResponseWriter, r *http.Request, status int, p *loginPage) {
	p.SignOn = c.signOnLink(p)
	var err error
	p.Token, err = c.loginToken(w, r)
	if err == nil {
		err = render(w, r, status, templates()["login"], "bare", &frame{Name: "login", Title: "Sign in", Page: p})
	}
	if err != nil {
		c.showProblem(w, r, problemOf(err), nil)
	}
}

// login checks the keys in the form, and begins a session. To check them, it sends the gateway a
// request that is signed with them.
func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	if err := loginInput.checkForm(r); err != nil {
		c.showProblem(w, r, problemOf(err), nil)
		return
	}
	p := &loginPage{AccessKey: strings.TrimSpace(r.PostFormValue("access-key")), Next: r.PostFormValue("next")}
	secret := strings.TrimSpace(r.PostFormValue("secret-key"))
	if p.AccessKey == "" || secret == "" {
		p.Error = "Enter both keys."
		c.renderLogin(w, r, http.StatusBadRequest, p)
		return
	}
	// Refuse a login if HTML pages in buckets could use the session of the console.
	if c.sharesOriginWithS3(r) {
		p.Error = sharedOrigin
		c.renderLogin(w, r, http.StatusForbidden, p)
		return
	}

	// Wait for a turn, because only parallelLogins logins are checked at once.
	select {
	case c.logins <- struct{}{}:
		defer func() { <-c.logins }()
	case <-r.Context().Done():
		return
	}
	var err error
	// Try the secret without surrounding spaces first, and then as it was typed. Such spaces mostly
	// come from pasting, but a secret that somebody has chosen can have them.
	for _, secret = range slices.Compact([]string{secret, r.PostFormValue("secret-key")}) {
		req := &request{Console: c, w: w, r: r, who: s3.Credential{AccessKey: p.AccessKey, Secret: secret}}
		const anyPrefix, firstPage, limit = "", "", 1
		_, err = req.s3().ListBuckets(r.Context(), anyPrefix, firstPage, limit)
		if !s3client.HasCode(err, "SignatureDoesNotMatch") {
			break
		}
	}
	if s3client.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch") {
		p.Error = "The access key or the secret key is wrong."
		c.renderLogin(w, r, http.StatusForbidden, p)
		return
	}
	// AccessDenied proves the keys right too: some users may not list buckets.
	if err != nil && !s3client.HasCode(err, "AccessDenied") {
		c.showProblem(w, r, problemOf(err), nil)
		return
	}

	s := session{AccessKey: p.AccessKey, Secret: digestOf(secret), Expires: c.Clock().Add(SessionTime),
		Origin: r.Header.Get("Origin")}
	if err := c.setCookie(w, r, sessionCookie, s); err != nil {
		c.showProblem(w, r, problemOf(err), nil)
		return
	}
	redirect(w, r, "."+ownPath(p.Next))
}

// ownPath returns next if it is a clean path within the console, and otherwise "/". So a link to
// the login page cannot send the user on to another site.
func ownPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return "/"
	}
	// Browsers read a backslash as a slash, and two slashes as the beginning of a host name.
	mayNameHost := strings.HasPrefix(next, "//") || strings.Contains(next, `\`)
	if mayNameHost || !strings.HasPrefix(next, "/") || path.Clean(u.Path) != u.Path {
		return "/"
	}
	return next
}

// logout removes the session's cookie from the browser. It also ends the session on the server, so
// that a copy of the cookie is worthless.
func (c *Console) logout(w http.ResponseWriter, r *http.Request) {
	dropCookie(w, r, sessionCookie)
	s, who, err := c.session(r)
	if all, ok := c.Accounts.(sessions); ok && err == nil {
		err = all.SignOut(r.Context(), &who, s.began(&who))
	}
	switch {
	case err != nil && !errors.Is(err, errNoSession):
		c.Logger.Error("console: cannot end a session", logkey.Error, err)
		c.renderLogin(w, r, http.StatusServiceUnavailable, &loginPage{Again: true, Error: "This browser is signed " +
			"out, but the server could not end the session. A copy of its cookie would work until it expires."})
	case s.Token != "":
		// After a single sign-on, the identity provider must ask who the next user is.
		redirect(w, r, "./login?again=1")
	default:
		redirect(w, r, "./login")
	}
}
