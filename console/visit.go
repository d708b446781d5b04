package console

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	endpoints "github.com/aws/smithy-go/endpoints"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/s3client"
)

// visit is a request of a visitor with a session.
type visit struct {
	*Console
	w   http.ResponseWriter
	r   *http.Request
	who s3.Credential

	token string    // of the temporary key of a single sign-on; "" = the visitor entered keys
	ends  time.Time // when the session expires

	account *admin.User // the root user of the account in the operator's address; nil = none

	client *awss3.Client // made by s3
}

func (v *visit) credentials() aws.Credentials {
	return aws.Credentials{AccessKeyID: v.who.AccessKey, SecretAccessKey: v.who.Secret, SessionToken: v.token}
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
		EndpointResolverV2:         bucketInPath{},
	})
}

// bucketInPath hides the name of a bucket from the rules of the SDK, which take a suffix such as
// --x-s3 for another service of Amazon.
type bucketInPath struct{}

var sdkEndpoints = awss3.NewDefaultEndpointResolverV2()

func (bucketInPath) ResolveEndpoint(ctx context.Context, p awss3.EndpointParameters) (endpoints.Endpoint, error) {
	const plain = "bucket"
	name := aws.ToString(p.Bucket)
	if !strings.Contains(name, "--") {
		return sdkEndpoints.ResolveEndpoint(ctx, p)
	}
	p.Bucket = aws.String(plain)
	e, err := sdkEndpoints.ResolveEndpoint(ctx, p)
	e.URI.RawPath = strings.TrimSuffix(e.URI.EscapedPath(), plain) + s3client.Segment(name)
	e.URI.Path = strings.TrimSuffix(e.URI.Path, plain) + name
	return e, err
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

// send is an admin.Sender.
func (v *visit) send(r *http.Request) (*http.Response, error) {
	client := s3client.Client{Endpoint: url.URL{Scheme: "http", Host: internalHost}, Region: v.Region, Clock: v.Clock,
		Send: transport{v.Gateway, v.r}.RoundTrip,
		Keys: s3client.Static(s3client.Keys{AccessKey: v.who.AccessKey, SecretKey: v.who.Secret,
			SessionToken: v.token})}
	return client.Forward(r)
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
