package conform

import (
	"strings"
	"time"
)

// lifecycleRules returns the body of PutBucketLifecycleConfiguration.
func lifecycleRules(rules ...string) string {
	return `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Rule>` +
		strings.Join(rules, "</Rule><Rule>") + "</Rule></LifecycleConfiguration>"
}

// lifecycleRule returns the XML inside the Rule element of an enabled lifecycle rule.
func lifecycleRule(id, filter, actions string) string {
	return "<ID>" + id + "</ID><Filter>" + filter + "</Filter><Status>Enabled</Status>" + actions
}

// lifecycleCases test lifecycle configurations, and the reply headers that announce an expiration.
func lifecycleCases() section {
	set := func(rules ...string) step { return put("/{b}?lifecycle", lifecycleRules(rules...)) }
	const days = "<Expiration><Days>1</Days></Expiration>"
	// one sets a lifecycle configuration that has a single rule.
	one := func(filter, actions string) step { return set(lifecycleRule("one", filter, actions)) }
	invalid := func(st step, message string) step { return st.fails(400, "InvalidArgument").shows(message) }
	refused := func(st step, message string) step { return st.fails(400, "InvalidRequest").shows(message) }
	malformed := func(st step) step { return st.fails(400, "MalformedXML") }
	// day returns the expiry date of an object that is created now, under a rule of n days. S3
	// rounds this date up to the next midnight in UTC.
	day := func(n int) string {
		return time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, n+1).Format("Mon, 02 Jan 2006 15:04:05 GMT")
	}
	const noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays>" +
		"<NewerNoncurrentVersions>3</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
	return section{"lifecycle", []testCase{
		{"typos", []step{
			// A byte order mark before the document is accepted. The typos that follow are refused,
			// and leave this configuration in place.
			put("/{b}?lifecycle", "\ufeff"+lifecycleRules(lifecycleRule("one", "<Prefix>logs/</Prefix>", days))),
			malformed(one("\n<prefix>logs/</prefix>", days)).shows("line 2: prefix is not an element of Filter"),
			malformed(one("logs/", days)),
			malformed(one("<Prefix>logs/</Prefix><Prefix/>", days)),
			malformed(one("", "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"+
				"</Expiration>")).shows("ExpiredObjectAllVersions is not supported"),
			get("/{b}?lifecycle").shows("<Filter><Prefix>logs/</Prefix></Filter>"),
		}},
		{"configuration", []step{
			get("/{b}?lifecycle").fails(404, "NoSuchLifecycleConfiguration"),
			del("/{b}?lifecycle"),
			set(lifecycleRule("one", "<Prefix>logs/</Prefix>", days), "<Filter/><Status>Disabled</Status>"+noncurrent).
				replyHeader("x-amz-transition-default-minimum-object-size: all_storage_classes_128K"),
			get("/{b}?lifecycle").shows("<Rule><ID>one</ID><Filter><Prefix>logs/</Prefix></Filter>"+
				"<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>",
				"<Filter></Filter><Status>Disabled</Status>"+noncurrent).times("<ID>", 2).
				replyHeader("x-amz-transition-default-minimum-object-size: all_storage_classes_128K"),
			set("<Prefix/><Status>Enabled</Status><Expiration><Date>2130-01-01T00:00:00Z</Date></Expiration>" +
				"<AbortIncompleteMultipartUpload><DaysAfterInitiation>7</DaysAfterInitiation>" +
				"</AbortIncompleteMultipartUpload>").
				with("x-amz-transition-default-minimum-object-size: varies_by_storage_class"),
			get("/{b}?lifecycle").shows("<Prefix></Prefix><Status>Enabled</Status><Expiration>" +
				"<Date>2130-01-01T00:00:00.000Z</Date></Expiration><AbortIncompleteMultipartUpload>" +
				"<DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload>").
				replyHeader("x-amz-transition-default-minimum-object-size: varies_by_storage_class"),
			one("<And><Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag><ObjectSizeGreaterThan>1"+
				"</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And>", days),
			get("/{b}?lifecycle").shows("<And><Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag>" +
				"<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan></And>"),
			get("/{b}?lifecycle").by(alt).fails(403, denied),
			one("", days).by(alt).fails(403, denied),
			del("/{b}?lifecycle").by(nobody).fails(403, denied),
			del("/{b}?lifecycle"),
			get("/{b}?lifecycle").fails(404, "NoSuchLifecycleConfiguration"),
		}},
		{"errors", []step{
			malformed(put("/{b}?lifecycle", "<LifecycleConfiguration/>")),
			malformed(set("<Status>Enabled</Status>" + days)),
			malformed(set("<Filter/><Status>enabled</Status>" + days)),
			malformed(one("<Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag>", days)),
			malformed(one("<And><Prefix>a</Prefix></And>", days)),
			malformed(one("", "<Expiration/>")),
			malformed(one("", "<Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"+
				"</Expiration>")),
			malformed(one("", "<Expiration><Days>1</Days><Date>2130-01-01T00:00:00Z</Date></Expiration>")),
			malformed(one("", "<Expiration><Date>tomorrow</Date></Expiration>")),
			malformed(one("", "<NoncurrentVersionExpiration/>")),
			refused(one("", ""), "At least one action needs to be specified in a rule"),
			invalid(set(lifecycleRule("a", "", days), lifecycleRule("a", "", days)),
				"Rule ID must be unique. Found same ID for more than one rule"),
			invalid(set(lifecycleRule(strings.Repeat("x", 256), "", days)),
				"ID length should not exceed allowed limit of 255"),
			invalid(one("", "<Expiration><Days>0</Days></Expiration>"),
				"'Days' for Expiration action must be a positive integer"),
			invalid(one("", "<Expiration><Date>2130-01-01T01:00:00Z</Date></Expiration>"),
				"'Date' must be at midnight GMT"),
			invalid(one("", strings.Replace(noncurrent, ">2<", ">0<", 1)),
				"'NoncurrentDays' for NoncurrentVersionExpiration action must be a positive integer"),
			refused(one("<Tag><Key>k</Key><Value>v</Value></Tag>", "<AbortIncompleteMultipartUpload>"+
				"<DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"),
				"AbortIncompleteMultipartUpload cannot be specified with Tags."),
			refused(one("<ObjectSizeLessThan>5</ObjectSizeLessThan>", "<Expiration><ExpiredObjectDeleteMarker>true"+
				"</ExpiredObjectDeleteMarker></Expiration>"),
				"ExpiredObjectDeleteMarker cannot be specified with Object Size."),
			refused(
				one("<And><Tag><Key>k</Key><Value>1</Value></Tag><Tag><Key>k</Key><Value>2</Value></Tag></And>", days),
				"Duplicate Tag Keys are not allowed.",
			),
			refused(one("<ObjectSizeLessThan>0</ObjectSizeLessThan>", days),
				"'ObjectSizeLessThan' should be between 1 and "),
			refused(set(lifecycleRule("a", "", days), "<Prefix>b</Prefix><Status>Enabled</Status>"+days),
				"Base level prefix cannot be used in Lifecycle V2, prefixes are only supported in the Filter."),
			refused(set("<Prefix>b</Prefix><Status>Enabled</Status>"+days, lifecycleRule("a", "", days)),
				"Filter element can only be used in Lifecycle V2."),
			refused(set("<Prefix/><Status>Enabled</Status>"+days, "<Prefix>a</Prefix><Status>Enabled</Status>"+days),
				"Found overlapping prefixes '' and 'a' for same action type 'Expiration'"),
			refused(set("<Prefix/><Status>Enabled</Status>"+noncurrent),
				"NewerNoncurrentVersions element can only be used in Lifecycle V2."),
			invalid(one("", "<Transition><Days>1</Days><StorageClass>STANDARD</StorageClass></Transition>"),
				"Invalid target Storage class for Transition action"),
			refused(one("", days).with("x-amz-transition-default-minimum-object-size: 5"),
				"Invalid TransitionDefaultMinimumObjectSize found: 5"),
			get("/{b}?lifecycle").fails(404, "NoSuchLifecycleConfiguration"),
		}},
		{"headers", []step{
			set(
				lifecycleRule("Delete after a day", "<Prefix>logs/</Prefix>", days),
				lifecycleRule(
					"tagged",
					"<Tag><Key>k</Key><Value>v</Value></Tag>",
					"<Expiration><Days>3</Days></Expiration>",
				),
				lifecycleRule("uploads", "<Prefix>up/</Prefix>", "<AbortIncompleteMultipartUpload>"+
					"<DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload>"),
			),
			put("/{b}/logs/1", "abc").
				replyHeader(`x-amz-expiration: expiry-date="` + day(1) + `", rule-id="Delete after a day"`),
			head("/{b}/logs/1").
				replyHeader(`x-amz-expiration: expiry-date="` + day(1) + `", rule-id="Delete after a day"`),
			get("/{b}/logs/1?versionId=null").replyHeader("x-amz-expiration:"),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/logs/1").replyHeader("x-amz-expiration:"),
			put("/{b}/copy?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"),
			get("/{b}/copy").replyHeader(`x-amz-expiration: expiry-date="` + day(3) + `", rule-id="tagged"`),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/copy", "x-amz-metadata-directive: REPLACE").
				replyHeader("x-amz-expiration: *"),
			post("/{b}/up/1?uploads", "").save("id=UploadId").
				replyHeader("x-amz-abort-date: "+day(2), "x-amz-abort-rule-id: uploads"),
			get("/{b}/up/1?uploadId={id}").replyHeader("x-amz-abort-date: "+day(2), "x-amz-abort-rule-id: uploads"),
			post("/{b}/logs/2?uploads", "").save("id=UploadId").replyHeader("x-amz-abort-date:"),
			put("/{b}/logs/2?partNumber=1&uploadId={id}", "abc").save("etag=@ETag"),
			post("/{b}/logs/2?uploadId={id}", parts("1", "{etag}")).replyHeader("x-amz-expiration: *"),
		}},
	}}
}
