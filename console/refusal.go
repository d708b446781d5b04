package console

import (
	"cmp"
	"strings"

	"ostor/internal/s3client/s3api"
)

// lacking returns the explanation of an AccessDenied, from the gateway's message and the action
// that the request needed. The gateway gives its reason only to callers from the bucket's account,
// and a reply to HEAD has no text. Without a reason, the explanation names the missing action.
func lacking(action, message string) string {
	switch s3api.DenialOf(message) {
	case s3api.DeniedPlainly:
		return "Your key lacks the permission " + action + ". Ask the bucket's owner or the operator."
	case s3api.DeniedAction, s3api.DeniedByLock:
		return message
	}
	return strings.TrimSuffix(message, ".") + ". The action is " + action + "."
}

// actions maps the S3 operations that the console sends to the actions that policies must allow. An
// operation whose action has the same name is left out.
var actions = map[string]string{
	"ListBuckets": "ListAllMyBuckets", "GetUsage": "ListAllMyBuckets",
	"HeadBucket": "ListBucket", "ListObjectsV2": "ListBucket", "ListObjectVersions": "ListBucketVersions",
	"ListMultipartUploads": "ListBucketMultipartUploads", "ListParts": "ListMultipartUploadParts",
	"HeadObject": "GetObject", "DeleteObjects": "DeleteObject",
	"CreateMultipartUpload": "PutObject", "CompleteMultipartUpload": "PutObject",
	"CopyObject": "PutObject or s3:GetObject", "UploadPartCopy": "PutObject or s3:GetObject",
	"GetBucketCors": "GetBucketCORS", "PutBucketCors": "PutBucketCORS", "DeleteBucketCors": "PutBucketCORS",
	"DeleteBucketTagging":                "PutBucketTagging",
	"GetBucketLifecycleConfiguration":    "GetLifecycleConfiguration",
	"PutBucketLifecycleConfiguration":    "PutLifecycleConfiguration",
	"DeleteBucketLifecycle":              "PutLifecycleConfiguration",
	"GetBucketEncryption":                "GetEncryptionConfiguration",
	"PutBucketEncryption":                "PutEncryptionConfiguration",
	"DeleteBucketEncryption":             "PutEncryptionConfiguration",
	"GetBucketReplication":               "GetReplicationConfiguration",
	"PutBucketReplication":               "PutReplicationConfiguration",
	"DeleteBucketReplication":            "PutReplicationConfiguration",
	"GetBucketNotificationConfiguration": "GetBucketNotification",
	"PutBucketNotificationConfiguration": "PutBucketNotification",
	"GetObjectLockConfiguration":         "GetBucketObjectLockConfiguration",
	"PutObjectLockConfiguration":         "PutBucketObjectLockConfiguration",
	"GetPublicAccessBlock":               "GetBucketPublicAccessBlock",
	"PutPublicAccessBlock":               "PutBucketPublicAccessBlock",
	"DeletePublicAccessBlock":            "PutBucketPublicAccessBlock",
}

// versionActions maps an action to the one that is needed instead if the request names a version.
var versionActions = map[string]string{
	"GetObject": "GetObjectVersion", "DeleteObject": "DeleteObjectVersion", "GetObjectAcl": "GetObjectVersionAcl",
	"GetObjectTagging": "GetObjectVersionTagging", "PutObjectTagging": "PutObjectVersionTagging",
	"DeleteObjectTagging": "DeleteObjectVersionTagging",
}

// actionFor returns the action that an operation needs.
func actionFor(operation string, versioned bool) string {
	action := cmp.Or(actions[operation], operation)
	if versioned {
		action = cmp.Or(versionActions[action], action)
	}
	return "s3:" + action
}
