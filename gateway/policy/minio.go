package policy

import (
	"slices"
	"strings"
)

// MinIOID is the Id of a policy that was translated from MinIO. MinIO has fewer actions than
// Amazon, and gives its condition keys to more of them. Four rules keep such a policy from
// allowing more than its original:
//
//  1. An Allow covers an action that MinIO lacks only if it names the action without a wildcard.
//     Otherwise s3:* would let a user open a bucket by its ACL or by its public access block.
//  2. As at MinIO, some of these actions are governed by another action on the bucket: see
//     minioStandIns. This rule never allows an ACL that grants something to others: see
//     [GrantsKey].
//  3. Conditions also see the keys in minioKeys. Otherwise a Deny would stop matching.
//  4. In a write, MinIO compares s3:ExistingObjectTag with the tags of the request. In a read, it
//     compares s3:RequestObjectTag with the tags of the object. An Allow must match both in MinIO's
//     and in Amazon's reading, and a Deny applies if it matches in either.
const MinIOID = "TranslatedFromMinIO"

// minioActions are the actions of ostor that mean the same at MinIO. PutReplicationConfiguration is
// not among them: in ostor it also chooses the destination, which at MinIO needs an administrator.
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

// minioStandIns says which action on a bucket stands in for actions that MinIO lacks. It maps the
// stand-in to these actions. For example, whoever may get a bucket's policy may also get its ACL.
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

// minioKeys maps a condition key to the actions that have this key only at MinIO. actionKeys has
// the actions that also have the key at Amazon.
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

// actionSet turns a list of names such as "GetObject PutObject" into a set of actions in lower
// case, with the prefix "s3:".
func actionSet(names string) map[string]bool {
	set := map[string]bool{}
	for name := range strings.FieldsSeq(names) {
		set["s3:"+strings.ToLower(name)] = true
	}
	return set
}

// MinIOHas reports whether an action of S3 exists at MinIO with the same meaning. Only such actions
// can match a wildcard in an Allow of a policy that was translated from MinIO.
func MinIOHas(action string) bool { return minioActions[strings.ToLower(action)] }

// MinIOActionHasKey is like [ActionHasKey], for a policy that was translated from MinIO. Such a
// policy also sees the keys that the action has only at MinIO.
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

// matchesAsAtMinIO reports whether a statement from MinIO applies to a request, by the rules of
// [MinIOID]. action is in lower case.
func (s *statement) matchesAsAtMinIO(r *Request, action string) bool {
	if !strings.HasPrefix(action, "s3:") {
		return s.matchesAsWritten(r, action)
	}
	// The loop below may cut the resource down to its bucket, so restore it at the end.
	defer func(resource string) { r.Resource = resource }(r.Resource)

	// Rule 1 of MinIOID: a wildcard in an Allow covers only the actions that MinIO has.
	mayCoverAction := s.deny || minioActions[action] || s.spellsOut(action)
	if mayCoverAction && s.matchesWithEitherTags(r, action) {
		return true
	}

	// Rule 2 of MinIOID: if another action on the bucket governs this action at MinIO, try that
	// other action.
	for standIn, actions := range minioStandIns {
		if !actions[action] {
			continue
		}
		// An action that stands in for another never allows an ACL that grants something to others.
		if !s.deny && r.values(GrantsKey) != nil {
			continue
		}
		r.Resource, _, _ = strings.Cut(r.Resource, "/")
		return s.matchesWithEitherTags(r, standIn)
	}
	return false
}

const existingTag, requestTag = "s3:existingobjecttag/", "s3:requestobjecttag/"

// matchesWithEitherTags evaluates the statement with Amazon's and with MinIO's reading of the keys
// for tags. An Allow must match in both readings, and a Deny in either. See rule 4 of [MinIOID].
func (s *statement) matchesWithEitherTags(r *Request, action string) bool {
	matches := s.matchesAsWritten(r, action)
	isDecided := matches == s.deny // a Deny has matched, or an Allow has not
	if isDecided || len(s.conditions) == 0 || r.Condition == nil {
		return matches
	}

	// Evaluate the statement again as MinIO would. In a read, s3:RequestObjectTag then stands for
	// the tags of the object. In a write, s3:ExistingObjectTag stands for the tags of the request.
	from, to := requestTag, existingTag
	if writesTags := ActionHasKey(r.Action, requestTag); writesTags {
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
