package conform

import (
	"encoding/xml"
	"fmt"
	"strings"
)

const (
	barETag   = `"37b51d194a7513e45b56f6524f2d51f2"` // the ETag of an object that contains "bar"
	emptyETag = `"d41d8cd98f00b204e9800998ecf8427e"`
	barMD5    = "N7UdGUp1E+RbVvZSTy1R8g=="
)

// escape returns a key as a URL path, escaped as signatures require.
func escape(key string) string {
	var b strings.Builder
	for _, c := range []byte(key) {
		if isUnreserved(c) || c == '/' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// isUnreserved reports whether RFC 3986 lets a URL contain c without escaping.
func isUnreserved(c byte) bool {
	isDigit := '0' <= c && c <= '9'
	isUpper := 'A' <= c && c <= 'Z'
	isLower := 'a' <= c && c <= 'z'
	return isDigit || isUpper || isLower || strings.IndexByte("-._~", c) >= 0
}

// specialKeys are object keys that a server could mistake for other keys when it parses a path, a
// query or an XML document.
var specialKeys = []string{" ", `"`, "$", "%", "&", "'", "<", ">", "_", "_ ", "_ _", "__", "?", "#", ";", "+", "*", "=",
	":", "{", `\`, "\x01", "\x7f", "\n", "a", "a b", "a+b", "a&b=c", "a?b", "a#b", "a;b", "a:b@c", "a\tb", "tab\t",
	"new\nline", "nul\x00", "<&>\"'", `back\slash`, "%2F", "%25", "%2e%2e%2f", "%252e",
	"/", "//", "a//b", "/lead", "trail/", ".", "..", "./a", "a/./b", "../x", "a/../b", "a/../../b", "../other/key",
	"u/", "m/", "tmp/x", "/u/", "/tmp/",
	"\u00fc", "\u65e5\u672c", "\U0001f600", "\u00fcml\u00e4ut/\u043a\u043b\u044e\u0447/\u9375",
	strings.Repeat("k", 1024), strings.Repeat("\u00f6", 512)}

// specialKeySteps returns steps that store all specialKeys in one bucket, and then list, copy, read
// and delete each key.
func specialKeySteps() []step {
	steps := []step{put("/{c}", "")}
	path := func(key string) string { return "/{b}/" + escape(key) }
	content := func(key string) string { return "content of " + escape(key) + "." }
	for _, key := range specialKeys {
		steps = append(steps, put(path(key), content(key)))
	}
	steps = append(steps, get("/{b}?list-type=2&encoding-type=url").times("<Contents>", len(specialKeys)))

	// The content of each object names its key, so a mix-up of two keys shows. Objects are copied
	// to the second bucket, {c}.
	for _, key := range specialKeys {
		steps = append(steps,
			get(path(key)).shows(content(key)),
			head(path(key)),
			get("/{b}?list-type=2&encoding-type=url&prefix="+escape(key)).shows("<Key>"+escape(key)+"</Key>"),
			put("/{c}/copy", "").with("x-amz-copy-source: {b}/"+escape(key)),
			get("/{c}/copy").shows(content(key)),
		)
		// DeleteObjects is skipped for keys with the bytes 0 or 1, because XML cannot contain these
		// characters.
		if !strings.ContainsAny(key, "\x00\x01") {
			var text strings.Builder
			_ = xml.EscapeText(&text, []byte(key)) // writing to a strings.Builder cannot fail
			steps = append(steps,
				remove(deletion(object(text.String()))).shows("<Deleted>").hides("<Error>"),
				get(path(key)).fails(404, "NoSuchKey"),
				put(path(key), "again"),
			)
		}
		steps = append(steps, del(path(key)), get(path(key)).fails(404, "NoSuchKey"))
	}
	return append(steps, get("/{b}").hides("<Contents>"), get("/{c}").times("<Contents>", 1))
}

// objectCases test PutObject and DeleteObject, with metadata, digests and unusual keys.
func objectCases() section {
	long := strings.Repeat("k", 1024)
	// The name "a" and its value together have the maximum size of metadata, 2 KiB.
	meta := "x-amz-meta-a: " + strings.Repeat("v", 2047)
	return section{"object", []testCase{
		{"write read update delete", []step{
			get("/{b}/foo").fails(404, "NoSuchKey").shows("<Key>foo</Key>"),
			head("/{b}/foo").fails(404, "").replyHeader("x-amz-delete-marker: false"),
			put("/{b}/foo", "bar").replyHeader("ETag: "+barETag, "x-amz-version-id:", "Content-Length: 0"),
			get("/{b}/foo").shows("bar").
				replyHeader("ETag: "+barETag, "Content-Length: 3", "Content-Type: binary/octet-stream",
					"Accept-Ranges: bytes", "Last-Modified: *", "x-amz-version-id:"),
			put("/{b}/foo", "soup"),
			get("/{b}/foo").shows("soup").hides("bar"),
			head("/{b}/foo").replyHeader("Content-Length: 4", "Accept-Ranges: bytes", "Last-Modified: *"),
			del("/{b}/foo").replyHeader("x-amz-delete-marker:", "x-amz-version-id:"),
			del("/{b}/foo"),
			get("/{b}/foo").fails(404, "NoSuchKey"),
		}},
		{"empty", []step{
			put("/{b}/foo", "").replyHeader("ETag: " + emptyETag),
			head("/{b}/foo").replyHeader("Content-Length: 0", "ETag: "+emptyETag),
			get("/{b}/foo").replyHeader("Content-Length: 0"),
		}},
		{"metadata", []step{
			put("/{b}/foo", "bar").with("x-amz-meta-Meta1: mymeta", "x-amz-meta-two: a, b", "Content-Type: text/plain",
				"Cache-Control: public, max-age=14400", "Content-Disposition: inline", "Content-Language: eo",
				"Expires: Thu, 01 Jan 2026 00:00:00 GMT", "Content-Encoding: gzip"),
			head("/{b}/foo").replyHeader("x-amz-meta-meta1: mymeta", "x-amz-meta-two: a, b", "Content-Type: text/plain",
				"Cache-Control: public, max-age=14400", "Content-Disposition: inline", "Content-Language: eo",
				"Expires: Thu, 01 Jan 2026 00:00:00 GMT", "Content-Encoding: gzip"),
			put("/{b}/foo", "bar").with("x-amz-meta-meta1: "),
			get("/{b}/foo").replyHeader("x-amz-meta-two:", "Content-Type: binary/octet-stream", "Cache-Control:",
				"Expires:", "Content-Encoding:"),
			put("/{b}/foo", "bar"),
			get("/{b}/foo").replyHeader("x-amz-meta-meta1:"),
			// Metadata that is not ASCII comes back as encoded words of RFC 2047. The server
			// decodes such words in a request, and chooses the encoding of the reply itself.
			put("/{b}/foo", "bar").with("x-amz-meta-m: Hello W\xc3\xb6rld"),
			get("/{b}/foo").replyHeader("x-amz-meta-m: =?UTF-8?Q?Hello_W=C3=B6rld?="),
			put("/{b}/foo", "bar").with("x-amz-meta-m: =?utf-8?q?=E6=97=A5?=", "x-amz-meta-n: =?UTF-8?Q?a_b?="),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/foo"),
			head("/{b}/copy").replyHeader("x-amz-meta-m: =?UTF-8?B?5pel?=", "x-amz-meta-n: a b"),
			form{conditions: usual(`["starts-with","$x-amz-meta-m",""]`),
				fields: usually("x-amz-meta-m", "Zo\u00eb\r\nand I")}.step(),
			head("/{b}/foo.txt").replyHeader("x-amz-meta-m: =?UTF-8?Q?Zo=C3=AB=0D=0Aand_I?="),
			// The limit of 2 KiB applies to the decoded value, in which each of these letters has
			// two bytes.
			put("/{b}/foo", "bar").with("x-amz-meta-m: =?UTF-8?Q?" + strings.Repeat("=C3=B6", 1023) + "?="),
			put("/{b}/foo", "bar").with("x-amz-meta-m: =?UTF-8?Q?"+strings.Repeat("=C3=B6", 1024)+"?=").
				fails(400, "MetadataTooLarge"),
			put("/{b}/foo", "bar").with("x-amz-meta-color: blue", "x-amz-meta-color: green", "Expires: never"),
			get("/{b}/foo").replyHeader("x-amz-meta-color: blue,green", "Expires: never"),
			put("/{b}/foo", "bar").with(meta),
			put("/{b}/foo", "bar").with(meta+"v").fails(400, "MetadataTooLarge"),
			put("/{b}/foo", "bar").with(meta, "x-amz-meta-b: c").fails(400, "MetadataTooLarge"),
		}},
		{"aws-chunked is not stored", []step{
			put("/{b}/k", "").with("Content-Encoding: deflate, gzip"),
			head("/{b}/k").replyHeader("Content-Encoding: deflate, gzip"),
			put("/{b}/k", "").with("Content-Encoding: gzip, aws-chunked"),
			head("/{b}/k").replyHeader("Content-Encoding: gzip"),
			put("/{b}/k", "").with("Content-Encoding: aws-chunked, gzip"),
			head("/{b}/k").replyHeader("Content-Encoding: gzip"),
			put("/{b}/k", "").with("Content-Encoding: aws-chunked"),
			head("/{b}/k").replyHeader("Content-Encoding:"),
			put("/{b}/k", "").with("Content-Encoding: aws-chunked, aws-chunked"),
			head("/{b}/k").replyHeader("Content-Encoding:"),
		}},
		{"special keys", specialKeySteps()},
		{"key length", []step{
			put("/{b}/"+long, "x"),
			get("/{b}/" + long).shows("x"),
			put("/{b}/"+long+"k", "x").fails(400, "KeyTooLongError").
				shows("<Size>1025</Size><MaxSizeAllowed>1024</MaxSizeAllowed>"),
			get("/{b}/"+long+"k").fails(400, "KeyTooLongError"),
			// The limit counts bytes, and each of these letters has two.
			put("/{b}/"+strings.Repeat("%C3%BC", 512), "x"),
			put("/{b}/"+strings.Repeat("%C3%BC", 513), "x").fails(400, "KeyTooLongError"),
		}},
		{"invalid keys", []step{
			// These keys are not valid UTF-8.
			get("/{b}/%AE%8A-").fails(400, "InvalidURI").shows("<Message>Couldn't parse the specified URI.</Message>"),
			put("/{b}/%FF", "x").fails(400, "InvalidURI"),
			put("/{b}/a%C3", "x").fails(400, "InvalidURI"),
			put("/{b}/%C3%28", "x").fails(400, "InvalidURI"),
			put("/{b}/a%80", "x").fails(400, "InvalidURI"),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/%FF").fails(400, "InvalidURI"),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/a%80").fails(400, "InvalidURI"),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/"+long+"k").fails(400, "KeyTooLongError"),
		}},
		// The error document names the key, and must be well formed even if XML cannot represent
		// the key.
		{"missing special keys", []step{
			get("/{b}/%00").fails(404, "NoSuchKey").shows("<Resource>/{b}/"),
			get("/{b}/%01%1F").fails(404, "NoSuchKey").shows("<Resource>/{b}/"),
			get("/{b}/%7f").fails(404, "NoSuchKey").shows("<Resource>/{b}/"),
			get("/{b}/%EF%BF%BE").fails(404, "NoSuchKey").shows("<Resource>/{b}/"),
			get("/{b}/a%0Ab").fails(404, "NoSuchKey").shows("<Resource>/{b}/"),
		}},
		{"digests", []step{
			put("/{b}/k", "bar").with("Content-MD5: " + barMD5),
			put("/{b}/k", "bar").with("Content-MD5: YWJyYWNhZGFicmE=").fails(400, "InvalidDigest"),
			put("/{b}/k", "bar").with("Content-MD5: ").fails(400, "InvalidDigest"),
			put("/{b}/k", "bar").with("Content-MD5: AWS4 HAHAHA").fails(400, "InvalidDigest"),
			put("/{b}/k", "bar").with("Content-MD5: rL0Y20xC+Fzt72VPzMSk2A==").fails(400, "BadDigest"),
			put("/{b}/k", "bar").with("x-amz-content-sha256: "+strings.Repeat("0", 64)).
				fails(400, "XAmzContentSHA256Mismatch"),
			put("/{b}/k", "bar").with("x-amz-content-sha256: short").fails(400, "InvalidArgument"),
			put("/{b}/none", "soup").with("Content-MD5: "+barMD5).fails(400, "BadDigest"),
			put("/{b}/none", "").with("Content-MD5: "+barMD5).fails(400, "BadDigest"),
			get("/{b}/none").fails(404, "NoSuchKey"),
		}},
		{"unsupported options", []step{
			put("/{b}/k", "x").with("x-amz-storage-class: STANDARD"),
			put("/{b}/k", "x").with("x-amz-storage-class: CHEAP").fails(400, "InvalidStorageClass"),
			put("/{b}/k", "x").with("x-amz-write-offset-bytes: 1").fails(501, "NotImplemented"),
			put("/{b}/k", "x").with("x-amz-acl: aws-exec-read").fails(501, "NotImplemented"),
			put("/{b}/k", "x").with("x-amz-acl: public-ready").fails(400, "InvalidArgument"),
		}},
		{"other users", []step{
			put("/{b}/k", "x"),
			get("/{b}/k").by(alt).fails(403, denied),
			get("/{b}/k").by(nobody).fails(403, denied),
			put("/{b}/k", "y").by(alt).fails(403, denied),
			do("DELETE", "/{b}/k").by(alt).fails(403, denied),
			head("/{b}/k").by(alt).fails(403, ""),
			get("/{b}/none").by(alt).fails(403, denied),
			get("/{b}/none").by(nobody).fails(403, denied),
			get("/{b}/k").shows("x"),
		}},
		{"arguments of other operations", []step{
			put("/{b}/k", "x"),
			put("/{b}/k?versionId=null", "y").fails(400, "InvalidArgument"),
			put("/{b}/k?partNumber=1", "y").fails(400, "InvalidArgument"),
			put("/{b}/k?versionId=null", "").with("x-amz-copy-source: {b}/k").fails(400, "InvalidArgument"),
			post("/{b}/k?uploads&versionId=null", "").fails(400, "InvalidArgument"),
			get("/{b}/k").shows("x"),
			get("/{b}/k?uploadId=").fails(404, "NoSuchUpload"),
		}},
		{"expected owner", []step{
			put("/{b}/k", "x").with("x-amz-expected-bucket-owner: {main}"),
			put("/{b}/k", "x").with("x-amz-expected-bucket-owner: {alt}").fails(403, denied),
			get("/{b}").with("x-amz-expected-bucket-owner: {main}foo").fails(403, denied),
			do("DELETE", "/{b}/k").with("x-amz-expected-bucket-owner: {alt}").fails(403, denied),
			put("/{b}/j", "").with("x-amz-copy-source: {b}/k", "x-amz-source-expected-bucket-owner: {alt}").
				fails(403, denied),
			put("/{b}/j", "").with("x-amz-copy-source: {b}/k", "x-amz-source-expected-bucket-owner: {main}"),
		}},
		{"body without a length", []step{
			put("/{b}/k", "bar").with("Transfer-Encoding: chunked").replyHeader("ETag: " + barETag),
			get("/{b}/k").shows("bar"),
			put("/{b}/k", "bar").with("Transfer-Encoding: chunked", "Content-MD5: rL0Y20xC+Fzt72VPzMSk2A==").
				fails(400, "BadDigest"),
			// A body of unknown length can have at most 128 KiB.
			put("/{b}/k", strings.Repeat("x", 128<<10)).with("Transfer-Encoding: chunked").replyHeader("ETag: *"),
			put("/{b}/k", strings.Repeat("x", 128<<10+1)).with("Transfer-Encoding: chunked").
				fails(411, "MissingContentLength"),
			head("/{b}/k").replyHeader(fmt.Sprint("Content-Length: ", 128<<10)),
		}},
		{"torrent", []step{
			put("/{b}/k", "x"),
			get("/{b}/k?torrent").fails(404, "NoSuchKey"),
			get("/{b}/none?torrent").fails(404, "NoSuchKey"),
			get("/{b}/k?torrent").by(alt).fails(403, denied),
		}},
	}}
}

// readCases test GetObject and HeadObject.
func readCases() section {
	text := "testcontent"
	first := put("/{b}/k", text).with("Content-Type: text/plain")

	// Numbers at or beyond the limit of int64 must not overflow. A range that begins there is
	// refused, and one that ends there is cut to the object.
	extremes := []step{first}
	for _, r := range []string{"9223372036854775807-", "9223372036854775806-9223372036854775807",
		"99999999999999999999-"} {
		extremes = append(extremes, get("/{b}/k").with("Range: bytes="+r).fails(416, "InvalidRange"))
	}
	for _, r := range []string{"0-9223372036854775807", "0-99999999999999999999", "-99999999999999999999"} {
		extremes = append(extremes,
			get("/{b}/k").with("Range: bytes="+r).gives(206, text).replyHeader("Content-Length: 11"))
	}
	// The server ignores a Range header that is malformed or has several ranges, and returns the
	// whole object.
	for _, r := range []string{"--1", "+1-2", "0-0x1", strings.Repeat("0-0,", 999) + "0-0"} {
		extremes = append(extremes,
			get("/{b}/k").with("Range: bytes="+r).gives(200, text).replyHeader("Content-Length: 11"))
	}
	for _, n := range []string{"-1", "+1", "99999999999999999999"} {
		extremes = append(extremes, get("/{b}/k?partNumber="+n).fails(400, "InvalidArgument"))
	}
	return section{"read", []testCase{
		{"ranges", []step{
			first,
			get("/{b}/k").with("Range: bytes=4-7").gives(206, "cont").
				replyHeader("Content-Range: bytes 4-7/11", "Content-Length: 4", "Accept-Ranges: bytes",
					"Content-Type: text/plain"),
			get("/{b}/k").with("Range: bytes=4-").gives(206, "content").replyHeader("Content-Range: bytes 4-10/11"),
			get("/{b}/k").with("Range: bytes=-7").gives(206, "content").replyHeader("Content-Range: bytes 4-10/11"),
			get("/{b}/k").with("Range: bytes=0-0").gives(206, "t").replyHeader("Content-Range: bytes 0-0/11"),
			get("/{b}/k").with("Range: bytes=-100").gives(206, text).replyHeader("Content-Range: bytes 0-10/11"),
			get("/{b}/k").with("Range: bytes=4-100").gives(206, "content").replyHeader("Content-Range: bytes 4-10/11"),
			head("/{b}/k").with("Range: bytes=4-7").gives(206).
				replyHeader("Content-Range: bytes 4-7/11", "Content-Length: 4"),
			get("/{b}/k").with("Range: bytes=40-50").fails(416, "InvalidRange").
				shows("<RangeRequested>bytes=40-50</RangeRequested><ActualObjectSize>11</ActualObjectSize>").
				replyHeader("Content-Range: bytes */11"),
			get("/{b}/k").with("Range: bytes=11-").fails(416, "InvalidRange"),
			get("/{b}/k").with("Range: bytes=-0").fails(416, "InvalidRange"),
			head("/{b}/k").with("Range: bytes=40-50").fails(416, ""),
			// The server ignores a range that is malformed, has several parts or has another unit,
			// and returns the whole object.
			get("/{b}/k").with("Range: bytes=7-4").shows(text),
			get("/{b}/k").with("Range: bytes=a-b").shows(text),
			get("/{b}/k").with("Range: bytes=0-1,3-4").shows(text),
			get("/{b}/k").with("Range: lines=1-2").shows(text),
			put("/{b}/e", ""),
			get("/{b}/e").with("Range: bytes=40-50").fails(416, "InvalidRange"),
			get("/{b}/e").with("Range: bytes=0-").fails(416, "InvalidRange"),
			get("/{b}/e").with("Range: bytes=-1").gives(200, ""),
		}},
		{"extreme ranges", extremes},
		{"If-Range", []step{
			first,
			head("/{b}/k").save("tag=@ETag", "at=@Last-Modified"),
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: {tag}").gives(206, "cont"),
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: {at}").gives(206, "cont"),
			get("/{b}/k").with("If-Range: {tag}").shows(text),
			// If the If-Range names another ETag, a weak ETag or another date, the server ignores
			// the range.
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: "+barETag).shows(text).
				replyHeader("Content-Range:", "Content-Length: 11"),
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: W/{tag}").shows(text),
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: Sat, 29 Oct 1994 19:43:31 GMT").shows(text),
			get("/{b}/k").with("Range: bytes=4-7", "If-Range: Sat, 29 Oct 2130 19:43:31 GMT").shows(text),
			get("/{b}/k").with("Range: bytes=40-50", "If-Range: "+barETag).shows(text),
			head("/{b}/k").with("Range: bytes=4-7", "If-Range: "+barETag).
				replyHeader("Content-Length: 11", "Content-Range:"),
		}},
		{"overridden headers", []step{
			first,
			get("/{b}/k?response-cache-control=no-cache&response-content-disposition=bla&response-content-encoding=aaa"+
				"&response-content-language=esperanto&response-content-type=foo%2Fbar"+
				"&response-expires=Thu%2C%2001%20Jan%201970%2000%3A02%3A03%20GMT").shows(text).
				replyHeader("Cache-Control: no-cache", "Content-Disposition: bla", "Content-Encoding: aaa",
					"Content-Language: esperanto", "Content-Type: foo/bar", "Expires: Thu, 01 Jan 1970 00:02:03 GMT"),
			head("/{b}/k?response-content-type=foo%2Fbar").replyHeader("Content-Type: foo/bar"),
			head("/{b}/k?response-expires=never").replyHeader("Expires: never"),
			get("/{b}/k?response-content-type=a%0D%0AX-Evil:%201").fails(400, "InvalidArgument"),
			put("/{b}/p", text).with("x-amz-acl: public-read"),
			get("/{b}/p").by(nobody).shows(text),
			get("/{b}/p?response-content-type=text%2Fhtml").by(nobody).fails(400, "InvalidRequest"),
		}},
		{"part numbers of a plain object", []step{
			first,
			get("/{b}/k?partNumber=1").gives(206, text).
				replyHeader("Content-Range: bytes 0-10/11", "x-amz-mp-parts-count:"),
			head("/{b}/k?partNumber=1").gives(206),
			get("/{b}/k?partNumber=2").fails(400, "InvalidPart"),
			head("/{b}/k?partNumber=2").fails(400, ""),
			get("/{b}/k?partNumber=0").fails(400, "InvalidArgument").
				shows("<ArgumentName>partNumber</ArgumentName><ArgumentValue>0</ArgumentValue>"),
			get("/{b}/k?partNumber=10001").fails(400, "InvalidArgument"),
			get("/{b}/k?partNumber=x").fails(400, "InvalidArgument"),
			get("/{b}/k?partNumber=1").with("Range: bytes=0-1").fails(400, "InvalidRequest"),
			put("/{b}/e", ""),
			get("/{b}/e?partNumber=1").replyHeader("Content-Length: 0", "Content-Range:"),
		}},
		{"conditions", []step{
			put("/{b}/foo", "bar").with("Cache-Control: no-cache"),
			head("/{b}/foo").save("at=@Last-Modified"),
			get("/{b}/foo").with("If-Match: " + barETag).shows("bar"),
			get("/{b}/foo").with("If-Match: *").shows("bar"),
			get("/{b}/foo").with(`If-Match: "ABCORZ"`).fails(412, "PreconditionFailed"),
			get("/{b}/foo").with(`If-Match: "ABCORZ", ` + barETag).shows("bar"),
			get("/{b}/foo").with("If-None-Match: "+barETag).gives(304).
				replyHeader("ETag: "+barETag, "Cache-Control: no-cache", "Content-Length:"),
			get("/{b}/foo?response-cache-control=private").with("If-None-Match: *").gives(304).
				replyHeader("Cache-Control: private"),
			get("/{b}/foo").with(`If-None-Match: ABCORZ`).shows("bar"),
			head("/{b}/foo").with("If-None-Match: *").gives(304),
			get("/{b}/foo").with("If-Modified-Since: Sat, 29 Oct 1994 19:43:31 GMT").shows("bar"),
			get("/{b}/foo").with("If-Modified-Since: {at}").gives(304),
			get("/{b}/foo").with("If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 GMT").fails(412, "PreconditionFailed").
				shows("<Condition>If-Unmodified-Since</Condition>"),
			get("/{b}/foo").with("If-Unmodified-Since: {at}").shows("bar"),
			get("/{b}/foo").with("If-Unmodified-Since: Sat, 29 Oct 2100 19:43:31 GMT").shows("bar"),
			get("/{b}/foo").with("If-Modified-Since: nonsense").shows("bar"),
			get("/{b}/foo").with("If-Match: "+barETag, "If-Unmodified-Since: Sat, 29 Oct 1994 19:43:31 GMT").
				shows("bar"), // If-Match overrides If-Unmodified-Since
			get("/{b}/foo").with("If-None-Match: "+barETag, "If-Modified-Since: Sat, 29 Oct 1994 19:43:31 GMT").
				gives(304),
			get("/{b}/none").with("If-Match: *").fails(404, "NoSuchKey"),
			head("/{b}/foo").with("If-Match: x").fails(412, ""),
			head("/{b}/foo").with("If-Modified-Since: {at}").gives(304),
			head("/{b}/foo").with("If-Modified-Since: Fri, 01 Jan 2100 00:00:00 GMT").gives(304),
		}},
	}}
}
