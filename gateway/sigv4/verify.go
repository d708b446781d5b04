package sigv4

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// Options configures a [Verifier].
type Options struct {
	Region    string        // the region that requests must be signed for; "" means us-east-1
	AnyRegion bool          // accept every region
	Skew      time.Duration // allowed difference between the clocks of client and server; 0 means 15 minutes
}

// Verifier verifies signatures.
type Verifier struct {
	region        string
	any           bool
	skew          time.Duration
	keys          keyCache
	unknownSecret string // a random dummy secret, with which unknown access keys are checked
}

// The defaults of [Options], and how long a presigned request can be valid.
const (
	DefaultRegion = "us-east-1"
	DefaultSkew   = 15 * time.Minute
	MaxExpires    = 7 * 24 * time.Hour
)

// New returns a Verifier.
func New(o Options) *Verifier {
	v := &Verifier{region: o.Region, any: o.AnyRegion, skew: o.Skew, unknownSecret: rand.Text()}
	if v.region == "" {
		v.region = DefaultRegion
	}
	if v.skew == 0 {
		v.skew = DefaultSkew
	}
	return v
}

// Verify verifies the signature of a request at time now. [InHeader] or [InQuery] must have
// returned true for the request. Verify does not read the body. Pass its result to [s3.OpenBody],
// which verifies the body.
//
// Errors: s3.ErrAuthorizationHeaderMalformed and s3.ErrAuthorizationQueryParameters for a malformed
// signature or a wrong scope or region; s3.ErrInvalidArgument for two signatures;
// s3.ErrAccessDenied without a date, for headers that are not signed, and for an expired request;
// s3.ErrRequestTimeTooSkewed, s3.ErrInvalidAccessKeyID, s3.ErrSignatureDoesNotMatch, and the errors
// of lookup.
func (v *Verifier) Verify(r *http.Request, now time.Time, lookup s3.Lookup) (*s3.Signature, error) {
	return v.verify(r, now, lookup, serviceS3, nil)
}

// VerifySTS verifies the signature of a request to the Security Token Service. Such a signature
// always covers the body. VerifySTS returns the same errors as [Verifier.Verify].
func (v *Verifier) VerifySTS(r *http.Request, body []byte, now time.Time, lookup s3.Lookup) (*s3.Signature, error) {
	return v.verify(r, now, lookup, serviceSTS, body)
}

// VerifyIAM is like [Verifier.VerifySTS], for a request to the IAM API.
func (v *Verifier) VerifyIAM(r *http.Request, body []byte, now time.Time, lookup s3.Lookup) (*s3.Signature, error) {
	return v.verify(r, now, lookup, serviceIAM, body)
}

// verify verifies a request that must be signed for the given service. body is the body of a
// request to STS or IAM, and is not used for S3.
func (v *Verifier) verify(r *http.Request, now time.Time, lookup s3.Lookup, service string, body []byte) (
	*s3.Signature, error) {
	c := getScratch()
	defer c.release()
	if err := c.parseQuery(r.URL); err != nil {
		return nil, err
	}
	sig := &s3.Signature{Version: 4}
	a, err := v.readAuthorization(r, c, sig, now)
	if err != nil {
		return nil, err
	}
	if err := v.checkScope(&a, sig, service); err != nil {
		return nil, err
	}

	// Determine the last line of the canonical request, which stands for the body.
	var payload string
	if service == serviceS3 {
		payload, err = v.payloadHash(&a, r.Header, c, sig)
		if err != nil {
			return nil, err
		}
	} else {
		sum := sha256.Sum256(body)
		payload = hex.EncodeToString(sum[:])
	}
	if err := c.checkHeaders(r.Header, &a, sig.Presigned); err != nil {
		return nil, err
	}

	cred, keyErr := lookup(r.Context(), a.accessKey)
	if keyErr != nil {
		if !errors.Is(keyErr, s3.ErrInvalidAccessKeyID) {
			return nil, keyErr
		}
		// Go on with a dummy secret, so that an unknown key takes as long as a wrong signature.
		cred = s3.Credential{Secret: v.unknownSecret}
	}

	// Try the ways in which the client may have written the canonical request.
	key := v.keys.get(cred.AccessKey, cred.Secret, a.date, a.region, service)
	usual := spelling{host: r.Host, payload: payload}
	signed, ok := c.findSpelling(r, &a, key, usual)
	switch {
	// The request has an irregularity that is tolerated only with a right signature, such as an
	// unsorted list of signed headers. Report the irregularity as the likely cause.
	case !ok && a.suspect != nil:
		return nil, a.suspect
	// The access key is unknown.
	case keyErr != nil:
		return nil, c.explain(keyErr, r, &a, usual)
	case !ok:
		// A Mismatch keeps the request and its key, so that the caller can look for the cause.
		return nil, &Mismatch{c.explain(s3.ErrSignatureDoesNotMatch, r, &a, usual), r, a, key, usual}
	}

	// The signature is right. Complete the result.
	// The payloads differ if the client has signed UNSIGNED-PAYLOAD, and not the body's hash.
	if signed.payload != payload {
		sig.Payload = s3.PayloadUnsigned
		sig.SHA256 = [sha256.Size]byte{}
	}
	cred.AccessKey = a.accessKey
	sig.Credential = cred
	hasSignedChunks := sig.Payload == s3.PayloadChunked || sig.Payload == s3.PayloadChunkedTrailer
	if hasSignedChunks && !sig.Presigned {
		sig.Chunks = newChain(key.key, &a)
	}
	return sig, nil
}

