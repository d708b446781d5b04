package conform

import (
	"crypto/md5"
	"fmt"
	"strings"
)

// copyCases test CopyObject. In the steps, {b} is a bucket that exists already, and {c} one that
// does not. An expected header without a value, such as "Cache-Control:", must be absent from the
// reply.
func copyCases() section {
	// from copies source to the key "to", with further request headers.
	from := func(source string, more ...string) step {
		return put("/{b}/to", "").with("x-amz-copy-source: " + source).with(more...)
	}
	src := put("/{b}/from", "bar").with("Content-Type: text/bla", "x-amz-meta-key1: value1", "x-amz-meta-key2: value2",
		"Cache-Control: no-store")
	return section{"copy", []testCase{
		{"plain", []step{
			src,
			from("{b}/from").shows("<CopyObjectResult", "<LastModified>2",
				"<ETag>&quot;37b51d194a7513e45b56f6524f2d51f2&quot;</ETag>").
				replyHeader("x-amz-copy-source-version-id:", "x-amz-version-id:"),
			get("/{b}/to").shows("bar").
				replyHeader("Content-Type: text/bla", "x-amz-meta-key1: value1", "x-amz-meta-key2: value2",
					"Cache-Control: no-store"),
			from("/{b}/from"),
			from("{b}%2Ffrom"),
			from("{b}/from", "x-amz-metadata-directive: COPY", "x-amz-meta-key3: x"),
			get("/{b}/to").replyHeader("x-amz-meta-key3:", "x-amz-meta-key1: value1"),
			from("{b}/from", "x-amz-metadata-directive: REPLACE", "x-amz-meta-key3: value3",
				"Content-Type: audio/mpeg"),
			get("/{b}/to").shows("bar").
				replyHeader("Content-Type: audio/mpeg", "x-amz-meta-key3: value3", "x-amz-meta-key1:",
					"Cache-Control:"),
			from("{b}/from", "x-amz-metadata-directive: MIX").fails(400, "InvalidArgument"),
			from("{b}/from", "x-amz-tagging-directive: MIX").fails(400, "InvalidArgument"),
		}},
		{"empty", []step{
			put("/{b}/from", ""),
			from("{b}/from"),
			head("/{b}/to").replyHeader("Content-Length: 0", "ETag: "+emptyETag),
		}},
		{"to itself", []step{
			put("/{b}/to", "bar"),
			from("{b}/to").fails(400, "InvalidRequest"),
			from("{b}/to", "x-amz-metadata-directive: REPLACE", "x-amz-meta-foo: bar"),
			get("/{b}/to").shows("bar").replyHeader("x-amz-meta-foo: bar"),
			from("{b}/to", "x-amz-tagging-directive: REPLACE", "x-amz-tagging: a=b"),
		}},
		{"of large objects", largeCopies()},
		{"of several parts", copiesOfParts()},
		{"missing sources", []step{
			from("{b}/none").fails(404, "NoSuchKey"),
			from("{c}/none").fails(404, "NoSuchBucket"),
			from("").fails(400, "InvalidArgument"),
			from("{b}").fails(400, "InvalidArgument"),
			from("{b}/").fails(400, "InvalidArgument"),
			from("{b}/a%zz").fails(400, "InvalidArgument"),
			src,
			from("{b}/from?versionId=guess").fails(400, "InvalidArgument"),
			from("{b}/from?versionId=null"),
			from("UPPER/from").fails(400, "InvalidBucketName"),
		}},
		{"other buckets", []step{
			src,
			put("/{c}", "").by(alt),
			put("/{c}/to", "").with("x-amz-copy-source: {b}/from").fails(403, denied),
			put("/{c}/to", "").by(alt).with("x-amz-copy-source: {b}/from").fails(403, denied),
			put("/{c}/none", "").by(alt).with("x-amz-copy-source: {b}/none").fails(403, denied),
			put("/{b}/from", "open").with("x-amz-acl: public-read"),
			put("/{c}/to", "").by(alt).with("x-amz-copy-source: {b}/from"),
			get("/{c}/to").by(alt).shows("open"),
			get("/{c}/to").fails(403, denied),
			put("/{b}/mine", "").with("x-amz-copy-source: {c}/to").fails(403, denied),
			from("{b}/from", "x-amz-acl: public-read"),
			get("/{b}/to").by(nobody).shows("open"),
		}},
		{"another checksum", []step{
			put("/{b}/from", "bar").with(algCRC32.header(algCRC32.text("bar"))),
			from("{b}/from").shows(algCRC32.element(algCRC32.text("bar"))),
			from("{b}/from", "x-amz-checksum-algorithm: SHA256").
				shows(algSHA256.element(algSHA256.text("bar"))),
		}},
		{"sources of others", foreignSources()},
		{"denied sources", join(
			[]step{
				put("/{c}", "").by(alt),
				put("/{c}/shown", "x").by(alt).with("x-amz-acl: public-read"),
				put("/{c}/secret", "x").by(alt),
				post("/{b}/parts?uploads", "").save("u=UploadId"),
				put("/{c}?policy", statement("Deny", `{"AWS":"{main}"}`, "s3:GetObject", "{c}/*", "")).by(alt).
					gives(204),
			},
			// Neither a public ACL nor the absence of a key helps against the Deny. Below, the
			// public ACL does not help either while ACLs are disabled.
			refusedCopies("{c}/shown", "{c}/secret", "{c}/none"),
			[]step{
				del("/{c}?policy").by(alt),
				put("/{c}?ownershipControls", ownership("BucketOwnerEnforced")).by(alt),
			},
			refusedCopies("{c}/shown", "{c}/secret", "{c}/none"),
			[]step{del("/{c}?ownershipControls").by(alt), from("{c}/shown")},
		)},
		{"special names", []step{
			put("/{b}/foo%3Fbar", "q"),
			from("{b}/foo%3Fbar"),
			get("/{b}/to").shows("q"),
			put("/{b}/%3FversionId", "v"),
			from("{b}/%3FversionId"),
			get("/{b}/to").shows("v"),
			put("/{b}/a%2525b", "p"),
			from("{b}/a%2525b"),
			get("/{b}/to").shows("p"),
			from("{b}/a%25b").fails(404, "NoSuchKey"),
			put("/{b}/%20", "blank"),
			from("{b}/%20"),
			get("/{b}/to").shows("blank"),
			put("/{b}/a%2Bb", "plus"),
			from("{b}/a+b"),
			get("/{b}/to").shows("plus"),
			put("/{b}/%C3%BC", "u"),
			from("{b}/%C3%BC"),
			get("/{b}/to").shows("u"),
		}},
		{"conditions", []step{
			src,
			head("/{b}/from").save("at=@Last-Modified"),
			from("{b}/from", "x-amz-copy-source-if-match: "+barETag),
			from("{b}/from", "x-amz-copy-source-if-match: ABCORZ").fails(412, "PreconditionFailed"),
			from("{b}/from", "x-amz-copy-source-if-none-match: "+barETag).fails(412, "PreconditionFailed"),
			from("{b}/from", "x-amz-copy-source-if-none-match: ABCORZ"),
			from("{b}/from", "x-amz-copy-source-if-modified-since: Sat, 29 Oct 1994 19:43:31 GMT"),
			from("{b}/from", "x-amz-copy-source-if-modified-since: {at}").fails(412, "PreconditionFailed"),
			from("{b}/from", "x-amz-copy-source-if-unmodified-since: Sat, 29 Oct 1994 19:43:31 GMT").
				fails(412, "PreconditionFailed"),
			from("{b}/from", "x-amz-copy-source-if-unmodified-since: {at}"),
			from("{b}/from", "x-amz-copy-source-if-match: "+barETag,
				"x-amz-copy-source-if-unmodified-since: Sat, 29 Oct 1994 19:43:31 GMT"),
			from("{b}/from", "x-amz-copy-source-if-none-match: "+barETag,
				"x-amz-copy-source-if-modified-since: Sat, 29 Oct 1994 19:43:31 GMT").fails(412, "PreconditionFailed"),
		}},
		{"versions", []step{
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/from", "one").save("v1=@X-Amz-Version-Id"),
			put("/{b}/from", "two").save("v2=@X-Amz-Version-Id"),
			from("{b}/from?versionId={v1}").replyHeader("x-amz-copy-source-version-id: {v1}", "x-amz-version-id: *").
				save("t=@X-Amz-Version-Id"),
			get("/{b}/to").shows("one").replyHeader("x-amz-version-id: {t}"),
			from("{b}/from").replyHeader("x-amz-copy-source-version-id: {v2}"),
			get("/{b}/to").shows("two"),
			put("/{c}", ""),
			put("/{c}/to", "").with("x-amz-copy-source: {b}/from?versionId={v1}").
				replyHeader("x-amz-version-id:", "x-amz-copy-source-version-id: {v1}"),
			get("/{c}/to").shows("one"),
			put("/{b}/from", "").with("x-amz-copy-source: {b}/from?versionId={v1}"),
			// Copying an old version onto its own key has made that content current again.
			get("/{b}/from").shows("one"),
			del("/{b}/from").save("m=@X-Amz-Version-Id"),
			from("{b}/from").fails(404, "NoSuchKey"),
			from("{b}/from?versionId={m}").fails(400, "InvalidRequest"),
			from("{b}/from?versionId={v1}"),
			del("/{b}/from?versionId={v1}"),
			from("{b}/from?versionId={v1}").fails(404, "NoSuchVersion"),
		}},
	}}
}

