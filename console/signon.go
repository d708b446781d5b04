package console

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ostor/internal/iam/sso"
)

// attempt is a single sign-on in progress. The browser keeps the latest ones in a cookie, because
// each tab may begin one.
type attempt struct {
	sso.Attempt
	// Next is the page to open after the sign-on. It is no string, because only bytes have a
	// predictable size in JSON.
	Next []byte
}

// These limits keep the cookie of attempts below the 4096 bytes that browsers store.
const (
	maxAttempts = 3
	maxNext     = 512
)

// signOnLink is the login page's button for single sign-on.
type signOnLink struct{ Name, URL string }

// signOnLink returns the button for single sign-on, or nil if there is none. The button uses the
// address of the console to which the identity provider returns, so that the attempt's cookie is
// set for that address. It is a link, because the Content-Security-Policy lets no form lead to
// another origin.
func (c *Console) signOnLink(p *loginPage) *signOnLink {
	if c.SignOn == nil {
		return nil
	}
	again := ""
	if p.Again {
		again = "1"
	}
	return &signOnLink{c.SignOn.Name(), withParams(c.SignOn.ConsoleURL()+"/sign-on", "next", p.Next, "again", again)}
}

// beginSignOn sends the browser to the identity provider.
func (c *Console) beginSignOn(w http.ResponseWriter, r *http.Request) {
	r = c.withOwnOrigin(r)
	q := r.URL.Query()
	p := &loginPage{Next: ownPath(q.Get("next")), Again: q.Has("again")}
	if len(p.Next) > maxNext {
		p.Next = "/"
	}
	if c.sharesOriginWithS3(r) {
		p.Error = sharedOrigin
		c.renderLogin(w, r, http.StatusForbidden, p)
		return
	}

	// Remember the attempt in a cookie, which keeps only the latest few.
	begun, address, err := c.SignOn.Begin(r.Context(), p.Again)
	if err == nil {
		all := append(c.attempts(r), attempt{begun, []byte(p.Next)})
		err = c.setCookie(w, r, signOnCookie, all[max(0, len(all)-maxAttempts):])
	}
	if err != nil {
		c.refuseSignOn(w, r, p, err)
		return
	}
	http.Redirect(w, r, address, http.StatusSeeOther)
}

// finishSignOn begins a session when the browser returns from the identity provider.
func (c *Console) finishSignOn(w http.ResponseWriter, r *http.Request) {
	r = c.withOwnOrigin(r)
	a, err := c.takeAttempt(w, r)
	p := &loginPage{Next: string(a.Next)}
	if err == nil {
		err = c.admit(w, r, a.Attempt)
	}
	if err != nil {
		c.refuseSignOn(w, r, p, err)
		return
	}
	// Send a page that refreshes, instead of a redirect. A redirect would continue the navigation
	// that came from the identity provider, and the browser would hold back the session's cookie,
	// which is SameSite=Strict.
	w.Header().Set("Refresh", "0; url="+rootOf(r)+strings.TrimPrefix(p.Next, "/"))
	f := &frame{Name: "signedin", Title: "Signed in", Page: "." + p.Next}
	if err := render(w, r, http.StatusOK, templates()["signedin"], "bare", f); err != nil {
		c.showProblem(w, r, problemOf(err), nil)
	}
}

// attempts returns the unfinished single sign-ons from the browser's cookie, or none without a
// valid cookie.
func (c *Console) attempts(r *http.Request) (all []attempt) {
	c.readCookie(r, signOnCookie, &all)
	return all
}

// takeAttempt finds the attempt to which the identity provider is answering, and removes it from
// the cookie.
func (c *Console) takeAttempt(w http.ResponseWriter, r *http.Request) (attempt, error) {
	all := c.attempts(r)
	state := r.URL.Query().Get("state")
	i := slices.IndexFunc(all, func(a attempt) bool { return a.State == state })
	if i < 0 {
		return attempt{}, sso.ErrNoAttempt
	}
	a := all[i]
	return a, c.setCookie(w, r, signOnCookie, slices.Delete(all, i, i+1))
}

// admit exchanges the identity provider's answer for a temporary key, and sets the session's
// cookie.
func (c *Console) admit(w http.ResponseWriter, r *http.Request, a sso.Attempt) error {
	key, err := c.SignOn.Finish(r.Context(), a, r.URL.Query())
	if err != nil {
		return err
	}
	// The cookie lasts as long as the temporary key.
	kind := sessionCookie
	kind.lasts = key.Expires.Sub(c.Clock())
	return c.setCookie(w, r, kind, session{AccessKey: key.AccessKey, Token: key.Token, Expires: key.Expires,
		Origin: r.Header.Get("Origin")})
}

// refuseSignOn shows the login page with the reason.
func (c *Console) refuseSignOn(w http.ResponseWriter, r *http.Request, p *loginPage, err error) {
	refusal, ok := errors.AsType[*sso.Refusal](err)
	if !ok {
		c.showProblem(w, r, problemOf(err), nil)
		return
	}
	p.Error = refusal.Text
	// The user may have another account at the identity provider, so let it ask who they are.
	p.Again = p.Again || refusal.Status == http.StatusForbidden
	c.renderLogin(w, r, refusal.Status, p)
}

// withOwnOrigin returns a copy of r whose Origin header has the configured address of the console.
// Browsers send that header with forms, but not with links. Behind a proxy, nothing else shows the
// console's address and scheme.
func (c *Console) withOwnOrigin(r *http.Request) *http.Request {
	u, _ := url.Parse(c.SignOn.ConsoleURL()) // sso.Load has checked the URL.
	r = r.Clone(r.Context())
	r.Header.Set("Origin", u.Scheme+"://"+u.Host)
	return r
}
