package conform

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
)

// KMSKeys is the content of the file with SSE-KMS keys that the gateways of a [Site] need. It has
// the keys s3 and finance.
const KMSKeys = "s3 c3Nzc3Nzc3Nzc3Nzc3Nzc3Nzc3Nzc3Nzc3Nzc3Nzc3M=\n" +
	"finance ZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY=\n"

// customerKey returns the three headers that send an SSE-C key: the algorithm, the key and its MD5.
// prefix is "copy-source-" for the key of a copy's source, and "" otherwise.
func customerKey(prefix, key string) []string {
	name := "x-amz-" + prefix + "server-side-encryption-customer-"
	sum := md5.Sum([]byte(key))
	return []string{
		name + "algorithm: AES256",
		name + "key: " + base64.StdEncoding.EncodeToString([]byte(key)),
		name + "key-MD5: " + base64.StdEncoding.EncodeToString(sum[:]),
	}
}

// secure marks the steps to be sent over TLS, and returns them.
func secure(steps ...step) []step {
	for i := range steps {
		steps[i].tls = true
	}
	return steps
}

// fields converts headers of the form "Name: value" into the names and values of form fields.
func fields(first string, headers ...string) (pairs []string) {
	for _, h := range append([]string{first}, headers...) {
		name, value, _ := strings.Cut(h, ": ")
		pairs = append(pairs, name, value)
	}
	return pairs
}

// encryptedSizes are the object sizes with which encryption is tested. They cover objects that the
// name server embeds, small objects, and objects of several encrypted chunks of 64 KiB.
var encryptedSizes = []int{1, 2000, 2048, 65504, 65505, 300_000}

// encryptedReads returns steps that read an object with these request headers, first whole and then
// in four overlapping ranges. Each reply must have the matching bytes of content.
func encryptedReads(target, content string, headers ...string) (steps []step) {
	size := len(content)
	read := get(target).with(headers...)
	steps = append(steps, read.replyHeader(fmt.Sprint("Content-Length: ", size)).exactly(content))
	const ranges = 4
	for i := range ranges {
		// Range i begins after i quarters of the object. It covers two quarters and one byte, or
		// ends with the object if that is sooner.
		from := i * size / ranges
		to := min(size, (i+2)*size/ranges+1)
		steps = append(steps, read.with(fmt.Sprintf("Range: bytes=%d-%d", from, to-1)).gives(206).
			replyHeader(fmt.Sprintf("Content-Range: bytes %d-%d/%d", from, to-1, size)).exactly(content[from:to]))
	}
	return steps
}

// digits returns the first size bytes of the text "0 1 2 3 ...". The text does not repeat, so a
// test notices bytes that were read from a wrong offset.
func digits(size int) string {
	b := make([]byte, 0, size+20)
	for i := int64(0); len(b) < size; i++ {
		b = append(strconv.AppendInt(b, i, 10), ' ')
	}
	return string(b[:size])
}

// encryptionDoc returns the body of PutBucketEncryption.
func encryptionDoc(rules ...string) string {
	return "<ServerSideEncryptionConfiguration><Rule>" + strings.Join(rules, "</Rule><Rule>") +
		"</Rule></ServerSideEncryptionConfiguration>"
}

// byDefault returns the XML that sets a bucket's default encryption. The parameter "more" is XML
// that follows the algorithm.
func byDefault(algorithm, more string) string {
	return "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + algorithm + "</SSEAlgorithm>" + more +
		"</ApplyServerSideEncryptionByDefault>"
}

const refuseCustomerKeys = "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"

