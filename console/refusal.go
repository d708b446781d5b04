package console

import (
	"cmp"
	"errors"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// lacking explains AccessDenied with the gateway's message. The gateway gives its reason only to
// callers of the bucket's account, and a reply to HEAD has no text. Then the action stands for it.
func lacking(action, message string) string {
	const ask = " Ask the bucket's owner or the operator."
	switch plain := strings.TrimSuffix(message, "."); {
	case plain != "" && plain != "Access Denied" && plain != "Forbidden":
		if action == "" || strings.Contains(message, "s3:") {
			return message
		}
		return plain + ". The action is " + action + "."
	case action == "":
		return "Your key lacks this permission." + ask
	}
	return "Your key lacks the permission " + action + "." + ask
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

// actionOf returns the action that a failed request needs, "" if the error names no operation.
func actionOf(err error) string {
	var op *smithy.OperationError
	if !errors.As(err, &op) {
		return ""
	}
	var reply *smithyhttp.ResponseError
	hasRequest := errors.As(err, &reply) && reply.Response.Request != nil
	return actionFor(op.OperationName, hasRequest && reply.Response.Request.URL.Query().Has("versionId"))
}

func actionFor(operation string, versioned bool) string {
	action := cmp.Or(actions[operation], operation)
	if versioned {
		action = cmp.Or(versionActions[action], action)
	}
	return "s3:" + action
}
