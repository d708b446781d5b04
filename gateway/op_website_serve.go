package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/internal/pages"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// A website shows the public objects of a bucket to browsers, at BUCKET.WEBSITE-DOMAIN, or at a
// domain that is the name of the bucket (S3 User Guide, "Website endpoints"). Queries and
// signatures have no effect there, and errors are HTML pages.

// websiteRequest is the operation of all requests to websites.
var websiteRequest = &operation{name: "Website", request: "GET /", class: classGet, record: cachedRecord,
	needs: readObject, auth: neverSigned, handle: (*Gateway).getWebsite}

// serveWebsite answers a request to the website of a bucket.
func (g *Gateway) serveWebsite(w http.ResponseWriter, r *http.Request, bucket string) {
	g.answer(w, r, bucket, func(g *Gateway, c *call) (err error) {
		c.op = websiteRequest
		if bucket == "" { // the host is the website domain itself
			return s3.ErrNoSuchBucket
		}
		c.address, err = addressOf(c.r, bucket)
		if err != nil {
			return err
		}
		if r.Method == http.MethodOptions && c.header("Origin") != "" { // a preflight request of CORS
			if err := c.enter(); err != nil {
				return err
			}
			return g.preflight(c)
		}
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			c.errorHeader("Allow", "GET, HEAD")
			return s3.ErrMethodNotAllowed
		}
		return g.serveSigned(c)
	})
}

// getWebsite answers a request to a website. The first of these steps that applies decides:
//
//  1. RedirectAllRequestsTo
//  2. a routing rule without an error code
//  3. the object, the index document of a folder, or the redirect to a folder
//  4. a routing rule with the code of the error
//  5. the error document, for errors of class 4xx
//  6. a page that describes the error
func (g *Gateway) getWebsite(c *call) error {
	site, err := bucketconf.WebsiteOf(c.bkt)
	if err != nil {
		return err
	}
	asked := c.key
	if all := site.RedirectAllRequestsTo; all != nil {
		return c.redirectTo(http.StatusMovedPermanently, all.Protocol, all.HostName, c.r.URL.EscapedPath())
	}
	const noError = 0
	if rule := site.Rule(asked, noError); rule != nil {
		return c.follow(rule, asked)
	}
	err = g.getPage(c, site.IndexDocument.Suffix)
	if err == nil || c.w.begun() {
		return err
	}
	if fault.KindOf(err) == fault.NoBucket {
		c.key = asked // restore the key, because serveSigned tries again
		return err
	}
	e := errorFor(err)
	if e.Status < http.StatusBadRequest { // 304 Not Modified is no failure
		return err
	}

	// The page cannot be sent. A routing rule or the error document may answer instead.
	c.clearHeaders()
	if rule := site.Rule(asked, e.Status); rule != nil {
		c.logServerError(e, err)
		return c.follow(rule, asked)
	}
	if site.ErrorDocument == nil || e.Status >= http.StatusInternalServerError {
		return err
	}
	return g.getErrorDocument(c, *site.ErrorDocument.Key, e, err)
}

// getPage sends the object that the path names. For a path that ends with a slash, it sends the
// index document of that folder, whose name is index. If there is no such object but a folder of
// that name with an index document, it redirects to the folder.
func (g *Gateway) getPage(c *call, index string) error {
	asked := c.key
	if asked == "" || strings.HasSuffix(asked, "/") {
		return g.sendPublic(c, asked+index, page{})
	}
	err := g.sendPublic(c, asked, page{})
	if !errors.Is(err, s3.ErrNoSuchKey) && !errors.Is(err, errHidden) {
		return err
	}

	// The object is missing, or seems so to the caller. Look for an index document below its name.
	folder := "/" + s3.URLEncode(asked) + "/"
	if strings.HasPrefix(folder, "//") { // browsers would take the first name after "//" for a host
		folder = "/%2F" + folder[2:]
	}
	folderErr := g.sendPublic(c, asked+"/"+index, page{folder: folder})
	if folderErr == nil || errorFor(folderErr).Status >= http.StatusInternalServerError {
		return folderErr
	}

	// There is no such folder either, so return the error for the object that the client asked for.
	c.key = asked
	return err
}

// getErrorDocument sends the object at key as the error document of a website. err is the failure
// of the request, and e is its S3 error.
func (g *Gateway) getErrorDocument(c *call, key string, e *s3.Error, err error) error {
	// sendPublic sets c.key to the key of the error document, so remember the client's key. Record
	// err for the explanation of the failure, because no error is returned if the document is sent.
	asked := c.key
	c.result.refused.err = err
	documentErr := g.sendPublic(c, key, page{failed: e})
	if documentErr == nil || c.w.begun() {
		return documentErr
	}
	// The error document cannot be sent. Return an error that describes both failures.
	c.logServerError(errorFor(documentErr), documentErr)
	c.key = asked
	return &noErrorDocument{err, errorFor(documentErr), key}
}