// readAuthorization reads the signature's fields from the header or from the query, and checks the
// time of the request. It sets sig.Presigned and sig.Time. c must have the parsed query.
func (v *Verifier) readAuthorization(r *http.Request, c *scratch, sig *s3.Signature, now time.Time) (
	a authorization, err error) {
	const both = "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string " +
		"parameter or the Authorization header should be specified."
	if InHeader(r) {
		if c.hasSignature() {
			return a, s3.ErrInvalidArgument.With(both)
		}
		a, err = parseHeader(r.Header)
		if err != nil {
			return a, err
		}
		err = v.checkDate(&a, r.Header, sig, now)
		return a, err
	}

	// The signature is in the query, so there must be no Authorization header of any kind.
	if len(r.Header["Authorization"]) > 0 {
		return a, s3.ErrInvalidArgument.With(both)
	}
	sig.Presigned = true
	a, err = c.parsePresigned()
	if err != nil {
		return a, err
	}
	err = v.checkPresigned(&a, sig, now)
	return a, err
}

// findSpelling returns the variant of the canonical request that the client has signed, if there is
// one. It tries the usual variant first.
func (c *scratch) findSpelling(r *http.Request, a *authorization, key *cachedKey, usual spelling) (spelling, bool) {
	if c.matches(r, a, key, usual) {
		return usual, true
	}
	for _, s := range c.otherSpellings(r, a, usual) {
		if c.matches(r, a, key, s) {
			return s, true
		}
	}
	return spelling{}, false
}

// matches computes the signature and compares it with the request's signature.
func (c *scratch) matches(r *http.Request, a *authorization, key *cachedKey, s spelling) bool {
	c.canonical(r, a, s)
	c.stringToSign(a)
	// Replace the string to sign in c.b by its signature.
	c.b = key.sign(c.b[:0], c.b)
	return subtle.ConstantTimeCompare(c.b, a.signature[:]) == 1
}

// stringToSign replaces the canonical request in c.b by the string to sign.
func (c *scratch) stringToSign(a *authorization) {
	sum := sha256.Sum256(c.b)
	c.b = append(c.b[:0], Algorithm+"\n"...)
	c.b = append(c.b, a.time...)
	c.b = append(c.b, '\n')
	c.b = a.appendScope(c.b)
	c.b = append(c.b, '\n')
	c.b = hex.AppendEncode(c.b, sum[:])
}

// explain adds to err the text that the client should have signed. It is called for an unknown
// access key and for a wrong signature.
//
// It shows the canonical request only when the client itself sends all signed headers. Otherwise
// somebody could claim to have signed a header that a proxy adds, and would see its value. A proxy
// cannot add a query parameter or an X-Amz-* header, because that breaks every signature.
func (c *scratch) explain(err error, r *http.Request, a *authorization, s spelling) error {
	c.canonical(r, a, s)
	var canonical []byte
	if !slices.ContainsFunc(a.signed, mayBeFromProxy) {
		canonical = bytes.Clone(c.b)
	}
	// stringToSign replaces the canonical request in c.b by the string to sign.
	c.stringToSign(a)
	return s3.Explain(err, s3.SignatureDetails(a.accessKey, hex.EncodeToString(a.signature[:]), c.b, canonical)...)
}

// mayBeFromProxy reports whether a proxy may have added a header, that is, whether it is not one of
// those that clients send. name is in lower case.
func mayBeFromProxy(name string) bool {
	switch name {
	case "accept", "accept-encoding", "cache-control", "date", "expect", "host", "range", "user-agent":
		return false
	}
	return !strings.HasPrefix(name, "x-amz-") && !strings.HasPrefix(name, "amz-sdk-") &&
		!strings.HasPrefix(name, "content-") && !strings.HasPrefix(name, "if-")
}

