// Package profile finds an S3 server, its region and its keys as the AWS tools do: in their files,
// their variables, and all other sources of Amazon's SDK.
//
// One rule differs from the AWS tools. If the caller names a profile, its endpoint and region take
// precedence over the variables. In an administrator's shell, these often describe another server.
//
// No error contains a secret. The goroutines of the package end before Load returns.
package profile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"

	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/parse"
)

// Profile is a loaded profile.
type Profile struct {
	Region string // "" if neither the profile nor a variable names a region

	config    aws.Config
	variables config.EnvConfig
	shared    config.SharedConfig
	named     bool
	files     *files
}

// Load reads the profile with a name. If the name is empty, the environment variables take
// precedence, followed by the profile in AWS_PROFILE or the default profile.
func Load(ctx context.Context, name string) (*Profile, error) {
	// With keys in the environment, a file that cannot be read is no error.
	keysInVariables := name == "" && os.Getenv("AWS_ACCESS_KEY_ID") != ""
	f, err := readFiles(name, keysInVariables)
	if err != nil {
		return nil, err
	}
	defer f.close()
	c, err := f.load(ctx, name)
	if _, missing := errors.AsType[config.SharedConfigProfileNotExistError](err); missing {
		return nil, fault.New(fault.Invalid, "the AWS profile %q does not exist: %s has no [profile %[1]s], and %[3]s "+
			"has no [%[1]s]%s", f.profile, f.names[0], f.names[1], f.unread)
	}
	//nolint:gocritic // Amazon's SDK has no type for this error
	if err != nil && strings.Contains(err.Error(), "partial credentials") {
		return nil, fault.New(fault.Invalid, "a profile in %s or %s has only one of aws_access_key_id and "+
			"aws_secret_access_key: %v", f.names[0], f.names[1], err)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "read the AWS profile %q from %s", f.profile, f.names[0])
	}

	// Keep the settings from the environment and those from the files apart.
	p := &Profile{Region: c.Region, config: c, named: name != "", files: f}
	for _, source := range c.ConfigSources {
		switch source := source.(type) {
		case config.EnvConfig:
			p.variables = source
		case config.SharedConfig:
			p.shared = source
		}
	}

	// The region of a named profile goes before that of the environment.
	if p.named {
		p.Region = cmp.Or(p.shared.Region, p.Region)
	}
	p.Region = parse.Trim(p.Region)
	if p.Region == "aws-global" {
		p.Region = "us-east-1"
	}
	// A region has only printable ASCII characters, without spaces and slashes.
	if strings.ContainsFunc(p.Region, func(r rune) bool { return r <= ' ' || r > '~' || r == '/' }) {
		return nil, fault.New(fault.Invalid, "the region of the AWS profile %q must be one word, such as us-east-1",
			f.profile)
	}
	return p, nil
}

// SDKConfig returns the SDK's own configuration for a profile. Unlike [Load], it gives a named
// profile no precedence over the environment, and does not check the region.
func SDKConfig(ctx context.Context, name string) (aws.Config, error) {
	const optional = true // skip a file that cannot be read, as the SDK does
	f, err := readFiles(name, optional)
	if err != nil {
		return aws.Config{}, err
	}
	defer f.close()
	c, err := f.load(ctx, name)
	return c, fault.Wrap(fault.Invalid, err, "read the profile")
}