// copiesOfAllKinds returns steps that copy from each kind of encryption to each kind, including
// none. Each copy is made with CopyObject and with UploadPartCopy.
func copiesOfAllKinds() (steps []step) {
	text := digits(100_000)
	one := customerKey("", strings.Repeat("k", 32))
	other := customerKey("", strings.Repeat("o", 32))
	kinds := []struct {
		name   string
		ask    []string // the request headers with which a write asks for this kind of encryption
		read   []string // the request headers needed to read such an object, or to upload a part of it
		source []string // the request headers needed to use such an object as the source of a copy
	}{
		{"plain", nil, nil, nil},
		{"managed", []string{"x-amz-server-side-encryption: AES256"}, nil, nil},
		{"kms", []string{byKMS}, nil, nil},
		{"customer", one, one, customerKey("copy-source-", strings.Repeat("k", 32))},
		{"other", other, other, customerKey("copy-source-", strings.Repeat("o", 32))},
	}
	for _, from := range kinds {
		steps = append(steps, put("/{b}/"+from.name, text).with(from.ask...))
	}
	for _, from := range kinds {
		for _, to := range kinds {
			source := append([]string{"x-amz-copy-source: {b}/" + from.name}, from.source...)
			steps = append(steps,
				put("/{b}/copy", "").with(source...).with(to.ask...),
				get("/{b}/copy").with(to.read...).exactly(text),
				post("/{b}/parts?uploads", "").with(to.ask...).save("u=UploadId"),
				put("/{b}/parts?partNumber=3&uploadId={u}", "").with(source...).with(to.read...).
					with("x-amz-copy-source-range: bytes=70000-99999").save("e=ETag"),
				post("/{b}/parts?uploadId={u}", parts("3", "{e}")),
				get("/{b}/parts").with(to.read...).exactly(text[70_000:]))
		}
	}
	return steps
}

