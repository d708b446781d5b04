package conform

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// form is a POST Object request. Its policy is signed only when the request is sent, because the
// conditions contain the name of the bucket, which is not known before.
type form struct {
	to string // the bucket to which the form is posted; "" means the case's bucket {b}

	// conditions are the conditions of the form's policy, in JSON. The form has no policy if
	// conditions, document and encoded are all unset.
	conditions []string
	document   string        // a whole policy in JSON, which is used instead of conditions
	life       time.Duration // how long the policy is valid; 0 means an hour
	encoded    string        // if set, this is signed and sent as the policy, without encoding it in base64
	signer     who
	v4         bool // whether the policy is signed with Signature Version 4 instead of 2

	// alter, if set, changes the fields that carry the policy and its signature before the form is
	// sent. The slice has a name and a value for each field.
	alter    func(fields []string) []string
	fields   []string // the names and values of the fields between the signature and the file
	file     string
	filename string
	after    []string // the names and values of the fields that follow the file
}

const boundary = "a-boundary-of-forms"

// step returns the POST request that submits the form. The request is sent without an Authorization
// header, because a form carries its signature in a field.
func (f form) step() step {
	if f.to == "" {
		f.to = "{b}"
	}
	st := post("/"+f.to, "").by(nobody).gives(204).with("Content-Type: multipart/form-data; boundary=" + boundary)
	st.prepare = func(site *Site, st *step, expand func(string) string) {
		fields := f.signed(site.user(f.signer), expand)
		if f.alter != nil {
			fields = f.alter(fields)
		}
		var b strings.Builder
		write := func(pairs []string) {
			// Every field gets a file name, because some clients send their fields this way.
			for i := 0; i+1 < len(pairs); i += 2 {
				b.WriteString("--" + boundary + "\r\nContent-Disposition: form-data; name=\"" + pairs[i] +
					"\"; filename=\"" + pairs[i] + "\"\r\n\r\n" + expand(pairs[i+1]) + "\r\n")
			}
		}

		// The body has the policy with its signature, the other fields, the file, and the fields
		// that follow the file.
		write(append(fields, f.fields...))
		name := f.filename
		if name == "" {
			name = "file"
		}
		b.WriteString("--" + boundary + "\r\nContent-Disposition: form-data; name=\"file\"; filename=\"" + name +
			"\"\r\nContent-Type: text/x-file\r\n\r\n" + f.file + "\r\n")
		write(f.after)
		b.WriteString("--" + boundary + "--\r\n")
		st.content = b.String()
	}
	return st
}

// signed returns the names and values of the form fields that carry the policy and its signature,
// in one list in which each name is followed by its value. It returns nil for a form without a
// policy. expand replaces placeholders such as {b} in the policy.
func (f form) signed(u *User, expand func(string) string) []string {
	if f.conditions == nil && f.document == "" && f.encoded == "" {
		return nil
	}
	now := time.Now().UTC()
	life := f.life
	if life == 0 {
		life = time.Hour
	}

	// Signature Version 4 has three more fields, and the policy needs a condition for each.
	conditions := f.conditions
	scope := []string{now.Format("20060102"), "us-east-1", "s3", "aws4_request"}
	v4Fields := []string{"X-Amz-Algorithm", "AWS4-HMAC-SHA256", "X-Amz-Credential",
		u.AccessKey + "/" + strings.Join(scope, "/"), "X-Amz-Date", now.Format("20060102T150405Z")}
	if f.v4 {
		for i := 0; i < len(v4Fields); i += 2 {
			// The full slice expression makes append copy the list, so that f.conditions stays
			// unchanged.
			conditions = append(conditions[:len(conditions):len(conditions)],
				`{"`+strings.ToLower(v4Fields[i])+`":"`+v4Fields[i+1]+`"}`)
		}
	}

	// Build the policy and encode it in base64, unless the form supplies its own document or its
	// own encoded policy.
	expires := now.Add(life).Format("2006-01-02T15:04:05Z")
	doc := f.document
	if doc == "" {
		doc = `{"expiration":"` + expires + `","conditions":[` + strings.Join(conditions, ",") + "]}"
	}
	doc = expand(strings.ReplaceAll(doc, "{expires}", expires))
	policy := base64.StdEncoding.EncodeToString([]byte(doc))
	if f.encoded != "" {
		policy = f.encoded
	}

	// A signature of version 2 is one HMAC of the policy.
	if !f.v4 {
		mac := hmac.New(sha1.New, []byte(u.SecretKey))
		mac.Write([]byte(policy))
		return []string{"AWSAccessKeyId", u.AccessKey, "signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)),
			"policy", policy}
	}
	// A signature of version 4 is a chain of HMACs over the parts of the scope, and then the
	// policy.
	key := []byte("AWS4" + u.SecretKey)
	for _, part := range append(scope, policy) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	return append(v4Fields, "policy", policy, "X-Amz-Signature", hex.EncodeToString(key))
}