// checkDate reads the time of a request that is signed in its header, from X-Amz-Date or else from
// Date, and compares it with now. It sets sig.Time and a.time.
func (v *Verifier) checkDate(a *authorization, h http.Header, sig *s3.Signature, now time.Time) error {
	var err error
	switch d := h["X-Amz-Date"]; {
	case len(d) > 1:
		return s3.ErrAccessDenied.With("X-Amz-Date is given more than once.")
	case len(d) == 1:
		sig.Time, err = parseAmzDate(d[0])
		// The string to sign needs the time in timeFormat, so another format is converted. A parse
		// error is handled after the switch.
		if len(d[0]) == len(timeFormat) {
			a.time = d[0]
		} else {
			a.time = sig.Time.UTC().Format(timeFormat)
		}
	default:
		d := h["Date"]
		if len(d) != 1 {
			return s3.ErrAccessDenied.With("AWS authentication requires a valid Date or x-amz-date header")
		}
		sig.Time, err = s3.ParseDate(d[0])
		a.time = sig.Time.UTC().Format(timeFormat)
	}
	if err != nil || sig.Time.Unix() < 0 { // S3 refuses dates before 1970
		return s3.ErrAccessDenied.With("AWS authentication requires a valid Date or x-amz-date header")
	}
	if d := now.Sub(sig.Time); d > v.skew || d < -v.skew {
		return s3.Explain(s3.ErrRequestTimeTooSkewed, s3.Detail{Name: "RequestTime", Value: a.time},
			s3.Detail{Name: "ServerTime", Value: s3.ErrorTime(now)},
			s3.Detail{Name: "MaxAllowedSkewMilliseconds", Value: strconv.FormatInt(v.skew.Milliseconds(), 10)})
	}
	return nil
}

// ErrNotYetValid is the error for a presigned request that was signed in the future.
var ErrNotYetValid = s3.ErrAccessDenied.With("Request is not valid yet")

// checkPresigned checks that a presigned request is valid at time now.
func (v *Verifier) checkPresigned(a *authorization, sig *s3.Signature, now time.Time) error {
	t, err := parseTime(a.time)
	if err != nil {
		return queryError(`X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`)
	}
	sig.Time = t
	switch {
	case t.Sub(now) > v.skew:
		return ErrNotYetValid
	case now.Sub(t) > a.expires:
		return s3.Explain(s3.ErrRequestExpired,
			s3.Detail{Name: "X-Amz-Expires", Value: strconv.FormatInt(int64(a.expires/time.Second), 10)},
			s3.Detail{Name: "Expires", Value: s3.ErrorTime(t.Add(a.expires))},
			s3.Detail{Name: "ServerTime", Value: s3.ErrorTime(now)})
	}
	return nil
}

// checkScope checks the date, region and service of the credential.
func (v *Verifier) checkScope(a *authorization, sig *s3.Signature, service string) error {
	fail := headerError
	if sig.Presigned {
		fail = queryError
	}
	isGlobalRegion := a.region == DefaultRegion || a.region == ""
	switch {
	case a.date != a.time[:len("20060102")]:
		return fail("the credential's date is not the date of the request")
	case a.service != service:
		return fail("the credential's service is wrong; expecting '" + service + "'")
	case service != serviceS3 && isGlobalRegion:
		// Clients sign requests to STS and IAM for Amazon's global endpoint, and never ask these
		// services for their region. So the global region is always accepted.
	case !v.any && a.region != v.region: // v.any accepts every region
		return &WrongRegion{a.region, fail("the region '" + a.region + "' is wrong; expecting '" + v.region + "'")}
	}
	return nil
}

// WrongRegion is the error for a request that was signed for another region than the verifier's.
// Callers may get it wrapped in another error.
type WrongRegion struct {
	Signed string // the region in the credential
	reply  error
}

func (w *WrongRegion) Error() string { return w.reply.Error() }

// Unwrap returns the error for the client.
func (w *WrongRegion) Unwrap() error { return w.reply }

// payloadHeader says how the signature covers the body.
const payloadHeader = "X-Amz-Content-Sha256"

// payloadHash returns the last line of the canonical request, which stands for the body. It sets
// sig.Payload and sig.SHA256 to what that line means.
func (v *Verifier) payloadHash(a *authorization, h http.Header, c *scratch, sig *s3.Signature) (string, error) {
	// The value comes from the header. A presigned URL may have it in its query, or not at all.
	values := h[payloadHeader]
	var value string
	switch {
	case len(values) > 1:
		return "", s3.ErrInvalidArgument.With("x-amz-content-sha256 is given more than once.")
	case len(values) == 1:
		value = values[0]
	case sig.Presigned:
		value, _ = c.hoisted(payloadHeader)
	default:
		return "", s3.ErrInvalidRequest.With("Missing required header for this request: x-amz-content-sha256")
	}
	if value == "" {
		if !sig.Presigned {
			return "", s3.ErrInvalidArgument.With("x-amz-content-sha256 is empty.")
		}
		value = s3.UnsignedPayload
	}
	var err error
	sig.Payload, sig.SHA256, err = s3.ParsePayload(value)
	return value, err
}
