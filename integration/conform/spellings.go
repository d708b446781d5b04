package conform

import "strings"

// spellingCases test the unusual ways in which client libraries write XML bodies, dates and the
// sources of copies.
func spellingCases() section {
	// from copies source to the key "to", and copied checks the content of that copy.
	from := func(source string, more ...string) step {
		return put("/{b}/to", "").with("x-amz-copy-source: " + source).with(more...)
	}
	copied := func(text string) step { return get("/{b}/to").exactly(text) }
	const part = "/{b}/m?partNumber=1&uploadId={u}"
	locked := put("/{c}", "").with("x-amz-bucket-object-lock-enabled: true")
	until := func(date string) step {
		return put("/{c}/k", "abc").with("x-amz-object-lock-mode: GOVERNANCE",
			"x-amz-object-lock-retain-until-date: "+date).withMD5()
	}
	expiring := func(date string) step {
		return put("/{b}?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
			"<Expiration><Date>"+date+"</Date></Expiration></Rule></LifecycleConfiguration>").withMD5()
	}
	// refusal returns a policy that denies uploads to the bucket under a condition.
	refusal := func(bucket, condition string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",` +
			`"Resource":"arn:aws:s3:::` + bucket + `/*","Condition":{` + condition + `}}]}`
	}
	// large submits a form with a file of 140,000 bytes, and with a field after the file. Its
	// argument has the least and the greatest size that the form's policy allows.
	large := func(limits string) step {
		// The comma after the last condition is not valid JSON, but the server must accept it in a
		// policy.
		return form{conditions: []string{`{"bucket":"{b}"}`, `{"key":"k"}`, `["content-length-range",` + limits + `],`},
			fields: []string{"key", "k"}, file: strings.Repeat("x", 140_000),
			after: []string{"submit", "Upload"}}.step()
	}
	return section{"spelling", []testCase{
		{"sources", []step{
			put("/{b}/d/a%20b", "space"), put("/{b}/c%2B%2B", "plus"),
			// The server first reads a "+" in the source of a copy as a space. If no such key
			// exists, it reads the "+" literally.
			from("%2F{b}%2Fd%2Fa%20b"), copied("space"),
			from("{b}/c++"), copied("plus"),
			from("{b}/d/a+b"), copied("space"),
			from("{b}/d/a%2Bb").fails(404, "NoSuchKey"),
			from("{b}/d/b+a").fails(404, "NoSuchKey"),
			put("/{b}/d/a%2Bb", "both"),
			from("{b}/d/a%2Bb"), copied("both"),
			from("{b}/d/a+b", "x-amz-copy-source-if-match: other").fails(412, "PreconditionFailed"),
			from("{b}/d/a+b"), copied("space"),
			post("/{b}/m?uploads", "").save("u=UploadId"),
			put(part, "").with("x-amz-copy-source: %2f{b}%2fc++"),
			put(part, "").with("x-amz-copy-source: %2F{b}%2Fd%2Fa+b").save("e=ETag"),
			// The server accepts a declaration with a wrong version and encoding, and extra quotes
			// around an ETag.
			post("/{b}/m?uploadId={u}", "\n<?xml version=\"1.1\" encoding=\"utf-16\"?>"+parts("1", `""{e}""`)),
			get("/{b}/m").exactly("space"),
		}},
		{"versions of sources", []step{
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/k", "old").save("v=@x-amz-version-id"), put("/{b}/k", "new"),
			from("%2F{b}%2Fk?versionId={v}"), copied("old"),
			// An escaped "?versionId=" names a version too, unless a key has that very name.
			from("%2F{b}%2Fk%3FversionId%3D{v}").replyHeader("x-amz-copy-source-version-id: {v}"), copied("old"),
			from("{b}%2Fk%3FversionId%3Dx").fails(404, "NoSuchKey"),
			put("/{b}/k%3FversionId%3D{v}", "a key"),
			from("{b}/k%3FversionId%3D{v}"), copied("a key"),
		}},
		{"rights to sources", []step{
			put("/{b}/a%2Bb", "private"), put("/{b}/c%2Bd", "public"),
			put("/{b}?policy", allow("s3:GetObject", "{b}/c+d", "")).gives(204),
			put("/{c}", "").by(alt),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: %2F{b}/a+b").fails(403, denied),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: %2F{b}/c+d"),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: {b}/c%2Bd%3FversionId%3Dnull").fails(403, denied),
		}},
		{"spellings get around no policy", []step{
			put("/{b}/a%20b", ""), put("/{b}/c%2Bd", ""), put("/{b}/free", ""),
			put("/{b}?policy", refusal("{b}", `"StringEquals":{"s3:x-amz-copy-source":["{b}/a b","{b}/c+d"]}`)).
				gives(204),
			from("%2F{b}%2Fa%20b").fails(403, denied), from("{b}/a+b").fails(403, denied),
			from("{b}/c%2Bd").fails(403, denied), from("{b}/c+d").fails(404, "NoSuchKey"),
			from("{b}/a%20b%3FversionId%3Dnull").fails(404, "NoSuchKey"),
			from("%2F{b}%2Ffree"),
			locked,
			put("/{c}?policy", refusal("{c}", `"DateGreaterThan":{"s3:object-lock-retain-until-date":"2130-01-01"}`)).
				gives(204),
			until("2130-01-02T00:00:00").fails(403, denied), until("21290102T000000+0000"),
			until("21300102T000000+0000").fails(403, denied),
		}},
		{"ignored tags satisfy no policy", []step{
			put("/{c}", "").by(alt), put("/{c}/k", "").by(alt),
			put("/{b}?policy", allow("s3:PutObject*", "{b}/*", `"StringEquals":{"s3:RequestObjectTag/a":"b"}`)).
				gives(204),
			// A copy ignores the tags of its request, unless the tagging directive is REPLACE.
			from("{c}/k", "x-amz-tagging: a=b").by(alt).fails(403, denied),
			from("{c}/k", "x-amz-tagging: a=b", "x-amz-tagging-directive: REPLACE").by(alt),
		}},
		{"dates", []step{
			locked, until("2130-01-01T00:00:00"),
			head("/{c}/k").replyHeader("x-amz-object-lock-retain-until-date: 2130-01-01T00:00:00.000Z"),
			put("/{c}/k?retention", retained("GOVERNANCE", "\n2130-01-02T01:00:00.5+0100\n")),
			get("/{c}/k?retention").shows("2130-01-02T00:00:00.500Z"),
			expiring("2130-01-01T00:00:00"), get("/{b}?lifecycle").shows("<Date>2130-01-01T00:00:00"),
			expiring("2130-01-02T00:00:00.000+0000"), expiring("2130-01-03"),
			expiring("2130-01-04T00:00:00+0100").fails(400, "InvalidArgument"),
			expiring("").fails(400, "MalformedXML"), expiring(" ").fails(400, "MalformedXML"),
			get("/{b}?lifecycle").shows("<Date>2130-01-03T00:00:00"),
			put("/{b}/k", "abc"),
			get("/{b}/k").with("If-Modified-Since: Fri, 1 Jan 2100 00:00:00 +0000").gives(304),
			get("/{b}/k").with("If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 UTC").fails(412, "PreconditionFailed"),
			from("{b}/k", "x-amz-copy-source-if-unmodified-since: 1994-10-29T19:43:31").
				fails(412, "PreconditionFailed"),
			del("/{b}/k").with("x-amz-if-match-last-modified-time: 1994-10-29T19:43:31+0000").
				fails(412, "PreconditionFailed"),
		}},
		{"missing parts", []step{
			locked, until("2130-01-01T00:00:00Z"),
			put("/{c}/k?retention", "").with(bypass).fails(400, "MalformedXML"),
			put("/{c}/k?legal-hold", "").fails(400, "MalformedXML"),
			put("/{c}?object-lock", "").fails(400, "MissingRequestBodyError"),
			put("/{c}/k?tagging", "").fails(400, "MissingRequestBodyError"),
			put("/{b}?policy", "").fails(400, "MalformedPolicy"),
			put("/{b}?publicAccessBlock", "<PublicAccessBlockConfiguration/>").fails(400, "InvalidRequest"),
			put("/{b}/k", "abc"),
			post("/{b}?delete", deletion("<Object><Key>k</Key></Object><Object><Key/></Object>")).withMD5().
				fails(400, "UserKeyMustBeSpecified"),
			get("/{b}/k").exactly("abc"),
		}},
		{"fields after a large file", []step{
			large("0,139999").fails(400, "EntityTooLarge"), large("140001,150000").fails(400, "EntityTooSmall"),
			get("/{b}").hides("<Contents>"),
			large("140000,140000"), get("/{b}/k").exactly(strings.Repeat("x", 140_000)),
		}},
	}}
}
