package console

import (
	"cmp"
	"strings"

	"ostor/internal/s3client/s3api"
)

// lacking explains AccessDenied with the gateway's message. The gateway gives its reason only to
// callers of the bucket's account, and a reply to HEAD has no text. Then the action stands for it.
func lacking(action, message string) string {
	switch s3api.DenialOf(message) {
	case s3api.DeniedPlainly:
		return "Your key lacks the permission " + action + ". Ask the bucket's owner or the operator."
	case s3api.DeniedAction, s3api.DeniedByLock:
		return message
	}
	return strings.TrimSuffix(message, ".") + ". The action is " + action + "."
}

// actions are the names in policies of the operations that the console sends, where they differ.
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

// versionActions replace actions in a request that names a version.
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
