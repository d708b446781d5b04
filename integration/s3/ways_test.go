package s3

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

// way is one way to sign a request: the signature's version, and where the signature and the
// bucket's name go.
type way struct {
	name      string
	version   int
	presigned bool
	hosted    bool // the bucket is in the host name
}

var ways = []way{
	{name: "V4 header", version: 4},
	{name: "V4 header, virtual host", version: 4, hosted: true},
	{name: "V4 presigned", version: 4, presigned: true},
	{name: "V2 header", version: 2},
	{name: "V2 query", version: 2, presigned: true},
}

// sign returns the HTTP request for a, signed in the way w by who, with at as the time of the
// signature. A presigned request is valid for a minute from then.
func (w way) sign(s *site, a ask, who *account.User, at time.Time) *http.Request {
	s.t.Helper()
	targetPath, query, hasQuery := strings.Cut(a.target, "?")
	bucket, key, _ := strings.Cut(strings.TrimPrefix(targetPath, "/"), "/")
	// With a virtual host, a request of S3 Control (whose paths begin with /v20180820/) has the
	// account's id in the host name. A request of S3 has the bucket's name there instead of in the
	// path.
	if w.hosted && strings.HasPrefix(a.target, "/v20180820/") {
		a.host = who.ID.String() + "." + domain
	} else if w.hosted && bucket != "" {
		a.host = bucket + "." + domain
		a.target = "/" + key
		if hasQuery {
			a.target += "?" + query
		}
	}

	req := s.request(a)
	switch {
	case w.version == 2:
		w.signV2(req, who, at)
	case w.presigned:
		signer := v4.NewSigner(func(o *v4.SignerOptions) {
			o.DisableURIPathEscaping = true
			o.DisableHeaderHoisting = true
		})
		q := req.URL.Query()
		q.Set("X-Amz-Expires", "60")
		req.URL.RawQuery = q.Encode()
		link, _, err := signer.PresignHTTP(s.t.Context(), credentials(who), req, "UNSIGNED-PAYLOAD", "s3", "us-east-1",
			at)
		must.Succeed(s.t, err)
		// The query of the presigned URL has the signature, so give that query to the request.
		_, req.URL.RawQuery, _ = strings.Cut(link, "?")
	default:
		// A request can bring its own value for the body's hash, such as that of a streaming
		// upload.
		sum := hashOf(a.body)
		if v := req.Header.Get("X-Amz-Content-Sha256"); v != "" {
			sum = v
		}
		req.Header.Set("X-Amz-Content-Sha256", sum)
		must.Succeed(s.t, signer().SignHTTP(s.t.Context(), credentials(who), req, sum, "s3", "us-east-1", at))
	}
	return req
}

// unsignedV2 lists the query parameters of the samples that are not subresources. A version 2
// signature does not cover them.
var unsignedV2 = []string{"", "list-type", "id", "events", "annotationName"}

// signV2 adds a version 2 signature to req: in the query if w is presigned, and otherwise in the
// Authorization header.
func (w way) signV2(req *http.Request, who *account.User, at time.Time) {
	// In a presigned request, the time of expiry takes the place of the date.
	date := at.UTC().Format(http.TimeFormat)
	if w.presigned {
		date = strconv.FormatInt(at.Add(time.Minute).Unix(), 10)
	} else {
		req.Header.Set("Date", date)
	}

	// The string to sign has the method, three standard headers, the sorted x-amz-* headers, the
	// path, and the sorted subresources.
	text := req.Method + "\n" + req.Header.Get("Content-Md5") + "\n" + req.Header.Get("Content-Type") + "\n" + date +
		"\n"
	var names []string
	for name := range req.Header {
		if strings.HasPrefix(name, "X-Amz-") {
			names = append(names, strings.ToLower(name))
		}
	}
	slices.Sort(names)
	for _, name := range names {
		text += name + ":" + strings.Join(req.Header.Values(name), ",") + "\n"
	}
	// The field Opaque has the form //HOST/PATH. Only the path is signed.
	path := strings.TrimPrefix(req.URL.Opaque, "//")
	text += path[strings.IndexByte(path, '/'):]
	var subs []string
	for part := range strings.SplitSeq(req.URL.RawQuery, "&") {
		if name, _, _ := strings.Cut(part, "="); !slices.Contains(unsignedV2, name) {
			subs = append(subs, part)
		}
	}
	slices.Sort(subs)
	if len(subs) > 0 {
		text += "?" + strings.Join(subs, "&")
	}
	mac := hmac.New(sha1.New, []byte(who.Keys[0].Secret))
	mac.Write([]byte(text))
	signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
	if !w.presigned {
		req.Header.Set("Authorization", "AWS "+who.Keys[0].AccessKey+":"+signature)
		return
	}
	addQuery(req, "AWSAccessKeyId="+who.Keys[0].AccessKey+"&Expires="+date+"&Signature="+url.QueryEscape(signature))
}

// addQuery appends parameters without escaping them.
func addQuery(r *http.Request, raw string) {
	if r.URL.RawQuery != "" {
		raw = "&" + raw
	}
	r.URL.RawQuery += raw
}

// setQuery sets a parameter, or removes it if the value is "".
func setQuery(r *http.Request, name, value string) {
	q := r.URL.Query()
	q.Set(name, value)
	if value == "" {
		q.Del(name)
	}
	r.URL.RawQuery = q.Encode()
}
