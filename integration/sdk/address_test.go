package sdk

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/s3client/profile"
	"ostor/internal/testkit/must"
)

// TestAddresses checks that our client and the SDK compute the same URL for a bucket, in each of
// Amazon's partitions and at other endpoints.
func TestAddresses(t *testing.T) {
	regions := []string{"us-east-1", "eu-central-1", "ap-new-9", "cn-north-1", "us-gov-west-1", "eusc-de-east-1",
		"us-iso-east-1", "us-isob-east-1", "eu-isoe-west-1", "us-isof-south-1", "aws-cn-global", "auto", "EU"}
	invalid := []string{"a.b", "a_b", "a@b", ":a", "-a", "a-", "a..b", strings.Repeat("r", 64)}
	buckets := []string{"box", "a.b.c", "Upper", "under_score", "ab", "-ab", "ab-", "10.0.0.1", "a b%41ä", "a--b",
		"point-s3alias", strings.Repeat("b", 63), strings.Repeat("b", 64)}
	for _, endpoint := range []string{"", "https://s3.example", "http://127.0.0.1:1/", "http://[::1]:1/a%20b//c"} {
		combine([]string{"use_fips_endpoint = true", "use_dualstack_endpoint = true"}, func(settings []string) {
			if endpoint != "" {
				settings = append(settings, "endpoint_url = "+endpoint)
			}
			compareAddresses(t, settings, regions, buckets)

			// Try invalid regions with only one bucket. At Amazon our client refuses them for every
			// bucket, but the SDK refuses them only if the bucket's name goes into the host name.
			compareAddresses(t, settings, invalid, []string{"box"})
		})
	}
}

// TestOrderOfSettings checks that our client and the SDK give the same precedence to environment
// variables and to the settings of a profile.
func TestOrderOfSettings(t *testing.T) {
	for _, all := range [][]string{
		{"AWS_ENDPOINT_URL=http://a.example", "AWS_ENDPOINT_URL_S3=http://b.example", "endpoint_url = http://c.example",
			"services = own", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", "ignore_configured_endpoint_urls = true"},
		{"AWS_USE_FIPS_ENDPOINT=false", "AWS_USE_FIPS_ENDPOINT=true", "use_fips_endpoint = true"},
		{"AWS_USE_DUALSTACK_ENDPOINT=false", "AWS_USE_DUALSTACK_ENDPOINT=true", "use_dualstack_endpoint = true"},
	} {
		combine(all, func(settings []string) { compareAddresses(t, settings, []string{"eu-west-1"}, []string{"box"}) })
	}

	// Also try empty variables, and a region whose name asks for FIPS.
	for _, other := range []string{"AWS_ENDPOINT_URL=", "AWS_ENDPOINT_URL_S3=", "region = fips-us-east-1"} {
		settings := []string{other, "services = own", "endpoint_url = http://c.example"}
		compareAddresses(t, settings, []string{"eu-west-1"}, []string{"box"})
	}
}

// combine calls f with each subset of all.
func combine(all []string, f func([]string)) {
	// Each value of bits is one subset: bit i says whether the subset has all[i].
	for bits := range 1 << len(all) {
		var subset []string
		for i, s := range all {
			if bits>>i&1 == 1 {
				subset = append(subset, s)
			}
		}
		f(subset)
	}
}

// compareAddresses checks that, with the given settings, our client and the SDK return the same URL
// or the same error for each bucket in each region.
func compareAddresses(t *testing.T, settings, regions, buckets []string) {
	ctx := t.Context()
	configure(t, settings)
	const defaultProfile = ""
	p, err := profile.Load(ctx, defaultProfile)
	must.Succeed(t, err)
	// The empty function leaves the client's transport as it is.
	ours, err := p.Client(ctx, func(*http.Transport) {})
	must.Succeed(t, err)
	loaded, err := config.LoadDefaultConfig(ctx)
	must.Succeed(t, err)
	sdk := s3.NewFromConfig(loaded).Options()
	for _, region := range regions {
		for _, bucket := range buckets {
			got, ourError := ours.Locate(ctx, bucket, region)
			want, theirError := sdk.EndpointResolverV2.ResolveEndpoint(ctx, s3.EndpointParameters{Bucket: &bucket,
				Region: &region, Endpoint: sdk.BaseEndpoint, ForcePathStyle: new(sdk.BaseEndpoint != nil),
				UseFIPS:      new(sdk.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled),
				UseDualStack: new(sdk.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled)})
			same(t, fmt.Sprintf("%s in %s with %q", bucket, region, settings),
				outcome(got, errors.Unwrap(ourError)), outcome(want.URI, theirError))
		}
	}
}

// outcome returns the text of err, or else the URL, so that both can be compared as texts.
func outcome(u url.URL, err error) string {
	if err != nil {
		return err.Error()
	}
	return u.Scheme + "://" + u.Host + u.Path
}

// configure replaces all AWS settings of this process. Each setting is either an environment
// variable, such as "AWS_X=y", or a line of the default profile.
func configure(t *testing.T, settings []string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // This makes the test restore the variable at its end.
			must.Succeed(t, os.Unsetenv(name))
		}
	}
	// The section [services own] has an endpoint for S3, which applies only with the setting
	// "services = own".
	lines := []string{"[services own]", "s3 =", "  endpoint_url = http://d.example",
		"[default]", "aws_access_key_id = id", "aws_secret_access_key = secret"}
	for _, setting := range settings {
		if name, value, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, value)
		} else {
			lines = append(lines, setting)
		}
	}
	file := filepath.Join(t.TempDir(), "config")
	must.Succeed(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600))
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}
