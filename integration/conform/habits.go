package conform

import "strings"

// habitCases test headers, parameters and XML that real clients add to requests although the API
// does not define them. The server accepts these additions where their meaning is clear, or where
// they mean nothing. unsupportedCases has the similar requests that must fail.
func habitCases() section {
	const (
		past, future = "Sat, 29 Oct 1994 19:43:31 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
		// null is the end of an empty XML element with xsi:nil, by which a client says that the
		// element has no value.
		null = ` xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:nil="true"/>`
		part = "<Part><PartNumber>1</PartNumber><ETag>" + barETag + "</ETag>"
	)
	// first stores the object k. unchanged and gone check that it still has that content, or is
	// deleted.
	first := put("/{b}/k", "bar")
	unchanged := get("/{b}/k").exactly("bar")
	gone := get("/{b}/k").fails(404, "NoSuchKey")
	failed := func(st step) step { return st.fails(412, "PreconditionFailed") }
	unmodified := func(st step, since string) step { return st.with("If-Unmodified-Since: " + since) }
	begin := post("/{b}/k?uploads", "").save("u=UploadId")
	upload := put("/{b}/k?partNumber=1&uploadId={u}", "bar")
	complete := post("/{b}/k?uploadId={u}", "<CompleteMultipartUpload>"+part+"</Part></CompleteMultipartUpload>")
	copying := put("/{b}/k", "").with("x-amz-copy-source: {b}/from")
	private := shownACL("main", "main", "FULL_CONTROL")
	tagging := put("/{b}/k?tagging", tagSet("a", "b"))
	cors := func(more string) step {
		return put("/{b}?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>https://a.test</AllowedOrigin>"+
			"<AllowedMethod>GET</AllowedMethod>"+more+"</CORSRule></CORSConfiguration>").withMD5()
	}
	// policy submits a form. The given JSON member is added to the form's policy document.
	policy := func(member string) step {
		return form{fields: []string{"key", "k"}, file: "bar", document: `{"expiration":"2100-01-01T00:00:00Z",` +
			member + `,"conditions":[{"bucket":"{b}"},{"key":"k"}]}`}.step()
	}
	return section{"habits", []testCase{
		{"empty elements", []step{
			first, remove(deletion("<Quiet/>" + object("k"))).shows("<Deleted><Key>k<"), gone,
			first, remove(deletion("<Quiet" + null + object("k", "<VersionId"+null))).shows("<Deleted>"), gone,
			cors("<MaxAgeSeconds/>"), cors("<ID" + null + "<MaxAgeSeconds" + null),
			// An empty element counts as false, and the value T as true.
			put("/{b}?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls/>"+
				"<IgnorePublicAcls>T</IgnorePublicAcls></PublicAccessBlockConfiguration>"),
			get("/{b}?publicAccessBlock").shows("<BlockPublicAcls>false<", "<IgnorePublicAcls>true<"),
			// An empty size in a filter is refused.
			put("/{b}?lifecycle", lifecycleRules(lifecycleRule("all", "<ObjectSizeGreaterThan"+null,
				"<Expiration><Days>1</Days></Expiration>"))).fails(400, "MalformedXML"),
		}},
		{"roots and separators", []step{
			// The server accepts other names for the root element, commas and a literal \n between
			// elements, and some additional elements. But it refuses text in a lifecycle filter.
			first, remove("<DeleteObjectsRequest>" + object("k") + "," + object("l") + "</DeleteObjectsRequest>"), gone,
			put("/{b}?versioning", `<?xml version="1.0"?>\n<BucketVersioningConfiguration>\n\t<Status>Enabled</Status>`+
				"</BucketVersioningConfiguration>"),
			get("/{b}?versioning").shows("Enabled"),
			put("/{b}?lifecycle", lifecycleRules(lifecycleRule("all", ",",
				"<Expiration><Days>1</Days></Expiration>"))).fails(400, "MalformedXML"),
			begin, upload,
			complete.body("<CompleteMultipartUploadRequest>" + part + "<Size>3</Size><Metadata><Status>200</Status>" +
				"</Metadata></Part></CompleteMultipartUploadRequest>"),
			unchanged,
			put("/{b}?acl", strings.ReplaceAll(aclDocument("{main}", grantDocument("{main}", "FULL_CONTROL")),
				"</ID>", "</ID><Name>main</Name>")),
		}},
		{"origins and ages", []step{
			cors("<AllowedOrigin>https://b.test/app</AllowedOrigin><MaxAgeSeconds>31536000000</MaxAgeSeconds>"),
			get("/{b}").with("Origin: https://a.test").replyHeader("Access-Control-Allow-Origin: https://a.test"),
			get("/{b}").with("Origin: https://b.test").replyHeader("Access-Control-Allow-Origin:"),
		}},
		{"policies of forms", []step{
			// An unknown member of a policy is refused only if it looks like a condition, which
			// would not be enforced.
			policy(`"maxSize":1`).fails(400, "InvalidPolicyDocument"), policy(`"Version":"2012-10-17"`), unchanged,
		}},
		{"dates", []step{
			// The first upload succeeds despite its date, because the key does not exist yet.
			unmodified(put("/{b}/k", "new"), past), unmodified(put("/{b}/k", "newer"), future),
			first.with("If-Modified-Since: " + past),
			unmodified(put("/{b}/k", "x"), "yesterday").fails(400, "InvalidArgument"),
			failed(unmodified(put("/{b}/k", "x"), "1994-10-29T19:43:31Z")),
			failed(unmodified(unmodified(put("/{b}/k", "x"), past), past)),
			put("/{b}/from", "source"), begin, upload,
			failed(unmodified(put("/{b}/k", "x"), past)), failed(unmodified(copying, past)),
			failed(unmodified(complete, past)), failed(unmodified(del("/{b}/k"), past)),
			failed(unmodified(tagging, past)), unchanged.replyHeader("x-amz-tagging-count:"),
			unmodified(first, past).with("If-Match: " + barETag), // If-Match overrides If-Unmodified-Since
			// The second request is a retry of the completion, as after a lost reply. It succeeds
			// although its condition is false.
			unmodified(complete, future), unmodified(complete, past),
			unmodified(copying, future), get("/{b}/k").exactly("source"),
			unmodified(del("/{b}/k"), future).with("If-Modified-Since: 0"), gone, unmodified(del("/{b}/k"), past),
			put("/{b}?versioning", versioning("Enabled")).with("If-Modified-Since: " + past),
			first.save("v=@x-amz-version-id"), put("/{b}/k", "newer"),
			failed(unmodified(del("/{b}/k?versionId={v}"), past)), unmodified(del("/{b}/k?versionId={v}"), future),
			get("/{b}/k?versionId={v}").fails(404, "NoSuchVersion"), get("/{b}/k").exactly("newer"),
		}},
		{"ETags", []step{
			first.with(`If-None-Match: "a", "b"`), first.with(`If-None-Match: "a", "b"`),
			failed(put("/{b}/k", "x").with(`If-None-Match: "a", ` + barETag)), unchanged,
			failed(tagging.with("If-Match: other")), unchanged.replyHeader("x-amz-tagging-count:"),
			tagging.with("If-Match: " + barETag), failed(del("/{b}/k?tagging").with("If-None-Match: *")),
			unchanged.replyHeader("x-amz-tagging-count: 1"),
			failed(put("/{b}/k?acl", "").with("x-amz-acl: public-read", "If-Match: other")),
			put("/{b}/k?acl", "").by(alt).with("x-amz-acl: public-read", "If-Match: other").refused(),
			get("/{b}/k").by(nobody).refused(),
			put("/{b}/k?acl", "").with("x-amz-acl: public-read", "If-Match: "+barETag), unchanged.by(nobody),
			// Parts, the abort of an upload, and the creation and deletion of a bucket accept these
			// conditions without failing.
			begin, upload.with("If-Match: " + barETag), upload.with("If-None-Match: *"),
			del("/{b}/k?uploadId={u}").with("If-None-Match: *"),
			put("/{c}", "").with("If-None-Match: *"), del("/{c}").with("If-Match: *"),
		}},
		{"conditions of locks", []step{
			put("/{c}", "").with("x-amz-bucket-object-lock-enabled: true"), put("/{c}/k", "bar"),
			failed(put("/{c}/k?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>").with("If-Match: other")),
			failed(put("/{c}/k?retention", "<Retention/>").with("If-Match: other")),
			put("/{c}/k?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>").with("If-Match: " + barETag),
		}},
		{"whole ranges", []step{
			first.with("Content-Range: bytes 0-2/3"), first.with("Range: bytes=0-"), put("/{b}/from", "bar"),
			copying.with("x-amz-copy-source-range: bytes=0-2"), unchanged,
			begin, upload.with("Content-Range: bytes 100-102/103"), complete.with("Content-Range: bytes 0-102/103"),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			form{fields: []string{"key", "k"}, file: "bar"}.step().with("Content-Range: bytes 0-2/3"), unchanged,
		}},
		{"switches", []step{
			// The value 1 is accepted in the bypass header, but only "true" bypasses a retention.
			first, del("/{b}/k").with("x-amz-bypass-governance-retention: 1"), gone,
			put("/{c}", "").with("x-amz-bucket-object-lock-enabled: true"),
			put("/{c}/k", "bar").withMD5().save("v=@x-amz-version-id").with("x-amz-object-lock-mode: GOVERNANCE",
				"x-amz-object-lock-retain-until-date: 2100-01-01T00:00:00Z"),
			put("/{c}/k?retention", "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z"+
				"</RetainUntilDate></Retention>").withMD5().with(bypass, "If-Match: "+barETag),
			del("/{c}/k?versionId={v}").with("x-amz-bypass-governance-retention: 1").refused(),
			del("/{c}/k?versionId={v}").with("x-amz-bypass-governance-retention: true"),
			put("/{c}x", "").with("x-amz-bucket-object-lock-enabled: 0"), del("/{c}x").body("<Delete/>"),
		}},
		{"empty ACLs", []step{
			// An empty ACL header counts as absent: for a new bucket or object, for PutObjectAcl,
			// and for the conditions of a policy.
			put("/{c}", "").with("x-amz-acl: "),
			first.with("x-amz-acl: ", "x-amz-grant-read: "), get("/{b}/k?acl").shows(private),
			put("/{b}/from", "bar").with("x-amz-acl: public-read"),
			copying.with("x-amz-acl: "), get("/{b}/k?acl").shows(private), begin.with("x-amz-acl: "),
			put("/{b}/from?acl", "").with("x-amz-acl: ").fails(400, "MissingSecurityHeader"),
			get("/{b}/from").by(nobody),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			form{fields: []string{"key", "k", "acl", ""}, file: "bar"}.step(), get("/{b}/k").by(nobody).refused(),
			put("/{b}?policy", `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",`+
				`"Resource":"arn:aws:s3:::{b}/*","Condition":{"Null":{"s3:x-amz-acl":"true"}}}}`).gives(204),
			first.with("x-amz-acl: ").refused(), first.with("x-amz-acl: private"),
		}},
		{"repeated parameters", []step{
			first.with("x-amz-acl: public-read"), put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			// An anonymous read may repeat a parameter, and the first value counts. A deletion must
			// not repeat one.
			get("/{b}/k?from=mail&from=feed").by(nobody).exactly("bar"),
			get("/{b}?prefix=k&prefix=l").by(nobody).shows("<Prefix>k</Prefix>", "<Key>k</Key>"),
			del("/{b}/k?from=mail&from=feed").by(nobody).fails(400, "InvalidArgument"), unchanged,
		}},
		{"capitals", []step{
			put("/{b}/a%26b", "bar"), get("/{b}?encoding-type=URL").shows("<Key>a%26b</Key>"),
			begin.with("x-amz-checksum-algorithm: crc32", "x-amz-checksum-type: full_object").
				replyHeader("x-amz-checksum-type: FULL_OBJECT"),
			upload, complete.with("x-amz-checksum-type: full_object"), unchanged,
		}},
		{"a new checksum in place", []step{
			first.with("x-amz-meta-a: b"),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/k", "x-amz-checksum-algorithm: SHA1"),
			unchanged.with("x-amz-checksum-mode: ENABLED").
				replyHeader("x-amz-checksum-sha1: Ys23Ag/5IOWqZCw9QGaVDdHwH00=", "x-amz-meta-a: b"),
		}},
		{"parameters and bodies", []step{
			put("/{c}?nocache", ""), del("/{c}?debug"),
			put("/{b}/k?retry=&request_id&x-amz-sdk-checksum-algorithm=CRC32", "bar").with("amz-sdk-invocation-id: 1"),
			put("/{b}/k?acl", "").with("x-amz-acl: private", "x-amz-copy-source: {b}/k"),
			begin, put("/{b}/k?partNumber=1&uploadId={u}&upload_id=7&part_number=1&version_id=3", "bar"),
			del("/{b}/k?uploadId={u}&part_number=1").fails(400, "InvalidArgument"),
			del("/{b}/k?uploadId={u}&upload_id=7").body(`{"reason":"cancelled"}`), unchanged,
			del("/{b}/k?version_id=").body("{ }\r\n"), gone,
		}},
	}}
}
