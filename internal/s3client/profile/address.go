package profile

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// serviceID is the name of S3 in the files and the variables of the AWS tools.
const serviceID = "S3"

// configuredEndpoint returns the endpoint that the AWS tools would use for S3, or "". Variables
// take precedence over files. In both, an endpoint for S3 takes precedence over one for all
// services.
func (p *Profile) configuredEndpoint(ctx context.Context) string {
	// "general" is the endpoint for all services, and "own" the one for S3.
	general := aws.ToString(p.config.BaseEndpoint)
	_, hasGeneral := os.LookupEnv("AWS_ENDPOINT_URL")
	_, hasOwn := os.LookupEnv("AWS_ENDPOINT_URL_S3")
	ignored, _, _ := config.GetIgnoreConfiguredEndpoints(ctx, p.config.ConfigSources)
	onlyGeneralVariable := hasGeneral && !hasOwn
	if ignored || onlyGeneralVariable {
		return general
	}
	if own, found, _ := p.variables.GetServiceBaseEndpoint(ctx, serviceID); found {
		return own
	}
	if own, found, _ := p.shared.GetServiceBaseEndpoint(ctx, serviceID); found {
		return own
	}
	return general
}

// locator finds the URL of a bucket as Amazon's S3 SDK does. The tests in integration/sdk compare
// the two. It does not know directory buckets and Outposts, which need another kind of signature.
type locator struct {
	endpoint        string // "" for Amazon S3
	fips, dualStack bool
}

var (
	// hostBucket matches the bucket names that can be part of a host name. Amazon's certificates
	// allow no dots there.
	hostBucket = regexp.MustCompile(`^[a-z0-9-]{3,63}$`)
	hostLabel  = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$`)
)

// locate returns the URL of a bucket, at Amazon or at the configured endpoint.
func (l locator) locate(ctx context.Context, bucket, region string) (url.URL, error) {
	switch {
	case l.endpoint == "":
		return l.atAmazon(ctx, bucket, region)
	case l.dualStack:
		return url.URL{}, ruleError("Cannot set dual-stack in combination with a custom endpoint.")
	case l.fips:
		return url.URL{}, ruleError("A custom endpoint cannot be combined with FIPS")
	}
	u, err := url.Parse(l.endpoint)
	if err != nil {
		return url.URL{}, err
	}
	return url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(u.Path, "/") + "/" + bucket}, nil
}

// atAmazon returns the URL of a bucket at Amazon S3. The bucket's name goes into the host name if
// it can be part of one, and otherwise into the path.
func (l locator) atAmazon(ctx context.Context, bucket, region string) (url.URL, error) {
	if !hostLabel.MatchString(region) {
		return url.URL{}, ruleError("Invalid region: region was not a valid DNS name.")
	}
	domain, err := domainOf(ctx, region)
	if err != nil {
		return url.URL{}, err
	}
	if l.fips && strings.HasSuffix(domain, ".cn") {
		return url.URL{}, ruleError("Partition does not support FIPS")
	}
	host := "s3"
	if l.fips {
		host += "-fips"
	}
	if l.dualStack {
		host += ".dualstack"
	}
	host += "." + domain
	if hostBucket.MatchString(bucket) {
		return url.URL{Scheme: "https", Host: bucket + "." + host}, nil
	}
	return url.URL{Scheme: "https", Host: host, Path: "/" + bucket}, nil
}

// domainOf returns the domain of all services in a region, such as cn-north-1.amazonaws.com.cn. The
// SDK does not export its table of partitions, so the domain comes from the address of STS. This
// sends no request.
func domainOf(ctx context.Context, region string) (string, error) {
	found, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, sts.EndpointParameters{Region: &region})
	return strings.TrimPrefix(found.URI.Host, "sts."), err
}

// ruleError returns an error in the wording of the SDK's endpoint rules, so that people can find it
// in Amazon's documentation.
func ruleError(text string) error { return fmt.Errorf("endpoint rule error, %s", text) }
