//go:build linux

package upgrade

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
)

const (
	embedded = 2 << 10 // the size of the largest object whose bytes the name server keeps
	minPart  = 5 << 20 // the minimum size of any part of a multipart upload but the last
)

// sizes stores embedded objects, objects in a block of each size, and an object in several blocks.
func sizes(c client) checkAfterUpgrade {
	c.createBucket()

	// Only the first round stores objects up to the largest block size. The key of each object is
	// its size.
	all := []int{0, 1, embedded, embedded + 1}
	largestBlock := 1 << 20
	if c.round == inTree {
		largestBlock = 8 << 20
	}
	for block := 4 << 10; block <= largestBlock; block *= 2 {
		all = append(all, block)
	}
	// The last object is larger than the largest block so far, by an odd number of bytes.
	all = append(all, all[len(all)-1]+70_001)
	for _, size := range all {
		c.put(fmt.Sprint(size), content(fmt.Sprint(size), size))
		c.askAll(fmt.Sprint(size))
	}
	c.ask(206, "GET 1048576", "Range: bytes=65000-140000")
	c.askAll(bucketListing, "?list-type=2&fetch-owner=true", "?location")
	return func() {
		// Replace an embedded object with a larger one and the other way round, and delete one.
		c.put("1", content("larger", 9000))
		c.put("8192", "smaller")
		c.delete("65536")
		c.wantContent("1", content("larger", 9000))
		c.wantContent("8192", "smaller")
		c.do(404, "GET 65536", "")

		// Write new objects, from 2 KiB to 512 KiB. They must not overwrite the blocks of the old
		// objects.
		for _, size := range all[2:12] {
			c.put(fmt.Sprint("new-", size), content("new", size))
		}
		c.wantContent("4096", content("4096", 4096))
	}
}

// metadata stores objects with many headers and unusual keys, and more names than fit on one page
// of a B+tree.
func metadata(c client) checkAfterUpgrade {
	c.createBucket()
	keys := []string{"plain", "a%20b/%C3%A4%E2%82%AC", "dir/", "dir/deep/er", strings.Repeat("k", 1024)}
	for _, key := range keys {
		c.put(key, content(key, 100), "Content-Type: text/x-odd", "Cache-Control: max-age=7", "Content-Language: de",
			"Content-Encoding: gzip", "Content-Disposition: attachment", "Expires: Thu, 01 Jan 2099 00:00:00 GMT",
			"X-Amz-Meta-Colour: blue", "X-Amz-Meta-Long: "+strings.Repeat("v", 1500))
	}

	// These embedded objects fill several pages.
	for i := range 30 {
		c.put(fmt.Sprintf("many/%d/%d", i%5, i), content(fmt.Sprint(i), 1500))
	}

	// A continuation token and an ETag from the release must stay valid.
	c.askAll(keys...)
	c.askAll("?list-type=2", "?delimiter=/&prefix=many/", "?marker=many/2&max-keys=7")
	next := c.do(200, "GET ?list-type=2&max-keys=9", "").element("NextContinuationToken")
	c.askAll("?list-type=2&continuation-token=" + url.QueryEscape(next))
	etag := c.do(200, "HEAD plain", "").header.Get("ETag")
	c.ask(304, "GET plain", "If-None-Match: "+etag)
	return func() {
		c.do(412, "PUT plain", "new", "If-None-Match: *")
		c.put("plain", "new", "If-Match: "+etag)
		c.wantContent("plain", "new")
	}
}

func tagging(key, value string) string {
	return "<Tagging><TagSet><Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
}

