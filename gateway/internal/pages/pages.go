// Package pages makes the HTML that browsers get from the S3 endpoint: the [Listing] of a public
// bucket, the [Welcome] page, and the [Error] page of a website.
//
// A page has no script and loads nothing. Every name in it is escaped, and [Policy] makes browsers
// enforce both rules. The package asks no server and makes no decisions about access: the caller
// supplies all that a page shows. It has no state, goroutines or locks.
package pages

import (
	"crypto/sha256"
	_ "embed" // needed for go:embed
	"encoding/base64"
	"strconv"
	"strings"
)

// ContentType is the type of all pages.
const ContentType = "text/html; charset=utf-8"

//go:embed page.css
var pageCSS string

// Policy is the Content-Security-Policy of all pages, as the value of a header. It allows the
// pages' style sheet by its digest, and nothing else. So even a name that is not escaped properly
// can do no harm. Callers must not modify the slice.
var Policy = []string{"default-src 'none'; style-src 'sha256-" + digestOfStyle() +
	"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"}

func digestOfStyle() string {
	sum := sha256.Sum256([]byte(pageCSS))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// javaAccept begins the Accept header that Java's HttpURLConnection sends unless the program sets
// one. No browser sends it.
const javaAccept = "text/html, image/gif, image/jpeg,"

// Wanted reports whether an Accept header names text/html and prefers it to XML (RFC 9110, 12.5.1).
func Wanted(accept []string) bool {
	// Find the highest quality value for each type. xml stays negative if no XML type is named.
	html := 0.0
	xml := -1.0
	wildcard := 0.0
	for _, line := range accept {
		// Java's HttpURLConnection names text/html by default, although it is no browser.
		if strings.HasPrefix(line, javaAccept) {
			return false
		}
		for part := range strings.SplitSeq(line, ",") {
			kind, params, _ := strings.Cut(part, ";")
			q := qualityIn(params)
			switch strings.ToLower(strings.TrimSpace(kind)) {
			case "text/html":
				html = max(html, q)
			case "application/xml", "text/xml":
				xml = max(xml, q)
			case "*/*", "application/*":
				wildcard = max(wildcard, q)
			}
		}
	}
	// Without an XML type in the header, XML has the quality of the wildcards.
	if xml < 0 {
		xml = wildcard
	}
	return html > 0 && html > xml
}

// qualityIn returns the quality value in the parameters of a media range. It is 1 by default, and 0
// if it is invalid.
func qualityIn(params string) float64 {
	q := 1.0
	for p := range strings.SplitSeq(params, ";") {
		if v, ok := strings.CutPrefix(strings.TrimSpace(p), "q="); ok {
			var err error
			q, err = strconv.ParseFloat(v, 64)
			if err != nil || q < 0 || q > 1 {
				q = 0
			}
		}
	}
	return q
}
