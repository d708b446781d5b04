//go:build linux

package e2e

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"ostor/integration/internal/rig"
)

// The tests in this file send their requests with curl, and not with an S3 client. They cover forms
// and URLs that another program has signed, and public buckets.

// curl runs curl, and returns the status and the body of the reply. The last argument is the URL.
func (s *remote) curl(t *testing.T, args ...string) (status, body string) {
	t.Helper()
	out := s.tool(t, "curl", append([]string{"-sS", "-w", "\n%{http_code}"}, args...)...)
	i := strings.LastIndexByte(out, '\n')
	return out[i+1:], out[:i]
}

// want runs curl, and checks that the reply has the status wantStatus and contains wantBody.
func (s *remote) want(t *testing.T, wantStatus, wantBody string, args ...string) {
	t.Helper()
	if status, body := s.curl(t, args...); status != wantStatus || !strings.Contains(body, wantBody) {
		t.Errorf("curl %s: status %s, want %s and %q in\n%s", strings.Join(args, " "), status, wantStatus, wantBody,
			body)
	}
}

// forms uploads files with HTML forms (POST Object), and checks which forms are accepted. It signs
// their policies with signature versions 2 and 4.
func forms(t *testing.T, s *remote) {
	c := newSDK(s)
	c.makeBucket(t, "forms")
	dir := t.TempDir()
	file := filepath.Join(dir, "holiday.txt")
	long := filepath.Join(dir, "long.txt")
	for name, text := range map[string]string{file: "sun and sea", long: strings.Repeat("rain ", 100)} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	now := time.Now().UTC()
	day := now.Format("20060102")
	stamp := now.Format("20060102T150405Z")
	credential := s.access + "/" + day + "/us-east-1/s3/aws4_request"
	// policy returns a policy that allows 1 to 100 bytes below "up/". conditions has further
	// conditions, each with a comma before it.
	policy := func(expires time.Duration, conditions string) string {
		return base64.StdEncoding.EncodeToString([]byte(fmt.Sprintf(`{"expiration":%q,"conditions":[`+
			`{"bucket":"forms"},["starts-with","$key","up/"],["content-length-range",1,100]%s]}`,
			now.Add(expires).Format("2006-01-02T15:04:05.000Z"), conditions)))
	}

	// v4 and v2 return the form fields with which each signature version signs the policy p.
	v4 := func(p string) []string {
		key := []byte("AWS4" + s.secret)
		for _, part := range []string{day, "us-east-1", "s3", "aws4_request"} {
			key = hmacSHA256(key, part)
		}
		return []string{"x-amz-algorithm=AWS4-HMAC-SHA256", "x-amz-credential=" + credential, "x-amz-date=" + stamp,
			"policy=" + p, "x-amz-signature=" + hex.EncodeToString(hmacSHA256(key, p))}
	}
	const v4Conditions = `,["starts-with","$x-amz-credential",""],` +
		`["starts-with","$x-amz-date",""],["starts-with","$x-amz-algorithm",""]`
	v2 := func(p string) []string {
		h := hmac.New(sha1.New, []byte(s.secret))
		h.Write([]byte(p))
		return []string{"AWSAccessKeyId=" + s.access, "policy=" + p,
			"signature=" + base64.StdEncoding.EncodeToString(h.Sum(nil))}
	}
	// post sends a form with a file and some fields. The reply must have the given status, and must
	// contain the text in the parameter "body".
	post := func(status, body, file string, fields ...string) {
		t.Helper()
		var args []string
		for _, f := range fields {
			args = append(args, "-F", f)
		}
		s.want(t, status, body, append(args, "-F", "file=@"+file+";type=text/plain", s.endpoint+"/forms")...)
	}

	// These forms must be accepted.
	good := policy(time.Hour, v4Conditions)
	post("204", "", file, append(v4(good), "key=up/${filename}")...)
	post("204", "", file, append(v2(policy(time.Hour, "")), "key=up/v2")...)
	post("201", "<Key>up/created</Key>", file,
		append(v4(policy(time.Hour, v4Conditions+`,{"success_action_status":"201"}`)), "key=up/created",
			"success_action_status=201")...)
	post("303", "", file, append(v2(policy(time.Hour,
		`,["starts-with","$success_action_redirect","http://example.com/"]`)), "key=up/redirected",
		"success_action_redirect=http://example.com/done")...)
	post("204", "", file, append(v4(policy(time.Hour,
		v4Conditions+`,{"x-amz-meta-place":"sea"},["starts-with","$Content-Type","text/"]`)), "key=up/meta",
		"x-amz-meta-place=sea", "Content-Type=text/x-sea")...)

	// These forms must be refused.
	post("400", "<Code>EntityTooLarge</Code>", long, append(v4(good), "key=up/long")...)
	post("403", "<Code>AccessDenied</Code>", file, append(v4(good), "key=down/x")...)
	post("403", "<Code>AccessDenied</Code>", file, append(v4(good), "key=up/x", "x-amz-meta-extra=1")...)
	post("403", "<Code>AccessDenied</Code>", file, append(v4(policy(-time.Hour, v4Conditions)), "key=up/x")...)
	unsigned := v4(good)[:4] // all fields but the signature
	post("403", "<Code>SignatureDoesNotMatch</Code>", file,
		append(unsigned, "x-amz-signature="+strings.Repeat("0", 64), "key=up/x")...)
	post("403", "<Code>AccessDenied</Code>", file, "key=up/anonymous")

	// The bucket must have the files of the accepted forms, and no others.
	for _, key := range []string{"up/holiday.txt", "up/v2", "up/created", "up/redirected", "up/meta"} {
		back := filepath.Join(t.TempDir(), "back")
		c.download(t, "forms", key, back)
		if got, err := os.ReadFile(back); string(got) != "sun and sea" {
			t.Errorf("%s holds %q, %v", key, got, err)
		}
	}
	head, err := c.c.HeadObject(t.Context(), &awss3.HeadObjectInput{Bucket: ptr("forms"), Key: ptr("up/meta")})
	if err != nil || head.Metadata["place"] != "sea" || *head.ContentType != "text/x-sea" {
		t.Errorf("up/meta: %+v, %v", head, err)
	}
	if n := c.count(t, "forms", ""); n != 5 {
		t.Errorf("%d objects, want 5", n)
	}
}

