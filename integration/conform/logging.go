package conform

import "strings"

// logTo returns a body of PutBucketLogging that sends the logs to bucket. The parameter "rest" is
// the XML that follows the name of the bucket.
func logTo(bucket, rest string) string {
	return `<BucketLoggingStatus xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><LoggingEnabled><TargetBucket>` +
		bucket + "</TargetBucket>" + rest + "</LoggingEnabled></BucketLoggingStatus>"
}

// loggingCases test the settings of a bucket's access log. The delivered logs are checked in
// integration/s3.
func loggingCases() section {
	const (
		prefix  = "<TargetPrefix>logs/</TargetPrefix>"
		invalid = "InvalidTargetBucketForLogging"
		service = `{"Service":"logging.s3.amazonaws.com"}`
		none    = `<BucketLoggingStatus xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></BucketLoggingStatus>`
		key     = "TargetObjectKeyFormat"
		read    = "<Permission>READ</Permission>"
	)
	format := func(f string) string { return "<" + key + ">" + f + "</" + key + ">" }
	grants := func(permission string) string {
		return "<TargetGrants>" + grantDocument(allUsers, permission) + "</TargetGrants>"
	}
	byDay := func(source string) string {
		return format("<PartitionedPrefix><PartitionDateSource>" + source +
			"</PartitionDateSource></PartitionedPrefix>")
	}
	set := func(rest string) step { return put("/{b}?logging", logTo("{b}", rest)) }
	policy := func(doc string) step { return put("/{b}?policy", doc).gives(204) }
	// allowLogs lets the logging service write to the bucket.
	allowLogs := put("/{b}?acl", "").with("x-amz-acl: log-delivery-write")
	return section{"logging", []testCase{
		{"settings", []step{
			allowLogs,
			get("/{b}?logging").shows(none),
			set(prefix),
			get("/{b}?logging").shows("<TargetBucket>{b}</TargetBucket>", prefix).hides(key, "TargetGrants"),
			set("<TargetPrefix/>" + format("<SimplePrefix/>")),
			get("/{b}?logging").shows("<TargetPrefix></TargetPrefix>", format("<SimplePrefix/>")),
			set(prefix + byDay("DeliveryTime")),
			get("/{b}?logging").shows(byDay("DeliveryTime")),
			set(prefix + format("<PartitionedPrefix/>") + grants("READ")),
			get("/{b}?logging").shows(byDay("EventTime"), "<TargetGrants><Grant>", allUsers, read),
			get("/{b}?logging").by(alt).fails(403, denied),
			put("/{b}?logging", none).by(alt).fails(403, denied),
			put("/{b}?logging", none).by(nobody).fails(403, denied),
			put("/{b}?logging", none),
			get("/{b}?logging").shows(none),
			get("/{c}?logging").fails(404, "NoSuchBucket"),
		}},
		{"bad documents", []step{
			allowLogs,
			put("/{b}?logging", "").fails(400, "MissingRequestBodyError"),
			put("/{b}?logging", "<a/>").fails(400, "MalformedXML"),
			put("/{b}?logging", strings.Replace(logTo("", prefix), "<TargetBucket></TargetBucket>", "", 1)).
				fails(400, "MalformedXML"),
			set("").fails(400, "MalformedXML"),
			set(prefix+format("")).fails(400, "MalformedXML"),
			set(prefix+format("<SimplePrefix/><PartitionedPrefix/>")).fails(400, "MalformedXML"),
			set(prefix+byDay("Today")).fails(400, "MalformedXML"),
			set(prefix+grants("EAT")).fails(400, "MalformedXML"),
			set(prefix+"<TargetGrants><Grant><Grantee/>"+read+"</Grant></TargetGrants>").fails(400, "MalformedXML"),
			set("<TargetPrefix>"+strings.Repeat("x", 1000)+"</TargetPrefix>").fails(400, "KeyTooLongError"),
			get("/{b}?logging").shows(none),
		}},
		{"target", []step{
			put("/{b}?logging", logTo("{c}", prefix)).fails(400, invalid).
				shows("The target bucket for logging does not exist", "<TargetBucket>{c}</TargetBucket>"),
			put("/{c}", "").by(alt).with("x-amz-acl: log-delivery-write"),
			put("/{b}?logging", logTo("{c}", prefix)).fails(400, invalid).
				shows("The owner for the bucket to be logged and the target bucket must be the same."),
			// Logging can be enabled before the target bucket allows the logging service to write.
			set(prefix),
			// A target bucket must not be Requester Pays, and its block of public ACLs also applies
			// to the grants for the logs.
			put("/{b}?requestPayment", payment("Requester")),
			set(prefix).fails(400, invalid),
			put("/{b}?requestPayment", payment("BucketOwner")),
			put("/{b}?publicAccessBlock", blocked("BlockPublicAcls")),
			set(prefix+grants("READ")).fails(403, denied),
			set("<TargetPrefix/>"),
		}},
		{"target with a policy", []step{
			put("/{b}?ownershipControls", ownership("BucketOwnerEnforced")),
			set(prefix+grants("READ")).fails(400, "AccessControlListNotSupported").
				shows("Target grants not allowed for bucket owner enforced buckets"),
			policy(statement("Allow", service, "s3:PutObject", "{b}/logs/*",
				`"ArnLike":{"aws:SourceArn":"arn:aws:s3:::{b}"},"StringEquals":{"aws:SourceAccount":"{main}"}`)),
			get("/{b}?policyStatus").shows("<IsPublic>false</IsPublic>"),
			set(prefix),
			put("/{b}/logs/x", "").by(alt).fails(403, denied),
			put("/{b}/logs/x", "").by(nobody).fails(403, denied),
		}},
		{"locked target", []step{
			allowLogs,
			put("/{b}?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
			put("/{b}?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
				"</ObjectLockConfiguration>"),
			// A target bucket may have object lock, but no default retention.
			set(prefix),
			put("/{b}?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
				"<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>"+
				"</ObjectLockConfiguration>"),
			set(prefix).fails(400, invalid),
		}},
	}}
}
