package conform

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"
)

// algorithm is one of the checksum algorithms of S3.
type algorithm struct {
	name string
	full bool // whether multipart uploads can use the algorithm for a checksum of the type FULL_OBJECT
	sum  func(string) []byte
}

var algorithms = []algorithm{
	{"CRC32", true, func(s string) []byte { return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(s))) }},
	{"CRC32C", true, func(s string) []byte {
		return binary.BigEndian.AppendUint32(nil, crc32.Checksum([]byte(s), crc32.MakeTable(crc32.Castagnoli)))
	}},
	{"CRC64NVME", true, func(s string) []byte {
		return binary.BigEndian.AppendUint64(nil,
			crc64nvme.Checksum([]byte(s)))
	}},
	{"SHA1", false, func(s string) []byte {
		h := sha1.Sum([]byte(s))
		return h[:]
	}},
	{"SHA256", false, func(s string) []byte {
		h := sha256.Sum256([]byte(s))
		return h[:]
	}},
	{"MD5", false, func(s string) []byte {
		h := md5.Sum([]byte(s))
		return h[:]
	}},
	{"SHA512", false, func(s string) []byte {
		h := sha512.Sum512([]byte(s))
		return h[:]
	}},
	{"XXHASH3", false, func(s string) []byte { return binary.BigEndian.AppendUint64(nil, xxh3.HashString(s)) }},
	{"XXHASH64", false, func(s string) []byte { return binary.BigEndian.AppendUint64(nil, xxhash.Sum64String(s)) }},
	{"XXHASH128", false, func(s string) []byte {
		h := xxh3.HashString128(s).Bytes()
		return h[:]
	}},
}

// These are the checksum algorithms that individual steps use.
var (
	algCRC32  = algorithmNamed("CRC32")
	algCRC32C = algorithmNamed("CRC32C")
	algCRC64  = algorithmNamed("CRC64NVME")
	algSHA1   = algorithmNamed("SHA1")
	algSHA256 = algorithmNamed("SHA256")
)

func algorithmNamed(name string) *algorithm {
	i := slices.IndexFunc(algorithms, func(a algorithm) bool { return a.name == name })
	return &algorithms[i]
}

// cached returns a copy of the algorithm that caches its checksums. It saves time where many
// steps need the checksum of the same large body.
func (a *algorithm) cached() *algorithm {
	sums := map[string][]byte{}
	return &algorithm{a.name, a.full, func(s string) []byte {
		if sums[s] == nil {
			sums[s] = a.sum(s)
		}
		return sums[s]
	}}
}

// text returns the checksum of s in base64, the form that it has in headers and XML documents.
func (a *algorithm) text(s string) string { return base64.StdEncoding.EncodeToString(a.sum(s)) }

// header returns the checksum header of the algorithm, with the given value.
func (a *algorithm) header(value string) string {
	return "x-amz-checksum-" + strings.ToLower(a.name) + ": " + value
}

// element returns the XML element for a checksum of the algorithm, with the given value.
func (a *algorithm) element(value string) string {
	return "<Checksum" + a.name + ">" + value + "</Checksum" + a.name + ">"
}

// enabled is the request header that asks GetObject and HeadObject to return the checksum.
const enabled = "x-amz-checksum-mode: ENABLED"