// usual returns the policy conditions that most test forms have, followed by more.
func usual(more ...string) []string {
	return append([]string{`{"bucket":"{b}"}`, `["starts-with","$key","foo"]`, `{"acl":"private"}`,
		`["starts-with","$Content-Type","text/plain"]`, `["content-length-range",0,1024]`}, more...)
}

// usually returns the names and values of form fields that satisfy the policy conditions which the
// function usual returns. The parameter "more" has further names and values.
func usually(more ...string) []string {
	return append([]string{"key", "foo.txt", "acl", "private", "Content-Type", "text/plain"}, more...)
}

// formCases test POST Object, with which browsers upload files from HTML forms. The function
// "usual" returns the common conditions of a policy, and the function "usually" returns form fields
// that fulfil them. Both append their arguments.
func formCases() section {
	// The next two helpers return functions for form.alter. The one from "without" removes a field,
	// and the one from "with" replaces a field's value.
	without := func(name string) func([]string) []string {
		return func(fields []string) []string {
			var out []string
			for i := 0; i < len(fields); i += 2 {
				if !strings.EqualFold(fields[i], name) {
					out = append(out, fields[i], fields[i+1])
				}
			}
			return out
		}
	}
	with := func(name, value string) func([]string) []string {
		return func(fields []string) []string { return append(without(name)(fields), name, value) }
	}
	// bar submits a form whose file contains "bar", unless the form has other content.
	bar := func(f form) step {
		if f.file == "" {
			f.file = "bar"
		}
		return f.step()
	}
	public := put("/{b}?acl", "").with("x-amz-acl: public-read-write")
	plain := []string{"key", "foo.txt", "acl", "public-read", "Content-Type", "text/plain"}
	read := get("/{b}/foo.txt").shows("bar")
	var cases []testCase
	add := func(name string, steps ...step) { cases = append(cases, testCase{name, steps}) }
	add("anonymous",
		bar(form{fields: plain}).fails(403, denied),
		// The policy is "nobody" in base64. Without a signature, the form stays anonymous.
		bar(form{fields: append(plain, "policy", "bm9ib2R5")}).fails(403, denied),
		public,
		bar(form{fields: plain}).replyHeader("ETag: "+barETag, "Content-Length:"),
		read.replyHeader("Content-Type: text/plain"),
		get("/{b}/foo.txt").by(nobody).shows("bar"),
		bar(form{fields: append(plain, "success_action_status", "201")}).
			gives(201, "<PostResponse><Location>", "<Bucket>{b}</Bucket><Key>foo.txt</Key><ETag>&quot;"),
		bar(form{fields: append(plain, "success_action_status", "200")}).gives(200),
		bar(form{fields: append(plain, "success_action_status", "404")}).gives(204),
		bar(form{fields: append(plain, "tagging", tagSet("0", "0", "1", "1"))}),
		get("/{b}/foo.txt?tagging").shows(shownTags("0", "0", "1", "1")),
		bar(form{fields: append(plain, "tagging", "no xml")}).fails(400, "MalformedXML"),
		bar(form{fields: []string{"acl", "public-read"}}).fails(400, "InvalidArgument"),
		bar(form{fields: append(plain, "acl", "private")}).fails(400, "InvalidArgument"),
		bar(form{fields: []string{"key", "foo.txt", "acl", "secret"}}).fails(400, "InvalidArgument"),
		bar(form{fields: append(plain, "x-amz-storage-class", "FAST")}).fails(400, "InvalidStorageClass"),
	)

	// Signed forms are tested with both versions of signatures: those that must succeed, those that
	// must be refused, and those with a malformed policy.
	for _, v4 := range []bool{false, true} {
		version := "2"
		keyField := "AWSAccessKeyId"
		signatureField := "signature"
		wrongSignature := "c2lnbmF0dXJlIG9mIG5vYm9keQ=="
		if v4 {
			version = "4"
			keyField = "X-Amz-Credential"
			signatureField = "X-Amz-Signature"
			wrongSignature = strings.Repeat("0", 64)
		}
		sign := func(f form) step {
			f.v4 = v4
			return bar(f)
		}
		add("signed with version "+version,
			sign(form{conditions: usual(), fields: usually()}).replyHeader("ETag: "+barETag, "Location: *"),
			read,
			sign(form{conditions: usual(), fields: usually("x-ignore-foo", "bar")}),
			sign(form{conditions: usual(), fields: usually(), after: []string{"submit", "Upload"}}),
			// The server replaces ${filename} in a field with the file's name, without its
			// directory.
			sign(form{conditions: usual(),
				fields:   []string{"key", "${filename}", "acl", "private", "Content-Type", "text/plain"},
				filename: "foo.txt", file: "named"}),
			get("/{b}/foo.txt").shows("named"),
			sign(form{conditions: usual(`["starts-with","$x-amz-meta-name",""]`),
				fields: []string{"key", "foo/${filename}", "acl", "private", "Content-Type", "text/plain",
					"x-amz-meta-name", "of ${filename}"}, filename: `C:\dir\a.txt`}),
			get("/{b}/foo/a.txt").shows("bar").replyHeader("x-amz-meta-name: of a.txt"),
			sign(form{conditions: usual(`["starts-with","$x-amz-meta-foo","bar"]`),
				fields: usually("x-amz-meta-foo", "barclamp")}),
			head("/{b}/foo.txt").replyHeader("x-amz-meta-foo: barclamp"),
			sign(form{conditions: usual(`{"x-amz-meta-tag":"Ninja,Stallman"}`),
				fields: usually("x-amz-meta-tag", "Ninja", "x-amz-meta-tag", "Stallman")}),
			head("/{b}/foo.txt").replyHeader("x-amz-meta-tag: Ninja,Stallman"),
			sign(form{conditions: usual(`["starts-with","$tagging",""]`),
				fields: usually("tagging", tagSet("a", "b"))}),
			get("/{b}/foo.txt?tagging").shows(shownTags("a", "b")),
			// The names of fields and operators may have any case.
			sign(form{conditions: []string{`{"bUcKeT":"{b}"}`, `["StArTs-WiTh","$KeY","foo"]`, `{"AcL":"private"}`,
				`["StArTs-WiTh","$CoNtEnT-TyPe","text/plain"]`, `["content-length-range",0,1024]`},
				fields: []string{"kEy", "foo.txt", "aCl", "private", "Content-Type", "text/plain"}}),
			// Keys may contain a backslash and a dollar sign. A policy can write the dollar sign as
			// \$.
			sign(form{conditions: []string{`{"bucket":"{b}"}`, `["starts-with","$key","\\$foo"]`, `{"acl":"private"}`},
				fields: []string{"key", `\$foo.txt`, "acl", "private"}}),
			get("/{b}/%5C%24foo.txt").shows("bar"),
			sign(form{conditions: []string{`{"bucket":"{b}"}`, `["eq","$key","\$rose"]`},
				fields: []string{"key", "$rose"}}),
			get("/{b}/%24rose").shows("bar"),
			sign(form{conditions: usual(`["eq","$success_action_status","201"]`),
				fields: usually("success_action_status", "201")}).gives(201, "<Key>foo.txt</Key>"),
			// These files of several MiB are within the range of sizes that their policies allow.
			sign(form{conditions: []string{`{"bucket":"{b}"}`, `["starts-with","$key","foo"]`,
				`["content-length-range",0,5242880]`}, fields: []string{"key", "foo.txt"},
				file: strings.Repeat("foo", 1<<20)}),
			head("/{b}/foo.txt").replyHeader("Content-Length: "+strconv.Itoa(3<<20)),
			sign(form{conditions: []string{`{"bucket":"{b}"}`, `["starts-with","$key","foo"]`,
				`["content-length-range",4194304,12582912]`}, fields: []string{"key", "foo.txt"},
				file: strings.Repeat("x", 4<<20+200)}),
			// The server verifies a checksum or a Content-MD5 that the form has as a field.
			sign(form{conditions: usual(),
				fields: usually("x-amz-checksum-sha256", "/N4rLtulbouNPKwDUUIRJ8AEP1ocIuqFGGyjbTE=")}).
				fails(400, "BadDigest"),
			sign(form{conditions: usual(), fields: usually("x-amz-checksum-sha256", sha256Of("bar"))}),
			get("/{b}/foo.txt").with("x-amz-checksum-mode: ENABLED").shows("bar").
				replyHeader("x-amz-checksum-sha256: "+sha256Of("bar")),
			sign(form{conditions: usual(), fields: usually("x-amz-checksum-sha256", sha256Of("soup"))}).
				fails(400, "BadDigest"),
			sign(form{conditions: usual(), fields: usually("x-amz-checksum-sha256", "sailorjerry")}).
				fails(400, "BadDigest"),
			sign(form{conditions: usual(), fields: usually("Content-MD5", barMD5)}),
			sign(form{conditions: usual(), fields: usually("Content-MD5", "rL0Y20xC+Fzt72VPzMSk2A==")}).
				fails(400, "BadDigest"),
			sign(form{conditions: usual(`["starts-with","$Cache-Control","max"]`,
				`["starts-with","$Content-Disposition",""]`, `["starts-with","$Expires",""]`,
				`["starts-with","$Content-Encoding",""]`),
				fields: usually("Cache-Control", "max-age=1", "Content-Disposition", "inline", "Content-Encoding",
					"gzip", "Expires", "Thu, 01 Jan 2026 00:00:00 GMT")}),
			head("/{b}/foo.txt").replyHeader("Cache-Control: max-age=1", "Content-Disposition: inline",
				"Content-Encoding: gzip", "Expires: Thu, 01 Jan 2026 00:00:00 GMT"),
		)
		add("refused with version "+version,
			sign(form{conditions: usual(), fields: usually(), alter: with(signatureField, wrongSignature)}).
				fails(403, "SignatureDoesNotMatch"),
			sign(form{conditions: usual(), fields: usually(), alter: without(signatureField)}).
				fails(400, "InvalidArgument"),
			sign(form{conditions: usual(), fields: usually(), alter: without("policy")}).fails(400, "InvalidArgument"),
			sign(form{conditions: usual(), fields: usually(), alter: without(keyField)}).fails(400, "InvalidArgument"),
			sign(form{conditions: usual(), fields: usually(), life: -6000 * time.Second}).fails(403, denied),
			sign(form{conditions: usual(), fields: usually(), signer: alt}).fails(403, denied),
			sign(form{conditions: []string{`{"bucket":"{b}"}`}, fields: []string{"key", "k"}}).fails(403, denied),
			sign(form{conditions: []string{`{"bucket":"{b}"}`, `{"key":"other"}`}, fields: []string{"key", "k"}}).
				fails(403, denied),
			sign(form{conditions: usual(), fields: usually("KEY", "twice")}).fails(400, "InvalidArgument"),
			sign(form{to: "{b}/key", conditions: usual(), fields: usually()}).fails(405, "MethodNotAllowed"),
			// In each of the next forms, the conditions and the fields do not match: a condition or
			// a field is missing, or a value differs.
			sign(form{conditions: []string{`["starts-with","$key","foo"]`, `{"acl":"private"}`,
				`["starts-with","$Content-Type","text/plain"]`}, fields: usually()}).fails(403, denied),
			sign(form{conditions: usual(`["starts-with","$x-amz-meta-foo","bar"]`), fields: usually()}).
				fails(403, denied),
			sign(form{conditions: usual(`["eq","$x-amz-meta-foo",""]`), fields: usually("x-amz-meta-foo", "barclamp")}).
				fails(403, denied),
			sign(form{conditions: usual(), fields: usually("x-amz-meta-foo", "barclamp")}).fails(403, denied),
			sign(form{conditions: usual(), fields: usually("bucket", "{b}", "filename", "x")}).fails(403, denied),
			sign(form{conditions: usual(),
				fields: []string{"key", "goo.txt", "acl", "private", "Content-Type", "text/plain"}}).fails(403, denied),
			sign(form{conditions: usual(),
				fields: []string{"key", "foo.txt", "acl", "public-read", "Content-Type", "text/plain"}}).
				fails(403, denied),
			sign(form{conditions: usual(),
				fields: []string{"key", "foo.txt", "acl", "private", "Content-Type", "text/plain,image/gif"}}).
				fails(403, denied),
			sign(form{conditions: usual(), fields: []string{"acl", "private", "Content-Type", "text/plain"}}).
				fails(400, "InvalidArgument"),
			put("/{c}", ""),
			sign(form{to: "{c}", conditions: usual(), fields: usually("bucket", "{b}")}).fails(403, denied),
			sign(form{conditions: usual(`["content-length-range",0,0]`), fields: usually()}).
				fails(400, "EntityTooLarge").shows("<ProposedSize>3</ProposedSize><MaxSizeAllowed>0</MaxSizeAllowed>"),
			sign(form{conditions: usual(`["content-length-range",512,1000]`), fields: usually()}).
				fails(400, "EntityTooSmall"),
			sign(form{conditions: usual(`["content-length-range",3,"3"]`), fields: usually()}),
			sign(form{conditions: usual(`["content-length-range","three","3"]`), fields: usually()}).fails(403, denied),
			sign(form{conditions: usual(`["eq","acl","private"]`), fields: usually()}).fails(403, denied),
		)
		var bad []step
		for _, c := range []string{`["content-length-range",0]`, `["content-length-range",-1,0]`, `{}`,
			`{"acl":"private","key":"foo.txt"}`, `{"acl":7}`, `["like","$acl","private"]`, `7`, `[]`, `["eq","$acl"]`,
			`["content-length-range","a",0]`} {
			bad = append(bad, sign(form{conditions: usual(c), fields: usually()}).fails(400, "InvalidPolicyDocument"))
		}
		// The following policy documents are sent as they are. They lack the conditions that
		// signature version 4 needs, so they are tried only with version 2.
		if !v4 {
			for _, doc := range []string{`{"expiration":"{expires}","CONDITIONS":[{"bucket":"{b}"}]}`,
				`{"EXPIRATION":"{expires}","conditions":[{"bucket":"{b}"}]}`, `{"conditions":[{"bucket":"{b}"}]}`,
				`{"expiration":"{expires}"}`, `{"expiration":"2126-01-01 00:00:00.123456+00:00","conditions":[]}`,
				`{"expiration":7,"conditions":[]}`, `{"expiration":"{expires}","conditions":{}}`,
				`{"expiration":"{expires}","conditions":[]`, `[]`, `x`, `{"expiration":"tomorrow","conditions":[]}`} {
				bad = append(bad, sign(form{document: doc, fields: usually()}).fails(400, "InvalidPolicyDocument"))
			}
		}
		bad = append(bad, sign(form{encoded: "%%%", fields: usually()}).fails(400, "InvalidPolicyDocument"))
		add("bad policies with version "+version, append(bad, get("/{b}").hides("<Contents>"))...)
	}
	add("bad signatures and forms",
		public,
		bar(form{conditions: usual(), fields: usually(), alter: with("AWSAccessKeyId", "foo")}).
			fails(403, "InvalidAccessKeyId"),
		bar(form{fields: append(plain, "policy", "bm9ib2R5")}), // an unsigned policy is ignored
		bar(form{conditions: usual(), fields: usually("X-Amz-Signature", strings.Repeat("0", 64))}).
			fails(400, "InvalidArgument"),
		bar(form{v4: true, conditions: usual(), fields: usually(), alter: with("X-Amz-Credential", "x/y")}).
			fails(400, "InvalidArgument"),
		bar(form{v4: true, conditions: usual(), fields: usually(), alter: with("X-Amz-Date", "today")}).
			fails(400, "InvalidArgument"),
		bar(form{v4: true, conditions: usual(), fields: usually(), alter: with("X-Amz-Algorithm", "AWS4-ECDSA")}).
			fails(400, "InvalidArgument"),
		post("/{b}", "x").by(nobody).fails(412, "RequestIsNotMultiPartContent"),
		post("/{b}", "--x--\r\n").by(nobody).with("Content-Type: multipart/form-data; boundary=x").
			fails(400, "IncorrectNumberOfFilesInPostRequest"),
		post("/{b}", "--x\r\n").by(nobody).with("Content-Type: multipart/form-data; boundary=x").
			fails(400, "MalformedPOSTRequest"),
		bar(form{fields: append(plain, "x-ignore-long", strings.Repeat("x", 21<<10))}).
			fails(400, "MaxPostPreDataLengthExceededError"),
		bar(form{fields: []string{"key", strings.Repeat("k", 1025)}}).fails(400, "KeyTooLongError"),
		bar(form{to: "{c}", fields: plain}).fails(404, "NoSuchBucket"),
	)
	redirect := "http://a.test/done"
	location := "Location: " + redirect + "?bucket={b}&key=foo.txt&etag=" + url.QueryEscape(barETag)
	add("redirect",
		public,
		bar(form{conditions: usual(`["eq","$success_action_redirect","` + redirect + `"]`),
			fields: usually("success_action_redirect", redirect)}).gives(303).replyHeader(location),
		bar(form{fields: append(plain, "redirect", redirect)}).gives(303).replyHeader(location),
		bar(form{fields: append(plain, "success_action_redirect", redirect+"?a=b")}).gives(303).
			replyHeader(strings.Replace(location, "?", "?a=b&", 1)),
		bar(form{fields: append(plain, "success_action_redirect", "/relative")}),
		bar(form{fields: append(plain, "success_action_redirect", "javascript:alert(1)", "success_action_status",
			"200")}).gives(200),
		bar(form{conditions: usual(`["eq","$success_action_redirect","` + redirect + `"]`),
			fields: usually("success_action_redirect", "http://b.test/")}).fails(403, denied),
	)
	return section{"form", cases}
}

// sha256Of returns the SHA-256 of s in base64.
func sha256Of(s string) string {
	sum := sha256.Sum256([]byte(s))
	return base64.StdEncoding.EncodeToString(sum[:])
}
