package policy

import (
	"regexp"
	"slices"
	"strings"
)

// keyNames are the condition keys of Amazon S3 and the global ones (Service Authorization
// Reference, "Condition keys for Amazon S3"; IAM User Guide, "AWS global condition context keys").
// A key that ends with a slash is followed by the name of a tag. No request has a value for keys
// about things that ostor does not have, such as a VPC.
var keyNames = strings.Fields(`
	aws:AssumedRoot aws:CalledVia aws:CalledViaAWSMCP aws:CalledViaFirst aws:CalledViaLast aws:ChatbotSourceArn
	aws:CurrentTime aws:Ec2InstanceSourcePrivateIPv4 aws:Ec2InstanceSourceVpc aws:EpochTime aws:FederatedProvider
	aws:IsMcpServiceAction aws:MultiFactorAuthAge aws:MultiFactorAuthPresent aws:PrincipalAccount aws:PrincipalArn
	aws:PrincipalIsAWSService aws:PrincipalOrgID aws:PrincipalOrgPaths aws:PrincipalServiceName
	aws:PrincipalServiceNamesList aws:PrincipalTag/ aws:PrincipalType aws:Referer aws:RequestedRegion
	aws:RequestTag/ aws:ResourceAccount aws:ResourceOrgID aws:ResourceOrgPaths aws:ResourceTag/ aws:SecureTransport
	aws:SourceAccount aws:SourceArn aws:SourceIdentity aws:SourceIp aws:SourceOrgID aws:SourceOrgPaths
	aws:SourceOwner aws:SourceVpc aws:SourceVpcArn aws:SourceVpce aws:TagKeys aws:TokenIssueTime aws:UserAgent
	aws:userid aws:username aws:ViaAWSMCPService aws:ViaAWSService aws:VpceAccount aws:VpceOrgID aws:VpceOrgPaths
	aws:VpcSourceIp

	codebuild:BuildArn codebuild:ProjectArn ec2:RoleDelivery ec2:SourceInstanceArn glue:CredentialIssuingService
	glue:RoleAssumedBy identitystore:UserId lambda:SourceFunctionArn saml:namequalifier saml:sub saml:sub_type
	ssm:SourceInstanceArn

	s3:AccessGrantScope s3:AccessGrantsInstanceArn s3:AccessGrantsLocationScope s3:AccessPointNetworkOrigin
	s3:AccessPointTag/ s3:annotation-prefix s3:authType s3:BucketTag/ s3:DataAccessPointAccount
	s3:DataAccessPointArn s3:delimiter s3:deliverySourceArn s3:destinationRegion s3:ExistingJobOperation
	s3:ExistingJobPriority s3:ExistingObjectTag/ s3:if-match s3:if-none-match s3:InventoryAccessibleOptionalFields
	s3:isReplicationPauseRequest s3:JobSuspendedCause s3:locationconstraint s3:logType s3:max-annotation-results
	s3:max-keys s3:object-lock-event-hold s3:object-lock-event-hold-duration-days s3:object-lock-legal-hold
	s3:object-lock-mode s3:object-lock-remaining-retention-days s3:object-lock-retain-until-date
	s3:ObjectCreationOperation s3:prefix s3:RequestJobOperation s3:RequestJobPriority s3:RequestObjectTag/
	s3:RequestObjectTagKeys s3:ResourceAccount s3:resourceArnBeingAuthorized s3:signatureAge s3:signatureversion
	s3:TlsVersion s3:versionid s3:x-amz-acl s3:x-amz-bucket-namespace s3:x-amz-content-sha256 s3:x-amz-copy-source
	s3:x-amz-grant-full-control s3:x-amz-grant-read s3:x-amz-grant-read-acp s3:x-amz-grant-write
	s3:x-amz-grant-write-acp s3:x-amz-metadata-directive s3:x-amz-object-annotation-directive
	s3:x-amz-object-if-match s3:x-amz-object-ownership s3:x-amz-server-side-encryption
	s3:x-amz-server-side-encryption-aws-kms-key-id s3:x-amz-server-side-encryption-customer-algorithm
	s3:x-amz-storage-class s3:x-amz-website-redirect-location`)

// keys has keyNames in lower case.
var keys = func() map[string]bool {
	m := make(map[string]bool)
	for _, k := range keyNames {
		m[strings.ToLower(k)] = true
	}
	return m
}()

