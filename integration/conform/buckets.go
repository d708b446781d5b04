package conform

import "strings"

// created is the start of a CreateBucket body, up to the name of the region.
const created = `<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><LocationConstraint>`

// serviceCases test ListBuckets. Where a case lists all buckets of a user, that is the user named
// other, who owns no buckets in any other section of the tests.
func serviceCases() section {
	return section{"service", []testCase{
		{"list", []step{
			put("/{c}-1", "").by(other),
			put("/{c}-2", "").by(other),
			put("/{c}-3", "").by(other),
			get("/?prefix={c}").by(other).
				shows("<ListAllMyBucketsResult", "<Owner><ID>{other}</ID>", "<Bucket><Name>{c}-1</Name><CreationDate>2",
					"<Name>{c}-2</Name>", "<Name>{c}-3</Name>", "<Prefix>{c}</Prefix>").
				hides("<ContinuationToken>", "<Name>{b}</Name>"),
			get("/").by(other).shows("<Name>{c}-1</Name>").hides("{b}", "<ContinuationToken>"),
			get("/?prefix={c}").by(alt).shows("<Buckets></Buckets>"),
			get("/?prefix={c}&max-buckets=2").by(other).shows("{c}-1", "{c}-2", "<ContinuationToken>").hides("{c}-3").
				save("token=ContinuationToken"),
			get("/?prefix={c}&max-buckets=2&continuation-token={token}").by(other).shows("{c}-3").
				hides("{c}-1", "{c}-2", "<ContinuationToken>"),
			get("/?prefix={c}&bucket-region=us-east-1").by(other).
				shows("{c}-1", "<BucketRegion>us-east-1</BucketRegion>"),
			get("/?prefix={c}&bucket-region=mars-1").by(other).hides("<Bucket>"),
			get("/?prefix={c}-9").by(other).hides("<Bucket>"),
			get("/?prefix={c}&continuation-token=").by(other).shows("{c}-1", "{c}-3"),
			del("/{c}-2").by(other),
			get("/?prefix={c}").by(other).shows("{c}-1", "{c}-3").hides("{c}-2"),
		}},
		{"the constraint EU", []step{
			put("/{c}", created+"EU</LocationConstraint></CreateBucketConfiguration>"),
			get("/{c}?location").shows(">EU</LocationConstraint>"),
			head("/{c}").replyHeader("x-amz-bucket-region: eu-west-1"),
			get("/?prefix={c}&bucket-region=eu-west-1").shows("<Name>{c}</Name>", "<BucketRegion>eu-west-1<"),
		}},
		{"buckets of other regions leave no page empty", []step{
			put("/{c}-1", ""),
			put("/{c}-2", ""),
			put("/{c}-3", created+"EU</LocationConstraint></CreateBucketConfiguration>"),
			put("/{c}-4", created+"EU</LocationConstraint></CreateBucketConfiguration>"),
			get("/?prefix={c}&bucket-region=eu-west-1&max-buckets=1").shows("{c}-3").hides("{c}-4").
				save("token=ContinuationToken"),
			get("/?prefix={c}&bucket-region=eu-west-1&max-buckets=1&continuation-token={token}").shows("{c}-4").
				hides("{c}-3", "<ContinuationToken>"),
		}},
		{"usage", []step{
			put("/{c}-1", "").by(other),
			put("/{c}-2", "").by(other),
			put("/{c}-2/key", "12345").by(other),
			get("/?usage&prefix={c}").by(other).
				shows("<Usage ", "<TotalBytes>5</TotalBytes><TotalBytesRounded>4096</TotalBytesRounded>"+
					"<TotalEntries>1</TotalEntries>", "<Entry><Bucket>{c}-1</Bucket><Bytes>0</Bytes>",
					"<Entry><Bucket>{c}-2</Bucket><Bytes>5</Bytes><Bytes_Rounded>4096</Bytes_Rounded>"+
						"<Objects>1</Objects><CreationDate>2").
				hides("<ContinuationToken>", "{b}"),
			get("/?usage&prefix={c}&max-buckets=1").by(other).shows("{c}-1", "<ContinuationToken>").hides("{c}-2"),
			get("/?usage&prefix={c}").by(alt).hides("<Bucket>"),
			get("/?usage").by(nobody).fails(403, denied),
		}},
		{"bad arguments", []step{
			get("/?max-buckets=0").fails(400, "InvalidArgument"),
			get("/?max-buckets=10001").fails(400, "InvalidArgument"),
			get("/?max-buckets=-1").fails(400, "InvalidArgument"),
			get("/?max-buckets=many").fails(400, "InvalidArgument"),
			get("/?continuation-token=guess").fails(400, "InvalidArgument"),
			get("/").by(nobody).fails(403, denied),
			put("/", "").fails(405, "MethodNotAllowed").replyHeader("Allow: *"),
			post("/", "").fails(405, "MethodNotAllowed"),
			do("DELETE", "/").fails(405, "MethodNotAllowed"),
			do("PATCH", "/{b}").fails(405, "MethodNotAllowed"),
			do("PATCH", "/{b}/key").fails(405, "MethodNotAllowed"),
			do("PROPFIND", "/{b}").fails(405, "MethodNotAllowed"),
		}},
	}}
}

