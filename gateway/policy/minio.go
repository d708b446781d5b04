package policy

import (
	"slices"
	"strings"
)

// MinIOID is the Id of a policy that was translated from MinIO. MinIO has fewer actions than
// Amazon, and gives its condition keys to more of them. Four rules keep such a policy from
// allowing more than its original:
//
//  1. An Allow covers an action that MinIO lacks only if it spells the action out. Otherwise s3:*
//     would let a user open a bucket by its ACL or by its public access block.
//  2. Some of these actions follow a right on the bucket, as they do at MinIO: minioStandIns. That
//     never allows an ACL with a grant to others: [GrantsKey].
//  3. Conditions also see the keys in minioKeys. Otherwise a Deny would stop matching.
//  4. MinIO takes the tags of a write for those of the object, and in a read the other way round.
//     An Allow must hold in this reading too, and a Deny in either.
const MinIOID = "TranslatedFromMinIO"

// minioActions are the actions of ostor that mean the same at MinIO. PutReplicationConfiguration is
// not among them: here it chooses the destination, which at MinIO needs an administrator.
var minioActions = actionSet(`AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket
	DeleteBucketPolicy DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging GetBucketCORS
	GetBucketLocation GetBucketNotification GetBucketObjectLockConfiguration GetBucketPolicy GetBucketPolicyStatus
	GetBucketTagging GetBucketVersioning GetEncryptionConfiguration GetLifecycleConfiguration GetObject
	GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectVersion
	GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging GetReplicationConfiguration
	ListAllMyBuckets ListBucket ListBucketMultipartUploads ListBucketVersions ListMultipartUploadParts
	ListenBucketNotification ListenNotification PutBucketCORS PutBucketNotification PutBucketObjectLockConfiguration
	PutBucketPolicy PutBucketTagging PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration
	PutObject PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging ReplicateDelete
	ReplicateObject ReplicateTags RestoreObject`)

// minioStandIns has the actions that follow an action on their bucket.
var minioStandIns = map[string]map[string]bool{
	"s3:getbucketpolicy": actionSet(`GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac GetBucketAcl
		GetBucketLogging GetBucketOwnershipControls GetBucketPublicAccessBlock GetBucketRequestPayment
		GetBucketWebsite GetIntelligentTieringConfiguration GetInventoryConfiguration GetMetricsConfiguration
		GetObjectAcl GetObjectVersionAcl`),
	"s3:putbucketpolicy":  actionSet("PutBucketAcl PutObjectAcl PutObjectVersionAcl"),
	"s3:getbuckettagging": actionSet("ListTagsForResource"),
}

const (
	lockActions = "GetObjectLegalHold GetObjectRetention PutObjectLegalHold PutObjectRetention "
	sseActions  = lockActions + "GetObject GetObjectVersion GetObjectAttributes GetObjectVersionAttributes"
)

// minioKeys has the actions that have a condition key at MinIO, besides those of actionKeys.
var minioKeys = map[string]map[string]bool{
	"s3:prefix":    actionSet("ListBucketMultipartUploads"),
	"s3:delimiter": actionSet("ListBucketMultipartUploads"),
	"s3:versionid": actionSet(lockActions + "BypassGovernanceRetention ReplicateDelete ReplicateObject RestoreObject"),

	"s3:object-lock-legal-hold":        actionSet("BypassGovernanceRetention PutObjectRetention"),
	"s3:object-lock-mode":              actionSet("PutObjectLegalHold"),
	"s3:object-lock-retain-until-date": actionSet("PutObjectLegalHold"),

	"s3:x-amz-server-side-encryption":                    actionSet(sseActions),
	"s3:x-amz-server-side-encryption-aws-kms-key-id":     actionSet(sseActions),
	"s3:x-amz-server-side-encryption-customer-algorithm": actionSet(sseActions),
}

// actionSet returns the actions of S3 with some names, in lower case.
func actionSet(names string) map[string]bool {
	set := map[string]bool{}
	for name := range strings.FieldsSeq(names) {
		set["s3:"+strings.ToLower(name)] = true
	}
	return set
}

// MinIOHas reports whether a wildcard in an Allow of a translated policy can match an action of S3.
func MinIOHas(action string) bool { return minioActions[strings.ToLower(action)] }

// MinIOActionHasKey is [ActionHasKey] for a translated policy.
func MinIOActionHasKey(action, key string) bool {
	return ActionHasKey(action, key) || minioKeys[key][strings.ToLower(action)]
}

// OfMinIO reports whether the policy has the Id [MinIOID].
func (p *Policy) OfMinIO() bool { return p != nil && len(p.statements) > 0 && p.statements[0].ofMinIO }

// OfMinIO reports whether one of the policies has the Id [MinIOID].
func (id *Identity) OfMinIO() bool {
	return id != nil && slices.ContainsFunc(id.Layers, func(l Layer) bool {
		return slices.ContainsFunc(l.Policies, func(n Named) bool { return n.Policy.OfMinIO() })
	})
}

// matchesAsAtMinIO applies the rules of [MinIOID]. action is in lower case.
func (s *statement) matchesAsAtMinIO(r *Request, action string) bool {
	if !strings.HasPrefix(action, "s3:") {
		return s.matchesAsWritten(r, action)
	}
	defer func(resource string) { r.Resource = resource }(r.Resource)
	if (s.deny || minioActions[action] || s.spellsOut(action)) && s.matchesWithEitherTags(r, action) {
		return true
	}
	for standIn, actions := range minioStandIns {
		if actions[action] && (s.deny || r.values(GrantsKey) == nil) {
			r.Resource, _, _ = strings.Cut(r.Resource, "/")
			return s.matchesWithEitherTags(r, standIn)
		}
	}
	return false
}

const existingTag, requestTag = "s3:existingobjecttag/", "s3:requestobjecttag/"

// matchesWithEitherTags applies rule 4 of [MinIOID].
func (s *statement) matchesWithEitherTags(r *Request, action string) bool {
	matches := s.matchesAsWritten(r, action)
	if matches == s.deny || len(s.conditions) == 0 || r.Condition == nil {
		return matches
	}
	from, to := requestTag, existingTag
	if ActionHasKey(r.Action, requestTag) {
		from, to = to, from
	}
	if !slices.ContainsFunc(s.conditions, func(c condition) bool { return c.uses(from) }) {
		return matches
	}
	values := r.Condition
	defer func() { r.Condition = values }()
	r.Condition = func(key string) []string { return values(strings.Replace(key, from, to, 1)) }
	return s.matchesAsWritten(r, action)
}

// spellsOut reports whether the statement names an action, in lower case, without a wildcard.
func (s *statement) spellsOut(action string) bool {
	return !s.notAction &&
		slices.ContainsFunc(s.actions, func(p pattern) bool { return p.plain && p.literal == action })
}
