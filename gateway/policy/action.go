package policy

import (
	"slices"
	"strings"
)

// level is the kind of resource that an action works on.
type level uint8

const (
	onBucket level = iota + 1
	onObject
	elsewhere // an action on the account, an access point, a job or the like
)

// actions has the level of each action that a policy may name. The names are in lower case.
var actions = func() map[string]level {
	m := make(map[string]level)
	for l, list := range unusedActions {
		for _, a := range list {
			m[strings.ToLower(a)] = l
		}
	}
	for _, a := range BucketActions {
		m[strings.ToLower(a)] = onBucket
	}
	for _, a := range ObjectActions {
		m[strings.ToLower(a)] = onObject
	}
	return m
}()

// The actions on objects and on buckets that ostor has, sorted. They are never modified.
var (
	ObjectActions = []string{
		"s3:AbortMultipartUpload", "s3:BypassGovernanceRetention", "s3:DeleteObject", "s3:DeleteObjectTagging",
		"s3:DeleteObjectVersion", "s3:DeleteObjectVersionTagging", "s3:GetObject", "s3:GetObjectAcl",
		"s3:GetObjectAnnotation", "s3:GetObjectAttributes", "s3:GetObjectLegalHold", "s3:GetObjectRetention",
		"s3:GetObjectTagging", "s3:GetObjectTorrent", "s3:GetObjectVersion", "s3:GetObjectVersionAcl",
		"s3:GetObjectVersionAnnotation", "s3:GetObjectVersionAttributes", "s3:GetObjectVersionForReplication",
		"s3:GetObjectVersionTagging", "s3:InitiateReplication", "s3:ListMultipartUploadParts",
		"s3:ListObjectAnnotations", "s3:ListObjectVersionAnnotations", "s3:ObjectOwnerOverrideToBucketOwner",
		"s3:PutObject", "s3:PutObjectAcl", "s3:PutObjectLegalHold", "s3:PutObjectRetention", "s3:PutObjectTagging",
		"s3:PutObjectVersionAcl", "s3:PutObjectVersionTagging", "s3:ReplicateDelete", "s3:ReplicateObject",
		"s3:ReplicateTags", "s3:RestoreObject", "s3:UpdateObjectEncryption",
	}
	BucketActions = []string{
		"s3:CreateBucket", "s3:DeleteBucket", "s3:DeleteBucketPolicy", "s3:DeleteBucketWebsite",
		"s3:GetAccelerateConfiguration", "s3:GetAnalyticsConfiguration", "s3:GetBucketAbac",
		"s3:GetBucketAcl",
		"s3:GetBucketCORS", "s3:GetBucketLocation", "s3:GetBucketLogging", "s3:GetBucketNotification",
		"s3:GetBucketObjectLockConfiguration", "s3:GetBucketOwnershipControls", "s3:GetBucketPolicy",
		"s3:GetBucketPolicyStatus", "s3:GetBucketPublicAccessBlock", "s3:GetBucketRequestPayment",
		"s3:GetBucketTagging", "s3:GetBucketVersioning", "s3:GetBucketWebsite",
		"s3:GetEncryptionConfiguration", "s3:GetIntelligentTieringConfiguration",
		"s3:GetInventoryConfiguration", "s3:GetLifecycleConfiguration", "s3:GetMetricsConfiguration",
		"s3:GetReplicationConfiguration", "s3:ListBucket", "s3:ListBucketMultipartUploads",
		"s3:ListBucketVersions", "s3:ListTagsForResource", "s3:ListenBucketNotification", "s3:ListenNotification",
		"s3:PutAccelerateConfiguration", "s3:PutAnalyticsConfiguration",
		"s3:PutBucketAbac", "s3:PutBucketAcl", "s3:PutBucketCORS", "s3:PutBucketLogging", "s3:PutBucketNotification",
		"s3:PutBucketObjectLockConfiguration", "s3:PutBucketOwnershipControls", "s3:PutBucketPolicy",
		"s3:PutBucketPublicAccessBlock", "s3:PutBucketRequestPayment", "s3:PutBucketTagging",
		"s3:PutBucketVersioning", "s3:PutBucketWebsite", "s3:PutEncryptionConfiguration",
		"s3:PutIntelligentTieringConfiguration", "s3:PutInventoryConfiguration",
		"s3:PutLifecycleConfiguration", "s3:PutMetricsConfiguration", "s3:PutReplicationConfiguration",
		"s3:TagResource", "s3:UntagResource",
	}
)

