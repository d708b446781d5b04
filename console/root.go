package console

import (
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// A proxy may serve the console below a path, such as /console/. Most proxies don't tell it, and
// some remove that prefix while others pass it on. So the console never writes an absolute path:
//
//   - URLs in pages begin with "./", and the <base> of each page leads up to the first page. They
//     stay right when hx.js puts them into a page with another address.
//   - Redirects lead up from the address of their request.

// rootOf returns the URL of the first page, for a reply to r. It ends with a slash.
func rootOf(r *http.Request) string {
	// If a proxy serves the first page at /console, without a final slash, no relative URL leads
	// there. Only this header can tell the prefix then.
	if prefix := r.Header.Get("X-Forwarded-Prefix"); plainPath.MatchString(prefix) {
		return strings.TrimSuffix(prefix, "/") + "/"
	}
	// Go up one level for each folder in the request's path.
	if depth := strings.Count(r.URL.EscapedPath(), "/") - 1; depth > 0 {
		return strings.Repeat("../", depth)
	}
	return "./"
}

var plainPath = regexp.MustCompile(`^(/[\w~-][\w.~-]*)+/?$`)

// redirect sends the browser to a URL of the console, which begins with "./". http.Redirect would
// make it absolute.
func redirect(w http.ResponseWriter, r *http.Request, url string) {
	w.Header().Set("Location", rootOf(r)+strings.TrimPrefix(url, "./"))
	w.WriteHeader(http.StatusSeeOther)
}

const (
	// maxDepth is the number of segments in the longest route.
	maxDepth = 4
	// usualPrefix is removed from a path even if the rest is not a route.
	usualPrefix = "/console"
)

// withoutPrefix removes a proxy's prefix from the path of a request. It keeps the longest end of
// the path that is a route. If the address has one slash too many or too few, moved is the relative
// URL to redirect to.
func (c *Console) withoutPrefix(r *http.Request) (_ *http.Request, moved string) {
	// nginx doubles the leading slash if its location directive does not end with a slash.
	whole := "/" + strings.TrimLeft(r.URL.EscapedPath(), "/")
	// The first page needs its final slash, and the other pages must not have one.
	if whole == usualPrefix {
		return r, "." + usualPrefix + "/"
	}
	if page, ok := strings.CutSuffix(whole, "/"); ok && page != "" && c.isRoute(withPath(r, page)) {
		return r, "../" + path.Base(page)
	}

	// Try the ends of the path, the longest first.
	segments := strings.Split(whole[1:], "/")
	for i := max(0, len(segments)-maxDepth); i < len(segments); i++ {
		if inner := withPath(r, "/"+strings.Join(segments[i:], "/")); c.isRoute(inner) {
			return inner, ""
		}
	}

	// No route fits, so the request will get a 404. Remove at least the usual prefix, "/console".
	if rest, ok := strings.CutPrefix(whole, usualPrefix+"/"); ok {
		whole = "/" + rest
	}
	return withPath(r, whole), ""
}

// isRoute reports whether one of the console's handlers answers r. A path that is not clean counts
// as no route, because the mux would answer it with an absolute redirect.
func (c *Console) isRoute(r *http.Request) bool {
	_, pattern := c.mux.Handler(r)
	escaped := r.URL.EscapedPath()
	return pattern != "" && path.Clean(escaped) == escaped
}

// withPath returns a shallow copy of r with another path. The argument is in its escaped form.
func withPath(r *http.Request, escaped string) *http.Request {
	u := *r.URL
	u.Path, _ = url.PathUnescape(escaped) // cannot fail: callers pass whole segments of EscapedPath
	u.RawPath = escaped
	r = r.WithContext(r.Context())
	r.URL = &u
	return r
}