// Endpoint returns the URL of the server, and "" for Amazon S3. An endpoint that is written where
// it has no effect is an error, because the keys and the data would go to Amazon instead.
func (p *Profile) Endpoint(ctx context.Context) (string, error) {
	text := p.configuredEndpoint(ctx)
	// If the caller has named the profile, its endpoint goes before that of the environment.
	if p.named {
		ofS3, _, _ := p.shared.GetServiceBaseEndpoint(ctx, serviceID)
		text = cmp.Or(ofS3, p.shared.BaseEndpoint, text)
	}

	// Without an endpoint, the server is Amazon S3, unless something shows that another was meant.
	ignored, _, _ := config.GetIgnoreConfiguredEndpoints(ctx, p.config.ConfigSources)
	switch services := p.shared.ServicesSectionName; {
	// There is an endpoint, which is checked below.
	case text != "":
	case ignored:
		return "", nil
	case p.files.configErr != nil:
		return "", fault.Wrap(fault.Invalid, p.files.configErr, "find the endpoint")
	// The profile has an endpoint that the SDK has not taken. p.files.endpoint names its file and
	// line.
	case p.files.endpoint != "":
		return "", fault.New(fault.Invalid, "the endpoint in %s has no effect: write endpoint_url = URL, without "+
			"indentation, into the section [profile %s] of %s", p.files.endpoint, p.files.profile, p.files.names[0])
	case services != "" && len(p.shared.Services.ServiceValues) == 0:
		return "", fault.New(fault.Invalid, "the section [services %s] in %s is missing or empty: it needs a line "+
			"s3 = and below it an indented endpoint_url", services, p.files.names[0])
	default:
		return "", nil
	}
	u, err := url.Parse(parse.Trim(text))
	if err != nil || !isEndpoint(u) {
		// Do not quote the text, which may contain a password, or the next line of the file.
		return "", fault.New(fault.Invalid, "endpoint_url of the AWS profile %q, or AWS_ENDPOINT_URL, must be a URL "+
			"like https://s3.example.com, with nothing after it", p.files.profile)
	}
	u.User = nil
	return u.String(), nil
}

// isEndpoint reports whether a URL is one of HTTP or HTTPS with a host, and has no query or
// fragment.
func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.RawQuery == "" && u.Fragment == ""
}

// Keys returns the profile's keys. It renews temporary keys when they expire.
func (p *Profile) Keys(ctx context.Context) (s3client.Keys, error) {
	k, err := p.config.Credentials.Retrieve(ctx)
	if err != nil {
		text := err.Error() //nolint:gocritic // Amazon's SDK has no type for this error
		// Cut off the output of a credential_process, which the SDK quotes and which may have a
		// secret.
		if before, _, quotes := strings.Cut(text, "parse failed of process output"); quotes {
			text = before + "credential_process did not print the JSON that the AWS tools expect"
		}
		return s3client.Keys{}, errors.New(text + p.files.unread)
	}
	return s3client.Keys{AccessKey: parse.Line(k.AccessKeyID), SecretKey: parse.Line(k.SecretAccessKey),
		SessionToken: parse.Line(k.SessionToken)}, nil
}

// Explain adds a hint to the error SignatureDoesNotMatch if a comment in the profile may have cut
// the secret key short. It returns other errors unchanged.
func (p *Profile) Explain(err error) error {
	if !s3client.HasCode(err, "SignatureDoesNotMatch") || p.files.comment == "" {
		return err
	}
	return fmt.Errorf("%w; the secret key in %s ends before its # or ;, which begins a comment after a space: if "+
		"the rest belongs to the key, use a key without a space", err, p.files.comment)
}

// Client returns a client of the server. It uses the CA bundle of the profile, and the proxy of the
// environment. tune can adjust the client's transport. For Amazon S3 the name of a bucket goes into
// the host name, and for other servers into the path.
func (p *Profile) Client(ctx context.Context, tune func(*http.Transport)) (*s3client.Client, error) {
	endpoint, err := p.Endpoint(ctx)
	if err != nil {
		return nil, err
	}
	t := p.config.HTTPClient.(*awshttp.BuildableClient).GetTransport()
	t.DisableCompression = true
	tune(t)
	fips := cmp.Or(p.variables.UseFIPSEndpoint, p.shared.UseFIPSEndpoint)
	dualStack := cmp.Or(p.variables.UseDualStackEndpoint, p.shared.UseDualStackEndpoint)
	l := locator{endpoint, fips == aws.FIPSEndpointStateEnabled, dualStack == aws.DualStackEndpointStateEnabled}
	region := p.Region
	// A region such as fips-us-east-1 or us-east-1-fips selects the FIPS endpoint.
	if endpoint == "" && strings.Contains(region, "fips") {
		l.fips = true
		region = strings.NewReplacer("fips-", "", "-fips", "").Replace(region)
	}
	return &s3client.Client{Send: t.RoundTrip, Keys: p.Keys, Region: region, FollowRegion: true,
		Locate: func(ctx context.Context, bucket, region string) (url.URL, error) {
			found, err := l.locate(ctx, bucket, region)
			return found, fault.Wrap(fault.Invalid, err, "find the address of the bucket %s", bucket)
		}}, nil
}