// largeCopies returns steps that copy objects so large that a copy shares the blocks of its source,
// and then delete the sources. The copies must keep the bytes, ETags and checksums of their
// sources.
func largeCopies() []step {
	crc := algCRC64
	sha := algSHA256
	var text strings.Builder
	for i := range 60_000 {
		fmt.Fprintf(&text, "%06d,", i)
	}
	all := text.String()
	some := all[70_001:370_001]
	copied := func(to, source string, more ...string) step {
		return put(to, "").with("x-amz-copy-source: " + source).with(more...)
	}
	return []step{
		// Make copies and copies of copies, of the whole object and of a range.
		put("/{b}/from", all).save("e=@Etag"),
		copied("/{b}/one", "{b}/from").shows(crc.element(crc.text(all))),
		copied("/{b}/two", "{b}/one").shows(crc.element(crc.text(all))),
		copied("/{b}/three", "{b}/one", "x-amz-checksum-algorithm: "+sha.name).shows(sha.element(sha.text(all))),
		post("/{b}/m?uploads", "").save("u=UploadId"),
		copied("/{b}/m?partNumber=1&uploadId={u}", "{b}/two", "x-amz-copy-source-range: bytes=70001-370000").
			shows(crc.element(crc.text(some))).save("e1=ETag"),
		copied("/{b}/m?partNumber=1&uploadId={u}", "{b}/two", "x-amz-copy-source-range: bytes=70001-370000").
			save("e2=ETag"),
		post("/{b}/m?uploadId={u}", parts("1", "{e2}")),

		// The copies outlive their sources, also after they were copied onto themselves.
		del("/{b}/from"),
		del("/{b}/one"),
		copied("/{b}/two", "{b}/two", "x-amz-metadata-directive: REPLACE"),
		copied("/{b}/two", "{b}/two", "x-amz-metadata-directive: REPLACE"),
		get("/{b}/two").shows(all).replyHeader("ETag: {e}", fmt.Sprint("Content-Length: ", len(all))),
		get("/{b}/three").shows(all).replyHeader("ETag: {e}"),
		get("/{b}/m").shows(some).replyHeader(fmt.Sprint("Content-Length: ", len(some))),
		del("/{b}/two"),
		// The source has only one part, so the copy can take its ETag and checksum from that part.
		copied("/{b}/n", "{b}/m").shows(crc.element(crc.text(some))),
		del("/{b}/m"),
		get("/{b}/n").with("Range: bytes=100-199999").gives(206, some[100:200_000]),
	}
}

