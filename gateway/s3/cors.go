package s3

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// CORSConfiguration is the request body of PutBucketCors, and what a bucket stores for CORS.
type CORSConfiguration struct {
	Rules []CORSRule `xml:"CORSRule"`
}

// CORSRule allows web pages of other origins to make requests. Each pattern in Origins and Headers
// may have one wildcard "*".
type CORSRule struct {
	ID      string   `xml:"ID"`
	Origins []string `xml:"AllowedOrigin"`
	Methods []string `xml:"AllowedMethod"`
	Headers []string `xml:"AllowedHeader"`
	Expose  []string `xml:"ExposeHeader"`
	MaxAge  *int64   `xml:"MaxAgeSeconds"` // nil when it is not given
}

// Limits of a CORSConfiguration (API reference, PutBucketCors).
const (
	maxCORSRules = 100
	maxCORSID    = 255
)

// The errors of preflight requests.
var (
	ErrCORSNotEnabled = &Error{"AccessForbidden", "CORSResponse: CORS is not enabled for this bucket.",
		http.StatusForbidden}
	ErrCORSNotAllowed = ErrCORSNotEnabled.With("CORSResponse: This CORS request is not allowed. This is usually " +
		"because the evaluation of Origin, request method / Access-Control-Request-Method or " +
		"Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.")
)

// Check returns ErrMalformedXML or ErrInvalidRequest when the configuration is not valid.
func (c *CORSConfiguration) Check() error {
	if len(c.Rules) == 0 || len(c.Rules) > maxCORSRules {
		return MalformedXML("A bucket can have 1 to 100 elements CORSRule.")
	}
	// An AllowedOrigin that can never match is tolerated, as long as the configuration has another
	// one that can.
	anyOriginCanMatch := false
	for i := range c.Rules {
		r := &c.Rules[i]
		switch {
		case len(r.Origins) == 0 || len(r.Methods) == 0:
			return MalformedXML("A CORSRule needs an AllowedOrigin and an AllowedMethod.")
		case len(r.ID) > maxCORSID:
			return MalformedXML("The ID of a CORSRule can have 255 bytes.")
		case r.MaxAge != nil && *r.MaxAge < 0:
			return MalformedXML("MaxAgeSeconds cannot be negative.")
		}
		for _, m := range r.Methods {
			switch m {
			case "GET", "PUT", "HEAD", "POST", "DELETE":
			default:
				return ErrInvalidRequest.With("Found unsupported HTTP method in CORS config. Unsupported method is " +
					quoteBriefly(m))
			}
		}
		for _, o := range r.Origins {
			if strings.Count(o, "*") > 1 {
				return ErrInvalidRequest.With("AllowedOrigin " + quoteBriefly(o) +
					" can not have more than one wildcard.")
			}
			anyOriginCanMatch = anyOriginCanMatch || checkOrigin(o) == nil
		}
		for _, h := range r.Headers {
			if strings.Count(h, "*") > 1 {
				return ErrInvalidRequest.With("AllowedHeader " + quoteBriefly(h) +
					" can not have more than one wildcard.")
			}
		}
		for _, h := range r.Expose {
			if strings.Contains(h, "*") {
				return ErrInvalidRequest.With("ExposeHeader " + quoteBriefly(h) +
					" contains wildcard. We currently do not support wildcard for ExposeHeader.")
			}
		}
		// These values appear in the headers of replies, so they must be printable ASCII without
		// spaces.
		for _, text := range slices.Concat(r.Origins, r.Headers, r.Expose) {
			if text == "" || strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c >= 0x7f }) {
				return ErrInvalidRequest.With(quoteBriefly(text) + " is neither an origin nor the name of a header.")
			}
		}
	}
	if !anyOriginCanMatch {
		// All patterns are faulty, so report the fault of the first one.
		return checkOrigin(c.Rules[0].Origins[0])
	}
	return nil
}

