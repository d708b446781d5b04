//go:build linux

package e2e

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/chromedp/chromedp"
)

// TestPagesInBrowser checks that a web page of another origin can use buckets that have no CORS
// configuration. testdata/pages.html has the checks.
func TestPagesInBrowser(t *testing.T) {
	t.Parallel()
	sdk := newSDK(onServe(t))
	sdk.makeBucket(t, "open")
	sdk.makeBucket(t, "closed")
	_, err := sdk.c.PutBucketPolicy(t.Context(), &awss3.PutBucketPolicyInput{Bucket: aws.String("open"),
		Policy: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",` +
			`"Action":["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::open","arn:aws:s3:::open/*"]}]}`)})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(pageServer{sdk.c})
	defer server.Close()
	c := openTab(t)
	c.do("open", chromedp.Navigate(strings.Replace(server.URL, "127.0.0.1", "app.test", 1)))
	// The page's function run does all checks, and returns "all work" or a report of the failures.
	c.await("run().then((text) => window.outcome = text), true")
	if got := c.await("window.outcome"); got != "all work" {
		t.Error(got)
	}
}

// pageServer serves testdata/pages.html, and signs the requests that the page wants to send.
type pageServer struct{ s3 *awss3.Client }

func (s pageServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/" {
		http.ServeFile(w, r, "testdata/pages.html")
		return
	}
	result, err := s.answer(r)
	if err == nil {
		err = json.NewEncoder(w).Encode(result)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// answer signs what the page asks for: the fields of a form at /form, a presigned URL at /sign, and
// otherwise the headers of a request.
func (s pageServer) answer(r *http.Request) (any, error) {
	ctx := r.Context()
	q := r.URL.Query()
	o := s.s3.Options()
	if r.URL.Path == "/form" {
		form, err := awss3.NewPresignClient(s.s3).PresignPostObject(ctx,
			&awss3.PutObjectInput{Bucket: aws.String("closed"), Key: aws.String("form")})
		if err != nil {
			return nil, err
		}
		return form.Values, nil
	}
	keys, err := o.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, q.Get("method"), *o.BaseEndpoint+q.Get("path"), nil)
	if err != nil {
		return nil, err
	}
	if r.URL.Path == "/sign" {
		req.URL.RawQuery += "&X-Amz-Expires=600"
		link, _, err := v4.NewSigner().PresignHTTP(ctx, keys, req, "UNSIGNED-PAYLOAD", "s3", o.Region, time.Now())
		return link, err
	}
	sum := sha256.Sum256([]byte(q.Get("body")))
	hash := hex.EncodeToString(sum[:])
	req.Header.Set("X-Amz-Content-Sha256", hash)
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, hash, "s3", o.Region, time.Now()); err != nil {
		return nil, err
	}
	return map[string]any{"url": req.URL.String(), "headers": req.Header}, nil
}
