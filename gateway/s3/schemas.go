package s3

// schemas maps the names of root elements to the schemas of the request documents. The schemas
// follow the API reference. TestDocumentsOfSDK in package gateway compares them with the AWS SDK,
// and checks that the handlers read all that the schemas accept.
//
// If Amazon answers a wrong value with another error than MalformedXML, the element is plain text
// here, and its handler checks the value. Aliases are the names that some releases of SDKs give to
// a root. Unlike unknown names, aliases are also accepted for an empty root.
var schemas = byName(
	lifecycleSchema(), replicationSchema(), notificationSchema(), websiteSchema(), inventorySchema(),
	completeSchema(),

	group("Delete", boolOf("Quiet").orEmpty(),
		group("Object", textOf("Key").must(), textOf("VersionId"), etagOf("ETag"), textOf("LastModifiedTime"),
			int64Of("Size")).must().many()),

	group("CreateBucketConfiguration", textOf("LocationConstraint"),
		group("Location", textOf("Type"), textOf("Name")),
		group("Bucket", textOf("Type"), textOf("DataRedundancy")),
		group("Tags", tagElement.many())).alias("CreateBucketConstraint"),

	group("Tagging", group("TagSet", tagElement.many()).must()),
	group("TagResourceRequest", group("Tags", tagElement.many()).must()),

	group("AccessControlPolicy", group("Owner", textOf("ID"), textOf("DisplayName")).withOthers(),
		grantsElement("AccessControlList").must()).exactly(),

	group("CORSConfiguration",
		group("CORSRule", textOf("ID"), textOf("AllowedOrigin").must().many(), textOf("AllowedMethod").must().many(),
			textOf("AllowedHeader").many(), textOf("ExposeHeader").many(), int64Of("MaxAgeSeconds").orEmpty(),
		).withChildren(maxCORSChildren).must().many()),

	group("VersioningConfiguration", enumOf("Status", "Enabled", "Suspended", ""),
		enumOf("MfaDelete", "Enabled", "Disabled", ""),
		// MinIO's SDKs spell MfaDelete with capitals.
		refusedOf("MFADelete", ErrNotImplemented.With("ostor has no MFA delete."), "Disabled"),
		refusedOf("ExcludedPrefixes", onlyMinIO(versionsOfAll)).many(),
		refusedOf("ExcludeFolders", onlyMinIO(versionsOfAll), "false", "False"),
		refusedOf("PurgeOnDelete", onlyMinIO(versionsOfAll))),

	group("ObjectLockConfiguration", enumOf("ObjectLockEnabled", "Enabled").must(),
		group("Rule", group("DefaultRetention", enumOf("Mode", Governance, Compliance).must(), int32Of("Days"),
			int32Of("Years"), refusedOf("DefaultEventHold", noEventHolds)).oneOf("Days", "Years").must())),

	group("Retention", enumOf("Mode", Governance, Compliance, ""), timeOf("RetainUntilDate").orEmpty(),
		refusedOf("EventHold", noEventHolds, "OFF"),
		refusedOf("EventHoldDuration", noEventHolds)).alias("ObjectLockRetention"),

	group("LegalHold", enumOf("Status", "ON", "OFF").must()).alias("ObjectLockLegalHold"),

	group("ServerSideEncryptionConfiguration", group("Rule",
		group("ApplyServerSideEncryptionByDefault", enumOf("SSEAlgorithm", "AES256", "aws:kms", "aws:kms:dsse").must(),
			textOf("KMSMasterKeyID")),
		boolOf("BucketKeyEnabled").orEmpty(),
		group("BlockedEncryptionTypes", enumOf("EncryptionType", "NONE", "SSE-C").many())).must()).exactly(),

	group("ObjectEncryption", group("SSE-KMS", textOf("KMSKeyArn"), textOf("BucketKeyEnabled"))).exactly(),

	group("BucketLoggingStatus", group("LoggingEnabled", textOf("TargetBucket").must(), textOf("TargetPrefix").must(),
		grantsElement("TargetGrants"),
		group("TargetObjectKeyFormat", group("SimplePrefix"),
			group("PartitionedPrefix", enumOf("PartitionDateSource", eventTime, deliveryTime, "")),
		).oneOf("SimplePrefix", "PartitionedPrefix"))).exactly(),

	group("OwnershipControls", group("Rule",
		enumOf("ObjectOwnership", "BucketOwnerPreferred", "ObjectWriter", "BucketOwnerEnforced").must()).must(),
	).exactly(),

	group("PublicAccessBlockConfiguration", boolOf("BlockPublicAcls").orEmpty(),
		boolOf("IgnorePublicAcls").orEmpty(), boolOf("BlockPublicPolicy").orEmpty(),
		boolOf("RestrictPublicBuckets").orEmpty(),
	).notEmpty(ErrInvalidRequest.With("Must specify at least one configuration.")).exactly(),

	group("RequestPaymentConfiguration", enumOf("Payer", "Requester", "BucketOwner").must()),
	group("AccelerateConfiguration", enumOf("Status", "Enabled", "Suspended").must()),
	group("AbacStatus", statusElement),

	group("RestoreRequest", int32Of("Days"), tierElement, group("GlacierJobParameters", tierElement.must()),
		textOf("Description"), refusedOf("Type", noSelect), refusedOf("SelectParameters", noSelect),
		refusedOf("OutputLocation", noSelect)),

	group("MetricsConfiguration", textOf("Id"), selectionElement),

	group("AnalyticsConfiguration", textOf("Id"), selectionElement,
		group("StorageClassAnalysis", group("DataExport", enumOf("OutputSchemaVersion", "V_1").must(),
			group("Destination", group("S3BucketDestination", enumOf("Format", "CSV").must(),
				textOf("BucketAccountId"), textOf("Bucket"), textOf("Prefix")).must()).must()))),

	group("IntelligentTieringConfiguration", textOf("Id"), selectionElement, statusElement,
		group("Tiering", int32Of("Days"),
			enumOf("AccessTier", "ARCHIVE_ACCESS", "DEEP_ARCHIVE_ACCESS").must()).must().many()),
)

