package console

import (
	"context"
	"embed"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/sso"
	"ostor/internal/observe/logkey"
)

// Accounts knows the keys of users, and the keys of the cluster that encrypt sessions. Package
// account implements it.
type Accounts interface {
	Lookup(ctx context.Context, accessKey string) (s3.Credential, error)
	ObjectKey() (account.ObjectKeyID, []byte)
	ObjectKeyOf(ctx context.Context, id account.ObjectKeyID) ([]byte, error)
}

// Options configure a [Console]. A field is required unless its comment says what nil means.
type Options struct {
	// Gateway answers S3 and management requests. Three methods of gateway.Gateway are optional:
	//
	//   - With AsCustomer, customers get pages for their own account.
	//   - With AsAdministrator as well, administrators get these pages for all accounts.
	//   - With FoldersOf, users who may not list a bucket are led to their folders.
	Gateway  http.Handler
	Accounts Accounts
	Region   string
	// Endpoint returns the URL under which a user's browser reaches S3, for example
	// https://s3.example.com. Share links lead there. It must have another origin than the console.
	Endpoint func(r *http.Request) string
	// EndpointSource says where the result of Endpoint comes from. nil = [EndpointConfigured].
	EndpointSource func(r *http.Request) EndpointSource

	Logger *slog.Logger
	Clock  func() time.Time // nil = time.Now

	SignOn *sso.Service // nil = people sign in only with keys
}

// Console serves the pages. It is an http.Handler, safe for concurrent use.
type Console struct {
	Options
	mux     *http.ServeMux
	protect *http.CrossOriginProtection
	logins  chan struct{} // a semaphore that limits how many logins are checked at once
}

// parallelLogins is how many logins are checked at once. It is small, because anybody can send
// logins. Further logins wait, and so cannot slow down S3 requests.
const parallelLogins = 1

// New returns a Console.
func New(o Options) *Console {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.EndpointSource == nil {
		o.EndpointSource = func(*http.Request) EndpointSource { return EndpointConfigured }
	}
	c := &Console{Options: o, mux: http.NewServeMux(), protect: http.NewCrossOriginProtection(),
		logins: make(chan struct{}, parallelLogins)}
	c.mux.Handle("GET /static/{name}", staticFiles())
	c.mux.HandleFunc("GET /login", c.showLogin)
	c.mux.HandleFunc("POST /login", c.login)
	c.mux.HandleFunc("POST /logout", c.logout)
	if o.SignOn != nil {
		c.mux.HandleFunc("GET /sign-on", c.beginSignOn)
		c.mux.HandleFunc("GET "+sso.CallbackPath, c.finishSignOn)
	}

	// All other pages need a session.
	for pattern, h := range routes {
		c.handle(pattern, h)
		// The operator gets the same pages for every account. The page of keys is left out, because
		// the operator's overview of an account shows them.
		if method, page, ok := strings.Cut(pattern, " /account/"); ok && page != "keys" {
			c.handle(method+" /admin/accounts/{account}/"+page, inNamedAccount(h))
		}
	}
	for pattern, h := range oldRoutes {
		c.handle(pattern, h)
	}
	return c
}

// handle registers the handler of a page that needs a session.
func (c *Console) handle(pattern string, h func(*request) error) {
	c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.serveSignedIn(w, r, h) })
}

// routes are the pages for users with a session.
var routes = map[string]func(*request) error{
	"GET /{$}":                               (*request).showFirstPage,
	"GET /buckets":                           (*request).listBuckets,
	"POST /buckets":                          (*request).createBucket,
	"GET /buckets/{bucket}":                  (*request).browse,
	"POST /buckets/{bucket}/folder":          (*request).createFolder,
	"POST /buckets/{bucket}/delete":          (*request).deleteObjects,
	"GET /buckets/{bucket}/access":           (*request).showAccess,
	"GET /buckets/{bucket}/destinations":     (*request).suggestBuckets,
	"POST /buckets/{bucket}/move":            (*request).moveObjects,
	"POST /buckets/{bucket}/empty":           (*request).deleteBucket,
	"POST /buckets/{bucket}/upload":          (*request).beginUpload,
	"POST /buckets/{bucket}/upload/parts":    (*request).signParts,
	"POST /buckets/{bucket}/upload/complete": (*request).completeUpload,
	"POST /buckets/{bucket}/upload/abort":    (*request).abortUpload,
	"GET /buckets/{bucket}/uploads":          (*request).listUnfinished,
	"POST /buckets/{bucket}/uploads":         (*request).abortUnfinished,
	"GET /buckets/{bucket}/object":           (*request).showObject,
	"GET /buckets/{bucket}/download":         (*request).download,
	"GET /buckets/{bucket}/preview":          (*request).sendPreview,
	"GET /buckets/{bucket}/zip":              (*request).downloadFolder,
	"POST /buckets/{bucket}/share":           (*request).share,
	"POST /buckets/{bucket}/object":          (*request).changeObject,
	"GET /buckets/{bucket}/settings":         (*request).showSettings,
	"POST /buckets/{bucket}/settings":        (*request).changeSettings,

	"GET /requests": (*request).showRequests,

	"GET /account/keys":          (*request).showOwnKeys,
	"POST /account/keys":         (*request).changeOwnKeys,
	"GET /account/users":         ofKind(entity.User, (*request).listEntities),
	"POST /account/users":        ofKind(entity.User, (*request).createUser),
	"GET /account/user":          ofNamed(entity.User, (*request).showIdentity),
	"POST /account/user":         ofNamed(entity.User, (*request).changeIdentity),
	"GET /account/groups":        ofKind(entity.Group, (*request).listEntities),
	"POST /account/groups":       ofKind(entity.Group, (*request).createEntity),
	"GET /account/group":         ofNamed(entity.Group, (*request).showIdentity),
	"POST /account/group":        ofNamed(entity.Group, (*request).changeIdentity),
	"GET /account/roles":         ofKind(entity.Role, (*request).listEntities),
	"POST /account/roles":        ofKind(entity.Role, (*request).createEntity),
	"GET /account/role":          ofNamed(entity.Role, (*request).showIdentity),
	"POST /account/role":         ofNamed(entity.Role, (*request).changeIdentity),
	"GET /account/policies":      ofKind(entity.Policy, (*request).listEntities),
	"POST /account/policies":     ofKind(entity.Policy, (*request).createManaged),
	"GET /account/policy":        ofNamed(entity.Policy, (*request).showManaged),
	"POST /account/policy":       ofNamed(entity.Policy, (*request).changeManaged),
	"POST /account/check-policy": (*request).checkCustomerPolicy,

	"GET /admin/accounts":            (*request).listAccounts,
	"POST /admin/accounts":           (*request).createAccount,
	"GET /admin/accounts/{account}":  inNamedAccount((*request).showAccount),
	"POST /admin/accounts/{account}": (*request).changeAccount,

	"GET /admin/operator-groups":          (*request).listOperatorGroups,
	"GET /admin/operator-groups/{group}":  (*request).showOperatorGroup,
	"POST /admin/operator-groups/{group}": (*request).changeOperatorGroup,

	"GET /admin/backups":   (*request).showBackups,
	"GET /admin/events":    (*request).listTargets,
	"POST /admin/events":   (*request).changeTargets,
	"GET /admin":           (*request).showCluster,
	"GET /admin/overview":  (*request).showOverview,
	"GET /admin/jobs":      (*request).showJobs,
	"GET /admin/usage":     (*request).showUsage,
	"GET /admin/users.csv": (*request).usageOfAccounts,
	"GET /admin/audit":     (*request).listAudit,
	"GET /admin/settings":  (*request).showClusterSettings,
	"POST /admin/settings": (*request).changeClusterSetting,
}

