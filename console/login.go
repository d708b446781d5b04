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
	Next      string // page after the login
	Token     string // see isOwnRequest
	Error     string

	SignOn *signOnLink // nil = there is no single sign-on
	Again  bool        // the identity provider must ask who it is, although it remembers somebody
}

const sharedOrigin = "S3 is served at this address too, so pages in buckets could use your session. " +
	"Give the console another host name or port."

// loginURL returns the login page that leads back to the page of a request.
func loginURL(r *http.Request) string {
	if r.Method != http.MethodGet || r.URL.Path == "/" && r.URL.RawQuery == "" {
		return "./login"
	}
	return "./login?next=" + url.QueryEscape(r.URL.RequestURI())
}

func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	c.renderLogin(w, r, http.StatusOK, &loginPage{Next: q.Get("next"), Again: q.Has("again")})
}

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

// login begins a session when the gateway accepts a request that is signed with the keys.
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
	if c.sharesOriginWithS3(r) {
		p.Error = sharedOrigin
		c.renderLogin(w, r, http.StatusForbidden, p)
		return
	}
	select {
	case c.logins <- struct{}{}:
		defer func() { <-c.logins }()
	case <-r.Context().Done():
		return
	}
	var err error
	// Spaces around a secret mostly come from pasting it, but a chosen secret can have them.
	for _, secret = range slices.Compact([]string{secret, r.PostFormValue("secret-key")}) {
		req := &request{Console: c, w: w, r: r, who: s3.Credential{AccessKey: p.AccessKey, Secret: secret}}
		_, err = req.s3().ListBuckets(r.Context(), "", "", 1)
		if !s3client.HasCode(err, "SignatureDoesNotMatch") {
			break
		}
	}
	if s3client.HasCode(err, "InvalidAccessKeyId", "SignatureDoesNotMatch") {
		p.Error = "The access key or the secret key is wrong."
		c.renderLogin(w, r, http.StatusForbidden, p)
		return
	}
	if err != nil && !s3client.HasCode(err, "AccessDenied") { // some users may not list buckets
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

// ownPath returns a path of the console, or "/" when next leads elsewhere.
func ownPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.Scheme != "" || u.Host != "" || !strings.HasPrefix(next, "/") || strings.HasPrefix(next, "//") ||
		strings.Contains(next, `\`) || path.Clean(u.Path) != u.Path {
		return "/"
	}
	return next
}

// logout ends the session on the server too, so that a copy of the cookie is worthless.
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
		redirect(w, r, "./login?again=1")
	default:
		redirect(w, r, "./login")
	}
}