// Elements that several documents have.
var (
	statusElement = enumOf("Status", "Enabled", "Disabled").must()
	tierElement   = enumOf("Tier", "Standard", "Bulk", "Expedited")
	tagElement    = group("Tag", textOf("Key").must(), textOf("Value")) // minio-go leaves out an empty value

	accessPointElement = refusedOf("AccessPointArn", ErrMalformedXML.With("ostor has no access points."))
	selectionElement   = group("Filter", textOf("Prefix"), tagElement, accessPointElement,
		group("And", textOf("Prefix"), tagElement.many(), accessPointElement)).oneOf("Prefix", "Tag", "And")
)

// Reasons why elements are refused.
var (
	noEventHolds = ErrNotImplemented.With("ostor has no event holds. Use a retention or a legal hold.")
	noSelect     = ErrNotImplemented.With("ostor has no S3 Select.")
)

const versionsOfAll = "ostor keeps the versions of all objects of a bucket."

// onlyMinIO returns the error for an element that is an extension of MinIO. The code is
// MalformedXML, which Amazon also answers.
func onlyMinIO(advice string) *Error {
	return ErrMalformedXML.With("It is an extension of MinIO. " + advice)
}

// byName maps the names of root elements to their schemas.
func byName(roots ...element) map[string]*element {
	all := make(map[string]*element, len(roots))
	for i := range roots {
		all[roots[i].name] = &roots[i]
	}
	return all
}

// grantsElement returns the schema of a list of grants that has the given name.
func grantsElement(name string) element {
	return group(name, group("Grant",
		group("Grantee", textOf("ID"), textOf("EmailAddress"), textOf("URI"), textOf("DisplayName")).
			withOthers().withAttributes().must(), // MinIO and its SDKs repeat xsi:type as an element
		enumOf("Permission", "FULL_CONTROL", "READ", "WRITE", "READ_ACP", "WRITE_ACP").must()).many())
}

