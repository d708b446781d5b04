package policy

import (
	"fmt"
	"slices"
	"strings"
)

const (
	listingKeys = "s3:prefix s3:delimiter s3:max-keys "
	grantKeys   = "s3:x-amz-acl s3:x-amz-grant-read s3:x-amz-grant-write s3:x-amz-grant-read-acp " +
		"s3:x-amz-grant-write-acp s3:x-amz-grant-full-control " + GrantsKey + " "
	newTagKeys = "s3:RequestObjectTag/ s3:RequestObjectTagKeys "
	oldTagKey  = "s3:ExistingObjectTag/ "
	kmsKeys    = "s3:x-amz-server-side-encryption s3:x-amz-server-side-encryption-aws-kms-key-id "
	sseKeys    = kmsKeys + "s3:x-amz-server-side-encryption-customer-algorithm "
	uploadKeys = grantKeys + newTagKeys + sseKeys + "s3:x-amz-copy-source s3:x-amz-metadata-directive " +
		"s3:x-amz-storage-class s3:x-amz-website-redirect-location "
	retentionKeys = "s3:object-lock-mode s3:object-lock-retain-until-date s3:object-lock-remaining-retention-days "
)

// These keys are internal. Policies cannot name them, but the evaluation passes them to the
// Condition function of a [Request].
const (
	// GrantsKey has a value if the request sets an ACL that grants something to others.
	GrantsKey = "s3:grants-to-others"
	// Unlisted is a prefix for a condition key. With it, a statement asks for a key that the action
	// does not have according to [ActionHasKey]. Only policies from MinIO do that.
	Unlisted = "s3:unlisted:"
	// UploadsPrefix is the key under which a statement looks up the prefix of a
	// ListMultipartUploads request. At Amazon, s3:ListBucketMultipartUploads has no s3:prefix. But
	// an access key that is limited to a folder needs the prefix to find its uploads. So a
	// statement that names this action without a wildcard sees s3:prefix, by way of this key. Other
	// statements do not.
	UploadsPrefix = "s3:prefix-of-uploads"
)

// actionKeys has the condition keys that belong to certain actions (Service Authorization
// Reference, "Actions defined by Amazon S3"). An action that is not here has none of these keys,
// whatever its request says. All other keys of S3 belong to every action of S3.
var actionKeys = map[string]string{
	"s3:ListBucket":         listingKeys,
	"s3:ListBucketVersions": listingKeys,

	// Amazon does not have these two actions. They have s3:prefix like a listing, because a client
	// that listens to events learns the same as from a listing of that prefix.
	"s3:ListenBucketNotification": "s3:prefix",
	"s3:ListenNotification":       "s3:prefix",

	"s3:ListBucketMultipartUploads": UploadsPrefix,

	"s3:CreateBucket": grantKeys + "s3:locationconstraint s3:x-amz-object-ownership aws:RequestTag/ aws:TagKeys",

	"s3:PutBucketAcl":              grantKeys,
	"s3:PutInventoryConfiguration": "s3:InventoryAccessibleOptionalFields",
	"s3:TagResource":               "aws:RequestTag/ aws:TagKeys",
	"s3:UntagResource":             "aws:TagKeys",

	"s3:GetObject":                  oldTagKey,
	"s3:GetObjectVersion":           oldTagKey + "s3:versionid",
	"s3:GetObjectAcl":               oldTagKey,
	"s3:GetObjectVersionAcl":        oldTagKey + "s3:versionid",
	"s3:GetObjectAttributes":        oldTagKey,
	"s3:GetObjectVersionAttributes": oldTagKey + "s3:versionid",
	"s3:GetObjectTagging":           oldTagKey,
	"s3:GetObjectVersionTagging":    oldTagKey + "s3:versionid",

	"s3:PutObject": uploadKeys + retentionKeys +
		"s3:object-lock-legal-hold s3:if-match s3:if-none-match s3:ObjectCreationOperation",

	"s3:PutObjectAcl":            oldTagKey + grantKeys + "s3:x-amz-storage-class",
	"s3:PutObjectVersionAcl":     oldTagKey + grantKeys + "s3:x-amz-storage-class s3:versionid",
	"s3:PutObjectTagging":        oldTagKey + newTagKeys,
	"s3:PutObjectVersionTagging": oldTagKey + newTagKeys + "s3:versionid",
	"s3:PutObjectRetention":      retentionKeys,
	"s3:PutObjectLegalHold":      "s3:object-lock-legal-hold",
	"s3:UpdateObjectEncryption":  oldTagKey + kmsKeys,
	"s3:ReplicateObject":         sseKeys,

	// Only earlier editions of Amazon's reference give this action the keys of a retention. The
	// keys are kept, because without them a Deny would not protect a retention from being
	// shortened.
	"s3:BypassGovernanceRetention": uploadKeys + retentionKeys,

	"s3:DeleteObject":               "s3:if-match",
	"s3:DeleteObjectVersion":        "s3:versionid",
	"s3:DeleteObjectTagging":        oldTagKey,
	"s3:DeleteObjectVersionTagging": oldTagKey + "s3:versionid",
}