// ServeHTTP answers one request. It passes uploads straight to the gateway. All other replies get
// the console's security headers.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if isUpload(r) {
		c.serveUpload(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", c.contentPolicy(r))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	// The policy is not no-referrer, because browsers would then post forms with "Origin: null".
	// Over plain HTTP they send no Sec-Fetch-Site either, so nothing would tell our forms from
	// those of other sites.
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store") // the handler of static files overrides this

	// Remove the path prefix of a proxy. An address with a slash too many or too few is redirected.
	r, moved := c.withoutPrefix(r)
	if moved != "" {
		h.Set("Location", (&url.URL{Opaque: moved, RawQuery: r.URL.RawQuery}).String())
		w.WriteHeader(http.StatusTemporaryRedirect)
		return
	}

	// Refuse changes that other websites ask for. An unknown address gets its 404 only after the
	// login.
	switch {
	case !c.isOwnRequest(r):
		c.refuseForeign(w, r)
	case c.isRoute(r):
		c.mux.ServeHTTP(w, r)
	default:
		c.serveSignedIn(w, r, (*request).noPage)
	}
}

// contentPolicy returns the Content-Security-Policy of pages.
func (c *Console) contentPolicy(r *http.Request) string {
	return "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; " +
		"frame-src 'self'; form-action 'self'; base-uri 'self'; frame-ancestors 'none'; connect-src 'self'" +
		c.probeSource(r)
}

// userHeader names the user for whom a page was made. The script of the console sends it.
const userHeader = "X-Visitor"

// serveSignedIn calls h if the request has a valid session, and shows the error that h returns.
// Without a session, it asks the user to sign in.
func (c *Console) serveSignedIn(w http.ResponseWriter, r *http.Request, h func(*request) error) {
	s, who, err := c.session(r)
	if err != nil {
		if !errors.Is(err, errNoSession) {
			c.showProblem(w, r, problemOf(err), nil)
			return
		}
		c.askForLogin(w, r)
		return
	}

	req := &request{Console: c, w: w, r: r, who: who, token: s.Token, ends: s.Expires}
	// Somebody may have signed in as another user in a second tab. The forms of the first tab must
	// not act for that user.
	pageUser := r.Header.Get(userHeader)
	if pageUser != "" && pageUser != req.self() && staysOpen(r) {
		c.showProblem(w, r, &problem{http.StatusConflict, "You are now signed in as " + req.email(),
			"This page belongs to another user. Load it again, or sign in as that user in a new tab."}, nil)
		return
	}

	if err := h(req); err != nil {
		p := problemOf(err)
		if p.Status >= http.StatusInternalServerError {
			c.Logger.Error("console: cannot answer a request", "path", r.URL.Path, logkey.Error, err)
		}
		c.showProblem(w, r, p, req)
	}
}

// askForLogin redirects to the login page. If an open page has sent the request, it only shows a
// message there, so that the user keeps what they have typed.
func (c *Console) askForLogin(w http.ResponseWriter, r *http.Request) {
	if staysOpen(r) {
		c.showProblem(w, r, signedOut, nil)
		return
	}
	redirect(w, r, loginURL(r))
}

var signedOut = &problem{http.StatusUnauthorized, "You are signed out",
	"This page keeps what you typed. Sign in in a new tab, then come back and try again."}

// noPage returns the error for an address that has no page.
func (req *request) noPage() error {
	return &problem{http.StatusNotFound, "This page does not exist", "Check the address."}
}

//go:embed static pages
var files embed.FS