// encryptionCases test SSE-S3, and the default encryption of buckets.
func encryptionCases() section {
	// With the header "ask", a request asks for SSE-S3, and a reply confirms it. Passing "plain" to
	// replyHeader expects a reply without that header.
	const ask, plain = "x-amz-server-side-encryption: AES256", "x-amz-server-side-encryption:"
	// With SSE-S3, the ETag is still the MD5 of the plain text.
	secret := put("/{b}/k", "secret").with(ask).replyHeader(ask, `ETag: "5ebe2294ecd0e0f08eab7690d2a6ee69"`)
	var sizes []step
	for _, size := range encryptedSizes {
		text := digits(size)
		sizes = append(sizes, put("/{b}/k", text).with(ask).replyHeader(ask))
		sizes = append(sizes, encryptedReads("/{b}/k", text)...)
	}
	one := digits(5*mib + 7)
	two := digits(100_000)
	part := func(n int, body string) step {
		return put(fmt.Sprintf("/{b}/m?partNumber=%d&uploadId={u}", n), body)
	}
	// This is the usual policy with which a bucket refuses unencrypted uploads.
	onlyEncrypted := `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",` +
		`"Resource":"arn:aws:s3:::{b}/*",` +
		`"Condition":{"StringNotEquals":{"s3:x-amz-server-side-encryption":"AES256"}}}]}`
	config := put("/{b}?encryption", encryptionDoc(byDefault("AES256", "")))
	key := customerKey("", strings.Repeat("k", 32))
	copied := put("/{b}/copy", "").with("x-amz-copy-source: {b}/k")
	return section{"encryption", []testCase{
		{"sizes", sizes},
		{"reading", []step{
			secret,
			get("/{b}/k").exactly("secret").replyHeader(ask),
			head("/{b}/k").replyHeader(ask, "Content-Length: 6"),
			get("/{b}/k").with(ask).fails(400, "InvalidArgument").shows("not supported for this operation"),
			head("/{b}/k").with(ask).fails(400, ""),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectSize").shows("<ObjectSize>6</ObjectSize>"),
			get("/{b}").shows("<Size>6</Size>"),
			put("/{b}/empty", "").with(ask).replyHeader(ask),
			get("/{b}/empty").exactly("").replyHeader(ask),
		}},
		{"wrong headers", []step{
			put("/{b}/k", "x").with("x-amz-server-side-encryption: AES-256").fails(400, "InvalidArgument").
				shows("The encryption method specified is not supported"),
			put("/{b}/k", "x").with("x-amz-server-side-encryption: ").fails(400, "InvalidArgument"),
			put("/{b}/k", "x").with(ask).with(key...).fails(400, "InvalidArgument").shows("is incompatible with"),
		}},
		{"copies", []step{
			secret,
			copied.replyHeader(plain).shows("5ebe2294ecd0e0f08eab7690d2a6ee69"),
			get("/{b}/copy").exactly("secret").replyHeader(plain),
			copied.with(ask).replyHeader(ask),
			get("/{b}/copy").exactly("secret").replyHeader(ask),
			put("/{b}/k", "").with("x-amz-copy-source: {b}/k", ask), // copies the object onto itself
			get("/{b}/k").exactly("secret"),
		}},
		{"copies between all kinds", secure(copiesOfAllKinds()...)},
		{"uploads", append([]step{
			put("/{b}?policy", onlyEncrypted).gives(204),
			post("/{b}/m?uploads", "").fails(403, denied),
			post("/{b}/m?uploads", "").with(ask).replyHeader(ask).save("u=UploadId"),
			part(1, "x").with(ask).fails(400, "InvalidArgument").shows("not supported for this operation"),
			part(1, one).replyHeader(ask).save("e1=@Etag"),
			part(2, "").with("x-amz-copy-source: {b}/none").fails(404, "NoSuchKey"),
			part(2, two).replyHeader(ask).save("e2=@Etag"),
			post("/{b}/m?uploadId={u}", parts("1", "{e1}", "2", "{e2}")).replyHeader(ask),
			get("/{b}/m?partNumber=2").gives(206).exactly(two).replyHeader(ask),
		}, encryptedReads("/{b}/m", one+two)...)},
		{"forms", []step{
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			form{fields: fields("key: k", ask), file: "secret"}.step().replyHeader(ask),
			get("/{b}/k").exactly("secret").replyHeader(ask),
		}},
		{"of buckets", []step{
			get("/{b}?encryption").fails(404, "ServerSideEncryptionConfigurationNotFoundError").
				shows("<BucketName>{b}</BucketName>"),
			config,
			get("/{b}?encryption").shows("<Rule>" + byDefault("AES256", "") +
				"<BucketKeyEnabled>false</BucketKeyEnabled>" +
				"<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule>"),
			put("/{b}/k", "secret").replyHeader(ask),
			get("/{b}/k").exactly("secret").replyHeader(ask),
			copied.replyHeader(ask),
			post("/{b}/m?uploads", "").replyHeader(ask),
			get("/{b}?encryption").by(alt).fails(403, denied),
			config.by(alt).fails(403, denied),
			del("/{b}?encryption").by(alt).fails(403, denied),
			del("/{b}?encryption"),
			del("/{b}?encryption"),
			get("/{b}?encryption").fails(404, "ServerSideEncryptionConfigurationNotFoundError"),
			put("/{b}/j", "x").replyHeader(plain),
			get("/{b}/k").exactly("secret").replyHeader(ask),
		}},
		{"wrong documents", []step{
			config.body("<ServerSideEncryptionConfiguration/>").fails(400, "MalformedXML"),
			config.body(encryptionDoc(byDefault("AES256", ""), byDefault("AES256", ""))).fails(400, "MalformedXML"),
			config.body(encryptionDoc("")).fails(400, "MalformedXML"),
			config.body(encryptionDoc(byDefault("AES128", ""))).fails(400, "MalformedXML"),
			config.body(encryptionDoc(byDefault("AES256", "<KMSMasterKeyID>x</KMSMasterKeyID>"))).
				fails(400, "InvalidArgument").
				shows("<ArgumentName>ApplyServerSideEncryptionByDefault</ArgumentName>"),
			config.body(encryptionDoc(strings.ReplaceAll(refuseCustomerKeys, "SSE-C", "x"))).fails(400, "MalformedXML"),
			config.body("").fails(400, "MissingRequestBodyError"),
		}},
		{"refused customer keys", secure(
			put("/{b}/k", "secret").with(key...),
			config.body(encryptionDoc(refuseCustomerKeys)),
			get("/{b}?encryption").shows("<EncryptionType>SSE-C<").hides("SSEAlgorithm"),
			put("/{b}/j", "x").with(key...).fails(403, denied),
			post("/{b}/j?uploads", "").with(key...).fails(403, denied),
			get("/{b}/k").with(key...).exactly("secret"),
			// SSE-C stays blocked after a new configuration that has no BlockedEncryptionTypes.
			config,
			get("/{b}?encryption").shows("<EncryptionType>SSE-C<", "AES256"),
			config.body(encryptionDoc(strings.ReplaceAll(refuseCustomerKeys, "SSE-C", "NONE"))),
			put("/{b}/j", "x").with(key...),
			get("/{b}?encryption").fails(404, "ServerSideEncryptionConfigurationNotFoundError"),
		)},
	}}
}

