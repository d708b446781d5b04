package gateway

import (
	"bufio"
	"errors"
	"net/http"
	"net/textproto"
	"net/url"
	"strings"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
	"ostor/gateway/sigv2"
	"ostor/gateway/sigv4"
	"ostor/internal/cluster"
)

// postForm is the form of a PostObject.
type postForm struct {
	*s3.Form
	policy *s3.PostPolicy // nil for an anonymous form
	large  *bufio.Reader  // the file, if it has more than content.SmallBytes
}

// openForm authenticates a form, and checks its fields against its policy. After that, the request
// looks like a PUT of the key, with the fields as its headers and the file as its body. The HTTP
// request itself must not be signed, because the form has the only signature.
func (c *call) openForm() error {
	if r := c.r; len(r.Header["Authorization"]) > 0 || sigv4.InQuery(r) || sigv2.InQuery(r) {
		return invalidArgument("Only one auth mechanism allowed; a form is signed by its fields.")
	}
	form := c.form
	if form.LeastSize() > cluster.MaxPutBytes {
		return s3.TooLarge(form.Size, cluster.MaxPutBytes)
	}
	// Expand ${filename} before the fields are compared with the policy, as S3 documents it.
	if err := form.ExpandFileName(); err != nil {
		return err
	}
	c.key = form.Get("key")
	if c.key == "" {
		return missingField("key")
	}
	// authenticateForm may have recorded the signer before it refuses the form. A refused form
	// counts as the request of nobody.
	if err := c.authenticateForm(); err != nil {
		// After a failed authentication, the request must not count as signed by anybody.
		c.sig = nil
		c.who = principal{}
		return err
	}
	return c.formHeaders()
}

// missingField returns the error for a form that lacks a field, with Amazon's message.
func missingField(name string) error {
	return badArgument(
		name, "",
		"Bucket POST must contain a field named '"+name+"'.  If it is specified, please check the order of the fields.")
}

// These are the fields of a signed form, in the order in which S3 reports missing ones.
var (
	formFieldsV4 = []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Signature", "Policy"}
	formFieldsV2 = []string{"AWSAccessKeyId", "Signature", "Policy"}
)

// signed reports whether a form has one of the given signature fields. The field Policy alone does
// not count. If the form has some of the fields but not all, signed also returns an error.
func (f *postForm) signed(fields []string) (bool, error) {
	var missing error
	hasAny := false
	for _, name := range fields {
		switch {
		case f.Get(strings.ToLower(name)) == "":
			if missing == nil {
				missing = missingField(name)
			}
		case name != "Policy":
			hasAny = true
		}
	}
	if !hasAny {
		return false, nil
	}
	return true, missing
}

// verifyForm checks the signature of a form. It returns nil for a form without one.
func (c *call) verifyForm(now time.Time) (*s3.Signature, error) {
	lookup := c.g.lookupWith(c.form.Get("x-amz-security-token"))
	v4, missingV4 := c.form.signed(formFieldsV4)
	v2, missingV2 := c.form.signed(formFieldsV2)
	switch {
	case v2 && v4:
		return nil, invalidArgument("Only one auth mechanism allowed.")
	case missingV4 != nil:
		return nil, missingV4
	case missingV2 != nil:
		return nil, missingV2
	case v2 && !c.g.settings.sigV2():
		return nil, controlplane.ErrNoSigV2
	case v4:
		return c.g.verifier.VerifyForm(c.r.Context(), c.form.Form, now, lookup)
	case v2:
		return sigv2.VerifyForm(c.r.Context(), c.form.Form, now, lookup)
	}
	return nil, nil
}

// authenticateForm finds out which user signed the policy of the form, and checks that the policy
// allows the fields.
func (c *call) authenticateForm() error {
	form := c.form
	now := c.g.clock()
	var err error
	c.sig, err = c.verifyForm(now)
	if err != nil {
		return err
	}
	if c.sig == nil {
		c.who.anonymous = true
		return nil
	}
	c.who = principalOf(&c.sig.Credential)
	form.policy, err = s3.ParsePostPolicy(form.Get("policy"), cluster.MaxPutBytes)
	if err != nil {
		return err
	}

	// Check the fields against the policy. The policy sees the bucket of the URL, even if the form
	// has a field "bucket" that says something else.
	fields := make([]s3.FormField, 0, len(form.Fields)+1)
	for _, f := range form.Fields {
		if f.Name != "bucket" {
			fields = append(fields, f)
		}
	}
	if err := form.policy.Check(append(fields, s3.FormField{Name: "bucket", Value: c.bucket}), now); err != nil {
		return err
	}
	// Before the file is read, refuse it if even its least possible size is too large. The error
	// shows its probable size.
	if errors.Is(form.policy.CheckSize(form.LeastSize()), s3.ErrEntityTooLarge) {
		return form.policy.CheckSize(form.Size)
	}
	return nil
}