// tags stores tags of a bucket and of objects. After the upgrade, changing the tags of an object
// must keep its content.
func tags(c client) checkAfterUpgrade {
	c.createBucket().do(204, "PUT ?tagging", tagging("team", "blue"))
	c.put("by-header", "x", "X-Amz-Tagging: a=1&b=two%20words&empty=")
	c.put("later", content("later", 5000))
	c.put("later?tagging", tagging("c", "3"))
	c.put("removed", "x", "X-Amz-Tagging: a=1")
	c.delete("removed?tagging")
	c.askAll("?tagging", "by-header", "by-header?tagging", "later?tagging", "removed?tagging")
	return func() {
		c.put("later?tagging", tagging("d", "4"))
		c.await(200, "GET later?tagging", "<Key>d</Key>")
		c.wantContent("later", content("later", 5000))
		c.delete("?tagging")
	}
}

// checksums stores objects with the checksum algorithms that every release has.
func checksums(c client) checkAfterUpgrade {
	return withChecksums(c, "CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256")
}

// newerChecksums stores objects with the checksum algorithms that 0.2.0 has added, and a bucket
// whose objects get random ETags.
func newerChecksums(c client) checkAfterUpgrade {
	random := c.in("random").createBucket()
	random.do(204, "PUT ?tagging", tagging("ostor:etag", "random"))
	random.put("key", content("random", 5000))
	random.askAll("key", "?tagging")
	goOn := withChecksums(c, "MD5", "SHA512", "XXHASH3", "XXHASH64", "XXHASH128")
	return func() {
		goOn()
		// A random ETag ends in -1, like that of an upload with one part.
		if etag := random.put("new", "x").header.Get("ETag"); !strings.HasSuffix(etag, `-1"`) {
			c.Errorf("the ETag %s is not random", etag)
		}
	}
}

// withChecksums stores objects with a checksum of each algorithm. It lets the server compute each
// checksum for a copy, and then sends that checksum with an upload.
func withChecksums(c client, algorithms ...string) checkAfterUpgrade {
	body := content("sum", 3000)
	c.createBucket().put("source", body)
	sums := map[string]string{}
	for _, algorithm := range algorithms {
		sums[algorithm] = c.put(algorithm, "", c.source("source"), "X-Amz-Checksum-Algorithm: "+algorithm).
			element("Checksum" + algorithm)
		c.put(algorithm+"-sent", body, "X-Amz-Checksum-"+algorithm+": "+sums[algorithm])
		c.ask(200, "GET "+algorithm, "X-Amz-Checksum-Mode: ENABLED")
		c.ask(200, "GET "+algorithm+"-sent?attributes", allAttributes)
	}
	return func() {
		// A copy by today's programs must keep the checksum that the release has stored.
		for algorithm, sum := range sums {
			c.put("copy", "", c.source(algorithm))
			got := c.do(200, "HEAD copy", "", "X-Amz-Checksum-Mode: ENABLED").header.Get("X-Amz-Checksum-" + algorithm)
			if got != sum {
				c.Errorf("the copy has the %s %q, want %q", algorithm, got, sum)
			}
		}
	}
}

const allAttributes = "X-Amz-Object-Attributes: ETag,Checksum,ObjectParts,StorageClass,ObjectSize"

// source returns the header that makes a request a copy of this key in the client's bucket.
func (c client) source(key string) string { return "X-Amz-Copy-Source: /" + c.bucket + "/" + key }