// lifecycleSchema returns the schema of the request body of PutBucketLifecycleConfiguration.
func lifecycleSchema() element {
	prefix := textOf("Prefix")
	greater := int64Of("ObjectSizeGreaterThan")
	less := int64Of("ObjectSizeLessThan")
	days := int32Of("Days")
	date := timeOf("Date")
	class := textOf("StorageClass")
	noncurrentDays := int32Of("NoncurrentDays").must()
	newer := int32Of("NewerNoncurrentVersions")

	// These are the errors for elements that only MinIO supports.
	allVersions := onlyMinIO("NoncurrentVersionExpiration deletes old versions.")
	compression := onlyMinIO("ostor does not compress objects.")
	rule := group("Rule", textOf("ID"), statusElement, prefix,
		group("Filter", prefix, tagElement, greater, less, group("And", prefix, tagElement.many(), greater, less)).
			atMostOneOf("Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan", "And"),
		group("Expiration", days, date, boolOf("ExpiredObjectDeleteMarker").orEmpty(),
			refusedOf("ExpiredObjectAllVersions", allVersions, "false", "False"),
		).oneOf("Days", "Date", "ExpiredObjectDeleteMarker"),
		group("Transition", days, date, class).oneOf("Days", "Date").many(),
		group("NoncurrentVersionExpiration", noncurrentDays, newer),
		group("NoncurrentVersionTransition", noncurrentDays, newer, class).many(),
		group("AbortIncompleteMultipartUpload", int32Of("DaysAfterInitiation").must()),
		refusedOf("DelMarkerExpiration", allVersions), refusedOf("AllVersionsExpiration", allVersions),
		refusedOf("Compression", compression), refusedOf("NoncurrentVersionCompression", compression))
	return group("LifecycleConfiguration", rule.must().many(),
		textOf("ExpiryUpdatedAt"), // in this element MinIO records when the rules were changed
	).alias("BucketLifecycleConfiguration").withItems(maxRulesItems)
}

// replicationSchema returns the schema of the request body of PutBucketReplication.
func replicationSchema() element {
	minutes := int32Of("Minutes")
	rule := group("Rule", textOf("ID"), int64Of("Priority").orEmpty(), statusElement, textOf("Prefix"),
		group("Filter", textOf("Prefix"), tagElement, group("And", textOf("Prefix"), tagElement.many())).
			atMostOneOf("Prefix", "Tag", "And"),
		group("SourceSelectionCriteria", group("SseKmsEncryptedObjects", statusElement),
			group("ReplicaModifications", statusElement)),
		group("ExistingObjectReplication", statusElement),
		group("DeleteMarkerReplication", statusElement),
		group("DeleteReplication", refusedOf("Status", ErrMalformedXML.With("DeleteReplication is an extension of "+
			"MinIO, and must be Disabled. ostor does not replicate the deletion of a version."), "Disabled")),
		group("Destination", textOf("Bucket").must(), textOf("Account"), textOf("StorageClass"),
			group("AccessControlTranslation", enumOf("Owner", "Destination").must()),
			group("EncryptionConfiguration", textOf("ReplicaKmsKeyID")),
			group("ReplicationTime", statusElement, group("Time", minutes)),
			group("Metrics", statusElement, group("EventThreshold", minutes))).must())
	return group("ReplicationConfiguration", textOf("Role").must(), rule.oneOf("Prefix", "Filter").must().many()).
		withItems(maxRulesItems)
}

// notificationSchema returns the schema of the request body of PutBucketNotificationConfiguration.
func notificationSchema() element {
	onlyCeph := ErrMalformedXML.With("It is an extension of Ceph. ostor filters events by prefix and suffix.")
	// rule returns the schema of an element such as TopicConfiguration, for the target "Topic".
	// more has the children that only this kind of target takes.
	rule := func(target string, more ...element) element {
		return group(target+"Configuration", append(more, textOf("Id"), textOf(target).must(),
			textOf("Event").must().many(),
			group("Filter", group("S3Key", group("FilterRule", textOf("Name"), textOf("Value")).many()),
				refusedOf("S3Metadata", onlyCeph), refusedOf("S3Tags", onlyCeph)))...).many()
	}
	return group("NotificationConfiguration", rule("Topic"), rule("Queue"),
		rule("CloudFunction", textOf("InvocationRole")), // the role is accepted, but ostor needs none for events
		group("EventBridgeConfiguration")).exactly()
}