// ListBuckets is the action of listing one's own buckets. Only the policies of users can name it.
const ListBuckets = "s3:ListAllMyBuckets"

// isKnownAction reports whether an action in a policy, which may have wildcards, matches at least
// one action of S3.
func isKnownAction(a string) bool {
	a = strings.ToLower(a)
	if a == "*" {
		return true
	}
	if !strings.HasPrefix(a, "s3:") {
		return false
	}
	const variables = false
	p := compile(a, variables)
	for name := range actions {
		// The action has no variables, so the match needs no request.
		if p.match(name, nil) {
			return true
		}
	}
	return false
}

// actionHint suggests the action that was meant by an unknown name, as [hint] does. It also knows
// the names of operations, which people often write instead of actions.
func actionHint(a string) string {
	if meant, ok := actionOfOperation[strings.ToLower(a)]; ok {
		return didYouMean(meant)
	}
	return hint(a, slices.Concat(ObjectActions, BucketActions))
}

// actionOfOperation maps the name of an operation to the action that it needs, where the two names
// differ.
var actionOfOperation = map[string]string{
	"s3:completemultipartupload": "s3:PutObject", "s3:copyobject": "s3:PutObject",
	"s3:createmultipartupload": "s3:PutObject", "s3:headbucket": "s3:ListBucket", "s3:headobject": "s3:GetObject",
	"s3:listmultipartuploads": "s3:ListBucketMultipartUploads", "s3:listobjects": "s3:ListBucket",
	"s3:listobjectsv2": "s3:ListBucket", "s3:listobjectversions": "s3:ListBucketVersions",
	"s3:listparts": "s3:ListMultipartUploadParts", "s3:uploadpart": "s3:PutObject",
	"s3:deleteobjects": "s3:DeleteObject", "s3:listbuckets": ListBuckets, "s3:uploadpartcopy": "s3:PutObject",
}

// isOtherService reports whether the prefix of an action or a condition key, the part before the
// colon, looks like the name of another AWS service. A misspelling of s3 does not count.
func isOtherService(prefix string) bool {
	if prefix == "" || prefix == "s3" || misspells(prefix, "s3") {
		return false
	}
	// The name of a service has only these characters, so trimming them leaves nothing.
	return strings.Trim(prefix, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// unchecked are actions of other services that ostor performs without consulting a policy. The
// parser refuses a Deny of these actions, because that Deny would have no effect, although its
// author relies on it.
var unchecked = []string{"sts:AssumeRole", "sts:GetSessionToken", "kms:Decrypt", "kms:GenerateDataKey"}

// applies reports whether the action pattern a matches an action that can work on one of the
// resources. For example, s3:PutObject cannot work on a bucket's ARN without "/*".
func applies(a pattern, resources []pattern, bucket string) bool {
	// Find out whether the resources can name the bucket itself, and objects in it. A resource with
	// variables may turn out to name either.
	var bucketOK, objectOK bool
	for _, r := range resources {
		bucketOK = bucketOK || r.match(bucket, nil) || r.variables
		objectOK = objectOK || r.variables || r.matchPrefix(bucket+"/")
	}
	for name, l := range actions {
		hasResource := (l == onBucket && bucketOK) || (l == onObject && objectOK)
		if hasResource && a.match(name, nil) {
			return true
		}
	}
	return false
}

// appliesAnywhere reports whether the action pattern a matches an action that can work on one of
// the resources of a user's policy, which may be in any bucket.
func appliesAnywhere(a pattern, resources []*node) bool {
	// Listing one's buckets is accepted with any resource.
	if a.match(strings.ToLower(ListBuckets), nil) {
		return true
	}
	for _, r := range resources {
		fields := strings.SplitN(r.s, ":", arnFields)
		name := fields[len(fields)-1]
		// canName says which kinds of resource the last field of the ARN can name. It can name an
		// object if it has a slash, or a wildcard or variable that may stand for one.
		canName := [...]bool{
			onBucket:  !strings.Contains(name, "/"),
			onObject:  strings.ContainsAny(name, "/*?$"),
			elsewhere: true,
		}
		for action, l := range actions {
			if canName[l] && a.match(action, nil) {
				return true
			}
		}
	}
	return false
}