// versions stores versions and delete markers in a bucket with versioning, and in one whose
// versioning is suspended. After the upgrade, versions can be added and deleted, and the others
// stay.
func versions(c client) checkAfterUpgrade {
	c.createBucket().put("key", "null version")
	c.setVersioning("Enabled")
	first := c.put("key", content("first", 5000), "X-Amz-Tagging: v=1").version()
	second := c.put("key", "second").version()
	marker := c.delete("key").version()
	gone := c.put("other", "gone").version()
	c.put("other", "stays")
	c.delete("other?versionId=" + gone)
	c.askAll("?versioning", "?versions", bucketListing, "other", "key?versionId=null", "key?versionId="+first,
		"key?tagging&versionId="+first, "?versions&key-marker=key&version-id-marker="+second)
	c.ask(404, "GET key")
	c.ask(405, "GET key?versionId="+marker)
	c.ask(404, "GET other?versionId="+gone)

	// While versioning is suspended, writes replace the null version, and leave the other versions
	// alone.
	suspended := c.in("suspended").versioned()
	kept := suspended.put("key", "kept").version()
	suspended.setVersioning("Suspended")
	suspended.put("key", "replaced")
	suspended.delete("marked")
	suspended.askAll("?versioning", "?versions", "key")
	return func() {
		// After the upgrade, deleting the marker uncovers the version below it. Further changes
		// leave the other versions alone.
		c.delete("key?versionId=" + marker)
		c.wantContent("key", "second")
		c.put("key", "third")
		c.wantContent("key", "third")
		c.delete("key?versionId=" + second)
		c.wantContent("key?versionId="+first, content("first", 5000))
		suspended.put("key", "again")
		suspended.wantContent("key?versionId=null", "again")
		suspended.wantContent("key?versionId="+kept, "kept")
	}
}