// checkOrigin returns an error for an AllowedOrigin pattern that cannot match any Origin header of
// a browser.
func checkOrigin(pattern string) error {
	_, host, _ := strings.Cut(pattern, "://")
	_, path, _ := strings.Cut(host, "/")
	hasPath := path != "" && path != "*"
	if hasPath || strings.ContainsAny(pattern, `,"'?#`) {
		return ErrInvalidRequest.With("AllowedOrigin " + quoteBriefly(pattern) + " is not an origin. Write one " +
			"scheme and host without a path, such as https://www.example.com, in each AllowedOrigin.")
	}
	return nil
}

// Match returns the first rule that allows a request with the given origin, method and headers, and
// the pattern of this rule that the origin matches. It returns nil when no rule allows the request.
func (c *CORSConfiguration) Match(origin, method string, headers []string) (rule *CORSRule, pattern string) {
	for i := range c.Rules {
		r := &c.Rules[i]
		at := slices.IndexFunc(r.Origins, func(p string) bool { return matchOrigin(p, origin) })
		if at >= 0 && slices.Contains(r.Methods, method) && r.allows(headers) {
			return r, r.Origins[at]
		}
	}
	return nil, ""
}

// defaultPorts are the ports that browsers leave out of an origin, by scheme.
var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// matchOrigin reports whether the origin of a request matches a pattern. People copy patterns from
// an address bar, so a pattern with a scheme may have capitals, the default port, and a final
// slash.
func matchOrigin(pattern, origin string) bool {
	if matchStar(pattern, origin) {
		return true
	}
	scheme, host, ok := strings.Cut(origin, "://")
	if !ok || !strings.Contains(pattern, "://") {
		return false
	}

	// Try again in lower case, and without a final "/" or "/*" after the host.
	pattern = strings.ToLower(pattern)
	// A pattern with more slashes than the two after its scheme has a path.
	if strings.Count(pattern, "/") > len("//") {
		pattern = strings.TrimSuffix(strings.TrimSuffix(pattern, "/*"), "/")
	}
	if matchStar(pattern, origin) {
		return true
	}
	// Browsers leave out the default port, which the pattern may have. The colons of an IPv6
	// address stand before its "]".
	hasPort := strings.LastIndex(host, ":") > strings.LastIndex(host, "]")
	return !hasPort && matchStar(pattern, origin+defaultPorts[scheme])
}

// allows reports whether each of the header names matches an AllowedHeader of the rule.
func (r *CORSRule) allows(headers []string) bool {
	for _, h := range headers {
		h = strings.ToLower(h)
		if !slices.ContainsFunc(r.Headers, func(p string) bool { return matchStar(strings.ToLower(p), h) }) {
			return false
		}
	}
	return true
}

// matchStar reports whether s matches a pattern. The pattern may have one "*", which stands for any
// characters.
func matchStar(pattern, s string) bool {
	before, after, star := strings.Cut(pattern, "*")
	if !star {
		return pattern == s
	}
	return len(s) >= len(before)+len(after) && strings.HasPrefix(s, before) && strings.HasSuffix(s, after)
}

// Write writes the reply of GetBucketCors.
func (c *CORSConfiguration) Write(x *XML) {
	x.Begin("CORSConfiguration")
	for i := range c.Rules {
		r := &c.Rules[i]
		x.Open("CORSRule")
		x.Optional("ID", r.ID)
		for _, list := range []struct {
			name   string
			values []string
		}{
			{"AllowedHeader", r.Headers}, {"AllowedMethod", r.Methods},
			{"AllowedOrigin", r.Origins}, {"ExposeHeader", r.Expose},
		} {
			for _, v := range list.values {
				x.Text(list.name, v)
			}
		}
		if r.MaxAge != nil {
			x.Int("MaxAgeSeconds", *r.MaxAge)
		}
		x.Close("CORSRule")
	}
	x.Close("CORSConfiguration")
}

// quoteBriefly quotes the first 300 characters of a text, for an error message.
func quoteBriefly(text string) string { return fmt.Sprintf("%.300q", text) }