func websiteSchema() element {
	return group("WebsiteConfiguration",
		group("RedirectAllRequestsTo", textOf("HostName").must(), textOf("Protocol")),
		group("IndexDocument", textOf("Suffix")),
		group("ErrorDocument", textOf("Key").must()),
		group("RoutingRules", group("RoutingRule",
			group("Condition", textOf("KeyPrefixEquals"), textOf("HttpErrorCodeReturnedEquals")),
			group("Redirect", textOf("HostName"), textOf("HttpRedirectCode"), textOf("Protocol"),
				textOf("ReplaceKeyPrefixWith"), textOf("ReplaceKeyWith"))).must().many()))
}

func inventorySchema() element {
	return group("InventoryConfiguration", textOf("Id"), boolOf("IsEnabled").must(),
		group("Destination", group("S3BucketDestination", textOf("AccountId"), textOf("Bucket"), textOf("Prefix"),
			enumOf("Format", "CSV", "ORC", "Parquet").must(),
			group("Encryption", group("SSE-S3"), group("SSE-KMS", textOf("KeyId").must())).oneOf("SSE-S3", "SSE-KMS"),
		).must()).must(),
		group("Filter", textOf("Prefix")),
		enumOf("IncludedObjectVersions", "All", "Current").must(),
		group("Schedule", enumOf("Frequency", "Daily", "Weekly").must()).must(),
		group("OptionalFields", enumOf("Field", "Size", "LastModifiedDate", "StorageClass", "ETag",
			"IsMultipartUploaded", "ReplicationStatus", "EncryptionStatus", "ObjectLockRetainUntilDate",
			"ObjectLockMode", "ObjectLockLegalHoldStatus", "ObjectLockEventHoldStatus", "ObjectLockEventHoldDuration",
			"IntelligentTieringAccessTier", "IntelligentTieringReferenceDate", "BucketKeyStatus", "ChecksumAlgorithm",
			"ObjectAccessControlList", "ObjectOwner", "LifecycleExpirationDate").many()))
}

// completeSchema returns the schema of the request body of CompleteMultipartUpload.
func completeSchema() element {
	part := group("Part", int32Of("PartNumber").must(), etagOf("ETag").must()).
		withOthers() // clients also send back other elements of ListParts or UploadPart
	// A part may have the checksum element of any algorithm. ChecksumCRC32 is the first algorithm
	// in the table.
	for _, c := range checksums[ChecksumCRC32:] {
		part.children = append(part.children, textOf(c.element))
	}
	return group("CompleteMultipartUpload", part.must().many()).alias("CompletedMultipartUpload", "MultipartUpload")
}

// XMLRoot implements [Document].
func (*BucketEncryption) XMLRoot() string { return "ServerSideEncryptionConfiguration" }

// XMLRoot implements [Document].
func (*BucketLoggingStatus) XMLRoot() string { return "BucketLoggingStatus" }

// XMLRoot implements [Document].
func (*CompleteMultipartUpload) XMLRoot() string { return "CompleteMultipartUpload" }

// XMLRoot implements [Document].
func (*CORSConfiguration) XMLRoot() string { return "CORSConfiguration" }

// XMLRoot implements [Document].
func (*CreateBucketConfiguration) XMLRoot() string { return "CreateBucketConfiguration" }

// XMLRoot implements [Document].
func (*Delete) XMLRoot() string { return "Delete" }

// XMLRoot implements [Document].
func (*LegalHold) XMLRoot() string { return "LegalHold" }

// XMLRoot implements [Document].
func (*LockConfiguration) XMLRoot() string { return "ObjectLockConfiguration" }

// XMLRoot implements [Document].
func (*ObjectRetention) XMLRoot() string { return "Retention" }

// XMLRoot implements [Document].
func (*OwnershipControls) XMLRoot() string { return "OwnershipControls" }

// XMLRoot implements [Document].
func (*PublicAccessBlock) XMLRoot() string { return "PublicAccessBlockConfiguration" }

// XMLRoot implements [Document].
func (*RequestPaymentConfiguration) XMLRoot() string { return "RequestPaymentConfiguration" }

// XMLRoot implements [Document].
func (*Tagging) XMLRoot() string { return "Tagging" }

// XMLRoot implements [Document].
func (*VersioningConfiguration) XMLRoot() string { return "VersioningConfiguration" }

// XMLRoot implements [Document].
func (*WebsiteConfiguration) XMLRoot() string { return "WebsiteConfiguration" }