// copiesOfParts returns steps that copy ranges which span several parts of an object, and then copy
// these copies. Each copy must stay readable after its source is deleted.
func copiesOfParts() []step {
	all := digits(11_320_000)
	one := all[:5*mib]
	two := all[5*mib : 10*mib+1000]
	three := all[10*mib+1000:]
	// copied copies the bytes all[from:end] to a part, and expects their MD5 as the part's ETag.
	copied := func(to string, from, end int) step {
		return put(to, "").with("x-amz-copy-source: {b}/from",
			fmt.Sprintf("x-amz-copy-source-range: bytes=%d-%d", from, end-1)).
			shows(fmt.Sprintf("%x", md5.Sum([]byte(all[from:end]))))
	}
	// Two ranges of the source are copied. The range "some" spans all three parts. The range "edge"
	// is the last byte of the first part and the first byte of the second.
	some := all[100 : len(all)-5]
	edge := all[len(one)-1 : len(one)+1]
	return []step{
		// Upload the source in three parts.
		post("/{b}/from?uploads", "").save("u=UploadId"),
		put("/{b}/from?partNumber=1&uploadId={u}", one).save("e1=@Etag"),
		put("/{b}/from?partNumber=2&uploadId={u}", two).save("e2=@Etag"),
		put("/{b}/from?partNumber=7&uploadId={u}", three).save("e3=@Etag"),
		post("/{b}/from?uploadId={u}", parts("1", "{e1}", "2", "{e2}", "7", "{e3}")),

		// Build the object m from the two ranges. The second copy to part 2 replaces the first.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		copied("/{b}/m?partNumber=2&uploadId={u}", 0, len(one)+1),
		copied("/{b}/m?partNumber=2&uploadId={u}", 100, len(all)-5).save("e=ETag"),
		copied("/{b}/m?partNumber=3&uploadId={u}", len(one)-1, len(one)+1).save("f=ETag"),
		get("/{b}/m?uploadId={u}").times("<Part>", 2).shows(fmt.Sprintf("<Size>%d</Size>", len(some))),
		post("/{b}/m?uploadId={u}", parts("2", "{e}", "3", "{f}")).save("m=ETag"),
		del("/{b}/from"),
		get("/{b}/m").shows(some + edge),
		// m begins at byte 100 of the source, so this range crosses the end of the source's first
		// part.
		get("/{b}/m").with(fmt.Sprintf("Range: bytes=%d-%d", len(one)-110, len(one)-91)).
			gives(206, all[len(one)-10:len(one)+10]),
		get("/{b}/m?partNumber=3").gives(206, edge),

		// Copy m with CopyObject to n, and with UploadPartCopy to o. Then copy o to p.
		put("/{b}/n", "").with("x-amz-copy-source: {b}/m").save("n=ETag"),
		post("/{b}/o?uploads", "").save("u=UploadId"),
		put("/{b}/o?partNumber=1&uploadId={u}", "").with("x-amz-copy-source: {b}/m").save("e=ETag"),
		post("/{b}/o?uploadId={u}", parts("1", "{e}")),
		del("/{b}/m"),
		get("/{b}/n").shows(some+edge).replyHeader("ETag: {m}", "ETag: {n}"),
		put("/{b}/p", "").with("x-amz-copy-source: {b}/o"),
		del("/{b}/o"),
		get("/{b}/p").shows(some + edge),
	}
}