// formHeaders replaces the headers of the request by the fields that describe the object.
func (c *call) formHeaders() error {
	h := make(http.Header, len(c.form.Fields))
	// Keep some headers of the request. CORS, authorisation and the logs need the first four. The
	// others are conditions, or say that the file is only a piece of the object.
	for _, name := range []string{"Origin", "Referer", "User-Agent", "X-Amz-Expected-Bucket-Owner", "If-Match",
		"If-None-Match", "If-Unmodified-Since", "Content-Range", "X-Amz-Write-Offset-Bytes"} {
		if v := c.r.Header[name]; v != nil {
			h[name] = v
		}
	}

	// Turn the fields into headers, and skip those that do not describe the object.
	for _, f := range c.form.Fields {
		switch f.Name {
		case "cache-control", "content-disposition", "content-encoding", "content-language", "content-type",
			"content-md5", "expires":
		case "acl":
			f.Name = "x-amz-acl"
		case "tagging":
			if f.Value == "" { // the user has left this input of the form empty
				continue
			}
			tags, err := formTags(f.Value)
			if err != nil {
				return err
			}
			f.Name = "x-amz-tagging"
			f.Value = tags
		case "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature", "x-amz-security-token",
			"x-amz-content-sha256", "x-amz-trailer": // fields of the signature
			continue
		default:
			_, known := writeHeaders[textproto.CanonicalMIMEHeaderKey(f.Name)]
			isHeader := known && f.Name != "range" // forms often use "range" for a field of their own
			if !isHeader && !strings.HasPrefix(f.Name, "x-amz-") {
				continue
			}
		}
		// Refuse control characters in the name and the value. But the value of user metadata may
		// have them, such as the line breaks of a <textarea>, because replies encode it.
		checked := f.Name
		if !strings.HasPrefix(f.Name, "x-amz-meta-") {
			checked += f.Value
		}
		if strings.ContainsFunc(checked, isForbiddenInHeader) {
			return invalidArgument("The field " + f.Name + " has control characters.")
		}
		h[textproto.CanonicalMIMEHeaderKey(f.Name)] = []string{strings.TrimSpace(f.Value)}
	}
	c.r.Header = h
	return nil
}

// formTags converts the document in the field "tagging" to the format of x-amz-tagging.
func formTags(doc string) (string, error) {
	var t s3.Tagging
	if err := s3.DecodeXML(strings.NewReader(doc), maxSmallXML, &t); err != nil {
		return "", err
	}
	if t.TagSet == nil {
		return "", s3.ErrMalformedXML
	}
	if err := s3.CheckTags(t.TagSet.Tags, s3.MaxObjectTags); err != nil {
		return "", err
	}
	var b strings.Builder
	for i, tag := range t.TagSet.Tags {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(url.QueryEscape(tag.Key) + "=" + url.QueryEscape(tag.Value))
	}
	return b.String(), nil
}

// postObject answers PostObject. The fields success_action_redirect and success_action_status
// select the reply.
func (g *Gateway) postObject(c *call) error {
	if c.body.opened == nil { // in a second attempt of the request, the file is open already
		if err := c.openFile(); err != nil {
			return err
		}
	}
	e, err := g.createObject(c, changes.ObjectPost, (*call).storeFile)
	if err != nil {
		return err
	}
	redirect := c.form.Get("success_action_redirect")
	if redirect == "" {
		redirect = c.form.Get("redirect")
	}
	// A redirect that is no valid URL is ignored.
	if u, err := url.Parse(redirect); err == nil && isHTTPURL(u) {
		if u.RawQuery != "" {
			u.RawQuery += "&"
		}
		u.RawQuery += "bucket=" + url.QueryEscape(c.bucket) + "&key=" + url.QueryEscape(c.key) + "&etag=" +
			url.QueryEscape(s3.QuoteETag(e.ETag))
		c.set("Location", u.String())
		return c.replyEmpty(http.StatusSeeOther)
	}
	location := c.objectURL()
	c.set("Location", location)
	switch c.form.Get("success_action_status") {
	case "200":
		return c.replyEmpty(http.StatusOK)
	case "201":
		result := s3.PostResponse{Location: location, Bucket: c.bucket, Key: c.key, ETag: e.ETag}
		return c.replyXMLStatus(http.StatusCreated, result.Write)
	}
	return c.replyEmpty(http.StatusNoContent)
}

// isHTTPURL reports whether u has the scheme http or https, and a host.
func isHTTPURL(u *url.URL) bool {
	return u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}