// byKMS is the header with which a request asks for SSE-KMS, and with which a reply confirms it.
const byKMS = "x-amz-server-side-encryption: aws:kms"

// kmsCases test SSE-KMS, and UpdateObjectEncryption.
func kmsCases() section {
	// Once a value is appended, the first header names the KMS key, and the second enables a bucket
	// key. If one is passed to replyHeader without a value, the reply must not have that header.
	const keyHeader, shared = "x-amz-server-side-encryption-aws-kms-key-id: ",
		"x-amz-server-side-encryption-bucket-key-enabled: "
	arn := func(name string) string { return "arn:aws:kms:us-east-1:000000000000:key/" + name }
	context := "x-amz-server-side-encryption-context: " + base64.StdEncoding.EncodeToString([]byte(`{"team":"red"}`))
	ask := put("/{b}/k", "secret").with(byKMS)
	finance := ask.with(keyHeader+"finance").replyHeader(byKMS, keyHeader+arn("finance"))
	var sizes []step
	for _, size := range encryptedSizes {
		text := digits(size)
		sizes = append(sizes, put("/{b}/k", text).with(byKMS, shared+"true").replyHeader(byKMS, shared+"true"))
		sizes = append(sizes, encryptedReads("/{b}/k", text)...)
	}
	one := digits(5*mib + 7)
	two := digits(100_000)
	part := func(n int, body string) step {
		return put(fmt.Sprintf("/{b}/m?partNumber=%d&uploadId={u}", n), body).replyHeader(byKMS, keyHeader+arn("s3"))
	}
	copied := put("/{b}/copy", "").with("x-amz-copy-source: {b}/k")
	config := func(key, more string) step {
		return put("/{b}?encryption", encryptionDoc(byDefault("aws:kms", key)+more))
	}
	// update sends UpdateObjectEncryption. If bucketKey is "", the body has no BucketKeyEnabled.
	update := func(target, key, bucketKey string) step {
		doc := "<ObjectEncryption><SSE-KMS><KMSKeyArn>" + key + "</KMSKeyArn>"
		if bucketKey != "" {
			doc += "<BucketKeyEnabled>" + bucketKey + "</BucketKeyEnabled>"
		}
		return put(target+"?encryption", doc+"</SSE-KMS></ObjectEncryption>")
	}
	return section{"kms", []testCase{
		{"sizes", secure(sizes...)},
		{"keys", secure(
			ask.replyHeader(byKMS, keyHeader+arn("s3"), shared, "ETag: *"),
			get("/{b}/k").exactly("secret").replyHeader(byKMS, keyHeader+arn("s3"), shared),
			head("/{b}/k").replyHeader(byKMS, keyHeader+arn("s3")),
			finance,
			ask.with(keyHeader+"alias/finance").replyHeader(keyHeader+arn("finance")),
			ask.with(keyHeader+arn("finance")).replyHeader(keyHeader+arn("finance")),
			ask.with(keyHeader+"alias/aws/s3").replyHeader(keyHeader+arn("s3")),
			ask.with(keyHeader+"none").fails(400, "KMS.NotFoundException").
				shows("Key '"+arn("none")+"' does not exist"),
			ask.with(keyHeader+"../x").fails(400, "KMS.NotFoundException").shows("Invalid keyId '../x'"),
			ask.with(keyHeader+"arn:aws:x").fails(400, "KMS.NotFoundException").shows("Invalid arn"),
			put("/{b}/k", "x").with(keyHeader+"finance").fails(400, "InvalidArgument").shows("requires HTTP header"),
			put("/{b}/k", "x").with("x-amz-server-side-encryption: AES256", keyHeader+"finance").
				fails(400, "InvalidArgument"),
			put("/{b}/k", "x").with("x-amz-server-side-encryption: aws:kms:dsse").fails(501, "NotImplemented"),
		)},
		{"another key for an object", secure(
			put("/{b}/k", "secret").with("x-amz-server-side-encryption: AES256").replyHeader("ETag: *").save("e=@Etag"),
			update("/{b}/k", arn("finance"), "").hides("<"),
			get("/{b}/k").exactly("secret").replyHeader("ETag: {e}", byKMS, keyHeader+arn("finance"), shared),
			update("/{b}/k", arn("s3"), "true"),
			get("/{b}/k").exactly("secret").replyHeader("ETag: {e}", byKMS, keyHeader+arn("s3"), shared+"true"),
			update("/{b}/k", arn("s3"), "maybe").fails(400, "InvalidRequest").shows("BucketKeyEnabled value"),
			update("/{b}/k", "finance", "").fails(400, "InvalidRequest").shows("correctly formatted"),
			update("/{b}/k", "", "").fails(400, "InvalidRequest").shows("specify a KMS key ARN"),
			update("/{b}/k", arn("none"), "").fails(400, "KMS.NotFoundException"),
			put("/{b}/k?encryption", "<ObjectEncryption></ObjectEncryption>").fails(400, "InvalidRequest"),
			put("/{b}/k?encryption", "<ObjectEncryption>").fails(400, "MalformedXML"),
			update("/{b}/none", arn("s3"), "").fails(404, "NoSuchKey"),
			update("/{b}/k", arn("s3"), "").by(alt).fails(403, denied),
			put("/{b}/k", "x"),
			update("/{b}/k", arn("s3"), "").fails(400, "InvalidRequest").shows("unencrypted source"),
		)},
		{"another key for a locked object", secure(
			put("/{c}", "").with("x-amz-bucket-object-lock-enabled: true"),
			put("/{c}/k", "secret").with("x-amz-server-side-encryption: AES256").save("v=@x-amz-version-id"),
			put("/{c}/k?legal-hold", legalHoldXML("ON")),
			update("/{c}/k", arn("finance"), "").fails(403, denied).shows("Object Lock"),
			put("/{c}/k?legal-hold", legalHoldXML("OFF")),
			put("/{c}/k?retention", retained("GOVERNANCE", "2130-01-01T00:00:00Z")),
			update("/{c}/k", arn("finance"), "").fails(403, denied),
			update("/{c}/k", arn("finance"), "").with(bypass).fails(403, denied),
			get("/{c}/k").exactly("secret").replyHeader("x-amz-server-side-encryption: AES256"),
			put("/{c}/k?retention", "<Retention/>").with(bypass),
			update("/{c}/k", arn("finance"), ""),
			get("/{c}/k").exactly("secret").replyHeader(keyHeader+arn("finance")),
		)},
		{"context", secure(
			ask.with(context).replyHeader(context),
			get("/{b}/k").exactly("secret").replyHeader("x-amz-server-side-encryption-context:"),
			// The first context lacks its Base64 padding, and the second is the JSON array [1].
			ask.with("x-amz-server-side-encryption-context: e30").fails(400, "InvalidArgument").shows("string-string"),
			ask.with("x-amz-server-side-encryption-context: WzFd").fails(400, "InvalidArgument"),
			ask.with(shared+"maybe").fails(400, "InvalidArgument"),
		)},
		{"signatures", secure(
			ask,
			put("/{b}/k?acl", "").with("x-amz-acl: public-read"),
			get("/{b}/k").by(nobody).fails(400, "InvalidArgument").shows("require AWS Signature Version 4."),
			head("/{b}/k").by(nobody),
			get("/{b}/k").by(alt).exactly("secret"),
		)},
		{"copies", secure(
			finance,
			// A plain copy gets the MD5 of the content as its ETag. A copy with SSE-KMS does not.
			copied.replyHeader("x-amz-server-side-encryption:").shows("5ebe2294ecd0e0f08eab7690d2a6ee69"),
			get("/{b}/copy").exactly("secret"),
			copied.with(byKMS).replyHeader(byKMS, keyHeader+arn("s3")).hides("5ebe2294ecd0e0f08eab7690d2a6ee69"),
			get("/{b}/copy").exactly("secret"),
		)},
		{"uploads", secure(append([]step{
			post("/{b}/m?uploads", "").with(byKMS, context).replyHeader(byKMS, context).save("u=UploadId"),
			part(1, one).save("e1=@Etag"),
			part(2, two).save("e2=@Etag"),
			post("/{b}/m?uploadId={u}", parts("1", "{e1}", "2", "{e2}")).replyHeader(byKMS, keyHeader+arn("s3")),
			get("/{b}/m?partNumber=2").gives(206).exactly(two).replyHeader(byKMS),
		}, encryptedReads("/{b}/m", one+two)...)...)},
		{"of buckets", secure(
			config("<KMSMasterKeyID>finance</KMSMasterKeyID>", "<BucketKeyEnabled>true</BucketKeyEnabled>"),
			get("/{b}?encryption").shows(byDefault("aws:kms", "<KMSMasterKeyID>finance</KMSMasterKeyID>")+
				"<BucketKeyEnabled>true</BucketKeyEnabled>"),
			put("/{b}/k", "secret").replyHeader(byKMS, keyHeader+arn("finance"), shared+"true"),
			get("/{b}/k").exactly("secret").replyHeader(byKMS, shared+"true"),
			ask.with(shared+"false").replyHeader(byKMS, keyHeader+arn("finance"), shared),
			put("/{b}/k", "x").with("x-amz-server-side-encryption: AES256").
				replyHeader("x-amz-server-side-encryption: AES256", keyHeader),
			// Like S3, the server accepts a default key that does not exist. Only the next upload
			// fails.
			config("<KMSMasterKeyID>none</KMSMasterKeyID>", ""),
			put("/{b}/k", "x").fails(400, "KMS.NotFoundException"),
		)},
	}}
}