// bucketCases test the creation and deletion of buckets, their names, and their versioning state.
func bucketCases() section {
	// A name that consists of {c}, one separator and this suffix has the maximum length of 63
	// characters.
	long := strings.Repeat("a", 63-len("conform-abcdefghijkl."))

	// A bucket with a valid name can be created and deleted. An invalid name is refused.
	var good, bad []step
	for _, name := range []string{"0{c}", "{c}.111", "{c}-111", "a.{c}", "{c}." + long, "{c}-" + long} {
		good = append(good, put("/"+name, "").replyHeader("Location: /"+name), head("/"+name), del("/"+name))
	}
	for _, name := range []string{"a", "aa", "{c}a" + long + "a", "{c}A", "192.168.5.123", "{c}-", "-{c}", "{c}..a",
		"{c}.-a", "{c}-.a", "{c}.", "xn--{c}", "{c}-s3alias", "{c}--ol-s3", "sthree-{c}", "_{c}",
		"{c}!soup", "{c}%20a", "{c}%C3%A4", "{c}%0Aa"} {
		bad = append(bad, put("/"+name, "").fails(400, "InvalidBucketName"))
	}

	// Every request for {c}, which does not exist, must fail with NoSuchBucket.
	missing := []step{head("/{c}").fails(404, ""), head("/{c}/key").fails(404, "")}
	for _, st := range []step{
		get("/{c}"),
		get("/{c}?list-type=2"),
		get("/{c}?versions"),
		get("/{c}?uploads"),
		get("/{c}?location"),
		get("/{c}?versioning"),
		get("/{c}?acl"),
		do("DELETE", "/{c}"),
		get("/{c}/key"),
		put("/{c}/key", "x"),
		do("DELETE", "/{c}/key"),
		post("/{c}/key?uploads", ""),
		get("/{c}/key?attributes").with("x-amz-object-attributes: ETag"),
		put("/{c}?versioning", versioning("Enabled")),
		put("/{c}/key", "").with("x-amz-copy-source: {b}/key"),
	} {
		missing = append(missing, st.fails(404, "NoSuchBucket").shows("<BucketName>{c}</BucketName>"))
	}
	// The last step is a copy, which involves two buckets. Do not check which of them the error
	// names.
	missing[len(missing)-1].has = nil
	return section{"bucket", []testCase{
		{"create again", []step{
			// The owner may create an existing bucket again, and it keeps its objects. But the
			// request must have the same ACL, and must ask for no setting that the bucket lacks.
			put("/{b}/key", "content"),
			put("/{b}", "").replyHeader("Location: /{b}", "x-amz-bucket-arn: arn:aws:s3:::{b}"),
			head("/{b}").replyHeader("x-amz-bucket-arn: arn:aws:s3:::{b}"),
			head("/{b}").by(alt).gives(403).replyHeader("x-amz-bucket-arn:"),
			put("/{b}", "").by(alt).fails(409, "BucketAlreadyExists").shows("<BucketName>{b}</BucketName>"),
			put("/{b}", "").with("x-amz-acl: public-read").fails(409, "BucketAlreadyExists"),
			put("/{b}", "").with("x-amz-acl: private"),
			put("/{b}", "").with("x-amz-object-ownership: BucketOwnerEnforced").fails(409, "BucketAlreadyOwnedByYou"),
			put("/{b}", "").with("x-amz-bucket-object-lock-enabled: true").fails(409, "BucketAlreadyOwnedByYou"),
			get("/{b}/key").shows("content"),
			put("/{c}", "").with("x-amz-acl: public-read"),
			put("/{c}", "").fails(409, "BucketAlreadyExists"),
			put("/{c}", "").with("x-amz-acl: public-read"),
			get("/{c}").by(nobody),
			put("/{c}1", "").with("x-amz-acl: aws-exec-read").fails(501, "NotImplemented"),
		}},
		{"good names", good},
		{"bad names", bad},
		{"location", []step{
			get("/{b}?location").shows(`<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/"`).
				hides("us-east-1"),
			put("/{c}", created+"us-east-1</LocationConstraint></CreateBucketConfiguration>"),
			del("/{c}"),
			put("/{c}", created+"mars-1</LocationConstraint></CreateBucketConfiguration>"),
			get("/{c}?location").shows(">mars-1<"),
			del("/{c}"),
			put("/{c}", "<CreateBucketConfiguration>").fails(400, "MalformedXML"),
			put("/{c}", "no xml").fails(400, "MalformedXML"),
			put("/{c}", "<CreateBucketConfiguration><Location><Type>AvailabilityZone</Type></Location>"+
				"</CreateBucketConfiguration>").fails(501, "NotImplemented"),
			head("/{c}").fails(404, ""),
		}},
		{"head", []step{
			head("/{b}").replyHeader("x-amz-bucket-region: us-east-1", "Content-Type: application/xml"),
			head("/{b}").by(alt).fails(403, ""),
			head("/{b}").by(nobody).fails(403, ""),
			head("/{c}").fails(404, ""),
			head("/{c}").by(nobody).fails(404, ""),
		}},
		{"delete", []step{
			do("DELETE", "/{b}").by(alt).fails(403, denied),
			put("/{b}/key", "x"),
			do("DELETE", "/{b}").fails(409, "BucketNotEmpty").shows("<BucketName>{b}</BucketName>"),
			get("/{b}/key").shows("x"),
			// After the refused deletion, the bucket must accept writes again. Keys in several
			// directories reach several name servers.
			put("/{b}/dir/1", "x"),
			put("/{b}/other/1", "x"),
			put("/{b}/third/1", "x"),
			del("/{b}/dir/1"),
			del("/{b}/other/1"),
			del("/{b}/third/1"),
			del("/{b}/key"),
			post("/{b}/key?uploads", ""), // an unfinished upload does not prevent the deletion of the bucket
			del("/{b}"),
			do("DELETE", "/{b}").fails(404, "NoSuchBucket"),
			get("/{b}/key").fails(404, "NoSuchBucket"),
			put("/{b}/key", "x").fails(404, "NoSuchBucket"),
			put("/{b}", "").by(alt),
			get("/{b}").by(alt).hides("<Contents>"),
			get("/{b}").fails(403, denied), // the name belongs to a new bucket, which alt owns
		}},
		{"delete with versions", []step{
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/key", "x").save("v=@X-Amz-Version-Id"),
			del("/{b}/key").save("m=@X-Amz-Version-Id"),
			do("DELETE", "/{b}").fails(409, "BucketNotEmpty"),
			del("/{b}/key?versionId={v}"),
			do("DELETE", "/{b}").fails(409, "BucketNotEmpty"), // the delete marker {m} is still in the bucket
			del("/{b}/key?versionId={m}"),
			del("/{b}"),
		}},
		{"versioning", []step{
			get("/{b}?versioning").shows("<VersioningConfiguration").hides("<Status>"),
			put("/{b}?versioning", versioning("Suspended")),
			get("/{b}?versioning").shows("<Status>Suspended</Status>"),
			put("/{b}?versioning", versioning("Enabled")),
			get("/{b}?versioning").shows("<Status>Enabled</Status>"),
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}?versioning", mfaDelete("Disabled", "Suspended")),
			get("/{b}?versioning").shows("Suspended"),
			put("/{b}?versioning", mfaDelete("Enabled", "Enabled")).fails(501, "NotImplemented"),
			put("/{b}?versioning", versioning("Enabled")).with("x-amz-mfa: 1 2").fails(501, "NotImplemented"),
			put("/{b}?versioning", versioning("enabled")).fails(400, "MalformedXML"),
			put("/{b}?versioning", versioning("Off")).fails(400, "MalformedXML"),
			put("/{b}?versioning", "<VersioningConfiguration></VersioningConfiguration>").
				fails(400, "IllegalVersioningConfigurationException"),
			put("/{b}?versioning", "<VersioningConfiguration>").fails(400, "MalformedXML"),
			put("/{b}?versioning", "").fails(400, "MissingRequestBodyError"),
			put("/{b}?versioning", versioning("Enabled")).by(alt).fails(403, denied),
			get("/{b}?versioning").by(alt).fails(403, denied),
			put("/{b}?versioning", versioning("Enabled")).by(nobody).fails(403, denied),
		}},
		{"missing bucket", missing},
		{"sub-resources", []step{
			get("/{b}?versioning&location").fails(400, "InvalidArgument"),
			put("/{b}?location", "").fails(405, "MethodNotAllowed"),
			put("/{b}/key?policy", "{}").fails(405, "MethodNotAllowed"),
			get("/{b}?metadataTable").fails(501, "NotImplemented"),
			get("/{b}?metrics").by(alt).fails(403, denied),
			post("/{b}/key?select&select-type=2", "").fails(501, "NotImplemented"),
			get("/{b}?unknown=1").shows("<ListBucketResult"),
			get("/{b}?prefix=a&prefix=b").fails(400, "InvalidArgument"),
		}},
	}}
}

// mfaDelete returns a body of PutBucketVersioning that also sets MfaDelete to value.
func mfaDelete(value, status string) string {
	return "<VersioningConfiguration><MfaDelete>" + value + "</MfaDelete><Status>" + status +
		"</Status></VersioningConfiguration>"
}

// versioning returns the body of PutBucketVersioning.
func versioning(status string) string {
	return `<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>` + status +
		`</Status></VersioningConfiguration>`
}
