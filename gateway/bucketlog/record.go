package bucketlog

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"ostor/internal/observe/redact"
)

// Record is one line of a log. An empty text or a negative number is written as "-".
type Record struct {
	Owner     string // the owner of the bucket
	Bucket    string
	Time      time.Time // when the request came
	RemoteIP  string
	Requester string
	RequestID string
	Operation string // the logged operation, such as REST.GET.OBJECT
	Key       string
	Status    int
	Error     string // the S3 error code
	Size      int64  // the size of the object
	Version   string // the version id that the request names
	HostID    string
	Signature string // SigV2 or SigV4
	Cipher    string
	AuthType  string // AuthHeader or QueryString
	Host      string // the header Host
	TLS       string // the version of TLS, such as TLSv1.3
	ByACL     bool   // an ACL allowed the request
	*Exchange        // nil for a part of a request, such as one key of DeleteObjects
}

// Exchange has the fields that only the line of a whole request has.
type Exchange struct {
	RequestURI string        // such as GET /bucket/key HTTP/1.1
	Sent       int64         // bytes of the reply
	Total      time.Duration // from the first byte of the request to the last of the reply
	TurnAround time.Duration // from the last byte of the request to the first of the reply
	Referer    string
	UserAgent  string
}

// Append appends the record to b as a log line, with a line feed. It leaves out secrets, such as
// the signature of a presigned URL.
func (r *Record) Append(b []byte) []byte {
	b = field(b, r.Owner)
	b = field(b, r.Bucket)
	b = r.Time.UTC().AppendFormat(b, "[02/Jan/2006:15:04:05 -0700] ")
	for _, s := range [...]string{r.RemoteIP, r.Requester, r.RequestID, r.Operation, r.key()} {
		b = field(b, s)
	}
	if r.Exchange != nil {
		b = quoted(b, requestLine(r.RequestURI))
	} else {
		b = field(b, "")
	}
	b = number(b, int64(r.Status))
	b = field(b, r.Error)
	if e := r.Exchange; e != nil {
		b = number(b, orNone(e.Sent))
		b = number(b, r.Size)
		b = number(b, e.Total.Milliseconds())
		b = number(b, orNone(e.TurnAround.Milliseconds()))
		b = quoted(b, redact.ForeignURL(e.Referer))
		b = quoted(b, redact.Text(e.UserAgent))
	} else {
		b = field(b, "")
		b = number(b, r.Size)
		// The total time, the turn-around time, the referer and the user agent have no value.
		b = append(b, "- - - - "...)
	}
	const accessPoint, region = "", "" // ostor has no access points, and no regions of callers
	required := ""                     // the field "aclRequired" of the log line
	if r.ByACL {
		required = "Yes"
	}
	for _, s := range [...]string{
		r.Version, r.HostID, r.Signature, r.Cipher, r.AuthType, r.Host, r.TLS, accessPoint, required, region,
	} {
		b = field(b, s)
	}
	b[len(b)-1] = '\n' // replaces the space after the last field
	return b
}

// requestLine returns a line such as GET /bucket/key HTTP/1.1 without the secrets in its URI.
func requestLine(line string) string {
	words := strings.Split(line, " ")
	for i := range words {
		words[i] = redact.URI(words[i])
	}
	return strings.Join(words, " ")
}

// key returns the key as Amazon writes it: encoded like a form value. In the line of a whole
// request or of the source of a copy it is encoded twice, so a space becomes "%2B".
func (r *Record) key() string {
	key := encode(redact.Text(r.Key))
	if strings.HasPrefix(r.Operation, "REST.") {
		key = encode(key)
	}
	return key
}

func encode(key string) string { return strings.ReplaceAll(url.QueryEscape(key), "%2F", "/") }

// orNone turns 0 into -1, which the log shows as "-".
func orNone(n int64) int64 {
	if n == 0 {
		return -1
	}
	return n
}

// number appends n and a space. A negative number is written as "-".
func number(b []byte, n int64) []byte {
	if n < 0 {
		return append(b, "- "...)
	}
	return append(strconv.AppendInt(b, n, 10), ' ')
}

// field appends a text without quotes, and a space. An empty text is written as "-".
func field(b []byte, s string) []byte {
	if s == "" {
		s = "-"
	}
	// The first space makes escape encode the spaces within the text. The second ends the field.
	return append(escape(b, redact.Text(s), ' '), ' ')
}

// quoted appends a text in quotes, and a space. An empty text is written as "-".
func quoted(b []byte, s string) []byte {
	if s == "" {
		s = "-"
	}
	return append(escape(append(b, '"'), s, '"'), '"', ' ')
}

// escape appends s. It writes quotes, control characters, bytes outside of ASCII and the byte
// "end", which ends the field, as %XX. Otherwise a client could write a line that looks like
// somebody else's.
func escape(b []byte, s string, end byte) []byte {
	const digits = "0123456789ABCDEF"
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == end {
			b = append(b, '%', digits[c>>4], digits[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}
