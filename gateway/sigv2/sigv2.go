// Package sigv2 verifies AWS Signature Version 2 of S3 requests (Amazon S3 developer guide, API
// version 2006-03-01, "Signing and Authenticating REST Requests"). The signature is in the
// Authorization header, in the query, or in a form.
//
// Version 2 signs the method, the path, the sub-resources, Content-MD5, Content-Type, the date and
// every x-amz-* header. It does not sign the body and the other headers and parameters. This
// weakness of the protocol is the reason for version 4.
//
// An unknown access key causes the same work as a wrong signature, and signatures are compared in
// constant time. The package has no state.
package sigv2

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// Skew is the allowed difference between the clocks of client and server.
const Skew = 15 * time.Minute

// maxParams is the largest number of query parameters.
const maxParams = s3.MaxFields

// InHeader reports whether a request has a version 2 signature in its header. The signature may be
// malformed.
func InHeader(r *http.Request) bool {
	for _, v := range r.Header["Authorization"] {
		if strings.HasPrefix(v, "AWS ") {
			return true
		}
	}
	return false
}

// InQuery reports whether a request has a version 2 signature in its query. The signature may be
// malformed.
func InQuery(r *http.Request) bool {
	for part := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if strings.HasPrefix(part, "AWSAccessKeyId=") || strings.HasPrefix(part, "Signature=") {
			return true
		}
	}
	return false
}

// request has the fields of a signature, and the query parameters.
type request struct {
	// The field "resource" is the name of the first query parameter, if that name begins with
	// "ostor-" and so selects the management API.
	resource  string
	accessKey string
	signature []byte // decoded from base64
	date      string // the line for Date or Expires in the string to sign
	params    []param
}

type param struct{ name, value string }

// get returns the decoded value of a query parameter, or "".
func (q *request) get(name string) string {
	for i := range q.params {
		if q.params[i].name == name {
			return q.params[i].value
		}
	}
	return ""
}

// getHeader returns the value of the query parameter that stands for a header in a presigned URL.
// name is the canonical name of the header.
func (q *request) getHeader(name string) string {
	for i := range q.params {
		if textproto.CanonicalMIMEHeaderKey(q.params[i].name) == name {
			return q.params[i].value
		}
	}
	return ""
}

// Verify verifies the signature of a request at time now. [InHeader] or [InQuery] must have
// returned true for the request. bucket is the bucket in the Host header, or "" when the bucket is
// in the path.
//
// Errors: s3.ErrInvalidArgument for a malformed signature or two signatures; s3.ErrAccessDenied
// without a date and for an expired request; s3.ErrRequestTimeTooSkewed, s3.ErrInvalidAccessKeyID,
// s3.ErrSignatureDoesNotMatch, and the errors of lookup.
func Verify(r *http.Request, now time.Time, bucket string, lookup s3.Lookup) (*s3.Signature, error) {
	var q request
	if err := q.parseQuery(r.URL.RawQuery); err != nil {
		return nil, err
	}
	sig := &s3.Signature{Version: 2}
	var err error
	if InHeader(r) {
		err = q.readHeader(r, sig, now)
	} else {
		sig.Presigned = true
		err = q.readQuery(r, sig, now)
	}
	if err != nil {
		return nil, err
	}

	// Collect the headers that the signature covers, and find out how it covers the body.
	amz, err := q.amzHeaders(r.Header, sig.Presigned)
	if err != nil {
		return nil, err
	}
	// The signature and the checks use only one value of each of these headers, so refuse a second
	// value.
	for _, name := range [...]string{"Content-Md5", "Content-Type", "Date", "X-Amz-Date", "X-Amz-Content-Sha256"} {
		if len(r.Header[name]) > 1 {
			return nil, s3.ErrInvalidArgument.With("The header " + name + " is given more than once.")
		}
	}
	payload := r.Header.Get("X-Amz-Content-Sha256")
	if sig.Presigned && payload == "" {
		payload = q.getHeader("X-Amz-Content-Sha256")
	}
	sig.Payload, sig.SHA256, err = s3.ParsePayload(payload)
	if err != nil {
		return nil, err
	}

	cred, keyErr := lookup(r.Context(), q.accessKey)
	if keyErr != nil {
		if !errors.Is(keyErr, s3.ErrInvalidAccessKeyID) {
			return nil, keyErr
		}
		// Go on with a dummy secret, so that an unknown key takes as long as a wrong signature.
		cred = s3.Credential{Secret: strings.Repeat("0", 40)}
	}
	text := q.stringToSign(r, amz, bucket, r.URL.EscapedPath())
	ok := q.matches(text, cred.Secret) || q.matchesOtherSpelling(r, amz, bucket, cred.Secret)
	// Report an unknown access key only here, after the work of the comparison.
	if keyErr != nil {
		return nil, q.explain(keyErr, text)
	}
	if !ok {
		return nil, q.explain(s3.ErrSignatureDoesNotMatch, text)
	}
	cred.AccessKey = q.accessKey
	sig.Credential = cred
	return sig, nil
}