// page says what a website does with an object that it has found. The zero value sends the object.
type page struct {
	// If folder is set, the object is the index document of this folder, and the client is
	// redirected to the folder.
	folder string
	failed *s3.Error // if set, send the object as the error document for this error
}

// sendPublic replies with the object at key, if everybody may read it.
func (g *Gateway) sendPublic(c *call, key string, p page) error {
	c.key = key
	if err := s3.CheckKey(key); err != nil {
		return err
	}
	t := c.target()
	var err error
	c.rights.decision, err = c.decide(&t, readObject)
	if err != nil {
		return err
	}
	if c.rights.decision.Effect == access.Denied {
		return c.refuse(&t, readObject, c.rights.decision)
	}
	if err := c.limitRates(); err != nil {
		return err
	}
	return g.lookupAndSend(c, &p)
}

// sendPage replies to a request for a website, once the object e is found. It sends the object, a
// redirect, or the object as an error document.
func (g *Gateway) sendPage(ctx context.Context, c *call, p *page, e *cluster.Entry, data []byte) error {
	to := redirectOf(e.Headers)
	failed := p.failed
	switch {
	case p.folder != "":
		return c.redirect(http.StatusFound, p.folder)
	case to != "":
		return c.redirect(http.StatusMovedPermanently, to)
	case failed == nil:
		return g.sendObject(ctx, c, e, data)
	}

	// Send the object as an error document: whole, and with the status of the error.
	encryption, err := c.encryptionOf(c.bkt.ID, e, &objectkey.ObjectHeaders)
	if err != nil {
		return err
	}
	c.result.code = failed.Code
	c.errorCode(failed)
	c.objectHeaders(e)
	c.encryptionHeaders(encryption)
	return g.sendBytes(ctx, c, e, data, encryption.Cipher(), s3.Range{Length: e.Size}, failed.Status)
}

// noErrorDocument is the error of a request to a website whose error document could not be sent
// either.
type noErrorDocument struct {
	error
	second *s3.Error // why the error document could not be sent
	key    string
}

func (e *noErrorDocument) Unwrap() error { return e.error }

// follow redirects the request as a routing rule of the website says. key is the key that the
// client asked for.
func (c *call) follow(r *s3.RoutingRule, key string) error {
	to := r.Redirect
	return c.redirectTo(to.Code(), to.Protocol, to.HostName, "/"+r.Path(key))
}

// redirectTo redirects the request to another path, and keeps its query. If protocol is "" or host
// is nil, it uses the protocol or the host of the request.
func (c *call) redirectTo(status int, protocol string, host *string, path string) error {
	if protocol == "" {
		protocol = "http"
		if c.r.TLS != nil {
			protocol = "https"
		}
	}
	if host == nil {
		host = &c.r.Host
	}
	to := protocol + "://" + *host + path
	if query := c.r.URL.RawQuery; query != "" {
		separator := "?"
		if strings.Contains(path, "?") {
			separator = "&"
		}
		to += separator + query
	}
	return c.redirect(status, to)
}

// redirect sends the browser to a URL. It escapes the characters that URLs may not have, so that
// nothing in the URL can end the header Location.
func (c *call) redirect(status int, to string) error {
	if err := c.limitBucket(); err != nil {
		return err
	}
	var b strings.Builder
	for i := range len(to) {
		// Escape control characters, spaces, bytes outside of ASCII, and some punctuation.
		if ch := to[i]; ch <= ' ' || ch >= 0x7f || strings.IndexByte("\"<>\\^`{|}", ch) >= 0 {
			fmt.Fprintf(&b, "%%%02X", ch)
		} else {
			b.WriteByte(ch)
		}
	}
	c.set("Location", b.String())
	return c.replyEmpty(status)
}

// errorCode puts the code and the message of an error into the headers of the reply. They are
// needed there, because the reply to a HEAD has no body, and a website's own error document does
// not show them.
func (c *call) errorCode(e *s3.Error) {
	c.set("x-amz-error-code", e.Code)
	c.set("x-amz-error-message", escape.ASCII(e.Message))
}

// replyErrorPage sends an HTML page that describes an error.
func (c *call) replyErrorPage(e *s3.Error, err error) error {
	page := pages.Error{Status: e.Status}
	page.Code = e.Code
	page.Message = e.Message
	page.RequestID = c.id
	page.HostID = c.g.ids.host
	page.Details = c.detailsOf(e, err)
	if none, ok := errors.AsType[*noErrorDocument](err); ok { // the error document has failed too
		page.Second = none.second
		page.Key = none.key
	}
	html, err := page.HTML()
	if err != nil {
		return err
	}
	c.errorCode(e)
	c.w.Header()["Content-Security-Policy"] = pages.Policy
	c.set("Content-Type", pages.ContentType)
	c.set("Content-Length", strconv.Itoa(len(html)))
	c.w.WriteHeader(e.Status)
	if c.r.Method == http.MethodHead {
		return nil
	}
	_, err = c.w.Write(html)
	return err
}
