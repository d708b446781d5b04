package conform

import (
	"fmt"
	"strings"
)

// tagSet returns a Tagging document. pairs has a key and a value for each tag.
func tagSet(pairs ...string) string {
	var b strings.Builder
	b.WriteString("<Tagging><TagSet>")
	for i := 0; i+1 < len(pairs); i += 2 {
		b.WriteString("<Tag><Key>" + pairs[i] + "</Key><Value>" + pairs[i+1] + "</Value></Tag>")
	}
	return b.String() + "</TagSet></Tagging>"
}

// numbered returns the keys and values of n tags. Each key is a number followed by keyTail.
func numbered(n int, keyTail, value string) []string {
	var pairs []string
	for i := range n {
		pairs = append(pairs, fmt.Sprint(i, keyTail), value)
	}
	return pairs
}

// shownTags returns the XML of tags as the server writes it in replies. It leaves out the opening
// Tagging element, which has a namespace in replies.
func shownTags(pairs ...string) string { return strings.TrimPrefix(tagSet(pairs...), "<Tagging>") }

// tagCases test the tags of objects and buckets.
func tagCases() section {
	// The function "numbered" puts a digit before this text, which gives a tag key of the maximum
	// length, 128.
	longKey := strings.Repeat("k", 127)
	longValue := strings.Repeat("v", 256)
	umlauts := []string{strings.Repeat("\u00e9", 128), strings.Repeat("\u00e9", 256)}
	const marker = "x-amz-delete-marker: true"
	return section{"tagging", []testCase{
		{"object", []step{
			put("/{b}/k", "x"),
			get("/{b}/k?tagging").shows(shownTags()),
			head("/{b}/k").replyHeader("x-amz-tagging-count:"),
			put("/{b}/k?tagging", tagSet("0", "0", "1", "1")),
			get("/{b}/k?tagging").shows(shownTags("0", "0", "1", "1")),
			head("/{b}/k").replyHeader("x-amz-tagging-count: 2"),
			get("/{b}/k").replyHeader("x-amz-tagging-count: 2"),
			put("/{b}/k?tagging", tagSet("key3", "val3")),
			get("/{b}/k?tagging").shows(shownTags("key3", "val3")),
			del("/{b}/k?tagging"),
			get("/{b}/k?tagging").shows(shownTags()),
			del("/{b}/k?tagging"),
			// An object can have at most 10 tags.
			put("/{b}/k?tagging", tagSet(numbered(10, "", "v")...)),
			get("/{b}/k?tagging").shows(shownTags(numbered(10, "", "v")...)),
			del("/{b}/k?tagging"),
			put("/{b}/k?tagging", tagSet(numbered(11, "", "v")...)).fails(400, "InvalidTag"),
			get("/{b}/k?tagging").shows(shownTags()),
			put("/{b}/k?tagging", tagSet(numbered(10, longKey, longValue)...)),
			get("/{b}/k?tagging").shows(shownTags(numbered(10, longKey, longValue)...)),
			del("/{b}/k?tagging"),
			put("/{b}/k?tagging", tagSet(numbered(10, longKey+"k", longValue)...)).fails(400, "InvalidTag"),
			put("/{b}/k?tagging", tagSet(numbered(10, longKey, longValue+"v")...)).fails(400, "InvalidTag"),
			get("/{b}/k?tagging").shows(shownTags()),
			put("/{b}/k?tagging", tagSet("a", "1", "a", "2")).fails(400, "InvalidTag"),
			put("/{b}/k?tagging", tagSet("", "1")).fails(400, "InvalidTag"),
			put("/{b}/k?tagging", tagSet("aws:a", "1")).fails(400, "InvalidTag"),
			put("/{b}/k?tagging", tagSet("a", "!")).fails(400, "InvalidTag"),
			put("/{b}/k?tagging", "<Tagging/>").fails(400, "MalformedXML"),
			put("/{b}/k?tagging", "<Tagging>").fails(400, "MalformedXML"),
			put("/{b}/k?tagging", tagSet(umlauts...)),
			put("/{b}/k?tagging", tagSet("\u043a\u043b\u044e\u0447", "a+b-c=d._:/@")),
			get("/{b}/k?tagging").shows(shownTags("\u043a\u043b\u044e\u0447", "a+b-c=d._:/@")),
			put("/{b}/k?tagging", tagSet("a", "1")).by(alt).fails(403, denied),
			get("/{b}/k?tagging").by(nobody).fails(403, denied),
			do("DELETE", "/{b}/k?tagging").by(other).fails(403, denied),
			put("/{b}/none?tagging", tagSet("a", "1")).fails(404, "NoSuchKey"),
			get("/{b}/none?tagging").fails(404, "NoSuchKey"),
			do("DELETE", "/{b}/none?tagging").fails(404, "NoSuchKey"),
		}},
		{"header", []step{
			put("/{b}/k", "x").with("x-amz-tagging: foo=bar&bar"),
			get("/{b}/k?tagging").shows(shownTags("bar", "", "foo", "bar")),
			get("/{b}/k").shows("x").replyHeader("x-amz-tagging-count: 2"),
			put("/{b}/k", "x").with("x-amz-tagging: color=light%20blue&empty=&bare"),
			get("/{b}/k?tagging").shows(shownTags("bare", "", "color", "light blue", "empty", "")),
			put("/{b}/none", "x").with("x-amz-tagging: aws:a=1").fails(400, "InvalidTag"),
			put("/{b}/none", "x").with("x-amz-tagging: =1").fails(400, "InvalidArgument"),
			// A header that separates its tags by a comma or a semicolon is malformed. An escaped
			// comma is only an invalid character of the value.
			put("/{b}/none", "x").with("x-amz-tagging: a=1,b=2").fails(400, "InvalidArgument").
				shows("<ArgumentName>x-amz-tagging</ArgumentName><ArgumentValue>a=1,b=2</ArgumentValue>"),
			post("/{b}/none?uploads", "").with("x-amz-tagging: z=0&a=1; b=2").fails(400, "InvalidArgument"),
			put("/{b}/none", "x").with("x-amz-tagging: a=1%2Cb%3D2").fails(400, "InvalidTag"),
			put("/{b}/padded", "x").with("x-amz-tagging: sum=YQ=="),
			get("/{b}/padded?tagging").shows(shownTags("sum", "YQ==")),
			put("/{b}/none", "x").with("x-amz-tagging: a=<").fails(400, "InvalidTag"),
			get("/{b}/none").fails(404, "NoSuchKey"),
			put("/{b}/k", "x").with("x-amz-tagging: a=1&a=2").fails(400, "InvalidArgument"),
			put("/{b}/k", "x").with("x-amz-tagging: a=%zz").fails(400, "InvalidArgument"),
			put("/{b}/k", "x").with("x-amz-tagging: "+strings.Repeat("a", 129)+"=1").fails(400, "InvalidTag"),
			post("/{b}/m?uploads", "").with("x-amz-tagging: a=%21").fails(400, "InvalidTag"),
			put("/{b}/k", "x"),
			get("/{b}/k?tagging").shows(shownTags()),
		}},
		{"copies", []step{
			put("/{b}/k", "x").with("x-amz-tagging: a=1"),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k"),
			get("/{b}/l?tagging").shows(shownTags("a", "1")),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: COPY"),
			get("/{b}/l?tagging").shows(shownTags("a", "1")),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: REPLACE",
				"x-amz-tagging: b=2"),
			get("/{b}/l?tagging").shows(shownTags("b", "2")),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: REPLACE"),
			get("/{b}/l?tagging").shows(shownTags()),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-metadata-directive: REPLACE", "x-amz-meta-a: b"),
			get("/{b}/l?tagging").shows(shownTags("a", "1")),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: REPLACE",
				"x-amz-tagging: c=3"),
			get("/{b}/k?tagging").shows(shownTags("c", "3")),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: KEEP").
				fails(400, "InvalidArgument"),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging: a=b"),
			get("/{b}/l?tagging").shows(shownTags("c", "3")),
		}},
		{"uploads", []step{
			post("/{b}/k?uploads", "").with("x-amz-tagging: from=upload").save("u=UploadId"),
			put("/{b}/k?partNumber=1&uploadId={u}", "x").save("e=@Etag"),
			post("/{b}/k?uploadId={u}", parts("1", "{e}")),
			get("/{b}/k?tagging").shows(shownTags("from", "upload")),
		}},
		{"who can see tags", []step{
			put("/{b}/k", "x").with("x-amz-tagging: a=1"),
			put("/{b}/plain", "x"),
			put("/{c}", "").by(alt),
			put("/{b}?policy", allow("s3:GetObject", "{b}/*", "")).gives(204),
			// A user who may read an object but not its tags does not learn their number, and can
			// copy the object only without its tags.
			head("/{b}/k").replyHeader("x-amz-tagging-count: 1"),
			head("/{b}/k").by(alt).replyHeader("x-amz-tagging-count:"),
			get("/{b}/k").by(nobody).shows("x").replyHeader("x-amz-tagging-count:"),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/k").fails(403, denied),
			get("/{c}/l").by(alt).fails(404, "NoSuchKey"),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/plain"),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: REPLACE"),
			get("/{c}/l?tagging").by(alt).shows(shownTags()),
			put("/{b}?policy", allow("s3:GetObject*", "{b}/*", "")).gives(204),
			head("/{b}/k").by(alt).replyHeader("x-amz-tagging-count: 1"),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/k"),
			get("/{c}/l?tagging").by(alt).shows(shownTags("a", "1")),
			// A copy with tags needs the right to write tags and the right to read them, even for
			// the bucket's owner.
			put("/{b}?policy", statement("Deny", `"*"`, "s3:PutObjectTagging", "{b}/*", "")).gives(204),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k").fails(403, denied),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-tagging-directive: REPLACE"),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/plain"),
			put("/{b}?policy", statement("Deny", `"*"`, "s3:GetObjectTagging", "{b}/*", "")).gives(204),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k").fails(403, denied),
			head("/{b}/k").replyHeader("x-amz-tagging-count:"),
		}},
		{"versions", []step{
			put("/{b}/k", "0"),
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/k", "1").save("v1=@x-amz-version-id"),
			put("/{b}/k", "2").save("v2=@x-amz-version-id"),
			put("/{b}/k?tagging&versionId={v1}", tagSet("n", "1")).replyHeader("x-amz-version-id: {v1}"),
			get("/{b}/k?tagging&versionId={v1}").shows(shownTags("n", "1")).replyHeader("x-amz-version-id: {v1}"),
			get("/{b}/k?tagging").shows(shownTags()).replyHeader("x-amz-version-id: {v2}"),
			del("/{b}/k?tagging&versionId={v1}").replyHeader("x-amz-version-id: {v1}"),
			get("/{b}/k?tagging&versionId={v1}").shows(shownTags()),
			put("/{b}/k?tagging&versionId=null", tagSet("n", "0")),
			get("/{b}/k?tagging&versionId=null").shows(shownTags("n", "0")),
			get("/{b}/k?tagging").shows(shownTags()),
			del("/{b}/k").save("m=@x-amz-version-id"),
			get("/{b}/k?tagging").fails(404, "NoSuchKey"),
			put("/{b}/k?tagging", tagSet("n", "3")).fails(404, "NoSuchKey"),
			put("/{b}/k?tagging&versionId={m}", tagSet("n", "3")).fails(405, "MethodNotAllowed"),
			get("/{b}/k?tagging&versionId={m}").fails(405, "MethodNotAllowed").replyHeader(marker),
			put("/{b}/k?tagging&versionId="+strings.Repeat("1", 32), tagSet("n", "3")).fails(404, "NoSuchVersion"),
		}},
		{"bucket", []step{
			get("/{b}?tagging").fails(404, "NoSuchTagSet"),
			put("/{b}?tagging", tagSet("Hello", "World")).gives(204),
			get("/{b}?tagging").shows(shownTags("Hello", "World")),
			// A bucket can have at most 50 tags.
			put("/{b}?tagging", tagSet(numbered(50, "", "v")...)).gives(204),
			put("/{b}?tagging", tagSet(numbered(51, "", "v")...)).fails(400, "InvalidTag"),
			put("/{b}?tagging", tagSet("AWS:a", "1")).fails(400, "InvalidTag"),
			get("/{b}?tagging").shows("<Key>49</Key>").hides("Hello"),
			put("/{b}?tagging", tagSet("a", "1", "a", "2")).fails(400, "InvalidTag"),
			put("/{b}?tagging", tagSet("aws:a", "1")).fails(400, "InvalidTag"),
			put("/{b}?tagging", "<Tagging/>").fails(400, "MalformedXML"),
			get("/{b}?tagging").by(alt).fails(403, denied),
			put("/{b}?tagging", tagSet()).by(alt).fails(403, denied),
			do("DELETE", "/{b}?tagging").by(nobody).fails(403, denied),
			del("/{b}?tagging"),
			get("/{b}?tagging").fails(404, "NoSuchTagSet"),
			del("/{b}?tagging"),
			get("/{c}?tagging").fails(404, "NoSuchBucket"),
		}},
		{"random ETags", randomETagSteps()},
		{"by policy", []step{
			put("/{b}/k", "x"),
			put("/{b}?policy", allow("s3:GetObjectTagging", "{b}/k", "")).gives(204),
			put("/{b}/k?tagging", tagSet("a", "1")),
			get("/{b}/k?tagging").by(alt).shows(shownTags("a", "1")),
			get("/{b}/k?tagging").by(nobody),
			put("/{b}/k?tagging", tagSet("a", "2")).by(alt).fails(403, denied),
			put("/{b}?policy", allow("s3:PutObjectTagging", "{b}/k", "")).gives(204),
			put("/{b}/k?tagging", tagSet("a", "2")).by(alt),
			get("/{b}/k?tagging").shows(shownTags("a", "2")),
			put("/{b}?policy", allow("s3:DeleteObjectTagging", "{b}/k", "")).gives(204),
			del("/{b}/k?tagging").by(alt),
			get("/{b}/k?tagging").shows(shownTags()),
		}},
	}}
}