// matchesOtherSpelling reports whether the signature fits one of the unusual ways in which clients
// or proxies are known to write the path or the date. amz has the canonical lines of the x-amz-*
// headers. The method may change q.date.
func (q *request) matchesOtherSpelling(r *http.Request, amz []string, bucket, secret string) bool {
	signedWith := func(path string) bool { return q.matches(q.stringToSign(r, amz, bucket, path), secret) }

	// A proxy may have removed escapes from the path.
	if signedWith(encodePath(r.URL.Path)) {
		return true
	}
	// The client may have signed and sent raw characters, which EscapedPath escapes.
	if r.URL.RawPath != "" && signedWith(r.URL.RawPath) {
		return true
	}
	// boto3 signs /bucket/ but asks for /bucket. Both paths name the same bucket.
	path := r.URL.EscapedPath()
	// A bucket's path has one slash, at its start, and a name after it. The Host header must name
	// no bucket.
	isBucketPath := bucket == "" && len(path) > 1 && strings.LastIndexByte(path, '/') == 0
	if isBucketPath && signedWith(path+"/") {
		return true
	}
	// In a request with x-amz-date, the line for Date in the string to sign (q.date) should be
	// empty, but some clients fill it.
	if date := r.Header.Get("Date"); q.date == "" && date != "" {
		q.date = date
		return signedWith(path)
	}
	return false
}

// explain adds to err the text that the client should have signed. An unknown access key and a
// wrong signature get the same details.
func (q *request) explain(err error, stringToSign []byte) error {
	provided := base64.StdEncoding.EncodeToString(q.signature)
	return s3.Explain(err, s3.SignatureDetails(q.accessKey, provided, stringToSign, nil)...)
}

// parseQuery splits and decodes the query. It refuses a parameter that is given twice, and a
// parameter that would look like several parameters in the string to sign.
func (q *request) parseQuery(raw string) error {
	for part := range strings.SplitSeq(raw, "&") {
		if part == "" {
			continue
		}
		if len(q.params) == maxParams {
			return s3.ErrInvalidURI.With("The query has too many parameters.")
		}
		name, value, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(name)
		if err != nil {
			return s3.ErrInvalidURI
		}
		value, err = url.QueryUnescape(value)
		if err != nil {
			return s3.ErrInvalidURI
		}
		for i := range q.params {
			if q.params[i].name == name {
				return s3.ErrInvalidArgument.With("Query parameter " + strconv.Quote(name) +
					" is given more than once.")
			}
		}
		// Subresources are signed with their decoded values, so a value such as "x&acl" would be
		// signed like two parameters.
		if subresources[name] && hasSubresource(value) {
			return s3.ErrInvalidArgument.With("The value of query parameter " + name + " looks like another parameter.")
		}
		// A first parameter such as ostor-users makes this a request to the management API.
		if len(q.params) == 0 && strings.HasPrefix(name, "ostor-") {
			q.resource = name
		}
		q.params = append(q.params, param{name, value})
	}
	return nil
}

// hasSubresource reports whether a value has a "&" that is followed by the name of a signed
// parameter. The string to sign does not escape values, so such a value would look like several
// parameters there. Without this check, the URL for one part of an upload (partNumber=1&uploadId=x)
// could be used to write the object itself: partNumber=1%26uploadId%3Dx has the same signature and
// no uploadId.
func hasSubresource(value string) bool {
	_, more, _ := strings.Cut(value, "&")
	for part := range strings.SplitSeq(more, "&") {
		if name, _, _ := strings.Cut(part, "="); subresources[name] {
			return true
		}
	}
	return false
}

const bothMechanisms = "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query " +
	"string parameter or the Authorization header should be specified."