// refusedCopies returns steps in which the user main tries to copy sources that they may not read.
// Each source is copied to an object, and to a part of the upload whose id an earlier step has
// saved as {u}. Each copy must be refused.
func refusedCopies(sources ...string) []step {
	var steps []step
	for _, target := range []string{"/{b}/copied", "/{b}/parts?partNumber=2&uploadId={u}"} {
		for _, source := range sources {
			steps = append(steps, put(target, "").with("x-amz-copy-source: "+source).fails(403, denied))
		}
	}
	return append(steps, get("/{b}/copied").fails(404, "NoSuchKey"))
}

// foreignSources returns steps in which the user main tries to copy from a private bucket of the
// user alt, with many spellings of the source. The replies must not reveal which keys exist in that
// bucket.
func foreignSources() []step {
	steps := []step{
		put("/{c}1", "").by(alt),
		put("/{c}1/secret", "x").by(alt),
		put("/{b}/key", "x"),
		post("/{b}/parts?uploads", "").save("u=UploadId"),
	}
	for _, target := range []string{"/{b}/copied", "/{b}/parts?partNumber=2&uploadId={u}"} {
		from := func(source string, more ...string) step {
			return put(target, "").with("x-amz-copy-source: " + source).with(more...)
		}
		for _, source := range []string{"{c}1/secret", "/{c}1/secret", "{c}1/%73ecret", "{c}1%2Fsecret",
			"{c}%31/secret",
			"/{c}1%2F%73ecret", "{c}1/secret?versionId=null", "{c}1/none",
			"{c}1/secret?versionId=00000000000000010000000000000001"} {
			steps = append(steps,
				from(source).fails(403, denied),
				from(source, "x-amz-copy-source-if-match: *").fails(403, denied),
				from(source, "x-amz-copy-source-if-none-match: *").fails(403, denied),
				from(source, "x-amz-copy-source-range: bytes=0-0").fails(403, denied),
			)
		}
		for _, source := range []string{"", "{c}1", "{c}1/", "/", "//{c}1/secret", "%zz/x"} {
			steps = append(steps, from(source).fails(400, "InvalidArgument"))
		}
		steps = append(steps,
			from("{c}none/key").fails(404, "NoSuchBucket"),
			// alt may read the source, but may not write to the destination.
			from("{c}1/secret").by(alt).fails(403, denied),
			// A second x-amz-copy-source header must not smuggle in the private source.
			from("{b}/key", "x-amz-copy-source: {c}1/secret").fails(400, "InvalidArgument"),
		)
	}
	return append(steps, get("/{b}/copied").fails(404, "NoSuchKey"))
}
