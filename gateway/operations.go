package gateway

import (
	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/policy"
)

// operation describes one operation of the S3 API. Routing, access, limits, metrics and logs take
// everything about an operation from here.
type operation struct {
	// name is the name in the API reference. Metrics and logs show it.
	name string
	// request is the method and the form of the URL, for example "GET /bucket/key?tagging".
	request string
	// given tells apart operations that have the same method and URL. It names the header whose
	// presence selects this operation, or, if it begins with "?", the query parameter.
	given string

	class  class         // the group in which statistics and limits count the operation
	record recordUse     // whether the operation may start with a cached bucket record
	needs  access.Action // the action and the ACL permission that a caller needs
	auth   auth          // how the request is authenticated

	tagsInBody bool // the body has tags that conditions of a policy may ask about
	keysInBody bool // the body has keys, and access is decided for each of them
	noCORS     bool // replies get no CORS headers, so web pages of other origins cannot read them

	// handle carries out the operation. It is nil for an operation of S3 that this server does not
	// have. Callers who are allowed to do it then get NotImplemented, and all others AccessDenied.
	handle handler

	number int // the index of the operation's metrics; set by newRoutingTable
}

// handler carries out an operation after the request was authenticated and authorised. If it
// returns an error before the reply has begun, the client gets an error document. A later error
// cuts the connection, unless the client has only got the white space that keepAlive sends.
type handler func(g *Gateway, c *call) error

// class is a group of operations that statistics and rate limits count together.
type class uint8

const (
	classOther class = iota
	classGet
	classPut
	classList
	classDelete
	classCount
)

var classNames = [classCount]string{"other", "get", "put", "list", "delete"}

// recordUse says which bucket record an operation may start with. A cached record is up to
// bucketTTL old. If that record turns out to belong to a deleted bucket, the operation starts
// again. So an operation may use the cache only if it can read its body a second time.
type recordUse uint8

const (
	freshRecord     recordUse = iota // read the bucket's record from the name server
	cachedRecord                     // use the bucket's record from the cache
	cachedSmallBody                  // use the cache only if the body fits into memory
	noRecord                         // the operation is about the account, and needs no bucket record
)

// auth says how a request is authenticated.
type auth uint8

const (
	// A signedRequest has its signature in a header or in the query. Without one it is anonymous.
	signedRequest auth = iota
	// A signedForm has its signature in the fields of a form. Without one it is anonymous.
	signedForm
	// signedSTS is a request that is signed for the Security Token Service, or has a token in its
	// form.
	signedSTS
	// openToAll is a request that is not authenticated at all.
	openToAll
	// neverSigned is a request that is anonymous even if it has a signature, as all requests to
	// websites are.
	neverSigned
)

// The gateway also checks these actions as a part of other operations.
var (
	listKeys      = access.Action{Name: "s3:ListBucket", BucketACL: acl.Read}
	readObject    = access.Action{Name: "s3:GetObject", VersionName: "s3:GetObjectVersion", ObjectACL: acl.Read}
	writeObject   = access.Action{Name: "s3:PutObject", BucketACL: acl.Write}
	deleteKey     = access.Action{Name: "s3:DeleteObject", VersionName: "s3:DeleteObjectVersion", BucketACL: acl.Write}
	readTags      = access.Action{Name: "s3:GetObjectTagging", VersionName: "s3:GetObjectVersionTagging"}
	newBucket     = only("s3:CreateBucket")
	readRetention = only("s3:GetObjectRetention")
	readLegalHold = only("s3:GetObjectLegalHold")

	writeBucketACL = access.Action{Name: "s3:PutBucketAcl", BucketACL: acl.WriteACP, SignedOnly: true}
	writeObjectACL = access.Action{
		Name: "s3:PutObjectAcl", VersionName: "s3:PutObjectVersionAcl", ObjectACL: acl.WriteACP, SignedOnly: true}
	writeOwnership   = access.Action{Name: "s3:PutBucketOwnershipControls", SignedOnly: true}
	writePublicBlock = access.Action{Name: "s3:PutBucketPublicAccessBlock", SignedOnly: true}
)

// only returns the action with this name, without an ACL permission. So only the owner's rights or
// a policy can allow the action.
func only(name string) access.Action { return access.Action{Name: name} }