// readHeader reads the header "AWS <access key>:<signature>" and the date.
func (q *request) readHeader(r *http.Request, sig *s3.Signature, now time.Time) error {
	values := r.Header["Authorization"]
	// The query must not have a signature too.
	for i := range q.params {
		switch q.params[i].name {
		case "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "Signature", "AWSAccessKeyId":
			return s3.ErrInvalidArgument.With(bothMechanisms)
		}
	}
	if len(values) != 1 {
		return s3.ErrInvalidArgument.With("Only one Authorization header is allowed.")
	}
	rest := strings.TrimPrefix(values[0], "AWS ")
	i := strings.LastIndexByte(rest, ':')
	if i <= 0 || !q.setSignature(rest[i+1:]) {
		return s3.ErrInvalidArgument.With("AWS authorization header is invalid. Expected AwsAccessKeyId:signature")
	}
	q.accessKey = rest[:i]

	// x-amz-date has precedence over Date, even if it is empty. With x-amz-date, the line for Date
	// in the string to sign, q.date, stays empty.
	var text string
	if amz := r.Header["X-Amz-Date"]; len(amz) > 0 {
		text = amz[0]
	} else {
		text = r.Header.Get("Date")
		q.date = text
	}
	t, err := s3.ParseDate(text)
	if err != nil || t.Unix() < 0 { // S3 refuses dates before 1970
		return s3.ErrAccessDenied.With("AWS authentication requires a valid Date or x-amz-date header")
	}
	if d := now.Sub(t); d > Skew || d < -Skew {
		return s3.Explain(s3.ErrRequestTimeTooSkewed, s3.Detail{Name: "RequestTime", Value: text},
			s3.Detail{Name: "ServerTime", Value: s3.ErrorTime(now)},
			s3.Detail{Name: "MaxAllowedSkewMilliseconds", Value: strconv.FormatInt(Skew.Milliseconds(), 10)})
	}
	sig.Time = t
	return nil
}

// readQuery reads the parameters AWSAccessKeyId, Expires and Signature.
func (q *request) readQuery(r *http.Request, sig *s3.Signature, now time.Time) error {
	if len(r.Header["Authorization"]) > 0 || q.get("X-Amz-Algorithm") != "" {
		return s3.ErrInvalidArgument.With(bothMechanisms)
	}
	q.accessKey = q.get("AWSAccessKeyId")
	// In the string to sign, Expires takes the place of the date.
	q.date = q.get("Expires")
	// Clients may leave a "+" of base64 unescaped, and the query parser has turned it into a space.
	signature := strings.ReplaceAll(q.get("Signature"), " ", "+")
	if q.accessKey == "" || q.date == "" || !q.setSignature(signature) {
		return s3.ErrAccessDenied.With("Query-string authentication requires the Signature, Expires and " +
			"AWSAccessKeyId parameters")
	}
	const expiresBits = 63 // so that the number fits into an int64
	seconds, err := strconv.ParseUint(q.date, 10, expiresBits)
	if err != nil {
		return s3.ErrAccessDenied.With("Invalid date (should be seconds since epoch): " + q.date)
	}
	if expires := int64(seconds); expires < now.Unix() {
		return s3.Explain(s3.ErrRequestExpired, s3.Detail{Name: "Expires", Value: s3.ErrorTime(time.Unix(expires, 0))},
			s3.Detail{Name: "ServerTime", Value: s3.ErrorTime(now)})
	}
	sig.Time = now // a version 2 URL does not have the time of its signature
	return nil
}

// setSignature decodes the signature into q. It returns false if the signature is malformed.
func (q *request) setSignature(text string) bool {
	sum, err := base64.StdEncoding.Strict().DecodeString(text)
	q.signature = sum
	return err == nil && len(sum) == sha1.Size
}