// hmacSHA256 returns the HMAC-SHA256 of a text.
func hmacSHA256(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// signedURLs lets each SDK and tool presign URLs, and uses these URLs with curl.
func signedURLs(t *testing.T, s *remote) {
	c := newSDK(s)
	const bucket, key, text = "signed-urls", "a b/ü+%41", "through a presigned URL"
	c.makeBucket(t, bucket)
	src := filepath.Join(t.TempDir(), "src")
	if err := os.WriteFile(src, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	// sure returns a URL without the white space around it, and ends the test after an error.
	sure := func(u string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(u)
	}
	aws := awss3.NewPresignClient(c.c)
	v4 := newMinio(t, s).c
	v2, err := minio.New(s.host(t), &minio.Options{Creds: miniocreds.NewStaticV2(s.access, s.secret, ""),
		Region: "us-east-1", BucketLookup: minio.BucketLookupPath})
	if err != nil {
		t.Fatal(err)
	}
	urlText := func(u *url.URL, err error) (string, error) {
		if err != nil {
			return "", err
		}
		return u.String(), nil
	}

	// Upload the object through the URL of each SDK.
	awsPut, err := aws.PresignPutObject(t.Context(), &awss3.PutObjectInput{Bucket: ptr(bucket), Key: ptr(key)})
	if err != nil {
		t.Fatal(err)
	}
	for name, put := range map[string]string{
		"aws-sdk-go-v2":  awsPut.URL,
		"minio-go SigV4": sure(urlText(v4.PresignedPutObject(t.Context(), bucket, key, time.Hour))),
		"minio-go SigV2": sure(urlText(v2.PresignedPutObject(t.Context(), bucket, key, time.Hour))),
	} {
		t.Log(name)
		s.want(t, "200", "", "-T", src, put)
	}

	// Download the object, whole and in part, through the URL of each SDK and tool.
	awsGet, err := aws.PresignGetObject(t.Context(), &awss3.GetObjectInput{Bucket: ptr(bucket), Key: ptr(key)})
	if err != nil {
		t.Fatal(err)
	}
	gets := map[string]string{
		"aws-sdk-go-v2":  awsGet.URL,
		"minio-go SigV4": sure(urlText(v4.PresignedGetObject(t.Context(), bucket, key, time.Hour, nil))),
		"minio-go SigV2": sure(urlText(v2.PresignedGetObject(t.Context(), bucket, key, time.Hour, nil))),
		"awscli":         sure(s.aws(t, "s3", "presign", "s3://"+bucket+"/"+key), nil),
		"s3cmd":          sure(newS3cmd(t, s).run(t, "signurl", "s3://"+bucket+"/"+key, "+3600"), nil),
		"rclone":         sure(newRclone(t, s).run(t, "link", "--expire", "1h", "o:"+bucket+"/"+key), nil),
	}
	for name, get := range gets {
		t.Log(name)
		s.want(t, "200", text, get)
		s.want(t, "206", text[8:17], "-r", "8-16", get)
		u, err := url.Parse(get)
		if err != nil {
			t.Fatal(err)
		}
		u.Path += "x"
		u.RawPath = ""
		// The signature is valid for only one object key and one method. The URL u names another
		// key, and the reply must not reveal whether that key exists.
		s.want(t, "403", "<Code>SignatureDoesNotMatch</Code>", u.String())
		s.want(t, "403", "<Code>SignatureDoesNotMatch</Code>", "-X", "DELETE", get)
		s.want(t, "403", "<Code>SignatureDoesNotMatch</Code>", "-T", src, get)
	}

	// Without a signature, the bucket refuses the request.
	s.want(t, "403", "<Code>AccessDenied</Code>", s.endpoint+"/"+bucket+"/x")
}

// openBucket makes a bucket and some of its objects public, and reads them as a browser does.
func openBucket(t *testing.T, s *remote) {
	c := newSDK(s)
	c.makeBucket(t, "open")
	for key, body := range map[string]string{"index.html": "<h1>hello</h1>", "img/ü 1.svg": "<svg/>",
		"closed.txt": "closed"} {
		in := &awss3.PutObjectInput{Bucket: ptr("open"), Key: &key, Body: strings.NewReader(body),
			ACL: types.ObjectCannedACLPublicRead, ContentType: ptr("text/html; charset=utf-8"),
			CacheControl: ptr("max-age=60")}
		if key == "closed.txt" {
			in.ACL = types.ObjectCannedACLPrivate
		}
		if _, err := c.c.PutObject(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	base := s.endpoint + "/open"
	browser := []string{"-A", "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0", "-H",
		"Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", "-H", "Accept-Language: de,en;q=0.5",
		"--compressed"}
	// get sends a request with a browser's headers, and with more arguments for curl. The reply
	// must have the given status, and must contain the text in the parameter "body".
	get := func(status, body, url string, more ...string) {
		t.Helper()
		s.want(t, status, body, append(append(append([]string{}, browser...), more...), url)...)
	}

	// The listing must be refused until the bucket itself is public.
	get("403", "AccessDenied", base+"/")
	if _, err := c.c.PutBucketAcl(t.Context(), &awss3.PutBucketAclInput{Bucket: ptr("open"),
		ACL: types.BucketCannedACLPublicRead}); err != nil {
		t.Fatal(err)
	}
	// A gateway may cache the bucket's old ACL for up to five seconds.
	rig.Wait.Until(t, "the public listing", func() bool {
		status, _ := s.curl(t, base+"/")
		return status == "200"
	})
	// A browser gets an HTML listing, whether or not the bucket's URL ends in a slash. Other
	// programs get XML.
	get("200", `href="/open/index.html"`, base+"/")
	get("200", `href="/open/index.html"`, base)
	s.want(t, "200", "<Key>index.html</Key>", base+"/")
	get("200", "<h1>hello</h1>", base+"/index.html")
	get("200", "<svg/>", base+"/img/%C3%BC%201.svg")
	// The address of a page may have unknown query parameters.
	get("200", "<h1>hello</h1>", base+"/index.html?utm_source=elsewhere")
	get("403", "AccessDenied", base+"/closed.txt")
	get("403", "AccessDenied", base+"/none.txt", "-X", "PUT", "-d", "x")

	// Check the headers that browsers and caches use, and the conditional requests that use them.
	status, head := s.curl(t, "-I", base+"/index.html")
	if status != "200" {
		t.Fatalf("HEAD: status %s", status)
	}
	headers := map[string]string{}
	for line := range strings.Lines(head) {
		name, value, _ := strings.Cut(line, ":")
		headers[strings.ToLower(name)] = strings.TrimSpace(value)
	}
	for name, want := range map[string]string{
		"content-type":   "text/html; charset=utf-8",
		"cache-control":  "max-age=60",
		"content-length": "14",
		"accept-ranges":  "bytes",
	} {
		if headers[name] != want {
			t.Errorf("HEAD: %s is %q, want %q", name, headers[name], want)
		}
	}
	get("304", "", base+"/index.html", "-H", "If-None-Match: "+headers["etag"])
	get("304", "", base+"/index.html", "-H", "If-Modified-Since: "+headers["last-modified"])
	get("206", "hello", base+"/index.html", "-H", "Range: bytes=4-8", "-H", "If-Range: "+headers["etag"])

	// The default CORS rule lets a page of another origin read the object.
	if _, head := s.curl(t, "-I", "-H", "Origin: https://app.example.com",
		base+"/index.html"); !strings.Contains(strings.ToLower(head), "access-control-allow-origin: ") {
		t.Errorf("no Access-Control-Allow-Origin in\n%s", head)
	}
	get("200", "", base+"/index.html", "-X", "OPTIONS", "-H", "Origin: https://app.example.com", "-H",
		"Access-Control-Request-Method: GET")
}
