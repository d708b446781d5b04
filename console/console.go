package console

import (
	"context"
	"embed"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/logkey"
)

// Accounts knows the keys of users, and the keys of the cluster that encrypt sessions. Package
// account implements it.
type Accounts interface {
	Lookup(ctx context.Context, accessKey string) (s3.Credential, error)
	ObjectKey() (account.ObjectKeyID, []byte)
	ObjectKeyOf(ctx context.Context, id account.ObjectKeyID) ([]byte, error)
}

// Options describe a [Console]. All fields are required, except for Clock.
type Options struct {
	Gateway  http.Handler // answers S3 requests and those of the management API
	Accounts Accounts
	Region   string
	// Endpoint returns the URL under which a visitor's browser reaches S3, for example
	// https://s3.example.com. It must have another origin than the console.
	Endpoint func(r *http.Request) string
	Logger   *slog.Logger
	Clock    func() time.Time // nil = time.Now
}

// Console serves the pages. It is an http.Handler, safe for concurrent use.
type Console struct {
	Options
	mux     *http.ServeMux
	protect *http.CrossOriginProtection
	logins  chan struct{} // has a place for each login that is checked at the same time
}

// parallelLogins is small, because anybody can send logins. The others wait, and delay no request
// of S3.
const parallelLogins = 1

// New returns a Console.
func New(o Options) *Console {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	c := &Console{Options: o, mux: http.NewServeMux(), protect: http.NewCrossOriginProtection(),
		logins: make(chan struct{}, parallelLogins)}
	c.mux.Handle("GET /static/", staticFiles())
	c.mux.HandleFunc("GET /login", c.showLogin)
	c.mux.HandleFunc("POST /login", c.login)
	c.mux.HandleFunc("POST /logout", c.logout)
	for pattern, h := range routes {
		c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.visit(w, r, h) })
	}
	return c
}

// routes are the pages for visitors with a session.
var routes = map[string]func(*visit) error{
	"GET /":                                  (*visit).noPage,
	"GET /{$}":                               (*visit).listBuckets,
	"POST /buckets":                          (*visit).createBucket,
	"GET /buckets/{bucket}":                  (*visit).browse,
	"POST /buckets/{bucket}/folder":          (*visit).createFolder,
	"POST /buckets/{bucket}/delete":          (*visit).deleteObjects,
	"POST /buckets/{bucket}/empty":           (*visit).deleteBucket,
	"POST /buckets/{bucket}/upload":          (*visit).beginUpload,
	"POST /buckets/{bucket}/upload/parts":    (*visit).signParts,
	"POST /buckets/{bucket}/upload/complete": (*visit).completeUpload,
	"POST /buckets/{bucket}/upload/abort":    (*visit).abortUpload,
	"GET /buckets/{bucket}/object":           (*visit).showObject,
	"GET /buckets/{bucket}/download":         (*visit).download,
	"GET /buckets/{bucket}/zip":              (*visit).downloadFolder,
	"POST /buckets/{bucket}/share":           (*visit).share,
	"POST /buckets/{bucket}/object":          (*visit).changeObject,
	"GET /buckets/{bucket}/settings":         (*visit).showSettings,
	"POST /buckets/{bucket}/settings":        (*visit).changeSettings,

	"GET /admin/users":           (*visit).listUsers,
	"POST /admin/users":          (*visit).createUser,
	"GET /admin/users/{user}":    (*visit).showUser,
	"POST /admin/users/{user}":   (*visit).changeUser,
	"GET /admin/groups":          (*visit).listGroups,
	"GET /admin/groups/{group}":  (*visit).showGroup,
	"POST /admin/groups/{group}": (*visit).changeGroup,
	"GET /admin/events":          (*visit).listTargets,
	"POST /admin/events":         (*visit).changeTargets,
	"GET /admin":                 (*visit).showCluster,
	"GET /admin/usage":           (*visit).showUsage,
	"GET /admin/users.csv":       (*visit).usageOfUsers,
	"GET /admin/audit":           (*visit).listAudit,
	"GET /admin/settings":        (*visit).showClusterSettings,
	"POST /admin/settings":       (*visit).changeClusterSettings,
}

// ServeHTTP answers one request.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut && strings.Contains(r.URL.RawQuery, "X-Amz-Signature=") {
		c.serveUpload(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", c.contentPolicy(r))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	// With no-referrer, browsers post forms with "Origin: null". Over plain HTTP they send no
	// Sec-Fetch-Site either, so nothing would tell our forms from foreign ones.
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store") // static files change it
	if err := c.protect.Check(r); err != nil {
		c.showProblem(w, r, &problem{http.StatusForbidden, "This request came from another website",
			"Open the console in a new tab, and try again there."}, nil)
		return
	}
	c.mux.ServeHTTP(w, r)
}

// contentPolicy returns the Content-Security-Policy. Previews come from the S3 endpoint.
func (c *Console) contentPolicy(r *http.Request) string {
	s3 := c.Endpoint(r)
	return "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; form-action 'self'; " +
		"base-uri 'none'; frame-ancestors 'none'; img-src 'self' " + s3 + "; media-src " + s3 + "; frame-src " + s3
}

// serveUpload passes a presigned PUT request to the gateway. Its signature names the internal host,
// so that it is valid under each name and port of the console, and nowhere else.
func (c *Console) serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		http.Error(w, "uploads must come from the console", http.StatusForbidden)
		return
	}
	r.Host = internalHost
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	c.Gateway.ServeHTTP(w, r)
}

// visitorHeader names the user for whom a page was made. The script of the console sends it.
const visitorHeader = "X-Visitor"

// visit answers a request of a visitor with a session. Others get the login page. But a page that
// is open stays as it is, with the text that somebody typed into its forms.
func (c *Console) visit(w http.ResponseWriter, r *http.Request, h func(*visit) error) {
	who, err := c.session(r)
	if err != nil {
		if !errors.Is(err, errNoSession) {
			c.showProblem(w, r, problemOf(err), nil)
			return
		}
		if staysOpen(r) {
			c.showProblem(w, r, signedOut, nil)
			return
		}
		c.redirect(w, r, loginURL(r))
		return
	}
	v := &visit{Console: c, w: w, r: r, who: who}
	if page := r.Header.Get(visitorHeader); page != "" && page != v.self() && staysOpen(r) {
		c.showProblem(w, r, &problem{http.StatusConflict, "You are now signed in as " + v.email(),
			"This page belongs to another user. Load it again, or sign in as that user in a new tab."}, nil)
		return
	}
	if err := h(v); err != nil {
		p := problemOf(err)
		if p.Status >= http.StatusInternalServerError {
			c.Logger.Error("console: cannot answer a request", "path", r.URL.Path, logkey.Error, err)
		}
		c.showProblem(w, r, p, v)
	}
}

var signedOut = &problem{http.StatusUnauthorized, "You are signed out",
	"This page keeps what you typed. Sign in in a new tab, then come back and try again."}

func (v *visit) noPage() error {
	return &problem{http.StatusNotFound, "This page does not exist", "Check the address."}
}

// redirect sends the browser to another page. htmx would follow a redirect itself and replace the
// page, but not the address bar.
func (c *Console) redirect(w http.ResponseWriter, r *http.Request, url string) {
	http.Redirect(w, r, url, http.StatusSeeOther)
}

//go:embed static pages
var files embed.FS