// amzHeaders returns the canonical lines "name:value\n" of the x-amz-* headers, sorted by name. For
// a presigned request, it includes the headers that the signer put into the query. It returns
// s3.ErrInvalidArgument for a parameter that could pass for several lines, or for another header.
func (q *request) amzHeaders(h http.Header, presigned bool) ([]string, error) {
	var lines []string
	// A query parameter counts only if the request has no header of the same name.
	for i := range q.params {
		p := &q.params[i]
		name := strings.ToLower(p.name)
		if presigned && strings.HasPrefix(name, "x-amz-") && h[textproto.CanonicalMIMEHeaderKey(name)] == nil {
			if err := s3.CheckHeaderParam(p.name, p.value); err != nil {
				return nil, err
			}
			lines = append(lines, name+":"+strings.TrimSpace(p.value)+"\n")
		}
	}
	// Several values of one header are joined by commas.
	for key, values := range h {
		if !strings.HasPrefix(key, "X-Amz-") {
			continue
		}
		b := append([]byte(strings.ToLower(key)), ':')
		for i, v := range values {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(b, strings.TrimSpace(v)...)
		}
		lines = append(lines, string(append(b, '\n')))
	}
	// Sort by name and not by whole line. Otherwise "a-b:" would come before "a:", because '-'
	// sorts before ':'.
	slices.SortFunc(lines, func(a, b string) int {
		return strings.Compare(a[:strings.IndexByte(a, ':')], b[:strings.IndexByte(b, ':')])
	})
	return lines, nil
}

// stringToSign returns the text that the client should have signed. amz has the canonical lines of
// the x-amz-* headers, bucket is the bucket in the Host header or "", and path is already encoded.
func (q *request) stringToSign(r *http.Request, amz []string, bucket, path string) []byte {
	b := make([]byte, 0, 512)
	b = append(b, r.Method...)
	b = append(b, '\n')
	b = append(b, r.Header.Get("Content-Md5")...)
	b = append(b, '\n')
	b = append(b, r.Header.Get("Content-Type")...)
	b = append(b, '\n')
	b = append(b, q.date...)
	b = append(b, '\n')
	for _, line := range amz {
		b = append(b, line...)
	}
	if bucket != "" {
		b = append(b, '/')
		b = append(b, bucket...)
	}
	if path == "" {
		path = "/"
	}
	b = append(b, path...)
	return q.appendSubresources(b)
}

// appendSubresources appends the parameters that version 2 signs, sorted by name, with decoded
// values.
func (q *request) appendSubresources(b []byte) []byte {
	if q.resource != "" { // for the management API, clients sign only the first parameter's name
		b = append(b, '?')
		return append(b, q.resource...)
	}
	slices.SortFunc(q.params, func(a, b param) int { return strings.Compare(a.name, b.name) })
	sep := byte('?')
	for i := range q.params {
		p := &q.params[i]
		if !subresources[p.name] {
			continue
		}
		b = append(b, sep)
		sep = '&'
		b = append(b, p.name...)
		if p.value != "" {
			b = append(b, '=')
			b = append(b, p.value...)
		}
	}
	return b
}

// matches reports whether the request's signature is the signature of text with the secret key.
func (q *request) matches(text []byte, secret string) bool {
	h := hmac.New(sha1.New, []byte(secret))
	h.Write(text)
	return subtle.ConstantTimeCompare(h.Sum(nil), q.signature) == 1
}

// encodePath escapes a path as Amazon does: all bytes but "/" and the unreserved characters of RFC
// 3986.
func encodePath(s string) string {
	const upperHex = "0123456789ABCDEF"
	b := make([]byte, 0, len(s)+8)
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c >= 'A' && c <= 'Z', c >= 'a' && c <= 'z', c >= '0' && c <= '9', strings.IndexByte("-._~/", c) >= 0:
			b = append(b, c)
		default:
			b = append(b, '%', upperHex[c>>4], upperHex[c&15])
		}
	}
	return string(b)
}

// subresources has the query parameters that version 2 signs: parameters that select a subresource,
// and parameters that override headers of the reply. The list has all such parameters of S3 and of
// ostor, so that an attacker cannot add any of them to a signed request.
var subresources = func() map[string]bool {
	m := make(map[string]bool)
	for name := range strings.FieldsSeq(`
		abac accelerate acl analytics annotation attributes cors defaultObjectAcl delete encryption intelligent-tiering
		inventory legal-hold lifecycle location logging metadataConfiguration metadataTable metrics notification
		object-lock ownershipControls partNumber policy policyStatus publicAccessBlock renameObject replication
		requestPayment restore retention select select-type session storageClass tagging torrent uploadId uploads
		usage versionId versioning versions website response-cache-control response-content-disposition
		response-content-encoding response-content-language response-content-type response-expires ostor-accounts
		ostor-buckets ostor-limits ostor-quotas ostor-settings ostor-usage ostor-users`) {
		m[name] = true
	}
	return m
}()