// operations has one row for each operation. Sources: API reference, "Actions"; S3 User Guide,
// "Required permissions for Amazon S3 API operations" and "Mapping of ACL permissions and access
// policy permissions". CONTRIBUTING.md lists the steps for a new operation.
var operations = []operation{
	{name: "ListBuckets", request: "GET /", class: classList, record: noRecord,
		needs: only(policy.ListBuckets), handle: (*Gateway).listBuckets},
	{name: "GetUsage", request: "GET /?usage", class: classList, record: noRecord,
		needs: only(policy.ListBuckets), handle: (*Gateway).getUsage},
	{name: "SecurityToken", request: "POST /", record: noRecord, auth: signedSTS, handle: (*Gateway).securityToken},
	{name: "OptionsObject", request: "OPTIONS", auth: openToAll, handle: (*Gateway).preflight},

	// Buckets.
	{name: "CreateBucket", request: "PUT /bucket", record: noRecord,
		needs: newBucket, handle: (*Gateway).createBucket},
	{name: "HeadBucket", request: "HEAD /bucket", needs: listKeys, handle: (*Gateway).headBucket},
	{name: "DeleteBucket", request: "DELETE /bucket",
		needs: only("s3:DeleteBucket"), handle: (*Gateway).deleteBucket},
	{name: "ListObjects", request: "GET /bucket", class: classList, record: cachedRecord,
		needs: listKeys, handle: (*Gateway).listObjects},
	{name: "ListObjectsV2", request: "GET /bucket", given: "?list-type", class: classList, record: cachedRecord,
		needs: listKeys, handle: (*Gateway).listObjects},
	{name: "ListObjectVersions", request: "GET /bucket?versions", class: classList,
		needs:  access.Action{Name: "s3:ListBucketVersions", BucketACL: acl.Read},
		handle: (*Gateway).listObjectVersions},
	{name: "ListMultipartUploads", request: "GET /bucket?uploads", class: classList,
		needs:  access.Action{Name: "s3:ListBucketMultipartUploads", BucketACL: acl.Read},
		handle: (*Gateway).listMultipartUploads},
	{name: "DeleteObjects", request: "POST /bucket?delete", class: classDelete,
		needs: deleteKey, keysInBody: true, handle: (*Gateway).deleteObjects},
	{name: "PostObject", request: "POST /bucket", class: classPut,
		needs: writeObject, auth: signedForm, handle: (*Gateway).postObject},

	// These operations are extensions of MinIO.
	{name: "ListenNotification", request: "GET /", given: "?" + eventsParam, class: classList, record: noRecord,
		needs: listenToAccount, handle: (*Gateway).listen},
	{name: "ListenBucketNotification", request: "GET /bucket", given: "?" + eventsParam, class: classList,
		needs: listenToBucket, handle: (*Gateway).listen}, // listen also demands the right listKeys

	// Configurations of buckets.
	{name: "GetBucketAbac", request: "GET /bucket?abac",
		needs: only("s3:GetBucketAbac"), handle: (*Gateway).getBucketABAC},
	{name: "PutBucketAbac", request: "PUT /bucket?abac",
		needs: only("s3:PutBucketAbac"), handle: (*Gateway).putBucketABAC},
	{name: "GetBucketAccelerateConfiguration", request: "GET /bucket?accelerate",
		needs: only("s3:GetAccelerateConfiguration"), handle: (*Gateway).getBucketAccelerate},
	{name: "PutBucketAccelerateConfiguration", request: "PUT /bucket?accelerate",
		needs: only("s3:PutAccelerateConfiguration"), handle: (*Gateway).putBucketAccelerate},
	{name: "GetBucketAcl", request: "GET /bucket?acl",
		needs: access.Action{Name: "s3:GetBucketAcl", BucketACL: acl.ReadACP}, handle: (*Gateway).getBucketACL},
	{name: "PutBucketAcl", request: "PUT /bucket?acl",
		needs: writeBucketACL, handle: (*Gateway).putBucketACL},
	{name: "ListBucketAnalyticsConfigurations", request: "GET /bucket?analytics",
		needs: only("s3:GetAnalyticsConfiguration"), handle: classAnalytics.getAll},
	{name: "GetBucketAnalyticsConfiguration", request: "GET /bucket?analytics", given: "?id",
		needs: only("s3:GetAnalyticsConfiguration"), handle: classAnalytics.get},
	{name: "PutBucketAnalyticsConfiguration", request: "PUT /bucket?analytics",
		needs: only("s3:PutAnalyticsConfiguration"), handle: classAnalytics.put},
	{name: "DeleteBucketAnalyticsConfiguration", request: "DELETE /bucket?analytics",
		needs: only("s3:PutAnalyticsConfiguration"), handle: classAnalytics.delete},
	{name: "GetBucketCors", request: "GET /bucket?cors",
		needs: only("s3:GetBucketCORS"), handle: (*Gateway).getBucketCORS},
	{name: "PutBucketCors", request: "PUT /bucket?cors",
		needs: only("s3:PutBucketCORS"), handle: (*Gateway).putBucketCORS},
	{name: "DeleteBucketCors", request: "DELETE /bucket?cors",
		needs: only("s3:PutBucketCORS"), handle: (*Gateway).deleteBucketCORS},
	{name: "GetBucketEncryption", request: "GET /bucket?encryption",
		needs: only("s3:GetEncryptionConfiguration"), handle: (*Gateway).getBucketEncryption},
	{name: "PutBucketEncryption", request: "PUT /bucket?encryption",
		needs: only("s3:PutEncryptionConfiguration"), handle: (*Gateway).putBucketEncryption},
	{name: "DeleteBucketEncryption", request: "DELETE /bucket?encryption",
		needs: only("s3:PutEncryptionConfiguration"), handle: (*Gateway).deleteBucketEncryption},
	{name: "ListBucketIntelligentTieringConfigurations", request: "GET /bucket?intelligent-tiering",
		needs: only("s3:GetIntelligentTieringConfiguration"), handle: autoTiering.getAll},
	{name: "GetBucketIntelligentTieringConfiguration", request: "GET /bucket?intelligent-tiering", given: "?id",
		needs: only("s3:GetIntelligentTieringConfiguration"), handle: autoTiering.get},
	{name: "PutBucketIntelligentTieringConfiguration", request: "PUT /bucket?intelligent-tiering",
		needs: only("s3:PutIntelligentTieringConfiguration"), handle: autoTiering.put},
	{name: "DeleteBucketIntelligentTieringConfiguration", request: "DELETE /bucket?intelligent-tiering",
		needs: only("s3:PutIntelligentTieringConfiguration"), handle: autoTiering.delete},
	{name: "ListBucketInventoryConfigurations", request: "GET /bucket?inventory",
		needs: only("s3:GetInventoryConfiguration"), handle: inventories.getAll},
	{name: "GetBucketInventoryConfiguration", request: "GET /bucket?inventory", given: "?id",
		needs: only("s3:GetInventoryConfiguration"), handle: inventories.get},
	{name: "PutBucketInventoryConfiguration", request: "PUT /bucket?inventory",
		needs: only("s3:PutInventoryConfiguration"), handle: inventories.put},
	{name: "DeleteBucketInventoryConfiguration", request: "DELETE /bucket?inventory",
		needs: only("s3:PutInventoryConfiguration"), handle: inventories.delete},
	{name: "GetBucketLifecycleConfiguration", request: "GET /bucket?lifecycle",
		needs: only("s3:GetLifecycleConfiguration"), handle: (*Gateway).getBucketLifecycle},
	{name: "PutBucketLifecycleConfiguration", request: "PUT /bucket?lifecycle",
		needs: only("s3:PutLifecycleConfiguration"), handle: (*Gateway).putBucketLifecycle},
	{name: "DeleteBucketLifecycle", request: "DELETE /bucket?lifecycle",
		needs: only("s3:PutLifecycleConfiguration"), handle: (*Gateway).deleteBucketLifecycle},
	{name: "GetBucketLocation", request: "GET /bucket?location",
		needs: only("s3:GetBucketLocation"), handle: (*Gateway).getBucketLocation},
	{name: "GetBucketLogging", request: "GET /bucket?logging",
		needs: only("s3:GetBucketLogging"), handle: (*Gateway).getBucketLogging},
	{name: "PutBucketLogging", request: "PUT /bucket?logging",
		needs: only("s3:PutBucketLogging"), handle: (*Gateway).putBucketLogging},
	{name: "ListBucketMetricsConfigurations", request: "GET /bucket?metrics",
		needs: only("s3:GetMetricsConfiguration"), handle: requestMetrics.getAll},
	{name: "GetBucketMetricsConfiguration", request: "GET /bucket?metrics", given: "?id",
		needs: only("s3:GetMetricsConfiguration"), handle: requestMetrics.get},
	{name: "PutBucketMetricsConfiguration", request: "PUT /bucket?metrics",
		needs: only("s3:PutMetricsConfiguration"), handle: requestMetrics.put},
	{name: "DeleteBucketMetricsConfiguration", request: "DELETE /bucket?metrics",
		needs: only("s3:PutMetricsConfiguration"), handle: requestMetrics.delete},
	{name: "GetBucketNotificationConfiguration", request: "GET /bucket?notification",
		needs: only("s3:GetBucketNotification"), handle: (*Gateway).getBucketNotification},
	{name: "PutBucketNotificationConfiguration", request: "PUT /bucket?notification",
		needs: only("s3:PutBucketNotification"), handle: (*Gateway).putBucketNotification},
	{name: "GetObjectLockConfiguration", request: "GET /bucket?object-lock",
		needs: only("s3:GetBucketObjectLockConfiguration"), handle: (*Gateway).getObjectLockConfiguration},
	{name: "PutObjectLockConfiguration", request: "PUT /bucket?object-lock",
		needs: only("s3:PutBucketObjectLockConfiguration"), handle: (*Gateway).putObjectLockConfiguration},
	{name: "GetBucketOwnershipControls", request: "GET /bucket?ownershipControls",
		needs: only("s3:GetBucketOwnershipControls"), handle: (*Gateway).getOwnershipControls},
	{name: "PutBucketOwnershipControls", request: "PUT /bucket?ownershipControls",
		needs: writeOwnership, handle: (*Gateway).putOwnershipControls},
	{name: "DeleteBucketOwnershipControls", request: "DELETE /bucket?ownershipControls",
		needs: writeOwnership, handle: (*Gateway).deleteOwnershipControls},
	{name: "GetBucketPolicy", request: "GET /bucket?policy",
		needs: access.Action{Name: "s3:GetBucketPolicy", OwnerAlways: true}, handle: (*Gateway).getBucketPolicy},
	{name: "PutBucketPolicy", request: "PUT /bucket?policy",
		needs: access.Action{Name: "s3:PutBucketPolicy", OwnerAlways: true}, handle: (*Gateway).putBucketPolicy},
	{name: "DeleteBucketPolicy", request: "DELETE /bucket?policy",
		needs: access.Action{Name: "s3:DeleteBucketPolicy", OwnerAlways: true}, handle: (*Gateway).deleteBucketPolicy},
	{name: "GetBucketPolicyStatus", request: "GET /bucket?policyStatus",
		needs: only("s3:GetBucketPolicyStatus"), handle: (*Gateway).getBucketPolicyStatus},
	{name: "GetPublicAccessBlock", request: "GET /bucket?publicAccessBlock",
		needs: only("s3:GetBucketPublicAccessBlock"), handle: (*Gateway).getPublicAccessBlock},
	{name: "PutPublicAccessBlock", request: "PUT /bucket?publicAccessBlock",
		needs: writePublicBlock, handle: (*Gateway).putPublicAccessBlock},
	{name: "DeletePublicAccessBlock", request: "DELETE /bucket?publicAccessBlock",
		needs: writePublicBlock, handle: (*Gateway).deletePublicAccessBlock},
	{name: "GetBucketReplication", request: "GET /bucket?replication",
		needs: only("s3:GetReplicationConfiguration"), handle: (*Gateway).getBucketReplication},
	{name: "PutBucketReplication", request: "PUT /bucket?replication",
		needs: only("s3:PutReplicationConfiguration"), handle: (*Gateway).putBucketReplication},
	{name: "DeleteBucketReplication", request: "DELETE /bucket?replication",
		needs: only("s3:PutReplicationConfiguration"), handle: (*Gateway).deleteBucketReplication},
	{name: "GetBucketRequestPayment", request: "GET /bucket?requestPayment",
		needs: only("s3:GetBucketRequestPayment"), handle: (*Gateway).getBucketRequestPayment},
	{name: "PutBucketRequestPayment", request: "PUT /bucket?requestPayment",
		needs: only("s3:PutBucketRequestPayment"), handle: (*Gateway).putBucketRequestPayment},
	{name: "GetBucketTagging", request: "GET /bucket?tagging",
		needs: readBucketTags, handle: (*Gateway).getBucketTagging},
	{name: "PutBucketTagging", request: "PUT /bucket?tagging",
		needs: writeBucketTags, handle: (*Gateway).putBucketTagging},
	{name: "DeleteBucketTagging", request: "DELETE /bucket?tagging",
		needs: writeBucketTags, handle: (*Gateway).deleteBucketTagging},
	{name: "GetBucketVersioning", request: "GET /bucket?versioning",
		needs: only("s3:GetBucketVersioning"), handle: (*Gateway).getBucketVersioning},
	{name: "PutBucketVersioning", request: "PUT /bucket?versioning",
		needs: only("s3:PutBucketVersioning"), handle: (*Gateway).putBucketVersioning},
	{name: "GetBucketWebsite", request: "GET /bucket?website",
		needs: only("s3:GetBucketWebsite"), handle: (*Gateway).getBucketWebsite},
	{name: "PutBucketWebsite", request: "PUT /bucket?website",
		needs: only("s3:PutBucketWebsite"), handle: (*Gateway).putBucketWebsite},
	{name: "DeleteBucketWebsite", request: "DELETE /bucket?website",
		needs: only("s3:DeleteBucketWebsite"), handle: (*Gateway).deleteBucketWebsite},

	// These operations belong to S3 Control: see op_control.go.
	{name: "ListTagsForResource", request: "GET /v20180820/tags/arn",
		needs: only("s3:ListTagsForResource"), handle: (*Gateway).listTagsForResource},
	{name: "TagResource", request: "POST /v20180820/tags/arn",
		needs: tagResource, handle: (*Gateway).tagResource},
	{name: "UntagResource", request: "DELETE /v20180820/tags/arn",
		needs: only("s3:UntagResource"), handle: (*Gateway).untagResource},

	// Objects.
	{name: "GetObject", request: "GET /bucket/key", class: classGet, record: cachedRecord,
		needs: readObject, handle: (*Gateway).getObject},
	{name: "HeadObject", request: "HEAD /bucket/key", class: classGet, record: cachedRecord,
		needs: readObject, handle: (*Gateway).getObject},
	{name: "PutObject", request: "PUT /bucket/key", class: classPut, record: cachedSmallBody,
		needs: writeObject, handle: (*Gateway).putObject},
	{name: "CopyObject", request: "PUT /bucket/key", given: "X-Amz-Copy-Source", class: classPut,
		needs: writeObject, handle: (*Gateway).copyObject}, // authorizeSource also demands readObject
	{name: "DeleteObject", request: "DELETE /bucket/key", class: classDelete, record: cachedRecord,
		needs: deleteKey, handle: (*Gateway).deleteObject},
	{name: "GetObjectAcl", request: "GET /bucket/key?acl", record: cachedRecord,
		needs:  access.Action{Name: "s3:GetObjectAcl", VersionName: "s3:GetObjectVersionAcl", ObjectACL: acl.ReadACP},
		handle: (*Gateway).getObjectACL},
	{name: "PutObjectAcl", request: "PUT /bucket/key?acl",
		needs: writeObjectACL, handle: (*Gateway).putObjectACL},
	{name: "ListObjectAnnotations", request: "GET /bucket/key?annotation",
		needs:  access.Action{Name: "s3:ListObjectAnnotations", VersionName: "s3:ListObjectVersionAnnotations"},
		handle: (*Gateway).listObjectAnnotations},
	{name: "GetObjectAnnotation", request: "GET /bucket/key?annotation", given: "?annotationName",
		needs:  access.Action{Name: "s3:GetObjectAnnotation", VersionName: "s3:GetObjectVersionAnnotation"},
		handle: (*Gateway).getObjectAnnotation},
	{name: "GetObjectAttributes", request: "GET /bucket/key?attributes", class: classGet,
		needs: access.Action{
			Name: "s3:GetObjectAttributes", VersionName: "s3:GetObjectVersionAttributes", ObjectACL: acl.Read,
		},
		handle: (*Gateway).getObjectAttributes},
	{name: "GetObjectLegalHold", request: "GET /bucket/key?legal-hold",
		needs: readLegalHold, handle: (*Gateway).getObjectLegalHold},
	{name: "PutObjectLegalHold", request: "PUT /bucket/key?legal-hold",
		needs: only("s3:PutObjectLegalHold"), handle: (*Gateway).putObjectLegalHold},
	{name: "GetObjectRetention", request: "GET /bucket/key?retention",
		needs: readRetention, handle: (*Gateway).getObjectRetention},
	{name: "PutObjectRetention", request: "PUT /bucket/key?retention",
		needs: only("s3:PutObjectRetention"), handle: (*Gateway).putObjectRetention},
	{name: "GetObjectTagging", request: "GET /bucket/key?tagging", record: cachedRecord,
		needs: readTags, handle: (*Gateway).getObjectTagging},
	{name: "PutObjectTagging", request: "PUT /bucket/key?tagging", tagsInBody: true,
		needs:  access.Action{Name: "s3:PutObjectTagging", VersionName: "s3:PutObjectVersionTagging"},
		handle: (*Gateway).putObjectTagging},
	{name: "DeleteObjectTagging", request: "DELETE /bucket/key?tagging",
		needs:  access.Action{Name: "s3:DeleteObjectTagging", VersionName: "s3:DeleteObjectVersionTagging"},
		handle: (*Gateway).deleteObjectTagging},
	{name: "GetObjectTorrent", request: "GET /bucket/key?torrent",
		needs: access.Action{Name: "s3:GetObjectTorrent", ObjectACL: acl.Read}, handle: (*Gateway).getObjectTorrent},
	{name: "UpdateObjectEncryption", request: "PUT /bucket/key?encryption",
		needs: only("s3:UpdateObjectEncryption"), handle: (*Gateway).updateObjectEncryption},
	{name: "RestoreObject", request: "POST /bucket/key?restore",
		needs: only("s3:RestoreObject"), handle: (*Gateway).restoreObject},

	// Multipart uploads.
	{name: "CreateMultipartUpload", request: "POST /bucket/key?uploads", class: classPut,
		needs: writeObject, handle: (*Gateway).createMultipartUpload},
	{name: "UploadPart", request: "PUT /bucket/key?uploadId", class: classPut, record: cachedSmallBody,
		needs: writeObject, handle: (*Gateway).uploadPart},
	{name: "UploadPartCopy", request: "PUT /bucket/key?uploadId", given: "X-Amz-Copy-Source", class: classPut,
		needs: writeObject, handle: (*Gateway).uploadPartCopy},
	{name: "CompleteMultipartUpload", request: "POST /bucket/key?uploadId", class: classPut,
		needs: writeObject, handle: (*Gateway).completeMultipartUpload},
	{name: "AbortMultipartUpload", request: "DELETE /bucket/key?uploadId", class: classDelete, record: cachedRecord,
		needs:  access.Action{Name: "s3:AbortMultipartUpload", Initiator: true},
		handle: (*Gateway).abortMultipartUpload},
	{name: "ListParts", request: "GET /bucket/key?uploadId", class: classList, record: cachedRecord,
		needs: access.Action{Name: "s3:ListMultipartUploadParts", Initiator: true}, handle: (*Gateway).listParts},

	// This server does not have these operations. To implement one, add a handler to its row.
	{name: "GetBucketMetadataConfiguration", request: "GET /bucket?metadataConfiguration"},
	{name: "CreateBucketMetadataConfiguration", request: "POST /bucket?metadataConfiguration"},
	{name: "DeleteBucketMetadataConfiguration", request: "DELETE /bucket?metadataConfiguration"},
	{name: "UpdateBucketMetadataInventoryTableConfiguration", request: "PUT /bucket?metadataInventoryTable"},
	{name: "UpdateBucketMetadataJournalTableConfiguration", request: "PUT /bucket?metadataJournalTable"},
	{name: "UpdateBucketMetadataAnnotationTableConfiguration", request: "PUT /bucket?metadataAnnotationTable"},
	{name: "GetBucketMetadataTableConfiguration", request: "GET /bucket?metadataTable"},
	{name: "CreateBucketMetadataTableConfiguration", request: "POST /bucket?metadataTable"},
	{name: "DeleteBucketMetadataTableConfiguration", request: "DELETE /bucket?metadataTable"},
	{name: "CreateSession", request: "GET /bucket?session"},
	{name: "GetBucketDefaultStorageClass", request: "GET /bucket?default-storage-class"},
	{name: "PutBucketDefaultStorageClass", request: "PUT /bucket?default-storage-class"},
	{name: "GetPart", request: "GET /bucket/key?uploadId", given: "?part"},
	{name: "PutObjectAnnotation", request: "PUT /bucket/key?annotation"},
	{name: "DeleteObjectAnnotation", request: "DELETE /bucket/key?annotation"},
	{name: "RenameObject", request: "PUT /bucket/key?renameObject"},
	{name: "SelectObjectContent", request: "POST /bucket/key?select"},
}

// String returns the name under which metrics and logs count the operation. A nil operation stands
// for a request that was refused before its operation was known.
func (o *operation) String() string {
	switch {
	case o == nil:
		return "None"
	case o.handle == nil:
		return "NotImplemented"
	}
	return o.name
}

// hasTagsInBody reports whether the body of the operation has tags. o may be nil, as it is in tests
// of condition keys.
func (o *operation) hasTagsInBody() bool { return o != nil && o.tagsInBody }
