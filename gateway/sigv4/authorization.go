package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// Algorithm is the name of the signature algorithm in requests.
const Algorithm = "AWS4-HMAC-SHA256"

const (
	timeFormat = "20060102T150405Z"
	terminator = "aws4_request"
	serviceS3  = "s3"
	serviceSTS = "sts"
	serviceIAM = "iam"
)

// authorization has the fields of a signature. Its strings share their memory with the request.
type authorization struct {
	accessKey string
	date      string // the day in the credential's scope, in 8 digits
	region    string
	service   string
	signed    []string // the signed headers in the client's order and case; unique, and including "host"
	signature [sha256.Size]byte
	time      string        // the time of the request, in timeFormat
	expires   time.Duration // from 1 s to MaxExpires for a presigned request, and otherwise 0

	// suspect is set if the request has an irregularity that is tolerated as long as the signature
	// is right. If the signature is wrong, the irregularity is the likely cause, so the client gets
	// this error.
	suspect error
}

// presigned reports whether the signature is in the query.
func (a *authorization) presigned() bool { return a.expires > 0 }

func headerError(what string) error {
	return s3.ErrAuthorizationHeaderMalformed.With("The authorization header is malformed; " + what + ".")
}

func queryError(what string) error { return s3.ErrAuthorizationQueryParameters.With(what + ".") }

// InHeader reports whether a request has a version 4 signature in its header. The signature may be
// malformed.
func InHeader(r *http.Request) bool {
	for _, v := range r.Header["Authorization"] {
		if strings.HasPrefix(v, Algorithm) {
			return true
		}
	}
	return false
}

// InQuery reports whether a request has a version 4 signature in its query. The signature may be
// malformed.
func InQuery(r *http.Request) bool {
	q := r.URL.RawQuery
	return strings.Contains(q, "X-Amz-Algorithm=") || strings.Contains(q, "X-Amz-Signature=") ||
		strings.Contains(q, "X-Amz-Credential=")
}

// parseHeader reads the Authorization header. It has the algorithm, and then the fields Credential,
// SignedHeaders and Signature, each once and in any order, with commas or spaces between them.
func parseHeader(h http.Header) (a authorization, err error) {
	values := h["Authorization"]
	if len(values) != 1 {
		return a, s3.ErrInvalidArgument.With("Only one Authorization header is allowed.")
	}
	rest, ok := strings.CutPrefix(values[0], Algorithm+" ")
	if !ok {
		return a, headerError("the algorithm is not " + Algorithm)
	}

	// Read the name=value pairs, and store each value in the variable for its name.
	var credential, signed, signature string
	for rest = strings.TrimLeft(rest, separators); rest != ""; rest = strings.TrimLeft(rest, separators) {
		var name, value string
		name, rest, _ = strings.Cut(rest, "=")
		value, rest = cutValue(rest)
		var field *string
		switch {
		case strings.EqualFold(name, "Credential"):
			field = &credential
		case strings.EqualFold(name, "SignedHeaders"):
			field = &signed
		case strings.EqualFold(name, "Signature"):
			field = &signature
		}
		// Refuse a field that is unknown, repeated or empty.
		if field == nil || *field != "" || value == "" {
			return a, headerError("it must have exactly the fields Credential, SignedHeaders and Signature, each " +
				"once and not empty")
		}
		*field = value
	}
	if credential == "" || signed == "" || signature == "" {
		return a, headerError("it must have the fields Credential, SignedHeaders and Signature")
	}
	err = a.parseFields(credential, signed, signature, headerError)
	return a, err
}

// separators may stand between the fields of an Authorization header.
const separators = ", \t"

// cutValue splits s after the value of a field. A value ends at a comma, or at a space before
// another field. Other spaces belong to the value, for example in the name of a region.
func cutValue(s string) (value, rest string) {
	end := strings.IndexByte(s, ',')
	if end < 0 {
		end = len(s)
	}
	// If a space and then a "=" come before the next comma, another field has begun. The value then
	// ends at the last space before that "=".
	if space := strings.IndexAny(s[:end], " \t"); space >= 0 {
		if equals := strings.IndexByte(s[space:end], '='); equals >= 0 {
			end = strings.LastIndexAny(s[:space+equals], " \t")
		}
	}
	return strings.TrimSpace(s[:end]), s[end:]
}