// keyKnown reports whether a condition key in lower case is valid in all kinds of policies.
func keyKnown(lower string) bool {
	if isTagKey(lower) {
		return lower != keyFamily(lower) // the name of a tag must follow the prefix
	}
	return keys[lower] || isClaim(lower)
}

// isClaim reports whether a key names a claim of a web identity, such as
// token.actions.githubusercontent.com:sub (IAM User Guide, "Available keys for AWS OIDC
// federation"). Any provider has the claims sub and aud. The four providers that are built into
// Amazon's IAM have more.
func isClaim(lower string) bool {
	i := strings.LastIndexByte(lower, ':')
	if i < 0 {
		return false
	}
	provider, claim := lower[:i], lower[i+1:]
	if !providerName.MatchString(provider) {
		return false
	}
	if claim == "sub" || claim == "aud" {
		return true
	}
	isBuiltIn := slices.Contains([]string{"cognito-identity.amazonaws.com", "www.amazon.com", "graph.facebook.com",
		"accounts.google.com"}, provider)
	return isBuiltIn && slices.Contains([]string{"amr", "app_id", "id", "oaud", "user_id"}, claim)
}

// providerName matches the URL of an issuer without its scheme. The host has a dot or a port.
var providerName = regexp.MustCompile(`^[a-z0-9-]+((\.[a-z0-9-]+)+(:\d+)?|:\d+)(/.*)?$`)

// knowsKey reports whether this policy may have a key, which is in lower case. The policy of a user
// may have statements for other services, with their keys.
func (p *parser) knowsKey(lower string) bool {
	service, name, _ := strings.Cut(lower, ":")
	switch {
	case keyKnown(lower):
		return true
	case p.trust && isTrustKey(lower):
		return true
	case !p.identity || name == "" || !isOtherService(service):
		// Only a user's policy may have the keys of other services.
		return false
	case service == "aws": // keyKnown would have found a valid global key
		return false
	case misspells(service, "aws") && keyKnown("aws:"+name): // a global key with a typing mistake in "aws"
		return false
	}
	// At MinIO, the keys jwt:* and ldap:* have values in S3 requests. Here they have none, so a
	// policy with these keys would silently mean something else.
	return service != "jwt" && service != "ldap"
}

// keyHint suggests how to correct an unknown condition key, as [hint] does.
func keyHint(key string) string {
	// Cut off the name of a tag, after the slash. If what remains is a known key, the mistake was
	// that the name of the tag was missing.
	if family, _, ok := strings.Cut(key, "/"); ok {
		key = family + "/"
	}
	if keys[strings.ToLower(key)] {
		return "; add the name of a tag"
	}
	return hint(key, keyNames)
}

// NeedsObjectTags reports whether a decision can depend on the tags of the existing object
// (s3:ExistingObjectTag/...).
func (p *Policy) NeedsObjectTags() bool { return p.uses("s3:existingobjecttag/") }

// NeedsRequestTags reports whether a decision can depend on the tags in the request
// (s3:RequestObjectTag/..., s3:RequestObjectTagKeys).
func (p *Policy) NeedsRequestTags() bool {
	if p.uses("s3:requestobjecttag") {
		return true
	}
	// In a write, a policy from MinIO also compares s3:ExistingObjectTag with the request's tags.
	return p.OfMinIO() && p.NeedsObjectTags()
}

// uses reports whether a statement of the policy depends on a key that begins with prefix.
func (p *Policy) uses(prefix string) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.uses(prefix) })
}

// uses reports whether a resource or a condition depends on a key that begins with prefix.
func (s *statement) uses(prefix string) bool {
	return slices.ContainsFunc(s.resources, func(r pattern) bool { return r.uses(prefix) }) ||
		slices.ContainsFunc(s.conditions, func(c condition) bool { return c.uses(prefix) })
}

// uses reports whether the condition depends on a key that begins with prefix.
func (c *condition) uses(prefix string) bool {
	if strings.HasPrefix(c.key, prefix) {
		return true
	}
	return slices.ContainsFunc(c.operands, func(o operand) bool {
		if o.pat.uses(prefix) {
			return true
		}
		// An Arn operator keeps its pattern as text, so search that text if it may have variables.
		mayHaveVariables := o.yes
		return mayHaveVariables && strings.Contains(strings.ToLower(o.bytes), prefix)
	})
}

// uses reports whether the pattern has a variable that begins with prefix.
func (p pattern) uses(prefix string) bool {
	return slices.ContainsFunc(p.parts, func(v part) bool {
		return v.kind == partVariable && strings.HasPrefix(v.text, prefix)
	})
}
