package conform

import "strings"

// policyCases test how bucket policies are stored, validated and applied.
func policyCases() section {
	// both returns a policy whose resources are both the bucket and its objects.
	both := func(effect, action string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Principal":{"AWS":"*"},"Action":"` +
			action + `","Resource":["arn:aws:s3:::{b}","arn:aws:s3:::{b}/*"]}]}`
	}
	// writeAnd returns a policy that allows everybody s3:PutObject and one more action.
	writeAnd := func(action string) string {
		return strings.Replace(allow("s3:PutObject", "{b}/*", ""), `"s3:PutObject"`, `["s3:PutObject","`+action+`"]`, 1)
	}
	set := func(doc string) step { return put("/{b}?policy", doc).gives(204) }
	tagged := []step{
		put("/{b}/publictag", "x").with("x-amz-tagging: security=public&foo=bar"),
		put("/{b}/privatetag", "x").with("x-amz-tagging: security=private"),
		put("/{b}/invalidtag", "x").with("x-amz-tagging: security1=public"),
	}
	// existing returns a case in which a policy allows an action only on objects with the tag
	// security=public. The function in the parameter "request" makes a request that needs this
	// action.
	existing := func(action string, request func(key string) step) testCase {
		return testCase{"existing tag " + action, join(
			tagged,
			[]step{
				set(allow(action, "{b}/*", `"StringEquals":{"s3:ExistingObjectTag/security":"public"}`)),
				request("publictag").by(alt),
				request("privatetag").by(alt).fails(403, denied),
				request("invalidtag").by(alt).fails(403, denied),
				request("none").by(alt).fails(403, denied),
				get("/{b}/publictag?torrent").by(alt).fails(403, denied),
			},
		)}
	}

	// Each of these policies must be refused as malformed. The last three are too large or too
	// deeply nested.
	bad := []string{``, `{`, `{}`, `[]`, `invalid json`, `{"Statement":[]}`, `{"Version":"2012-10-17"}`,
		`{"Version":"2013","Statement":[]}`,
		strings.Replace(both("Allow", "s3:ListBucket"), "Allow", "allow", 1),
		strings.Replace(both("Allow", "s3:ListBucket"), `"Principal":{"AWS":"*"},`, "", 1),
		both("Allow", "s3:Fly"), both("Allow", "iam:*"), both("Allow", ""),
		strings.ReplaceAll(both("Allow", "s3:ListBucket"), "{b}", "another-bucket"),
		statement("Allow", `{"AWS":"0123456789abcdef"}`, "s3:GetObject", "{b}/*", ""),
		statement("Allow", `{"AWS":"somebody"}`, "s3:GetObject", "{b}/*", ""),
		statement("Allow", `{"Service":"x"}`, "s3:GetObject", "{b}/*", ""),
		statement("Deny", `"*"`, "s3:PutObject", "{b}", ""), statement("Deny", `"*"`, "s3:ListBucket", "{b}/*", ""),
		strings.Replace(both("Allow", "s3:ListBucket"), `"Principal":{"AWS":"*"}`,
			`"NotPrincipal":{"AWS":"arn:aws:iam::s3tenant1:root"}`, 1),
		strings.Replace(both("Allow", "s3:ListBucket"), `"Action":`, `"NotAction":"s3:Get*","Action":`, 1),
		allow("s3:GetObject", "{b}/*", `"StringIs":{"aws:userid":"x"}`),
		allow("s3:GetObject", "{b}/*", `"StringEquals":{"s3:VersionStatus":"x"}`),
		allow("s3:GetObject", "{b}/*", `"IpAddress":{"aws:SourceIp":"300.1.1.1"}`),
		both("Allow", "s3:ListBucket") + "x",
		`{"Id":"` + strings.Repeat("a", 20<<10) + `",` + both("Allow", "s3:ListBucket")[1:],
		strings.Repeat("[", 10000), strings.Repeat(`{"a":`, 10000)}
	var refused []step
	for _, doc := range bad {
		refused = append(refused, put("/{b}?policy", doc).fails(400, "MalformedPolicy"))
	}
	refused = append(refused, get("/{b}?policy").fails(404, "NoSuchBucketPolicy"))
	return section{"policy", append(exampleCases(), []testCase{
		{"document", []step{
			get("/{b}?policy").fails(404, "NoSuchBucketPolicy"),
			del("/{b}?policy"),
			set(both("Allow", "s3:ListBucket")),
			get("/{b}?policy").shows(both("Allow", "s3:ListBucket")).replyHeader("Content-Type: application/json"),
			put("/{b}?policy", both("Allow", "*")).by(alt).fails(403, denied),
			get("/{b}?policy").by(alt).fails(403, denied),
			do("DELETE", "/{b}?policy").by(nobody).fails(403, denied),
			set(both("Allow", "*")),
			// Only the owner may manage the policy, even if the policy allows everybody all
			// actions.
			put("/{b}?policy", both("Allow", "*")).by(alt).fails(405, "MethodNotAllowed"),
			get("/{b}?policy").by(nobody).fails(405, "MethodNotAllowed"),
			do("DELETE", "/{b}?policy").by(other).fails(405, "MethodNotAllowed"),
			del("/{b}?policy"),
			get("/{b}?policy").fails(404, "NoSuchBucketPolicy"),
			put("/{c}?policy", both("Allow", "*")).fails(404, "NoSuchBucket"),
			get("/{c}?policy").fails(404, "NoSuchBucket"),
			get("/{b}?policy").with("x-amz-expected-bucket-owner: {alt}").fails(403, denied),
			get("/{b}?policy").with("x-amz-expected-bucket-owner: {main}foo").fails(403, denied),
			del("/{b}?policy").with("x-amz-expected-bucket-owner: {main}"),
		}},
		{"bad documents", refused},
		{"list", []step{
			put("/{b}/asdf", "asdf"),
			set(both("Allow", "s3:ListBucket")),
			get("/{b}").by(alt).shows("<Key>asdf</Key>"),
			get("/{b}?list-type=2").by(nobody).shows("<Key>asdf</Key>"),
			head("/{b}").by(other),
			get("/{b}/asdf").by(alt).fails(403, denied),
			get("/{b}?versions").by(alt).fails(403, denied),
			get("/{b}?uploads").by(alt).fails(403, denied),
			set(strings.ReplaceAll(both("Allow", "s3:ListBucket"), "{b}", "*")),
			get("/{b}").by(alt).shows("<Key>asdf</Key>"),
			set(strings.ReplaceAll(both("Allow", "s3:ListBucket"), ":s3:::", ":s3::*:")),
			get("/{b}").by(alt).shows("<Key>asdf</Key>"),
		}},
		{"deny overrides ACL", []step{
			put("/{b}?acl", "").with("x-amz-acl: authenticated-read"),
			get("/{b}").by(alt),
			set(both("Deny", "s3:ListBucket")),
			get("/{b}").by(alt).fails(403, denied),
			get("/{b}?list-type=2").by(alt).fails(403, denied),
			get("/{b}").fails(403, denied),
			del("/{b}?policy"),
			get("/{b}").by(alt),
		}},
		{"deny overrides allow", []step{
			put("/{b}/k", "x"),
			set(`{"Version":"2012-10-17","Statement":[
				{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::{b}/*"},
				{"Effect":"Deny","Principal":{"AWS":"arn:aws:iam::{alt}:root"},"Action":"s3:Get*",
				 "Resource":"arn:aws:s3:::{b}/k"}]}`),
			get("/{b}/k").by(other).shows("x"),
			get("/{b}/k").by(nobody).shows("x"),
			get("/{b}/k").by(alt).fails(403, denied),
			put("/{b}/k", "y").by(alt),
			get("/{b}/none").by(alt).fails(403, denied),
			set(`{"Statement":{"Effect":"Deny","NotPrincipal":{"AWS":["{main}","{alt}"]},
				"NotAction":"s3:PutObject","NotResource":"arn:aws:s3:::{b}/k"}}`),
			get("/{b}"),
			get("/{b}").by(other).fails(403, denied),
			set(`{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`),
			get("/{b}").fails(403, denied),
			put("/{b}/k", "z").fails(403, denied),
			// The owner can read and delete even a policy that denies everything.
			get("/{b}?policy"),
			del("/{b}?policy"),
			get("/{b}"),
		}},
		{"principals", []step{
			put("/{b}/k", "x"),
			set(statement("Allow", `{"AWS":"{alt}"}`, "s3:GetObject", "{b}/*", "")),
			get("/{b}/k").by(alt),
			get("/{b}/k").by(other).fails(403, denied),
			get("/{b}/k").by(nobody).fails(403, denied),
			set(statement("Allow", `{"AWS":["arn:aws:iam::{alt}:user/any","arn:aws:iam:::user/{other}"]}`,
				"s3:GetObject", "{b}/*", "")),
			get("/{b}/k").by(alt),
			get("/{b}/k").by(other),
			get("/{b}/k").by(nobody).fails(403, denied),
			set(statement("Allow", `{"CanonicalUser":"{alt}"}`, "s3:getobject", "{b}/*", "")),
			get("/{b}/k").by(alt),
			get("/{b}/k").by(other).fails(403, denied),
			set(statement("Allow", `{"AWS":"arn:aws:iam::123456789012:root"}`, "s3:GetObject", "{b}/*", "")),
			get("/{b}/k").by(alt).fails(403, denied),
			set(statement("Allow", `"*"`, "s3:GetObject", "{b}/K", "")),
			get("/{b}/k").by(alt).fails(403, denied), // keys are case-sensitive
			set(statement("Allow", `"*"`, "s3:GetObject", "{b}/home/${aws:userid}/*", "")),
			put("/{b}/home/{alt}/x", "x"),
			get("/{b}/home/{alt}/x").by(alt),
			get("/{b}/home/{alt}/x").by(other).fails(403, denied),
			get("/{b}/home/{alt}/x").by(nobody).fails(403, denied),
		}},
		// DeleteObjects evaluates the policy for each key separately.
		{"DeleteObjects", []step{
			put("/{b}/public/b", "x"),
			put("/{b}/keep/a", "x"),
			set(`{"Version":"2012-10-17","Statement":[
				{"Effect":"Allow","Principal":{"AWS":"{alt}"},"Action":"s3:DeleteObject",
				 "Resource":"arn:aws:s3:::{b}/*"},
				{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::{b}/keep/*"}]}`),
			remove(deletion(object("public/b")+object("keep/a"))).by(nobody).fails(403, denied),
			remove(deletion(object("public/b")+object("keep/a"))).by(alt).
				shows("<Deleted><Key>public/b</Key>", "<Error><Key>keep/a</Key><Code>AccessDenied</Code>"),
			get("/{b}/public/b").fails(404, "NoSuchKey"),
			do("DELETE", "/{b}/keep/a").fails(403, denied), // a Deny also applies to the owner of the bucket
			get("/{b}/keep/a").shows("x"),
		}},
		// aws:SourceIp is the address of the connection. A client cannot claim another address in a
		// header.
		{"client address", []step{
			put("/{b}/k", "x"),
			set(allow("s3:GetObject", "{b}/*", `"IpAddress":{"aws:SourceIp":"203.0.113.7"}`)),
			// This request is unsigned, because a proxy changes X-Forwarded-For and would break a
			// signature.
			get("/{b}/k").by(nobody).with("X-Forwarded-For: 203.0.113.7").fails(403, denied),
			get("/{b}/k").by(alt).with("X-Real-Ip: 203.0.113.7").fails(403, denied),
			get("/{b}/k").by(alt).with("Forwarded: for=203.0.113.7").fails(403, denied),
			get("/{b}/k").by(alt).with("X-Amz-Source-Ip: 203.0.113.7").fails(403, denied),
		}},
		{"two conditions", []step{
			set(allow("s3:ListBucket", "{b}",
				`"StringEquals":{"s3:prefix":"a/"},"NumericLessThanEquals":{"s3:max-keys":10}`)),
			get("/{b}?prefix=a/&max-keys=10").by(alt),
			get("/{b}?prefix=a%2F&max-keys=0").by(alt),
			get("/{b}?prefix=a/").by(alt).fails(403, denied),
			get("/{b}?prefix=a/&max-keys=11").by(alt).fails(403, denied),
			get("/{b}?max-keys=1").by(alt).fails(403, denied),
		}},
		// A Deny with a condition also restricts the bucket's owner.
		{"conditions of denials", []step{
			put("/{b}/key", "x"),
			set(statement("Deny", `"*"`, "s3:PutObject", "{b}/*", `"StringLike":{"s3:x-amz-acl":"public-*"}`)),
			put("/{b}/x", "x").with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}/x", "x").with("x-amz-acl: private"),
			set(statement("Deny", `"*"`, "s3:PutObject", "{b}/*",
				`"StringNotLike":{"s3:x-amz-copy-source":"{b}/k*"},"Null":{"s3:x-amz-copy-source":false}`)),
			put("/{b}/x", "").with("x-amz-copy-source: /{b}/%6bey"),
			put("/{b}/y", "").with("x-amz-copy-source: /{b}/x").fails(403, denied),
			set(statement("Deny", `"*"`, "s3:PutObjectAcl", "{b}/*", `"Null":{"s3:x-amz-grant-read":false}`)),
			put("/{b}/x", "x").with("x-amz-grant-read: id={alt}").fails(403, denied),
			set(statement("Deny", `"*"`, "s3:*", "{b}/*", `"StringNotEquals":{"s3:authType":"REST-HEADER"}`)),
			get("/{b}/key").by(nobody).fails(403, denied),
			get("/{b}/key").shows("x"),
			set(statement("Deny", `"*"`, "s3:*", "{b}/*", `"StringEquals":{"s3:signatureversion":"AWS4-HMAC-SHA256"}`)),
			get("/{b}/key").fails(403, denied),
			set(statement("Deny", `"*"`, "s3:*", "{b}/*", `"Bool":{"aws:SecureTransport":"false"}`)),
			get("/{b}/key").fails(403, denied),
		}},
		{"multipart", []step{
			post("/{b}/mpobj?uploads", "").by(alt).fails(403, denied),
			set(allow("s3:PutObject", "{b}", "")),
			post("/{b}/mpobj?uploads", "").by(alt).fails(403, denied),
			set(allow("s3:PutObject", "{b}/mpobj", "")),
			post("/{b}/mpobj?uploads", "").by(alt).save("id=UploadId"),
			put("/{b}/mpobj?partNumber=1&uploadId={id}", "x").by(alt).save("etag=@ETag"),
			get("/{b}/mpobj?uploadId={id}").by(alt),
			post("/{b}/mpobj?uploadId={id}", parts("1", "{etag}")).by(alt),
			post("/{b}/other?uploads", "").by(alt).fails(403, denied),
		}},
		{"part copies", []step{
			put("/{b}/public/foo", "public"),
			put("/{b}/private/foo", "private"),
			set(allow("s3:GetObject", "{b}/public/*", "")),
			put("/{c}", "").by(alt),
			post("/{c}/k?uploads", "").by(alt).save("id=UploadId"),
			put("/{c}/k?partNumber=1&uploadId={id}", "").by(alt).with("x-amz-copy-source: {b}/public/foo"),
			put("/{c}/k?partNumber=1&uploadId={id}", "").by(alt).with("x-amz-copy-source: {b}/private/foo").
				fails(403, denied),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/private/foo").fails(403, denied),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: /{b}%2Fprivate%2Ffoo").fails(403, denied),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/public/foo"),
			put("/{c}/l", "").by(alt).with("x-amz-copy-source: {b}/public/foo?versionId=null").fails(403, denied),
			// Reading a version by its id needs s3:GetObjectVersion, which the policy does not
			// allow.
			get("/{b}/public/foo?versionId=null").by(alt).fails(403, denied),
		}},
		existing("s3:GetObject", func(key string) step { return get("/{b}/" + key) }),
		existing("s3:GetObjectTagging", func(key string) step { return get("/{b}/" + key + "?tagging") }),
		existing("s3:GetObjectAcl", func(key string) step { return get("/{b}/" + key + "?acl") }),
		existing("s3:DeleteObjectTagging", func(key string) step { return del("/{b}/" + key + "?tagging") }),
		{"existing tag and new tags", join(
			tagged,
			[]step{
				set(allow("s3:PutObjectTagging", "{b}/*", `"StringEquals":{"s3:ExistingObjectTag/security":"public"}`)),
				put("/{b}/publictag?tagging", tagSet("security", "public", "foo", "bar")).by(alt),
				put("/{b}/privatetag?tagging", tagSet("security", "public")).by(alt).fails(403, denied),
				put("/{b}/publictag?tagging", tagSet("security", "private")).by(alt),
				put("/{b}/publictag?tagging", tagSet("security", "public")).by(alt).fails(403, denied),
			},
		)},
		{"sources of copies", []step{
			put("/{b}/public/foo", "public/foo"),
			put("/{b}/private/foo", "private/foo"),
			set(allow("s3:GetObject", "{b}/*", "")),
			put("/{c}", ""),
			// The bucket {c} gets a policy that allows writes only if they are copies from
			// {b}/public/. The policy is first written for {b}, and strings.ReplaceAll then turns
			// each {b} into {c}. The source of the copies must remain {b}, so the condition spells
			// that bucket {B}, and replaceContent turns {B} into {b} at the end.
			put("/{c}?policy", strings.ReplaceAll(allow("s3:PutObject", "{b}/*",
				`"StringLike":{"s3:x-amz-copy-source":"{B}/public/*"}`), "{b}", "{c}")).gives(204).
				replaceContent("{B}", "{b}"),
			put("/{c}/new", "").by(alt).with("x-amz-copy-source: {b}/public/foo"),
			get("/{c}/new").by(alt).shows("public/foo"),
			put("/{c}/new2", "").by(alt).with("x-amz-copy-source: {b}/private/foo").fails(403, denied),
			put("/{c}/new3", "x").by(alt).fails(403, denied),
		}},
		{"ACLs of new objects", []step{
			set(`{"Version":"2012-10-17","Statement":[
				{"Effect":"Allow","Principal":"*","Action":["s3:PutObject","s3:PutObjectAcl"],
				 "Resource":"arn:aws:s3:::{b}/*"},
				{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::{b}/*",
				 "Condition":{"StringLike":{"s3:x-amz-acl":"public*"}}}]}`),
			put("/{b}/k", "x").by(alt),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: private"),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: public-read").fails(403, denied),
			set(allow("s3:PutObject*", "{b}/*", `"StringEquals":{"s3:x-amz-grant-full-control":"id={main}"}`)),
			put("/{b}/k", "x").by(alt).fails(403, denied),
			put("/{b}/k", "x").by(alt).with("x-amz-grant-full-control: id={main}"),
			get("/{b}/k?acl").shows(shownACL("alt", "main", "FULL_CONTROL")),
			get("/{b}/k").by(alt).fails(403, denied),
		}},
		{"tags and ACLs of new objects", []step{
			// The action s3:PutObject alone allows only uploads that set neither tags nor an ACL.
			put("/{c}", "").by(alt),
			put("/{c}/tagged", "x").by(alt).with("x-amz-tagging: a=1"),
			put("/{c}/plain", "x").by(alt),
			set(allow("s3:PutObject", "{b}/*", "")),
			put("/{b}/k", "x").by(alt),
			put("/{b}/k", "x").by(alt).with("x-amz-tagging: a=1").fails(403, denied),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: authenticated-read").fails(403, denied),
			put("/{b}/k", "x").by(alt).with("x-amz-grant-read: id={other}").fails(403, denied),
			post("/{b}/k?uploads", "").by(alt),
			post("/{b}/k?uploads", "").by(alt).with("x-amz-tagging: a=1").fails(403, denied),
			post("/{b}/k?uploads", "").by(alt).with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}/k", "").by(alt).with("x-amz-copy-source: {c}/plain"),
			put("/{b}/k", "").by(alt).with("x-amz-copy-source: {c}/plain", "x-amz-acl: public-read").
				fails(403, denied),
			put("/{b}/k", "").by(alt).with("x-amz-copy-source: {c}/tagged").fails(403, denied),
			put("/{b}/k", "").by(alt).with("x-amz-copy-source: {c}/tagged", "x-amz-tagging-directive: REPLACE"),

			// The bucket's owner can set tags and ACLs without a policy. So can a user whom the
			// bucket's ACL grants WRITE.
			put("/{b}/k", "x").with("x-amz-tagging: a=1", "x-amz-acl: public-read"),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			put("/{b}/k", "x").by(alt).with("x-amz-tagging: a=1", "x-amz-acl: public-read"),
			put("/{b}?acl", "").with("x-amz-acl: private"),

			// A policy can allow uploads with tags and uploads with an ACL separately.
			set(writeAnd("s3:PutObjectTagging")),
			put("/{b}/k", "x").by(alt).with("x-amz-tagging: a=1"),
			put("/{b}/k", "").by(alt).with("x-amz-copy-source: {c}/tagged"),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: public-read").fails(403, denied),
			set(writeAnd("s3:PutObjectAcl")),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: public-read"),
			put("/{b}/k", "x").by(alt).with("x-amz-tagging: a=1").fails(403, denied),
		}},
		{"absent keys", []step{
			put("/{b}/k", "x"),
			set(`{"Version":"2012-10-17","Statement":[{"Sid":"Allow Public Access","Effect":"Allow","Principal":"*",
				"Action":"s3:GetObject","Resource":"arn:aws:s3:::{b}/*",
				"Condition":{"StringLikeIfExists":{"aws:Referer":"http://www.example.com/*"}}}]}`),
			get("/{b}/k").by(alt),
			get("/{b}/k").by(alt).with("Referer: http://www.example.com/index.html"),
			get("/{b}/k").by(alt).with("Referer: http://example.com").fails(403, denied),
			set(allow("s3:ListBucket", "{b}", `"StringLike":{"s3:prefix":"public/*"}`)),
			get("/{b}").by(alt).fails(403, denied),
			get("/{b}?prefix=public/").by(alt),
			get("/{b}?prefix=private/").by(alt).fails(403, denied),
			// A user learns that an object is missing only if they may list its key as a prefix.
			// Otherwise they get 403.
			set(`{"Version":"2012-10-17","Statement":[
				{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::{b}/*"},
				{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::{b}",
				 "Condition":{"StringLike":{"s3:prefix":"public/*"}}}]}`),
			head("/{b}/public/object").by(alt).fails(404, ""),
			get("/{b}/public/object").by(nobody).fails(404, "NoSuchKey"),
			head("/{b}/private/object").by(alt).fails(403, ""),
			get("/{b}/private/object").by(nobody).fails(403, denied),
		}},
	}...)}
}

// replaceContent returns the step with each occurrence of old in its request body replaced by text.
func (s step) replaceContent(old, text string) step {
	s.content = strings.ReplaceAll(s.content, old, text)
	return s
}

// actionCases check which policy action each operation needs. A policy with only that action must
// allow the user alt the operation, and a policy with all other actions must not.
func actionCases() section {
	// A request that the policy allows may still fail, but with another error than AccessDenied. In
	// the steps, {v} is the id of an old version of the object k, and {id} is the id of a multipart
	// upload.
	bucket := []actionCase{
		{"s3:ListBucket", []step{get("/{b}"), get("/{b}?list-type=2"), head("/{b}")}},
		{"s3:ListBucketVersions", []step{get("/{b}?versions")}},
		{"s3:ListBucketMultipartUploads", []step{get("/{b}?uploads")}},
		{"s3:DeleteBucket", []step{do("DELETE", "/{b}").fails(409, "BucketNotEmpty")}},
		{"s3:GetBucketPolicy", []step{get("/{b}?policy").fails(405, "MethodNotAllowed")}},
		{"s3:PutBucketPolicy", []step{put("/{b}?policy", "{}").fails(405, "MethodNotAllowed")}},
		{"s3:DeleteBucketPolicy", []step{do("DELETE", "/{b}?policy").fails(405, "MethodNotAllowed")}},
		{"s3:GetBucketPolicyStatus", []step{get("/{b}?policyStatus")}},
		{"s3:GetBucketAcl", []step{get("/{b}?acl")}},
		{"s3:PutBucketAcl", []step{put("/{b}?acl", "").with("x-amz-acl: private")}},
		{"s3:GetBucketCORS", []step{get("/{b}?cors").fails(404, "NoSuchCORSConfiguration")}},
		{"s3:PutBucketCORS", []step{put("/{b}?cors", corsRules("GET", "*")), del("/{b}?cors")}},
		{"s3:GetBucketLocation", []step{get("/{b}?location")}},
		{"s3:GetBucketTagging", []step{get("/{b}?tagging").fails(404, "NoSuchTagSet")}},
		{"s3:PutBucketTagging", []step{put("/{b}?tagging", tagSet("a", "b")).gives(204), del("/{b}?tagging")}},
		{"s3:GetBucketVersioning", []step{get("/{b}?versioning")}},
		{"s3:PutBucketVersioning", []step{put("/{b}?versioning", versioning("Enabled"))}},
		{"s3:GetBucketRequestPayment", []step{get("/{b}?requestPayment")}},
		{"s3:PutBucketRequestPayment", []step{
			put("/{b}?requestPayment", payment("BucketOwner")),
		}},
		{"s3:GetBucketOwnershipControls", []step{
			get("/{b}?ownershipControls").fails(404, "OwnershipControlsNotFoundError"),
		}},
		{"s3:PutBucketOwnershipControls", []step{
			put("/{b}?ownershipControls", ownership("ObjectWriter")),
			del("/{b}?ownershipControls"),
		}},
		{"s3:GetBucketPublicAccessBlock", []step{
			get("/{b}?publicAccessBlock").fails(404, "NoSuchPublicAccessBlockConfiguration"),
		}},
		{"s3:PutBucketPublicAccessBlock", []step{
			put("/{b}?publicAccessBlock", blocked()),
			del("/{b}?publicAccessBlock"),
		}},
		{"s3:GetBucketAbac", []step{get("/{b}?abac")}},
		{"s3:PutBucketAbac", []step{put("/{b}?abac", "<AbacStatus><Status>Disabled</Status></AbacStatus>")}},
		{"s3:GetMetricsConfiguration", []step{
			get("/{b}?metrics"), get("/{b}?metrics&id=a").fails(404, "NoSuchConfiguration"),
		}},
		{"s3:PutMetricsConfiguration", []step{
			put("/{b}?metrics&id=a", "<MetricsConfiguration><Id>a</Id></MetricsConfiguration>").gives(204),
			del("/{b}?metrics&id=a"),
		}},
		{"s3:GetBucketObjectLockConfiguration", []step{get("/{b}?object-lock")}},
		{"s3:PutBucketObjectLockConfiguration", []step{put("/{b}?object-lock", lockConfiguration(""))}},
	}
	object := []actionCase{
		{"s3:GetObject", []step{get("/{b}/k"), head("/{b}/k"), get("/{b}/k?partNumber=1").gives(206)}},
		{"s3:GetObjectVersion", []step{get("/{b}/k?versionId={v}"), head("/{b}/k?versionId={v}")}},
		{"s3:PutObject", []step{
			put("/{b}/new", "x"),
			post("/{b}/new?uploads", ""),
			put("/{b}/k?partNumber=1&uploadId={id}", "x").save("etag=@ETag"),
			put("/{b}/new", "").with("x-amz-copy-source: {c}/k"),
			put("/{b}/k?partNumber=2&uploadId={id}", "").with("x-amz-copy-source: {c}/k"),
			post("/{b}/k?uploadId={id}", parts("1", "{etag}")),
		}},
		{"s3:DeleteObject", []step{del("/{b}/k")}},
		{"s3:DeleteObjectVersion", []step{del("/{b}/k?versionId={v}")}},
		{"s3:GetObjectAcl", []step{get("/{b}/k?acl")}},
		{"s3:GetObjectVersionAcl", []step{get("/{b}/k?acl&versionId={v}")}},
		{"s3:PutObjectAcl", []step{put("/{b}/k?acl", "").with("x-amz-acl: private")}},
		{"s3:PutObjectVersionAcl", []step{put("/{b}/k?acl&versionId={v}", "").with("x-amz-acl: private")}},
		{"s3:GetObjectTagging", []step{get("/{b}/k?tagging")}},
		{"s3:GetObjectVersionTagging", []step{get("/{b}/k?tagging&versionId={v}")}},
		{"s3:PutObjectTagging", []step{put("/{b}/k?tagging", tagSet("a", "b"))}},
		{"s3:PutObjectVersionTagging", []step{put("/{b}/k?tagging&versionId={v}", tagSet("a", "b"))}},
		{"s3:DeleteObjectTagging", []step{del("/{b}/k?tagging")}},
		{"s3:DeleteObjectVersionTagging", []step{del("/{b}/k?tagging&versionId={v}")}},
		{"s3:GetObjectAttributes s3:GetObject", []step{get("/{b}/k?attributes").with("x-amz-object-attributes: ETag")}},
		{"s3:GetObjectVersionAttributes s3:GetObjectVersion", []step{
			get("/{b}/k?attributes&versionId={v}").with("x-amz-object-attributes: ETag"),
		}},
		{"s3:ListObjectAnnotations", []step{get("/{b}/k?annotation")}},
		{"s3:ListObjectVersionAnnotations", []step{get("/{b}/k?annotation&versionId={v}")}},
		{"s3:GetObjectAnnotation", []step{get("/{b}/k?annotation&annotationName=a").fails(404, "NoSuchAnnotation")}},
		{"s3:GetObjectVersionAnnotation", []step{
			get("/{b}/k?annotation&annotationName=a&versionId={v}").fails(404, "NoSuchAnnotation"),
		}},
		{"s3:AbortMultipartUpload", []step{del("/{b}/k?uploadId={id}")}},
		{"s3:ListMultipartUploadParts", []step{get("/{b}/k?uploadId={id}")}},
		{"s3:GetObjectRetention", []step{get("/{b}/k?retention").fails(404, "NoSuchObjectLockConfiguration")}},
		{"s3:GetObjectLegalHold", []step{get("/{b}/k?legal-hold").fails(404, "NoSuchObjectLockConfiguration")}},
		{"s3:PutObjectRetention", []step{put("/{b}/k?retention", "<Retention/>")}},
		{"s3:PutObjectLegalHold", []step{put("/{b}/k?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")}},
		{"s3:RestoreObject", []step{post("/{b}/k?restore", "<RestoreRequest/>").fails(403, "InvalidObjectState")}},
		{"s3:GetObjectTorrent", []step{get("/{b}/k?torrent").fails(404, "NoSuchKey")}},
	}
	var cases []testCase
	for _, a := range append(bucket, object...) {
		cases = append(cases, a.test())
	}
	return section{"actions", cases}
}

// actionCase is an action of bucket policies, with the requests that this action allows.
type actionCase struct {
	action string // one action, or several separated by spaces if the requests need all of them
	steps  []step
}

// test returns a case that sends the requests of a.steps as the user alt. The requests must be
// refused under each policy that lacks one of the actions in a.action, and allowed under a policy
// with exactly these actions.
func (a actionCase) test() testCase {
	resource := `"Resource":["arn:aws:s3:::{c}1","arn:aws:s3:::{c}1/*"]`
	// policy returns a policy that allows the user alt some actions. The parameter "key" names the
	// element that lists these actions, which is Action or NotAction.
	policy := func(key string, actions ...string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"{alt}"},"` + key + `":["` +
			strings.Join(actions, `","`) + `"],` + resource + `}]}`
	}
	// asAlt returns a step that the user alt sends, and that goes to the bucket with the policy in
	// place of {b}. The name of that bucket is {c} with the digit 1 appended.
	asAlt := func(st step) step {
		st.target = strings.Replace(st.target, "{b}", "{c}1", 1)
		return st.by(alt)
	}

	// The bucket gets object lock, two versions of an object and a multipart upload, so that each
	// operation has something to work on. Copies read from {c}, which alt owns.
	steps := []step{
		put("/{c}1", "").with("x-amz-bucket-object-lock-enabled: true"),
		put("/{c}1/k", "content").save("v=@x-amz-version-id"),
		put("/{c}1/k", "content"),
		put("/{c}", "").by(alt),
		put("/{c}/k", "source").by(alt),
		post("/{c}1/k?uploads", "").save("id=UploadId"),
	}
	actions := strings.Fields(a.action)
	for _, missing := range actions {
		steps = append(steps, put("/{c}1?policy", policy("NotAction", missing)).gives(204))
		for _, st := range a.steps {
			steps = append(steps, asAlt(st).refused())
		}
	}
	steps = append(steps, put("/{c}1?policy", policy("Action", actions...)).gives(204))
	for _, st := range a.steps {
		steps = append(steps, asAlt(st))
	}
	return testCase{strings.TrimPrefix(actions[0], "s3:") + " " + a.steps[0].method, steps}
}