// randomETagSteps checks the bucket tag ostor:etag, with which new objects get random ETags instead
// of MD5s. Amazon has no such setting.
func randomETagSteps() []step {
	const md5OfX = "9dd4e461268c8034f5c8564e155c67a6"
	isMD5 := `ETag: "` + md5OfX + `"`
	isRandom := []string{"ETag: *", "x-amz-checksum-crc64nvme: *"}
	// The helper "from" copies an object. Its parameter "key" is the source, and "target" is the
	// destination.
	from := func(target, key string) step { return put(target, "").with("x-amz-copy-source: " + key) }
	return []step{
		// Tags whose key begins with "ostor:" are settings, and invalid ones are refused. Such a
		// text in the value of a tag is no setting.
		put("/{b}?tagging", tagSet("ostor:etag", "none")).fails(400, "InvalidTag"),
		put("/{b}?tagging", tagSet("ostor:else", "random")).fails(400, "InvalidTag"),
		put("/{b}?tagging", tagSet("a", "ostor:etag", "random", "b")).gives(204),
		put("/{b}/k", "x").replyHeader(isMD5),
		put("/{b}?tagging", tagSet("a", "b", "ostor:etag", "random")).gives(204),
		head("/{b}/k").replyHeader(isMD5), // an existing object keeps its ETag

		// Each upload of the same bytes gets another ETag, which is not their MD5.
		put("/{b}/k", "x").replyHeader(isRandom...).save("e1=@Etag"),
		head("/{b}/k").replyHeader("ETag: {e1}"),
		get("/{b}?list-type=2").shows("-1&quot;</ETag>").hides(md5OfX),
		put("/{b}/k", "x").with("If-Match: {e1}").save("e2=@Etag"),
		put("/{b}/k", "y").with("If-Match: {e1}").fails(412, "PreconditionFailed"),
		get("/{b}/k").with("If-None-Match: {e2}").gives(304),

		// If the client sends a Content-MD5, the server verifies it and uses it as the ETag.
		put("/{b}/md5", "x").withMD5().replyHeader(isMD5),
		put("/{b}/md5", "y").with("Content-MD5: ndTkYSaMgDT1yFZOFVxnpg==").fails(400, "BadDigest"),

		// A copy keeps the ETag of its source. But if the destination bucket does not use random
		// ETags, the copy gets its MD5 instead.
		from("/{b}/copy", "{b}/k"),
		head("/{b}/copy").replyHeader("ETag: {e2}"),
		put("/{c}", ""),
		from("/{c}/copy", "{b}/k"),
		head("/{c}/copy").replyHeader(isMD5),
		from("/{b}/copy", "{c}/copy"),
		head("/{b}/copy").replyHeader(isMD5),

		// Parts get random ETags too. Such an ETag ends in "-1", like that of an upload with one
		// part.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		put("/{b}/m?partNumber=1&uploadId={u}", strings.Repeat("x", 5<<20)).save("p1=@Etag"),
		from("/{b}/m?partNumber=2&uploadId={u}", "{b}/k").shows("-1&quot;</ETag>").save("p2=ETag"),
		post("/{b}/m?uploadId={u}", parts("1", "{p1}", "2", "{p2}")).shows("-2&quot;</ETag>").save("e=ETag"),
		post("/{b}/m?uploadId={u}", parts("1", "{p1}", "2", "{p2}")).shows("-2&quot;</ETag>"),
		head("/{b}/m").replyHeader("ETag: {e}", "Content-Length: 5242881"),

		// Without the tag ostor:etag, new objects get their MD5 as their ETag again.
		del("/{b}?tagging"),
		put("/{b}/k", "x").replyHeader(isMD5),
	}
}
