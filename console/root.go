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
	// Only this header helps when a proxy serves the first page at /console, without the slash.
	if prefix := r.Header.Get("X-Forwarded-Prefix"); plainPath.MatchString(prefix) {
		return strings.TrimSuffix(prefix, "/") + "/"
	}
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
	// usualPrefix is taken as a prefix also in front of a page that does not exist.
	usualPrefix = "/console"
)

// withoutPrefix returns the request with the path that it has within the console: the longest end
// of its path that is a route. If the address only has a slash too many or too few, it also returns
// the relative URL of the right one.
func (c *Console) withoutPrefix(r *http.Request) (_ *http.Request, moved string) {
	// nginx doubles the slash when its location has none at the end.
	whole := "/" + strings.TrimLeft(r.URL.EscapedPath(), "/")
	if whole == usualPrefix {
		return r, "." + usualPrefix + "/"
	}
	if page, ok := strings.CutSuffix(whole, "/"); ok && page != "" && c.isRoute(withPath(r, page)) {
		return r, "../" + path.Base(page)
	}
	segments := strings.Split(whole[1:], "/")
	for i := max(0, len(segments)-maxDepth); i < len(segments); i++ {
		if inner := withPath(r, "/"+strings.Join(segments[i:], "/")); c.isRoute(inner) {
			return inner, ""
		}
	}
	if rest, ok := strings.CutPrefix(whole, usualPrefix+"/"); ok {
		whole = "/" + rest
	}
	return withPath(r, whole), ""
}

// isRoute reports whether a handler answers r. For a path that is not clean, the mux would answer
// itself, with an absolute redirect.
func (c *Console) isRoute(r *http.Request) bool {
	_, pattern := c.mux.Handler(r)
	escaped := r.URL.EscapedPath()
	return pattern != "" && path.Clean(escaped) == escaped
}

// withPath returns a shallow copy of r with another path, which is escaped.
func withPath(r *http.Request, escaped string) *http.Request {
	u := *r.URL
	u.Path, _ = url.PathUnescape(escaped) // it is made of whole segments of EscapedPath
	u.RawPath = escaped
	r = r.WithContext(r.Context())
	r.URL = &u
	return r
}