// customerKeyCases test SSE-C, where the client sends the encryption key with each request.
func customerKeyCases() section {
	// Each key is three headers: the algorithm, the key itself, and its MD5.
	key := customerKey("", strings.Repeat("k", 32))
	wrong := customerKey("", strings.Repeat("w", 32))
	source := customerKey("copy-source-", strings.Repeat("k", 32))
	// A reply confirms the algorithm and the key's MD5, and lacks the header of SSE-S3.
	shown := []string{"x-amz-server-side-encryption-customer-algorithm: AES256",
		"x-amz-server-side-encryption-customer-key-md5: " + strings.TrimPrefix(key[2], "x-amz-server-side-encryption-"+
			"customer-key-MD5: "), "x-amz-server-side-encryption:"}
	const appropriate = "must provide an appropriate secret key."
	argument := "<ArgumentName>x-amz-server-side-encryption</ArgumentName>"

	var sizes []step
	for _, size := range encryptedSizes {
		text := digits(size)
		sizes = append(sizes, put("/{b}/k", text).with(key...).replyHeader(shown...).replyHeader("ETag: *"))
		sizes = append(sizes, encryptedReads("/{b}/k", text, key...)...)
	}
	one := digits(5*mib + 7)
	two := digits(100_000)
	begin := post("/{b}/m?uploads", "").with(key...).replyHeader(shown...).save("u=UploadId")
	part := func(n int, body string) step {
		return put(fmt.Sprintf("/{b}/m?partNumber=%d&uploadId={u}", n), body)
	}

	// Each part of a multipart upload needs the key with which the upload began. ListParts and the
	// completion work without the key, but refuse a wrong one.
	upload := []step{
		put("/{b}/src", one+two).with(key...),
		begin,
		part(1, "x").fails(400, "InvalidRequest").shows("Subsequent part requests must include the appropriate"),
		part(1, "x").with(wrong...).fails(400, "InvalidRequest").shows("did not match the ones used originally"),
		part(1, one).with(key...).replyHeader(shown...).save("e1=@Etag"),
		part(2, "").with(key...).with(source...).with("x-amz-copy-source: {b}/src",
			fmt.Sprintf("x-amz-copy-source-range: bytes=%d-%d", len(one), len(one+two)-1)).
			replyHeader(shown...).save("e2=ETag"),
		get("/{b}/m?uploadId={u}").shows(fmt.Sprintf("<Size>%d</Size>", len(two))).hides("<Checksum"),
		get("/{b}/m?uploadId={u}").with(key...).shows(algCRC64.element(algCRC64.text(two))),
		get("/{b}/m?uploadId={u}").with(wrong...).fails(400, "InvalidRequest"),
		post("/{b}/m?uploadId={u}", parts("1", "{e1}", "2", "{e2}")).with(wrong...).fails(400, "InvalidRequest"),
		post("/{b}/m?uploadId={u}", parts("1", "{e1}", "2", "{e2}")).shows("-2&quot;</ETag>"),
		get("/{b}/m").fails(400, "InvalidRequest"),
		get("/{b}/m?partNumber=2").with(key...).gives(206).exactly(two),
		get("/{b}").shows(fmt.Sprintf("<Size>%d</Size>", len(one+two))),
		put("/{b}/copy", "").with("x-amz-copy-source: {b}/m").with(source...),
		get("/{b}/copy").exactly(one + two),
		// An upload that began without a key refuses a part with a key.
		post("/{b}/m?uploads", "").save("u=UploadId"),
		part(1, "x").with(key...).fails(400, "InvalidRequest"),
	}
	upload = append(upload, encryptedReads("/{b}/m", one+two, key...)...)
	copied := put("/{b}/to", "").with("x-amz-copy-source: {b}/k")
	return section{"customer keys", []testCase{
		{"sizes", secure(sizes...)},
		{"empty", secure(
			put("/{b}/k", "").with(key...),
			get("/{b}/k").fails(400, "InvalidRequest"),
			get("/{b}/k").with(key...).exactly(""),
		)},
		{"reading", secure(
			put("/{b}/k", "secret").with(key...).withMD5().save("etag=@Etag"),
			get("/{b}/k").fails(400, "InvalidRequest").shows("The object was stored using a form of Server Side "+
				"Encryption. The correct parameters must be provided to retrieve the object."),
			head("/{b}/k").fails(400, ""),
			get("/{b}/k").with(wrong...).fails(403, denied).shows("must provide the correct secret key."),
			head("/{b}/k").with(wrong...).fails(403, ""),
			head("/{b}/k").with(key...).replyHeader(shown...).replyHeader("Content-Length: 6", "ETag: {etag}"),
			get("/{b}/k").with(key...).with("If-None-Match: {etag}").gives(304),
			get("/{b}/k").with(key...).with(enabled).replyHeader("x-amz-checksum-crc64nvme: *"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectSize").fails(400, "InvalidRequest"),
			get("/{b}/k?attributes").with("x-amz-object-attributes: ObjectSize").with(key...).
				shows("<ObjectSize>6</ObjectSize>"),
			put("/{b}/k?tagging", tagSet("a", "b")),
			get("/{b}/k").with(key...).replyHeader("x-amz-tagging-count: 1").exactly("secret"),
			get("/{b}").shows("<Size>6</Size>"),
			put("/{b}/plain", "x"),
			get("/{b}/plain").with(key...).fails(400, "InvalidRequest").
				shows("The encryption parameters are not applicable to this object."),
			del("/{b}/k"),
		)},
		{"wrong keys", secure(
			// Each request lacks some of the three headers of a key, or has a wrong value in one.
			put("/{b}/k", "x").with(key[0], key[2]).fails(400, "InvalidArgument").shows(appropriate, argument),
			put("/{b}/k", "x").with(key[2]).fails(400, "InvalidArgument").shows(appropriate),
			// Cutting off the six characters of "AES256" leaves the algorithm's header without a
			// value.
			put("/{b}/k", "x").with(key[0][:len(key[0])-6]).fails(400, "InvalidArgument").shows(appropriate),
			put("/{b}/k", "x").with(key[1:]...).fails(400, "InvalidArgument").shows("a valid encryption algorithm."),
			put("/{b}/k", "x").with(key[0]+"0").with(key[1:]...).fails(400, "InvalidEncryptionAlgorithmError").
				shows("The Encryption request you specified is not valid. Supported value: AES256."),
			put("/{b}/k", "x").with(key[:2]...).fails(400, "InvalidArgument").shows("the client calculated MD5"),
			put("/{b}/k", "x").with(key[0], key[1], wrong[2]).fails(400, "InvalidArgument").
				shows("The calculated MD5 hash of the key did not match the hash that was provided."),
			put("/{b}/k", "x").with(customerKey("", "short")...).fails(400, "InvalidArgument").
				shows("The secret key was invalid for the specified algorithm."),
			get("/{b}/k").fails(404, "NoSuchKey"),
		)},
		{"without TLS", []step{
			put("/{b}/k", "x").with(key...).fails(400, "InvalidArgument").shows("must be made over a secure"),
			put("/{b}/k", "x"),
			get("/{b}/k").with(key...).fails(400, "InvalidArgument"),
			copied.with(source...).fails(400, "InvalidArgument"),
		}},
		{"copies", secure(
			put("/{b}/k", "secret").with(key...),
			copied.fails(400, "InvalidRequest"),
			copied.with(customerKey("copy-source-", strings.Repeat("w", 32))...).fails(403, denied),
			// Without a key for the destination the copy is not encrypted, so its ETag is the MD5
			// of "secret".
			copied.with(source...).shows("<ETag>&quot;5ebe2294ecd0e0f08eab7690d2a6ee69&quot;</ETag>").
				replyHeader("x-amz-server-side-encryption-customer-algorithm:"),
			get("/{b}/to").exactly("secret"),
			copied.with(source...).with(wrong...).replyHeader(shown[0]),
			get("/{b}/to").with(wrong...).exactly("secret"),
			// Copy the object onto itself, with the same key.
			put("/{b}/k", "").with("x-amz-copy-source: {b}/k").with(source...).with(key...),
			get("/{b}/k").with(key...).exactly("secret"),
			// Copying the object onto itself without a key for the destination removes its
			// encryption.
			put("/{b}/k", "").with("x-amz-copy-source: {b}/k").with(source...),
			get("/{b}/k").exactly("secret"),
			copied.with(source...).fails(400, "InvalidRequest"),
		)},
		{"uploads", secure(upload...)},
		{"forms", secure(
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			form{fields: fields("key: k", key...), file: "secret"}.step().replyHeader(shown...),
			get("/{b}/k").fails(400, "InvalidRequest"),
			get("/{b}/k").with(key...).exactly("secret"),
			form{fields: fields("key: k", key[1:]...), file: "secret"}.step().fails(400, "InvalidArgument"),
		)},
	}}
}
