package console

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
)

// visit is a request of a visitor with a session.
type visit struct {
	*Console
	w   http.ResponseWriter
	r   *http.Request
	who s3.Credential

	client *awss3.Client // made by s3
}

func (v *visit) credentials() aws.Credentials {
	return aws.Credentials{AccessKeyID: v.who.AccessKey, SecretAccessKey: v.who.Secret}
}

// s3 returns a client with the rights of the visitor.
func (v *visit) s3() *awss3.Client {
	if v.client == nil {
		v.client = v.clientFor("http://" + internalHost)
	}
	return v.client
}

func (v *visit) clientFor(endpoint string) *awss3.Client {
	keys := v.credentials()
	return awss3.New(awss3.Options{
		BaseEndpoint: &endpoint, UsePathStyle: true, Region: v.Region, Retryer: aws.NopRetryer{},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return keys, nil }),
		HTTPClient:  &http.Client{Transport: transport{v.Gateway, v.r}},
		// A browser can't compute the checksum that the SDK would add to presigned URLs.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
	})
}

// presigner returns a client that presigns requests for the internal host. They are valid under
// each name and port of the console, and nowhere else.
func (v *visit) presigner() *awss3.PresignClient { return awss3.NewPresignClient(v.s3()) }

// manage sends a request of the management API with the keys of the visitor, and decodes its reply
// into out. in and out may be nil.
func (v *visit) manage(method, path string, in, out any) error {
	reply, _, err := admin.Call[json.RawMessage](v.r.Context(), v.send, method, path, "", in)
	if err != nil || out == nil || len(reply) == 0 {
		return err
	}
	return json.Unmarshal(reply, out)
}

// segment escapes a name for a path of the management API, as signatures do. The router would
// remove "." and "..".
func segment(name string) string {
	if isDots(name) {
		return strings.Repeat("%2E", len(name))
	}
	return strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}

// send is an admin.Sender.
func (v *visit) send(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.URL.Scheme, r.URL.Host, r.Host = "http", internalHost, internalHost
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	r.Header.Set("X-Amz-Content-Sha256", hash)
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }) // S3 escapes once
	if err := signer.SignHTTP(r.Context(), v.credentials(), r, hash, "s3", v.Region, v.Clock()); err != nil {
		return nil, err
	}
	return transport{v.Gateway, v.r}.RoundTrip(r)
}

// bucket returns the bucket in the path of the request.
func (v *visit) bucket() string { return v.r.PathValue("bucket") }

// bucketURL returns the page of a bucket, with the parameters "name", "value" and so on. Empty
// values are left out.
func bucketURL(bucket, page string, params ...string) string {
	u := "./buckets/" + url.PathEscape(bucket)
	if page != "" {
		u += "/" + page
	}
	return withParams(u, params...)
}

// maxJSON bounds the JSON that the script of the console sends.
const maxJSON = 4 << 20

func (v *visit) readJSON(value any) error {
	err := json.NewDecoder(io.LimitReader(v.r.Body, maxJSON)).Decode(value)
	if err != nil {
		return &problem{http.StatusBadRequest, "The request is not valid", err.Error()}
	}
	return nil
}

func (v *visit) replyJSON(value any) error {
	v.w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(v.w).Encode(value)
}

// isCode reports whether an error of S3 has one of these codes.
func isCode(err error, codes ...string) bool {
	var e interface{ ErrorCode() string }
	if !errors.As(err, &e) {
		return false
	}
	for _, code := range codes {
		if e.ErrorCode() == code {
			return true
		}
	}
	return false
}