// locks stores object versions with each kind of object lock. After the upgrade, each must still be
// protected from deletion.
func locks(c client) checkAfterUpgrade {
	const bypass, until = "X-Amz-Bypass-Governance-Retention: true", "2099-01-02T03:04:05Z"
	c.createBucket("X-Amz-Bucket-Object-Lock-Enabled: true")
	// lock stores a version with these headers, and returns the target that names this version.
	lock := func(key string, header ...string) string {
		return key + "?versionId=" + c.put(key, "x", with(header, "Content-MD5: "+md5Of("x"))...).version()
	}
	retain := func(mode string) string {
		return lock(mode, "X-Amz-Object-Lock-Mode: "+mode, "X-Amz-Object-Lock-Retain-Until-Date: "+until)
	}
	compliance := retain("COMPLIANCE")
	governance := retain("GOVERNANCE")
	held := lock("held", "X-Amz-Object-Lock-Legal-Hold: ON")
	c.put("?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"+
		"<DefaultRetention><Mode>GOVERNANCE</Mode><Years>2</Years></DefaultRetention></Rule></ObjectLockConfiguration>")
	byDefault := lock("by-default")
	c.askAll("?object-lock", compliance, governance+"&retention", held, held+"&legal-hold", byDefault)
	return func() {
		for _, version := range []string{compliance, governance, held, byDefault, lock("new")} {
			c.do(403, "DELETE "+version, "")
		}

		// The bypass header overrides only a retention in governance mode.
		c.do(403, "DELETE "+compliance, "", bypass)
		c.do(403, "DELETE "+held, "", bypass)
		c.delete(governance, bypass)
		c.put(held+"&legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
		c.delete(held)
	}
}

// upload is a multipart upload.
type upload struct {
	client
	key, target string
	parts       [3]string // by part number, the XML for CompleteMultipartUpload; only 1 and 2 are used
}

// begin starts a multipart upload of the key in the client's bucket.
func (c client) begin(key string, header ...string) *upload {
	c.Helper()
	id := c.do(200, "POST "+key+"?uploads", "", header...).element("UploadId")
	return &upload{client: c, key: key, target: key + "?uploadId=" + url.QueryEscape(id)}
}

// add uploads the part with this number, which must be 1 or 2, and remembers it for the completion.
// With a copy source among the headers, it copies the part.
func (u *upload) add(number int, body string, header ...string) {
	u.Helper()
	r := u.put(fmt.Sprint(u.target, "&partNumber=", number), body, header...)
	// Only one of the two is set: UploadPart returns the ETag in a header, and UploadPartCopy
	// returns it in the body.
	part := "<ETag>" + r.header.Get("ETag") + r.element("ETag") + "</ETag>"
	if sum := r.header.Get("X-Amz-Checksum-Sha256"); sum != "" {
		part += "<ChecksumSHA256>" + sum + "</ChecksumSHA256>"
	}
	u.parts[number] = fmt.Sprintf("<Part><PartNumber>%d</PartNumber>%s</Part>", number, part)
}

// complete completes the upload with its parts 1 and 2, as far as they were added.
func (u *upload) complete(header ...string) {
	u.Helper()
	document := "<CompleteMultipartUpload>" + u.parts[1] + u.parts[2] + "</CompleteMultipartUpload>"
	// S3 can report a failed completion in a reply with the status 200.
	if r := u.do(200, "POST "+u.target, document, header...); r.element("ETag") == "" {
		u.Fatalf("the upload of %s does not complete: %s", u.key, r.body)
	}
}

func sha256Header(body string) string {
	sum := sha256.Sum256([]byte(body))
	return "X-Amz-Checksum-Sha256: " + base64.StdEncoding.EncodeToString(sum[:])
}

// uploads stores a completed multipart upload, an aborted one, and several that are still in
// progress at the upgrade.
func uploads(c client) checkAfterUpgrade {
	c.createBucket()
	large := content("large", minPart)
	small := content("small", 7000)
	done := c.begin("done", "X-Amz-Checksum-Algorithm: SHA256", "X-Amz-Meta-Kind: done")
	done.add(1, large, sha256Header(large))
	done.add(2, small, sha256Header(small))
	done.complete()
	c.ask(206, "GET done?partNumber=2", "X-Amz-Checksum-Mode: ENABLED")
	c.ask(206, "GET done", fmt.Sprintf("Range: bytes=%d-", minPart-100))
	c.ask(200, "GET done?attributes", allAttributes)

	// These uploads stay in progress, except for the last one.
	running := c.begin("running", "X-Amz-Meta-Kind: running", "X-Amz-Tagging: a=1", "X-Amz-Acl: public-read")
	running.add(2, "replaced")
	running.add(2, small)
	summed := c.begin("summed", "X-Amz-Checksum-Algorithm: SHA256")
	summed.add(1, small, sha256Header(small))
	whole := c.begin("whole", "X-Amz-Checksum-Algorithm: CRC32", "X-Amz-Checksum-Type: FULL_OBJECT")
	// y/Q5Jg== is the CRC32 of the nine digits, in base64.
	whole.add(1, "123456789", "X-Amz-Checksum-Crc32: y/Q5Jg==")
	unwanted := c.begin("unwanted")
	aborted := c.begin("aborted")
	unwanted.add(1, small)
	aborted.add(1, small)
	c.delete(aborted.target)
	c.askAll(bucketListing, "?uploads", running.target, summed.target, whole.target)
	c.ask(404, "GET "+aborted.target)
	return func() {
		// The uploads complete with the parts, metadata, tags, ACL and checksums that the release
		// has stored.
		running.add(1, "", c.source("done"), fmt.Sprint("X-Amz-Copy-Source-Range: bytes=0-", minPart-1))
		running.complete()
		c.anonymous().wantContent("running", large+small)
		c.await(200, "HEAD running", "X-Amz-Meta-Kind:[running]")
		c.await(200, "GET running?tagging", "<Key>a</Key>")
		summed.complete()
		c.wantContent("summed", small)
		whole.complete("X-Amz-Checksum-Crc32: y/Q5Jg==")
		c.delete(unwanted.target)

		// A client that has missed the release's reply may repeat the completion after the upgrade.
		done.complete()
	}
}

// copies stores copies of an object, which share its blocks if the release supports that. Deleting
// some of them after the upgrade must not free the blocks that the others need.
func copies(c client) checkAfterUpgrade {
	body := content("shared", 300_000)
	c.createBucket().put("source", body)
	for _, key := range []string{"a", "b", "early"} {
		c.put(key, "", c.source("source"))
	}
	c.delete("early")
	part := c.begin("range")
	part.add(1, "", c.source("source"), "X-Amz-Copy-Source-Range: bytes=1000-200999")
	part.complete()
	c.askAll("source", "a", "b", "range")
	return func() {
		c.put("new", "", c.source("a"))
		c.delete("source")
		c.delete("a")
		// This object would overwrite the shared blocks if they had been freed.
		c.put("other", content("other", len(body)))
		c.wantContent("b", body)
		c.wantContent("new", body)
		c.wantContent("range", body[1000:201000])
	}
}

// deleted stores the traces of deletions: uncollected garbage, a deleted bucket, and a new bucket
// with the name of a deleted one.
func deleted(c client) checkAfterUpgrade {
	gone := c.in("gone")
	// Fill two buckets and delete them, with an upload still in progress. The target "" is the
	// bucket itself.
	for _, b := range []client{c, gone} {
		b.createBucket().put("old", content("old", 20_000))
		b.begin("upload").add(1, content("part", 20_000))
		b.delete("old")
		b.delete("")
	}

	// The first bucket is created again, and must have nothing of its predecessor.
	c.createBucket().put("new", "x")
	c.askAll(bucketListing, "?uploads")
	c.ask(404, "GET old")
	gone.ask(404, "GET ")
	return func() {
		gone.createBucket().do(404, "GET old", "")
		// The bucket that the release has created again cannot be deleted until it is empty.
		c.do(409, "DELETE ", "")
		c.delete("new")
		c.delete("")
	}
}

// encryption stores objects and multipart uploads with each kind of server-side encryption.
func encryption(c client) checkAfterUpgrade {
	const sse = "X-Amz-Server-Side-Encryption"
	key := content("customer", 32)
	customer := []string{sse + "-Customer-Algorithm: AES256", sse + "-Customer-Key-Md5: " + md5Of(key),
		sse + "-Customer-Key: " + base64.StdEncoding.EncodeToString([]byte(key)),
		// SSE-C needs TLS, so pretend to be a proxy that has terminated it.
		"X-Forwarded-For: 127.0.0.1", "X-Forwarded-Proto: https"}
	context := base64.StdEncoding.EncodeToString([]byte(`{"team":"blue"}`))
	// Each kind has the headers that start a write, and those that reads and parts need.
	kinds := map[string]struct{ write, read []string }{
		"s3": {write: []string{sse + ": AES256"}},
		"kms": {write: []string{sse + ": aws:kms", sse + "-Aws-Kms-Key-Id: other",
			sse + "-Context: " + context}},
		"bucket-key": {write: []string{sse + ": aws:kms", sse + "-Bucket-Key-Enabled: true"}},
		"customer":   {customer, customer},
	}

	// For each kind, store a large and a small object, a completed upload and one in progress.
	c.createBucket()
	body := content("secret", 150_000) // this size gives three encrypted chunks of up to 64 KiB
	running := map[string]*upload{}
	for name, kind := range kinds {
		c.put(name, body, kind.write...)
		c.put(name+"-small", "small", kind.write...)
		done := c.begin(name+"-done", kind.write...)
		done.add(2, body, kind.read...)
		done.complete(kind.read...)
		running[name] = c.begin(name+"-running", kind.write...)
		running[name].add(1, body, kind.read...)
		for _, suffix := range []string{"", "-small", "-done"} {
			c.ask(200, "GET "+name+suffix, with(kind.read, "X-Amz-Checksum-Mode: ENABLED")...)
		}
		c.ask(206, "GET "+name, with(kind.read, "Range: bytes=65000-66000")...)
	}
	c.put("?encryption", "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>"+
		"AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")
	c.askAll("?encryption", bucketListing)
	c.ask(400, "GET customer")
	return func() {
		for name, kind := range kinds {
			running[name].complete(kind.read...)
			c.wantContent(name+"-running", body, kind.read...)
		}

		// A copy without headers gets the bucket's default encryption.
		c.put("copy", "", c.source("kms"))
		c.wantContent("copy", body)
		c.await(200, "HEAD copy", "AES256")
	}
}