// checksumCases test every checksum algorithm, and GetObjectAttributes. With quick, only the first
// algorithm is tested with large multipart uploads.
func checksumCases(quick bool) section {
	var cases []testCase
	for i := range algorithms {
		a := &algorithms[i]
		cases = append(cases, testCase{a.name, a.objectSteps()})
		if quick && i > 0 {
			continue
		}
		cases = append(cases, testCase{a.name + " composite", a.uploadSteps(false)})
		if a.full {
			cases = append(cases, testCase{a.name + " full object", a.uploadSteps(true)})
		}
	}
	cases = append(cases,
		testCase{"contradictions", []step{
			put("/{b}/k", "x").with(algCRC32.header(algCRC32.text("x")),
				algSHA256.header(algSHA256.text("x"))).fails(400, "InvalidRequest"),
			put("/{b}/k", "x").with("x-amz-checksum-md4: abcd").fails(400, "InvalidRequest"),
			put("/{b}/k", "x").with("x-amz-checksum-algorithm: MD4").fails(400, "InvalidRequest"),
			put("/{b}/k", "x").with("x-amz-sdk-checksum-algorithm: CRC32",
				algSHA256.header(algSHA256.text("x"))).fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: SHA256", "x-amz-checksum-type: FULL_OBJECT").
				fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: XXHASH3", "x-amz-checksum-type: FULL_OBJECT").
				fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: CRC64NVME", "x-amz-checksum-type: COMPOSITE").
				fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-type: COMPOSITE").fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: MD4").fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: CRC32", "x-amz-checksum-type: HALF").
				fails(400, "InvalidRequest"),
			post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: SHA1").
				replyHeader("x-amz-checksum-algorithm: SHA1", "x-amz-checksum-type: COMPOSITE").save("u=UploadId"),
			put("/{b}/k?partNumber=1&uploadId={u}", "x").with(algCRC32.header(algCRC32.text("x"))).
				fails(400, "InvalidRequest"),
			put("/{b}/k?partNumber=1&uploadId={u}", "x").replyHeader(algSHA1.header(algSHA1.text("x"))),
		}},
		testCase{"attributes", []step{
			put("/{b}/k", "foo").save("e=@Etag"),
			get("/{b}/k?attributes").
				with("x-amz-object-attributes: ETag,Checksum,ObjectParts, StorageClass,ObjectSize").
				shows("<GetObjectAttributesResponse", "<ETag>acbd18db4cc2f85cedef654fccc4a4d8</ETag>",
					"<StorageClass>STANDARD</StorageClass>", "<ObjectSize>3</ObjectSize>").
				hides("<ObjectParts>").replyHeader("Last-Modified: *", "x-amz-version-id:"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectSize").shows("<ObjectSize>3</ObjectSize>").
				hides("<ETag>", "<StorageClass>"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag", "x-amz-object-attributes: ObjectSize").
				shows("<ETag>", "<ObjectSize>"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag", "If-Match: {e}"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag", "If-None-Match: {e}").gives(304),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag", "If-Match: other").
				fails(412, "PreconditionFailed"),
			get("/{b}/k?attributes").fails(400, "InvalidArgument"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: Colour").fails(400, "InvalidArgument"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag", "x-amz-max-parts: x").
				fails(400, "InvalidArgument"),
			get("/{b}/none?attributes").with("x-amz-object-attributes: ETag").fails(404, "NoSuchKey"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag").by(alt).fails(403, denied),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag").by(nobody).fails(403, denied),
			head("/{b}/k?attributes").fails(405, ""),
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/k", "new").save("v=@X-Amz-Version-Id"),
			get("/{b}/k?attributes&versionId=null").with("x-amz-object-attributes: ETag").
				shows("acbd18db4cc2f85cedef654fccc4a4d8").replyHeader("x-amz-version-id: null", "x-amz-delete-marker:"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag").replyHeader("x-amz-version-id: {v}"),
			del("/{b}/k").save("m=@X-Amz-Version-Id"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ETag").fails(404, "NoSuchKey").
				replyHeader("x-amz-delete-marker: true"),
			get("/{b}/k?attributes&versionId={m}").with("x-amz-object-attributes: ETag").fails(405, "MethodNotAllowed").
				replyHeader("x-amz-delete-marker: true", "Allow: DELETE"),
		}},
		testCase{"attributes of parts", []step{
			post("/{b}/k?uploads", "").save("u=UploadId"),
			put("/{b}/k?partNumber=1&uploadId={u}", strings.Repeat("a", 5*mib)).save("e1=@Etag"),
			put("/{b}/k?partNumber=2&uploadId={u}", strings.Repeat("b", 5*mib)).save("e2=@Etag"),
			put("/{b}/k?partNumber=4&uploadId={u}", "c").save("e4=@Etag"),
			post("/{b}/k?uploadId={u}", parts("1", "{e1}", "2", "{e2}", "4", "{e4}")),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectParts,ETag").times("<Part>", 3).
				shows("<PartsCount>3</PartsCount>", "<IsTruncated>false</IsTruncated>", "<MaxParts>1000</MaxParts>",
					"<PartNumberMarker>0</PartNumberMarker>", "<PartNumber>4</PartNumber><Size>1</Size>", "-3</ETag>"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectParts", "x-amz-max-parts: 1",
				"x-amz-part-number-marker: 1").times("<Part>", 1).
				shows("<PartsCount>3</PartsCount>", "<PartNumberMarker>1</PartNumberMarker>",
					"<NextPartNumberMarker>2</NextPartNumberMarker>", "<MaxParts>1</MaxParts>",
					"<IsTruncated>true</IsTruncated>"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectParts", "x-amz-max-parts: 10",
				"x-amz-part-number-marker: 2").times("<Part>", 1).
				shows("<IsTruncated>false</IsTruncated>", "<PartNumber>4</PartNumber>"),
		}},
		testCase{"default", defaultChecksumSteps()},
		testCase{"damaged chunks", damagedChunks()},
	)
	return section{"checksum", cases}
}

// objectSteps returns steps that write, read and copy an object with a checksum of this algorithm.
func (a *algorithm) objectSteps() []step {
	text := strings.Repeat("A", 1024)
	sum := a.header(a.text(text))
	// Passing this header without a value to replyHeader means that the reply must not have the
	// header.
	none := a.header("")
	kind := "x-amz-checksum-type: FULL_OBJECT"
	field := usually("x-amz-checksum-"+strings.ToLower(a.name), a.text("bar"))
	deleteJ := deletion(object("j"))
	return []step{
		// Reads return the checksum only on request, and only for the whole object.
		put("/{b}/k", text).with(sum, "x-amz-sdk-checksum-algorithm: "+a.name).replyHeader(sum, kind),
		head("/{b}/k").replyHeader(none),
		head("/{b}/k").with(enabled).replyHeader(sum, kind),
		get("/{b}/k").with(enabled).replyHeader(sum, kind),
		get("/{b}/k").with(enabled, "Range: bytes=0-9").gives(206).replyHeader(none),
		get("/{b}/k?partNumber=1").with(enabled).gives(206).replyHeader(sum, kind),

		// An upload with a wrong checksum fails, and leaves the object as it was.
		put("/{b}/k", text).with(a.header("bad")).fails(400, "BadDigest"),
		put("/{b}/k", text).with(a.header(a.text("other"))).fails(400, "BadDigest"),
		get("/{b}/k").shows(text),

		// The server computes the checksum if the client names only the algorithm. A copy keeps the
		// checksum of its source, or gets the one that the client asks for.
		put("/{b}/j", text).with("x-amz-checksum-algorithm: " + a.name).replyHeader(sum),
		put("/{b}/copy", "").with("x-amz-copy-source: {b}/k").
			shows(a.element(a.text(text)), "<ChecksumType>FULL_OBJECT</ChecksumType>"),
		head("/{b}/copy").with(enabled).replyHeader(sum),
		put("/{b}/plain", text),
		put("/{b}/copy", "").with("x-amz-copy-source: {b}/plain", "x-amz-checksum-algorithm: "+a.name).
			shows(a.element(a.text(text))),
		head("/{b}/copy").with(enabled).replyHeader(sum),

		// Attributes and listings describe the checksum. Forms and DeleteObjects accept one too.
		get("/{b}/k?attributes").with("x-amz-object-attributes: Checksum").
			shows("<Checksum>"+a.element(a.text(text)), "<ChecksumType>FULL_OBJECT</ChecksumType>"),
		get("/{b}?prefix=k").shows("<ChecksumAlgorithm>"+a.name+"</ChecksumAlgorithm>",
			"<ChecksumType>FULL_OBJECT</ChecksumType>"),
		form{conditions: usual(), fields: field, file: "bar"}.step().replyHeader(a.header(a.text("bar"))),
		post("/{b}?delete", deleteJ).with(a.header(a.text(text))).fails(400, "BadDigest"),
		post("/{b}?delete", deleteJ).with(a.header(a.text(deleteJ))).shows("<Deleted><Key>j</Key></Deleted>"),
	}
}

// uploadSteps returns steps that upload an object in three parts, with checksums of this algorithm.
// The checksum of the object has the type FULL_OBJECT if full is set, and COMPOSITE otherwise.
func (a *algorithm) uploadSteps(full bool) []step {
	if !full && a.name == "CRC64NVME" {
		return nil // S3 has no composite checksums with CRC64NVME
	}
	one := strings.Repeat("A", 5*mib)
	two := strings.Repeat("B", 5*mib)
	three := strings.Repeat("C", 1024)
	a = a.cached()

	// The variable "whole" is the checksum of the object with all three parts. "single" is the
	// checksum of an object that consists only of the third part. A composite checksum is the
	// checksum of the parts' checksums, and "-3" is the number of parts.
	kind := "COMPOSITE"
	whole := base64.StdEncoding.EncodeToString(a.sum(string(a.sum(one))+string(a.sum(two))+string(a.sum(three)))) + "-3"
	single := base64.StdEncoding.EncodeToString(a.sum(string(a.sum(three))))
	if full {
		kind = "FULL_OBJECT"
		whole = a.text(one + two + three)
		single = a.text(three)
	}
	typed := "x-amz-checksum-type: " + kind
	part := func(n, body, save string) step {
		return put("/{b}/k?partNumber="+n+"&uploadId={u}", body).with(a.header(a.text(body))).
			replyHeader(a.header(a.text(body))).save(save + "=@Etag")
	}
	// named returns the XML of a part for CompleteMultipartUpload, with the checksum of body.
	named := func(n, tag, body string) string {
		return "<Part><PartNumber>" + n + "</PartNumber><ETag>" + tag + "</ETag>" + a.element(a.text(body)) + "</Part>"
	}
	doc := "<CompleteMultipartUpload>" + named("1", "{e1}", one) + named("2", "{e2}", two) + named("3", "{e3}", three) +
		"</CompleteMultipartUpload>"
	// In the document "wrong", part 1 has the checksum of part 2.
	wrong := "<CompleteMultipartUpload>" + named("1", "{e1}", two) + named("2", "{e2}", two) +
		named("3", "{e3}", three) + "</CompleteMultipartUpload>"
	complete := post("/{b}/k?uploadId={u}", doc)
	// ranged sends a HEAD for a range, and expects the given checksum in the reply. If sum is "",
	// it expects no checksum.
	ranged := func(bytes, sum string) step {
		return head("/{b}/k").with(enabled, "Range: bytes="+bytes).gives(206).replyHeader(a.header(sum))
	}
	// The last steps complete an upload of one part. For a composite checksum,
	// CompleteMultipartUpload must list the checksum of each part. For a full-object checksum it
	// need not.
	listed := func(checksum string) step {
		return complete.body("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{e1}</ETag>" + checksum +
			"</Part></CompleteMultipartUpload>").with(a.header(single))
	}
	last := []step{listed("").shows("<Checksum" + a.name + ">"), ranged("0-", a.text(three))}
	// A composite upload first refuses a part without a checksum, and one with a checksum of
	// another algorithm. It then completes with the right checksum.
	if !full {
		another := algCRC64
		last[0] = listed(a.element(a.text(three))).shows("<Checksum" + a.name + ">")
		last = append([]step{
			listed("").fails(400, "InvalidRequest").shows("It was missing for part 1"),
			listed(another.element(another.text(three))).fails(400, "BadDigest"),
		}, last...)
	}
	return append([]step{
		// Upload the three parts, and find their checksums in the listings.
		post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: "+a.name, typed).
			replyHeader("x-amz-checksum-algorithm: "+a.name, typed).save("u=UploadId"),
		put("/{b}/k?partNumber=1&uploadId={u}", "x").with(a.header(a.text("y"))).fails(400, "BadDigest"),
		part("1", one, "e1"),
		part("2", two, "e2"),
		part("3", three, "e3"),
		get("/{b}/k?uploadId={u}").shows("<ChecksumAlgorithm>"+a.name+"</ChecksumAlgorithm>",
			"<ChecksumType>"+kind+"</ChecksumType>", a.element(a.text(one)), "<NextPartNumberMarker>3<"),
		get("/{b}?uploads").shows("<ChecksumAlgorithm>"+a.name+"</ChecksumAlgorithm>",
			"<ChecksumType>"+kind+"</ChecksumType>", "<NextKeyMarker>k<", "<NextUploadIdMarker>{u}<"),

		// The upload completes only with the right checksums.
		complete.with(a.header("bad")).fails(400, "BadDigest"),
		complete.with(a.header(a.text("other"))).fails(400, "BadDigest"),
		complete.body(wrong).fails(400, "InvalidPart").shows("<PartNumber>"),
		complete.with(typed, a.header(whole)).shows(a.element(whole), "<ChecksumType>"+kind+"</ChecksumType>"),
		complete.with(a.header(whole)).shows(a.element(whole)), // a retry gets the same reply

		// A read returns a checksum only if the read covers the whole object or exactly one part.
		head("/{b}/k").replyHeader(a.header("")),
		head("/{b}/k").with(enabled).replyHeader(a.header(whole), typed),
		get("/{b}/k?partNumber=1").with(enabled).gives(206).replyHeader(a.header(a.text(one)), typed),
		head("/{b}/k?partNumber=3").with(enabled).gives(206).replyHeader(a.header(a.text(three)), typed),
		head("/{b}/k?partNumber=3").gives(206).replyHeader(a.header("")),
		ranged("5242880-10485759", a.text(two)).replyHeader(typed, "x-amz-mp-parts-count:"),
		get("/{b}/k").with(enabled, "Range: bytes=-1024").gives(206).replyHeader(a.header(a.text(three))),
		ranged("10485760-", a.text(three)),
		ranged("0-", whole),
		ranged("0-10485759", ""),
		ranged("1-5242880", ""),
		ranged("-1023", ""),
		get("/{b}/k?attributes").with("x-amz-object-attributes: Checksum,ObjectParts").
			shows("<Checksum>"+a.element(whole), "<ChecksumType>"+kind+"</ChecksumType>",
				"<Part><PartNumber>2</PartNumber><Size>5242880</Size>"+a.element(a.text(two))+"</Part>"),
		get("/{b}").shows("<ChecksumAlgorithm>"+a.name+"</ChecksumAlgorithm>", "<ChecksumType>"+kind+"</ChecksumType>"),

		// Begin an upload that has only one part. Its completion sends the object's checksum
		// without the suffix that counts the parts. The server must accept the checksum in this
		// form.
		post("/{b}/k?uploads", "").with("x-amz-checksum-algorithm: "+a.name, typed).save("u=UploadId"),
		put("/{b}/k?partNumber=1&uploadId={u}", three).save("e1=@Etag"),
	}, last...)
}

// defaultChecksumSteps returns steps that upload objects without naming a checksum algorithm. The
// server must give these objects a CRC64NVME checksum.
func defaultChecksumSteps() []step {
	ieee := algCRC32
	castagnoli := algCRC32C
	crc := algCRC64
	// The step "single" completes an upload of one part, and the step "complete" one of two parts.
	single := post("/{b}/m?uploadId={u}", parts("1", "{e1}"))
	kind := "x-amz-checksum-type: FULL_OBJECT"
	one := strings.Repeat("A", 5*mib)
	two := "B"
	sum := func(s string) string { return crc.header(crc.text(s)) }
	part := func(n, body string) step {
		return put("/{b}/m?partNumber="+n+"&uploadId={u}", body).replyHeader(sum(body)).save("e" + n + "=@Etag")
	}
	complete := post("/{b}/m?uploadId={u}", parts("1", "{e1}", "2", "{e2}"))
	return []step{
		put("/{b}/k", "foo").replyHeader(sum("foo"), kind),
		head("/{b}/k").with(enabled).replyHeader(sum("foo"), kind),
		put("/{b}/copy", "").with("x-amz-copy-source: {b}/k").shows(crc.element(crc.text("foo"))),

		// The server verifies a CRC64NVME checksum in CompleteMultipartUpload. It refuses a
		// composite checksum.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		part("1", one), part("2", two),
		complete.with(sum("other")).fails(400, "BadDigest"),
		complete.with("x-amz-checksum-type: COMPOSITE").fails(400, "InvalidRequest"),
		complete.with("x-amz-checksum-md5: AAAAAAAAAAAAAAAAAAAAAA==-2").fails(400, "InvalidRequest").
			shows("expected checksum Type: null, actual checksum Type: md5"),
		complete.with(sum(one+two), kind).shows(crc.element(crc.text(one+two)), "<ChecksumType>FULL_OBJECT<"),
		head("/{b}/m").with(enabled).replyHeader(sum(one+two), kind),

		// The object also gets its checksum if CompleteMultipartUpload sends none, and if a part is
		// copied.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		put("/{b}/m?partNumber=1&uploadId={u}", "").
			with("x-amz-copy-source: {b}/m", "x-amz-copy-source-range: bytes=0-5242879").
			shows(crc.element(crc.text(one))).save("e1=ETag"),
		part("2", two),
		complete.shows(crc.element(crc.text(one+two)), "<ChecksumType>FULL_OBJECT<"),

		// The server verifies a checksum in CompleteMultipartUpload only if the parts have
		// checksums of the same algorithm. Otherwise it ignores the checksum.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		part("1", two),
		single.with(ieee.header(ieee.text("other"))).shows(crc.element(crc.text(two))),
		post("/{b}/m?uploads", "").save("u=UploadId"),
		put("/{b}/m?partNumber=1&uploadId={u}", two).with(ieee.header(ieee.text(two))),
		single.with(ieee.header(ieee.text("other"))).fails(400, "BadDigest"),
		single.with(castagnoli.header(castagnoli.text(two))).shows(ieee.element(ieee.text(two))),
	}
}

// damagedChunks returns steps that send aws-chunked bodies with wrong framing or a wrong declared
// length. Each must be refused, and must store neither an object nor a part.
func damagedChunks() []step {
	crc := algCRC32
	// end is the final empty chunk, with the checksum of the content as its trailer.
	end := "0\r\nx-amz-checksum-crc32:" + crc.text("foobar") + "\r\n\r\n"
	// chunked uploads a body in chunks, and declares that its decoded content has this length.
	chunked := func(target, length, body string) step {
		return put(target, body).with("Content-Encoding: aws-chunked", "x-amz-decoded-content-length: "+length,
			"x-amz-trailer: x-amz-checksum-crc32", "x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER")
	}
	whole := "6\r\nfoobar\r\n" + end
	steps := []step{chunked("/{b}/good", "6", whole), post("/{b}/k?uploads", "").save("u=UploadId")}
	for _, target := range []string{"/{b}/k", "/{b}/k?partNumber=1&uploadId={u}"} {
		for _, body := range []string{"4\r\nfoobar\r\n" + end, "7\r\nfoobar\r\n" + end, "six\r\nfoobar\r\n" + end,
			"6\nfoobar\r\n" + end, "6\r\nfoobar" + end, strings.TrimSuffix(whole, "\n") + "X", whole + "more"} {
			steps = append(steps, chunked(target, "6", body).fails(400, "IncompleteBody"))
		}
		for _, length := range []string{"5", "7", "700"} {
			steps = append(steps, chunked(target, length, whole).fails(400, "IncompleteBody"))
		}
	}
	return append(steps, get("/{b}/k").fails(404, "NoSuchKey"), get("/{b}/k?uploadId={u}").hides("<Part>"))
}