// askedKey returns the name under which the statement looks up a condition key in a [Request]. That
// is usually the key itself. It is a special name (see [Unlisted] and [UploadsPrefix]) if the
// statement may see the key although actionKeys does not give it to the action. action and key are
// in lower case.
func (s *statement) askedKey(action, key string) string {
	switch {
	case s.ofMinIO && minioKeys[key][action]:
		return Unlisted + key
	case key == "s3:prefix" && action == "s3:listbucketmultipartuploads" && s.spellsOut(action):
		return UploadsPrefix
	}
	return key
}

// actionsOfKey is the inverse of actionKeys: it maps a condition key in lower case to its actions.
var actionsOfKey = func() map[string][]string {
	m := make(map[string][]string)
	for action, list := range actionKeys {
		for key := range strings.FieldsSeq(strings.ToLower(list)) {
			m[key] = append(m[key], action)
		}
	}
	return m
}()

// ActionHasKey reports whether a request for an action can have a condition key of S3 or a global
// one. The action is spelled as in [ObjectActions] and [BucketActions], and the key is in lower
// case. Actions of other services have only the global keys that are in every request.
func ActionHasKey(action, key string) bool {
	if actions, onlyForSome := actionsOfKey[keyFamily(key)]; onlyForSome {
		return slices.Contains(actions, action)
	}
	// The key is not tied to certain actions, so every action has it. The exception is that the
	// actions of other services have no keys of S3.
	return strings.HasPrefix(action, "s3:") || !strings.HasPrefix(key, "s3:")
}

// isTagKey reports whether a key, in lower case, has the name of a tag after a slash, as in
// s3:existingobjecttag/color.
func isTagKey(key string) bool {
	family := keyFamily(key)
	return strings.HasSuffix(family, "/") && keys[family]
}

// keyFamily returns a condition key without the name of the tag at its end:
// s3:existingobjecttag/color becomes s3:existingobjecttag/. Other keys stay as they are.
func keyFamily(key string) string {
	if slash := strings.IndexByte(key, '/'); slash >= 0 {
		return key[:slash+1]
	}
	return key
}

// MissingKeys returns a warning for each condition key that a statement uses although one of the
// statement's actions does not have that key. For such an action, the condition has the same result
// in every request.
func (p *Policy) MissingKeys() (sentences []string) {
	for i := range p.statements {
		s := &p.statements[i]
		for _, key := range keyNames {
			lower := strings.ToLower(key)
			// Only keys that belong to certain actions can be missing.
			if actionsOfKey[lower] == nil || !s.usesKey(lower) {
				continue
			}
			// Keep the actions that the statement covers, and for which it cannot see the key.
			lacking := slices.DeleteFunc(slices.Concat(BucketActions, ObjectActions), func(action string) bool {
				name := strings.ToLower(action)
				if !s.hasAction(name, nil) {
					return true
				}
				// askedKey returns a special name if the statement may see the key although the
				// action lacks it.
				seesKey := ActionHasKey(action, lower) || s.askedKey(name, lower) != lower
				return seesKey
			})
			// Shorten a long list to two names and a count.
			if len(lacking) > 3 {
				lacking = append(lacking[:2], fmt.Sprintf("%d other actions", len(lacking)-2))
			}
			if len(lacking) > 0 {
				sentences = append(sentences, fmt.Sprintf("statement %d: %s does not exist for %s", i+1,
					strings.TrimSuffix(key, "/"), strings.Join(lacking, ", ")))
			}
		}
	}
	return sentences
}

// usesKey reports whether the statement has a key, in lower case, in a condition or in a variable.
func (s *statement) usesKey(key string) bool {
	if slices.ContainsFunc(s.conditions, func(c condition) bool { return c.key == key }) {
		return true
	}
	// s.uses(key) looks for all keys that begin with this key, so it also finds variables and keys
	// with the name of a tag. The second call keeps a longer key, such as s3:x-amz-grant-read-acp,
	// from counting as s3:x-amz-grant-read.
	return s.uses(key) && !s.uses(key+"-")
}
