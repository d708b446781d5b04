package conform

import (
	"fmt"
	"strings"
)

// remove returns a DeleteObjects request with the body doc, and the Content-MD5 that this operation
// requires.
func remove(doc string) step { return post("/{b}?delete", doc).withMD5() }

// deleteCases test DeleteObjects, and conditional deletes. A step "remove" sends DeleteObjects,
// whose body the functions "deletion" and "object" build. The steps "del" and "do" send
// DeleteObject.
func deleteCases() section {
	enable := put("/{b}?versioning", versioning("Enabled"))

	// Make 1000 keys, the most that one request can delete. Only the first 20 of them will exist.
	// The keys lie in seven directories, so that they spread over several name servers.
	var most, existing []string
	for i := range 1000 {
		most = append(most, object(fmt.Sprintf("d%d/key-%d", i%7, i)))
		if i < 20 {
			existing = append(existing, fmt.Sprintf("d%d/key-%d", i%7, i))
		}
	}
	thousand := strings.Join(most, "")
	all := deletion(object("key0") + object("key1") + object("key2"))
	return section{"delete", []testCase{
		{"several", join(
			objects("key0", "key1", "key2"),
			[]step{
				remove(all).shows("<DeleteResult", "<Deleted><Key>key0</Key></Deleted>",
					"<Deleted><Key>key2</Key></Deleted>").hides("<Error>"),
				get("/{b}").hides("<Contents>"),
				remove(all).times("<Deleted>", 3).hides("<Error>"),
				put("/{b}/q", "x"),
				remove(deletion("<Quiet>true</Quiet>"+object("q"))).hides("<Deleted>", "<Error>"),
				get("/{b}/q").fails(404, "NoSuchKey"),
			},
		)},
		{"limits", join(
			objects(existing...),
			[]step{
				remove(deletion(thousand+object("one more"))).fails(400, "MalformedXML"),
				remove(deletion("")).fails(400, "MalformedXML"),
				get("/{b}").times("<Contents>", len(existing)),
				remove(deletion(thousand)).times("<Deleted>", 1000),
				get("/{b}").hides("<Contents>"),
			},
		)},
		{"bad documents", []step{
			post("/{b}?delete", all).fails(400, "InvalidRequest"),
			post("/{b}?delete", all).with("Content-MD5: rL0Y20xC+Fzt72VPzMSk2A==").fails(400, "BadDigest"),
			remove("<Delete><Object><Key>a</Key></Delete>").fails(400, "MalformedXML"),
			remove("no xml").fails(400, "MalformedXML"),
			remove(all+"text").fails(400, "MalformedXML"),
			remove(deletion("<Object><Key>a</Key><VersionID>null</VersionID></Object>")).fails(400, "MalformedXML"),
			remove(`<!DOCTYPE d [<!ENTITY e "x">]>`+deletion(object("&e;"))).fails(400, "MalformedXML"),
			remove(deletion(object("")+object("none"))).fails(400, "UserKeyMustBeSpecified"),
			remove(all).by(alt).fails(403, denied),
			remove(deletion("<Object></Object>")).fails(400, "MalformedXML"),
			remove(deletion(object(strings.Repeat("k", 1025)))).shows("KeyTooLongError"),
			put("/{b}?delete", all).fails(405, "MethodNotAllowed"),
		}},
		{"versions", []step{
			enable,
			put("/{b}/k", "1").save("v1=@X-Amz-Version-Id"),
			put("/{b}/k", "2").save("v2=@X-Amz-Version-Id"),
			del("/{b}/k").save("m=@X-Amz-Version-Id"),
			remove(deletion(object("k", "<VersionId>{v1}</VersionId>")+object("k", "<VersionId>{m}</VersionId>"))).
				shows("<Deleted><Key>k</Key><VersionId>{v1}</VersionId></Deleted>",
					"<VersionId>{m}</VersionId><DeleteMarker>true</DeleteMarker>"+
						"<DeleteMarkerVersionId>{m}</DeleteMarkerVersionId>").hides("<Error>"),
			get("/{b}?versions").times("<Version>", 1).times("<DeleteMarker>", 0),
			remove(deletion(object("k", "<VersionId>{v1}</VersionId>")+object("k", "<VersionId>{m}</VersionId>"))).
				times("<Deleted>", 2).hides("<Error>"),
			remove(deletion(object("k"))).
				shows("<Deleted><Key>k</Key><DeleteMarker>true</DeleteMarker><DeleteMarkerVersionId>").
				hides("<VersionId>").save("m2=DeleteMarkerVersionId"),
			get("/{b}?versions").shows("<VersionId>{m2}</VersionId>"),
			remove(deletion(object("k", "<VersionId>guess</VersionId>"))).
				shows("<Error><Key>k</Key><VersionId>guess</VersionId><Code>NoSuchVersion</Code>"),
		}},
		{"a Deny for versions", []step{
			// Without versioning, a delete removes the null version, so a Deny of
			// s3:DeleteObjectVersion refuses the delete.
			put("/{b}/kept/k", "x"), put("/{b}/k", "x"),
			put("/{b}?policy", statement("Deny", `"*"`, "s3:DeleteObjectVersion", "{b}/kept/*", "")).gives(204),
			del("/{b}/kept/k").refused(),
			remove(deletion(object("kept/k")+object("k"))).
				shows("<Error><Key>kept/k</Key><Code>AccessDenied</Code>", "<Deleted><Key>k</Key>"),
			get("/{b}/kept/k").exactly("x"),
			// A delete without versioning has the value "null" in s3:versionid, so this Deny does
			// not apply.
			put("/{b}?policy", statement("Deny", `"*"`, "s3:DeleteObjectVersion", "{b}/*",
				`"StringNotEquals":{"s3:versionid":"null"}`)).gives(204),
			del("/{b}/kept/k"),
			put("/{b}?policy", statement("Deny", `"*"`, "s3:DeleteObjectVersion", "{b}/*", "")).gives(204),
			// With versioning, a delete only adds a delete marker, so the Deny of
			// s3:DeleteObjectVersion does not apply.
			put("/{b}/k", "x"), enable, del("/{b}/k").replyHeader("x-amz-delete-marker: true"),
		}},
		{"delete marker of a missing key", []step{
			enable,
			remove(deletion(object("never"))).shows("<DeleteMarker>true</DeleteMarker>").
				save("m=DeleteMarkerVersionId"),
			get("/{b}?versions").shows("<VersionId>{m}</VersionId>").times("<DeleteMarker>", 1),
		}},
		{"conditions", []step{
			put("/{b}/k", "bar"),
			do("DELETE", "/{b}/k").with("If-Match: badetag").fails(412, "PreconditionFailed"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-size: 9999").fails(412, "PreconditionFailed"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-last-modified-time: Thu, 01 Jan 2015 00:00:00 GMT").
				fails(412, "PreconditionFailed"),
			head("/{b}/k").save("at=@Last-Modified"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-size: many").fails(400, "InvalidArgument"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-last-modified-time: soon").fails(400, "InvalidArgument"),
			do("DELETE", "/{b}/k").with(`If-Match: ""`).fails(400, "InvalidArgument"),
			do("DELETE", "/{b}/k").with("If-Match: ").fails(400, "InvalidArgument"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-size: ").fails(400, "InvalidArgument"),
			do("DELETE", "/{b}/k").with("x-amz-if-match-last-modified-time: ").fails(400, "InvalidArgument"),
			remove(deletion(object("k", "<ETag>&quot;&quot;</ETag>"))).shows("<Code>InvalidArgument</Code>").
				hides("<Deleted>"),
			get("/{b}/k").shows("bar"),
			do("DELETE", "/{b}/k").with("If-None-Match: *").fails(501, "NotImplemented"),
			del("/{b}/k").with("If-Match: "+barETag, "x-amz-if-match-size: 3",
				"x-amz-if-match-last-modified-time: {at}"),
			get("/{b}/k").fails(404, "NoSuchKey"),
			put("/{b}/k", "bar"),
			del("/{b}/k").with("If-Match: *"),
			do("DELETE", "/{b}/k").with("If-Match: *").fails(404, "NoSuchKey"),
			put("/{b}/k", "bar"),
			remove(deletion(object("k", "<ETag>badetag</ETag>"))).shows("<Code>PreconditionFailed</Code>").
				hides("<Deleted>"),
			remove(deletion(object("k", "<Size>9</Size>"))).shows("<Code>PreconditionFailed</Code>"),
			remove(deletion(object("k", "<LastModifiedTime>2015-01-01T00:00:00.000Z</LastModifiedTime>"))).
				shows("<Code>PreconditionFailed</Code>"),
			remove(deletion(object("k", "<ETag>"+strings.ReplaceAll(barETag, `"`, "&quot;")+"</ETag>",
				"<Size>3</Size>"))).shows("<Deleted>"),
		}},
		{"conditions with versions", []step{
			enable,
			put("/{b}/k", "bar"),
			do("DELETE", "/{b}/k").with("If-Match: badetag").fails(412, "PreconditionFailed"),
			del("/{b}/k").with("If-Match: "+barETag, "x-amz-if-match-size: 3").replyHeader("x-amz-delete-marker: true"),
			// The current version is a delete marker. A condition with an ETag then finds no key,
			// but the condition "*" fails.
			do("DELETE", "/{b}/k").with("If-Match: "+barETag).fails(404, "NoSuchKey"),
			do("DELETE", "/{b}/k").with("If-Match: *").fails(412, "PreconditionFailed"),
			do("DELETE", "/{b}/none").with("If-Match: *").fails(404, "NoSuchKey"),
			get("/{b}/k").with("If-Match: *").fails(404, "NoSuchKey"),
			get("/{b}?versions").times("<DeleteMarker>", 1),
		}},
	}}
}

// conditionCases test conditional writes with If-Match and If-None-Match: PutObject,
// CompleteMultipartUpload and CopyObject, each with and without versioning.
func conditionCases() section {
	// The helpers "missing" and "failed" send a PutObject with a condition. "missing" expects it to
	// fail because the key does not exist, and "failed" because the condition is false.
	missing := func(condition string) step { return put("/{b}/k", "x").with(condition).fails(404, "NoSuchKey") }
	failed := func(condition string) step {
		return put("/{b}/k", "x").with(condition).fails(412, "PreconditionFailed")
	}
	puts := []step{
		missing("If-Match: *"),
		missing("If-Match: badetag"),
		put("/{b}/k", "bar").with("If-None-Match: *"),
		failed("If-None-Match: *"),
		failed("If-None-Match: " + barETag),
		failed(`If-None-Match: 37b51d194a7513e45b56f6524f2d51f2`),
		get("/{b}/k").shows("bar"),
		put("/{b}/k", "bar").with("If-None-Match: badetag"),
		put("/{b}/k", "bar").with("If-Match: " + barETag),
		put("/{b}/k", "bar").with("If-Match: *"),
		failed("If-Match: badetag"),
		failed(`If-Match: ` + emptyETag),
		put("/{b}/k", "x").with("If-Match: *", "If-None-Match: *").fails(501, "NotImplemented"),
		put("/{b}/k", "x").with("If-Match: ").fails(400, "InvalidArgument"),
		del("/{b}/k"),
		missing("If-Match: *"),
		missing("If-Match: " + barETag),
		put("/{b}/k", "new").with("If-None-Match: " + barETag),
		get("/{b}/k").shows("new"),
	}

	// upload returns the steps of a multipart upload whose completion has these conditions.
	upload := func(conditions ...string) []step {
		return []step{
			post("/{b}/k?uploads", "").save("u=UploadId"),
			put("/{b}/k?partNumber=1&uploadId={u}", "bar").save("e=@Etag"),
			post("/{b}/k?uploadId={u}", parts("1", "{e}")).with(conditions...),
		}
	}
	// failing expects the last of the steps to fail.
	failing := func(steps []step, status int, code string) []step {
		last := len(steps) - 1
		steps[last] = steps[last].fails(status, code)
		return steps
	}
	// succeeding expects the last of the steps to complete an upload, and saves the object's ETag.
	succeeding := func(steps []step) []step {
		last := len(steps) - 1
		steps[last] = steps[last].save("etag=ETag")
		return steps
	}
	completes := join(
		failing(upload("If-Match: *"), 404, "NoSuchKey"),
		failing(upload("If-Match: badetag"), 404, "NoSuchKey"),
		succeeding(upload("If-None-Match: *")),
		failing(upload("If-None-Match: *"), 412, "PreconditionFailed"),
		failing(upload("If-None-Match: {etag}"), 412, "PreconditionFailed"),
		succeeding(upload("If-None-Match: badetag")),
		succeeding(upload("If-Match: {etag}")),
		succeeding(upload("If-Match: *")),
		failing(upload("If-Match: badetag"), 412, "PreconditionFailed"),
		failing(upload("If-Match: *", "If-None-Match: *"), 501, "NotImplemented"),
		[]step{del("/{b}/k")},
		failing(upload("If-Match: *"), 404, "NoSuchKey"),
		failing(upload("If-Match: {etag}"), 404, "NoSuchKey"),
		succeeding(upload("If-None-Match: {etag}")),
	)
	copied := func(conditions ...string) step {
		return put("/{b}/k", "").with("x-amz-copy-source: {b}/s").with(conditions...)
	}
	copies := []step{
		put("/{b}/s", "bar"),
		copied("If-Match: *").fails(404, "NoSuchKey"),
		copied("If-Match: "+barETag).fails(404, "NoSuchKey"),
		copied("If-None-Match: *"),
		copied("If-None-Match: *").fails(412, "PreconditionFailed"),
		copied("If-Match: badetag").fails(412, "PreconditionFailed"),
		copied("If-Match: "+barETag, "If-None-Match: *").fails(501, "NotImplemented"),
		copied("If-Match: " + barETag),
		copied("If-Match: *"),
		del("/{b}/k"),
		copied("If-Match: *").fails(404, "NoSuchKey"),
		copied("If-None-Match: *"),
	}
	enable := []step{put("/{b}?versioning", versioning("Enabled"))}
	return section{"condition", []testCase{
		{"put", puts},
		{"put with versions", join(enable, puts)},
		{"complete", completes},
		{"complete with versions", join(enable, completes)},
		{"a refused put changes nothing", []step{
			put("/{b}/k", "bar").save("e=@Etag"),
			put("/{b}/k", "zar").save("e2=@Etag"),
			failed("If-Match: {e}"),
			get("/{b}/k").shows("zar"),
			put("/{b}/k", "soup").with("If-Match: {e2}"),
			get("/{b}/k").shows("soup"),
		}},
		{"copy", copies},
		{"copy with versions", join(enable, copies)},
	}}
}