// parsePresigned reads the X-Amz-* parameters of the query.
func (c *scratch) parsePresigned() (a authorization, err error) {
	var credential, signed, signature, expires string
	required := [...]struct {
		name string
		to   *string
	}{
		{"X-Amz-Credential", &credential}, {"X-Amz-SignedHeaders", &signed}, {"X-Amz-Signature", &signature},
		{"X-Amz-Expires", &expires}, {"X-Amz-Date", &a.time},
	}
	for _, f := range required {
		*f.to = c.get(f.name)
		if *f.to == "" {
			return a, queryError("Query-string authentication version 4 requires the X-Amz-Algorithm, " +
				"X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters")
		}
	}
	if c.get("X-Amz-Algorithm") != Algorithm {
		return a, queryError(`X-Amz-Algorithm only supports "` + Algorithm + `"`)
	}
	// ParseInt clamps a number that is out of range, so the checks of the limits below refuse it.
	n, err := strconv.ParseInt(expires, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrSyntax), expires[0] == '+':
		return a, queryError("X-Amz-Expires should be a number")
	case n > int64(MaxExpires/time.Second):
		return a, s3.ErrAccessDenied.With("X-Amz-Expires must be less than a week (in seconds); that is, the given " +
			"X-Amz-Expires must be less than 604800 seconds")
	case n <= 0:
		return a, s3.ErrAccessDenied.With("X-Amz-Expires must be positive")
	}
	a.expires = time.Duration(n) * time.Second
	err = a.parseFields(credential, signed, signature, queryError)
	return a, err
}

// parseFields reads the three fields that headers and queries have in common. fail turns a message
// into the right error for a header or for a query.
func (a *authorization) parseFields(credential, signed, signature string, fail func(string) error) error {
	// Read the credential.
	const form = `the credential must be of the form "<access key>/YYYYMMDD/region/s3/aws4_request"`
	rest, ok := strings.CutSuffix(credential, "/"+terminator)
	if !ok || len(credential) > maxCredential {
		return fail(form)
	}
	// Split from the end, because an access key may have slashes. The region may be empty.
	for _, f := range [...]*string{&a.service, &a.region, &a.date} {
		i := strings.LastIndexByte(rest, '/')
		if i <= 0 { // a slash at 0 would leave no room for the access key
			return fail(form)
		}
		*f = rest[i+1:]
		rest = rest[:i]
	}
	a.accessKey = rest
	if err := a.setSigned(signed, fail); err != nil {
		return err
	}

	// Decode the signature. copy truncates a signature that is too long, so check the length too.
	var digits [2 * sha256.Size]byte
	copy(digits[:], signature)
	if _, err := hex.Decode(a.signature[:], digits[:]); err != nil || len(signature) != len(digits) {
		return fail("the signature must be 64 hexadecimal digits")
	}
	return nil
}

const (
	// maxCredential limits the bytes of a credential, and with that the size of an entry in the
	// cache of signing keys.
	maxCredential = 256

	// maxSigned limits the number of signed headers.
	maxSigned = s3.MaxFields
)

// setSigned reads the list of signed headers into a.signed. The list is regular if it is sorted and
// in lower case. An irregular list is accepted too, and the signature may then cover either the
// list as it was sent or its regular form. fail makes the error for a message.
func (a *authorization) setSigned(list string, fail func(string) error) error {
	n := strings.Count(list, ";") + 1
	if n > maxSigned {
		return fail("too many headers are signed")
	}
	a.signed = make([]string, 0, n)
	regular := true // the names so far are sorted and in lower case, and therefore unique
	last := ""
	for name := range strings.SplitSeq(list, ";") {
		if name == "" || strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c >= 0x7f || c == ':' }) {
			return fail("the signed headers must be names of headers, with ';' between them")
		}
		regular = regular && name > last && name == strings.ToLower(name)
		if !regular && a.signs(name) {
			return fail("the signed headers must be unique")
		}
		a.signed = append(a.signed, name)
		last = name
	}
	if !a.signs("host") {
		return fail("the header 'host' must be signed")
	}
	if !regular {
		// The client gets this error only if the signature turns out to be wrong.
		a.suspect = fail("the signed headers must be sorted and in lower case")
	}
	return nil
}

// signs reports whether a header is in the list of signed headers.
func (a *authorization) signs(header string) bool {
	return slices.ContainsFunc(a.signed, func(name string) bool { return strings.EqualFold(name, header) })
}

// appendScope appends the scope of the credential: date/region/service/aws4_request.
func (a *authorization) appendScope(b []byte) []byte {
	b = append(b, a.date...)
	b = append(b, '/')
	b = append(b, a.region...)
	b = append(b, '/')
	b = append(b, a.service...)
	return append(b, "/"+terminator...)
}

// parseTime reads a time in timeFormat. Unlike time.Parse, it refuses fractions of seconds.
func parseTime(s string) (time.Time, error) {
	if len(s) != len(timeFormat) {
		return time.Time{}, s3.ErrAccessDenied
	}
	return time.Parse(timeFormat, s)
}

// parseAmzDate reads an X-Amz-Date header. It is in timeFormat, or in a format of the Date header.
func parseAmzDate(s string) (time.Time, error) {
	if strings.Contains(s, " ") {
		return s3.ParseDate(s)
	}
	return parseTime(s)
}
