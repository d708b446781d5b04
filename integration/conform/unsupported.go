package conform

// unsupportedCases send requests that ask for features which the server lacks. Such a request must
// fail and change nothing.
func unsupportedCases() section {
	const date = "Sat, 29 Oct 1994 19:43:31 GMT"
	// first stores the object k, and unchanged checks that it still has that content.
	first := put("/{b}/k", "bar")
	unchanged := get("/{b}/k").exactly("bar")
	begin := post("/{b}/k?uploads", "").save("u=UploadId")
	// The helper "lacking" makes a step expect the error for an unsupported feature, and "invalid"
	// makes it expect the error for a bad argument.
	lacking := func(st step) step { return st.fails(501, "NotImplemented") }
	invalid := func(st step) step { return st.fails(400, "InvalidArgument") }
	// each sends st once with each of the headers, and then checks that the object is unchanged.
	// The function "fails" makes a request expect the right error.
	each := func(fails func(step) step, st step, headers ...string) []step {
		steps := []step{first, put("/{b}/from", "source")}
		for _, h := range headers {
			steps = append(steps, fails(st.with(h)))
		}
		return append(steps, unchanged)
	}
	// queries sends a PUT and a DELETE with each of the queries, and then checks that the object is
	// unchanged.
	queries := func(fails func(step) step, queries ...string) []step {
		steps := []step{first}
		for _, q := range queries {
			steps = append(steps, fails(put("/{b}/k?"+q, "x")), fails(del("/{b}/k?"+q)))
		}
		return append(steps, unchanged)
	}
	copying := put("/{b}/k", "").with("x-amz-copy-source: {b}/from")
	// upload submits an anonymous form for the key k, with further names and values of fields.
	upload := func(fields ...string) step {
		return form{fields: append([]string{"key", "k"}, fields...), file: "x"}.step()
	}
	return section{"unsupported", []testCase{
		{"headers of PutObject", each(lacking, put("/{b}/k", "x"),
			"Content-Range: bytes 2-2/3", "Content-Range: bytes 0-0/3", "Content-Range: bytes 0-0/*",
			"Content-Range: bytes 0-2/3", "Range: bytes=2-2", "Range: bytes=0-0", "Range: bytes=2-",
			"x-amz-if-match-size: 1",
			"x-amz-rename-source: from", "x-amz-copy-source-range: bytes=0-1", "x-amz-copy-source-if-match: *",
			"x-amz-object-lock-event-hold: ON", "x-amz-object-lock-retain-until: 2100-01-01T00:00:00Z",
			"x-amz-server-side-encryption-kms-key-id: a", "x-amz-meta-snowball-auto-extract: true")},
		{"headers of CopyObject", each(lacking, copying,
			"x-amz-copy-source-range: bytes=0-1", "x-amz-copy-source-version-id: null", "Content-Range: bytes 0-1/3")},
		{"headers of DeleteObject", each(lacking, del("/{b}/k"),
			"Range: bytes=0-0", "x-amz-object-if-match: other",
			"x-minio-source-deletemarker: true")},
		{"forced deletions", []step{
			// With this header, MinIO deletes all versions of a key and all keys in a folder. The
			// server accepts it only where a plain delete does the same.
			first, del("/{b}/k").with("x-minio-force-delete: true"), get("/{b}/k").fails(404, "NoSuchKey"),
			lacking(del("/{b}/folder/").with("x-minio-force-delete: true")),
			put("/{b}?versioning", versioning("Enabled")),
			first, lacking(del("/{b}/k").with("x-minio-force-delete: true")), unchanged,
		}},
		{"headers of other operations", []step{
			lacking(del("/{b}").with("If-Match: other")), lacking(del("/{b}").with("If-Unmodified-Since: " + date)),
			first, begin,
			lacking(put("/{b}/k?partNumber=1&uploadId={u}", "x").with("Content-Range: bytes 0-1/3")),
			lacking(remove("<Delete><Object><Key>k</Key></Object></Delete>").with("If-Match: other")),
			lacking(get("/{b}/k").with("x-minio-extract: true")),
			unchanged,
		}},
		{"conditions of a new upload", []step{
			begin.with("If-None-Match: *"),
			post("/{b}/k?uploads", "").with("If-Match: *").fails(404, "NoSuchKey"),
			first,
			post("/{b}/k?uploads", "").with("If-None-Match: *").fails(412, "PreconditionFailed"),
			post("/{b}/k?uploads", "").with("If-Match: other").fails(412, "PreconditionFailed"),
			begin.with("If-Match: " + barETag),
		}},
		{"values", []step{
			invalid(put("/{c}", "").with("x-amz-bucket-object-lock-enabled: Enabled")),
			head("/{c}").fails(404, "NoSuchBucket"),
			first,
			invalid(put("/{b}/k", "x").with("x-amz-storage-class: STANDARD", "x-amz-storage-class: GLACIER")),
			invalid(put("/{b}/k", "x").with("x-amz-server-side-encryption-context: e30=")),
			unchanged,
		}},
		// The misspelled names in these and later queries are intended.
		{"sub-resources", append(queries(lacking, "annotation&annotationName=a", "taging", "Tagging", "tags",
			"legalhold=", "rename", "append&position=3"),
			// An unknown parameter counts as a sub-resource if an SDK of Amazon sends it, which
			// this header shows.
			lacking(del("/{b}/k?future").with("amz-sdk-invocation-id: 1")), unchanged)},
		{"reads that look like listings", []step{
			begin, put("/{b}/k?partNumber=1&uploadId={u}", "x"), lacking(get("/{b}/k?part&partNumber=1&uploadId={u}")),
			lacking(get("/{b}?default-storage-class")), lacking(put("/{b}?default-storage-class", "")),
			// A policy may name these actions, although no operation of the server needs them.
			put("/{b}?policy", allow("s3:GetIncompleteUpload", "{b}/*", "")).gives(204),
			put("/{b}?policy", allow("s3:GetBucketDefaultStorageClass", "{b}", "")).gives(204),
		}},
		{"annotations", []step{
			first, lacking(put("/{b}/k?annotation&annotationName=a", "x")),
			get("/{b}/k?annotation").hides("<AnnotationEntry>", "<NextContinuationToken>").
				shows("<ListObjectAnnotationsOutput", "<Bucket>{b}</Bucket><Key>k</Key>", "<AnnotationCount>0<",
					"<MaxAnnotationResults>1000<").replyHeader("x-amz-object-version-id:"),
			get("/{b}/k?annotation&annotation-prefix=a&max-annotation-results=7").
				shows("<AnnotationPrefix>a<", "<MaxAnnotationResults>7<"),
			invalid(get("/{b}/k?annotation&max-annotation-results=x")),
			invalid(get("/{b}/k?annotation&continuation-token=guess")),
			get("/{b}/k?annotation&annotationName=a").fails(404, "NoSuchAnnotation"),
			get("/{b}/none?annotation").fails(404, "NoSuchKey"),
			get("/{b}/none?annotation&annotationName=a").fails(404, "NoSuchKey"),
			get("/{b}/k?annotation").by(alt).refused(),
			put("/{b}/copy?x-amz-object-annotation-directive=EXCLUDE", "").with("x-amz-copy-source: {b}/k"),
			invalid(put("/{b}/copy?x-amz-object-annotation-directive=ALL", "").with("x-amz-copy-source: {b}/k")),
			invalid(put("/{b}/copy", "").with("x-amz-copy-source: {b}/k", "x-amz-object-annotation-directive: ALL")),
			put("/{b}?versioning", versioning("Enabled")), first.save("v=@x-amz-version-id"), del("/{b}/k"),
			get("/{b}/k?annotation&versionId={v}").replyHeader("x-amz-object-version-id: {v}"),
			get("/{b}/k?annotation").fails(404, "NoSuchKey"),
		}},
		{"sub-resources of buckets", []step{
			lacking(del("/{b}?lifecyle")), lacking(del("/{b}?public-access-block")),
			invalid(del("/{b}?versionId=null")), invalid(del("/{b}?prefix=a")),
			lacking(put("/{c}?qos", "")), lacking(put("/{b}?metadataAnnotationTable", "")),
			head("/{b}"), head("/{c}").fails(404, "NoSuchBucket"),
		}},
		{"parameters", append(queries(invalid, "uploadID=1&partnumber=1", "partNumber=1",
			"x-amz-copy-source={b}%2Fk", "x-amz-server-side-encryption=AES256"),
			invalid(del("/{b}/k?versionid=null")), invalid(del("/{b}/k?version-id=null")),
			invalid(del("/{b}/k?verisonId=null")), invalid(del("/{b}/k?uploadID=1")),
			invalid(put("/{b}/k?tagging&versionid=null", tagSet("a", "b"))), unchanged)},
		{"parameters of applications", []step{
			// These parameters and empty headers only resemble features that the server lacks, and
			// are ignored.
			put("/{b}/k?upload_id=7&version_id=3&uploaded=1&position=3&Policy=a&Location=b&nocache&token=", "bar"),
			put("/{b}/k?part_number=1&x-amz-storage-class=STANDARD&x-amz-request-payer=requester", "bar").
				with("Range: ", "Content-Range: ", "If-Unmodified-Since: "),
			unchanged,
			del("/{b}/k?nocache&Policy=a&position=3").body("[]"), get("/{b}/k").fails(404, "NoSuchKey"),
		}},
		{"another operation", []step{
			first,
			del("/{b}/k?x-id=AbortMultipartUpload").fails(400, "InvalidRequest"),
			put("/{b}/k?x-id=CopyObject", "").fails(400, "InvalidRequest"),
			unchanged,
		}},
		{"bodies", []step{
			first, put("/{b}/from", "source"), put("/{b}/k?tagging", tagSet("a", "1", "b", "2")),
			copying.body("x").fails(400, "UnexpectedContent"),
			del("/{b}/k").body("<VersionId>1</VersionId>").fails(400, "UnexpectedContent"),
			del("/{b}/k?tagging").body(tagSet("a", "1")).fails(400, "UnexpectedContent"),
			// The body is in chunks, but x-amz-content-sha256 does not announce that. The server
			// must not store the framing as content.
			put("/{b}/k", "1\r\nx\r\n0\r\n\r\n").
				with("Content-Encoding: aws-chunked", "x-amz-decoded-content-length: 1").fails(400, "InvalidRequest"),
			unchanged.replyHeader("x-amz-tagging-count: 2"),
		}},
		{"forms", []step{
			first, put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			lacking(upload().with("Content-Range: bytes 2-2/3")),
			lacking(upload("x-amz-copy-source", "{b}/k")),
			lacking(upload("x-minio-fanout-list", `{"key":"a"}`)),
			upload().with("If-None-Match: *").fails(412, "PreconditionFailed"),
			upload("If-None-Match", "*").fails(412, "PreconditionFailed"),
			unchanged,
		}},
		{"harmless", []step{
			put("/{c}", "").with("x-amz-bucket-namespace: global", "x-amz-bucket-object-lock-enabled: False"),
			del("/{c}").with("x-minio-force-delete: true"),
			put("/{b}/k?x-id=PutObject&x-trace&1700000000&_=1&user=a&version=2&response-content-type=a", "bar").
				with("x-amz-metadata-directive: COPY", "x-amz-object-lock-event-hold: OFF", "x-amz-unknown: 1",
					"x-amz-decoded-content-length: 3", "x-amz-storage-class: STANDARD",
					"x-amz-storage-class: STANDARD"),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/k", "x-amz-object-annotation-directive: EXCLUDE"),
			begin.with("x-amz-copy-source: {b}/copy", "x-amz-metadata-directive: REPLACE"),
			get("/{b}/k?download").with("Content-Range: bytes 0-0/3").exactly("bar"),
			del("/{b}/k?x-id=DeleteObject").body("{}"),
			get("/{b}/k").fails(404, "NoSuchKey"),
		}},
	}}
}
