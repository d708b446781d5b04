package conform

import (
	"strings"
	"time"
)

// exampleCases test the kinds of bucket policies that Amazon's guides recommend.
func exampleCases() []testCase {
	policy := func(statements ...string) step {
		return put("/{c}?policy", `{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+`]}`).gives(204)
	}
	rule := func(effect, action, condition string) string {
		return `{"Effect":"` + effect + `","Principal":"*","Action":"` + action +
			`","Resource":["arn:aws:s3:::{c}","arn:aws:s3:::{c}/*"],"Condition":{` + condition + `}}`
	}
	bucket := put("/{c}", "")
	upload := func(headers ...string) step { return put("/{c}/k", "x").by(alt).with(headers...) }
	const fullControl = "x-amz-acl: bucket-owner-full-control"
	const parts = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>" +
		"</CompleteMultipartUpload>"
	part := put("/{c}/k?uploadId={id}&partNumber=1", "x").by(alt)
	// deleteKeys sends DeleteObjects for the key k. etag is an ETag element that makes it
	// conditional, or "".
	deleteKeys := func(etag string) step {
		return post("/{c}?delete", "<Delete><Object><Key>k</Key>"+etag+"</Object></Delete>").withMD5()
	}
	// shorten bypasses the object's retention, and moves its end to 1 January of the given year.
	shorten := func(year string) step {
		return put("/{c}/k?retention", retained("GOVERNANCE", year+"-01-01T00:00:00Z")).withMD5().
			with("x-amz-bypass-governance-retention: true")
	}
	inventory := func(field string) step {
		return put("/{c}?inventory&id=a", "<InventoryConfiguration><Id>a</Id><IsEnabled>false</IsEnabled><Destination>"+
			"<S3BucketDestination><Bucket>arn:aws:s3:::{b}</Bucket><Format>CSV</Format></S3BucketDestination>"+
			"</Destination><IncludedObjectVersions>All</IncludedObjectVersions>"+
			"<OptionalFields><Field>Size</Field><Field>"+field+"</Field></OptionalFields>"+
			"<Schedule><Frequency>Weekly</Frequency></Schedule></InventoryConfiguration>")
	}
	return []testCase{
		{"uploads that give the owner control", []step{
			bucket,
			policy(rule("Allow", "s3:PutObject", `"StringEquals":{"s3:x-amz-acl":"bucket-owner-full-control"}`)),
			upload().fails(403, denied),
			upload(fullControl),
			get("/{c}/k").shows("x"),
			put("/{c}/copy", "").by(alt).with("x-amz-copy-source: {c}/k", fullControl),
			post("/{c}/k?uploads", "").by(alt).with(fullControl).save("id=UploadId"),
			// A part needs no ACL header if its upload had one. The id belongs to the key k, so it
			// gives no right to another key.
			put("/{c}/other?uploadId={id}&partNumber=1", "x").by(alt).fails(403, denied),
			part.save("etag=@ETag"),
			post("/{c}/k?uploadId={id}", parts).by(alt),
			upload(fullControl, "x-amz-grant-read: id={other}").fails(403, denied),

			// With only s3:PutObject, an upload may have an ACL that grants rights to nobody but
			// the uploader and the bucket's owner.
			policy(rule("Allow", "s3:PutObject", "")),
			upload("x-amz-acl: private"),
			upload("x-amz-acl: bucket-owner-read"),
			upload("x-amz-grant-full-control: id={main}"),
			upload(`x-amz-grant-full-control: id="{main}", id="{alt}"`),
			upload("x-amz-grant-full-control: id={main}, id={other}").fails(403, denied),
			upload("x-amz-grant-read: uri=http://acs.amazonaws.com/groups/global/AllUsers").fails(403, denied),
			upload("x-amz-acl: public-read").fails(403, denied),
			upload("x-amz-acl: authenticated-read").fails(403, denied),
		}},
		{"parts have the headers of their upload", []step{
			bucket,
			policy(rule("Allow", "s3:PutObject*", "")),
			post("/{c}/k?uploads", "").by(alt).save("id=UploadId"),
			policy(rule("Allow", "s3:PutObject*", ""),
				rule("Deny", "s3:PutObject", `"StringNotEquals":{"s3:x-amz-grant-full-control":"id={main}"}`),
				rule("Deny", "s3:PutObject", `"StringNotEquals":{"s3:RequestObjectTag/team":"a b"}`),
				rule("Deny", "s3:PutObject", `"StringNotEquals":{"s3:x-amz-storage-class":"STANDARD"}`)),
			part.fails(403, denied),
			post("/{c}/k?uploads", "").by(alt).save("id=UploadId").with("x-amz-grant-full-control: id={main}",
				"x-amz-tagging: team=a%20b", "x-amz-storage-class: STANDARD"),
			part,
		}},
		{"private uploads without ACLs", []step{
			put("/{c}", "").with("x-amz-object-ownership: BucketOwnerEnforced"),
			put("/{c}/k", "x").with("x-amz-acl: private"),
			put("/{c}/k", "x").with("x-amz-acl: public-read").fails(400, "AccessControlListNotSupported"),
		}},
		{"only conditional writes", []step{
			bucket,
			policy(rule("Deny", "s3:PutObject",
				`"Null":{"s3:if-none-match":"true"},"Bool":{"s3:ObjectCreationOperation":"true"}`)),
			put("/{c}/k", "x").fails(403, denied),
			put("/{c}/k", "x").with("If-None-Match: *"),
			put("/{c}/copy", "").with("x-amz-copy-source: {c}/k").fails(403, denied),
			// Only the completion creates the object, so the earlier requests of a multipart upload
			// need no condition.
			post("/{c}/parts?uploads", "").save("id=UploadId"),
			put("/{c}/parts?uploadId={id}&partNumber=1", "").with("x-amz-copy-source: {c}/k"),
			put("/{c}/parts?uploadId={id}&partNumber=1", "x").save("etag=@ETag"),
			post("/{c}/parts?uploadId={id}", parts).fails(403, denied),
			post("/{c}/parts?uploadId={id}", parts).with("If-None-Match: *"),
		}},
		{"only conditional deletes", []step{
			bucket,
			put("/{c}/k", "x").save("etag=@ETag"),
			policy(rule("Deny", "s3:DeleteObject", `"Null":{"s3:if-match":"true"}`)),
			del("/{c}/k").fails(403, denied),
			deleteKeys("").shows("<Code>AccessDenied</Code>"),
			deleteKeys("<ETag>{etag}</ETag>").shows("<Deleted>"),
		}},
		{"limits of a retention", []step{
			bucket.with("x-amz-bucket-object-lock-enabled: true"),
			put("/{c}/k", "x"),
			policy(rule("Deny", "s3:PutObjectRetention",
				`"NumericGreaterThan":{"s3:object-lock-remaining-retention-days":"200000"}`),
				rule("Deny", "s3:PutObjectRetention", `"StringEquals":{"s3:object-lock-mode":"COMPLIANCE"}`),
				rule("Deny", "s3:PutObjectLegalHold", `"StringEquals":{"s3:object-lock-legal-hold":"ON"}`)),
			// The year 3000 is more than 200,000 days away. A date without a time zone must not get
			// around the limit.
			put("/{c}/k?retention", retained("GOVERNANCE", "3000-01-01T00:00:00Z")).withMD5().fails(403, denied),
			put("/{c}/k?retention", retained("GOVERNANCE", "3000-01-01T00:00:00")).withMD5().fails(403, denied),
			put("/{c}/k?retention", retained("COMPLIANCE", "2100-01-01T00:00:00Z")).withMD5().fails(403, denied),
			put("/{c}/k?retention", retained("GOVERNANCE", "2100-01-01T00:00:00Z")).withMD5(),
			get("/{c}/k?retention").shows("2100-01-01"),
			put("/{c}/k?legal-hold", legalHoldXML("ON")).withMD5().fails(403, denied),
			put("/{c}/k?legal-hold", legalHoldXML("OFF")).withMD5(),
			policy(rule("Deny", "s3:BypassGovernanceRetention",
				`"DateLessThan":{"s3:object-lock-retain-until-date":"2090-01-01"}`)),
			shorten("2080").fails(403, denied),
			shorten("2095"),
			// A deletion sets no retention, so a date in its headers must not give the condition
			// key a value. The Deny therefore applies.
			policy(rule("Deny", "s3:BypassGovernanceRetention", `"Null":{"s3:object-lock-retain-until-date":true}`)),
			head("/{c}/k").save("v=@x-amz-version-id"),
			del("/{c}/k?versionId={v}").with("x-amz-bypass-governance-retention: true",
				"x-amz-object-lock-retain-until-date: 2100-01-01T00:00:00Z").locked(),
		}},
		{"fields of inventories", []step{
			bucket,
			policy(rule("Deny", "s3:PutInventoryConfiguration",
				`"ForAnyValue:StringEquals":{"s3:InventoryAccessibleOptionalFields":"ETag"}`)),
			inventory("ETag").fails(403, denied),
			inventory("StorageClass").gives(204),
		}},
		{"no unsigned payloads", []step{
			bucket,
			policy(rule("Deny", "s3:PutObject", `"StringEquals":{"s3:x-amz-content-sha256":"UNSIGNED-PAYLOAD"}`)),
			put("/{c}/k", "x"),
			put("/{c}/k", "x").presigned(0, time.Hour).fails(403, denied),
		}},
		{"organisations, VPCs and MFA", []step{
			// ostor has no organisations, VPCs or MFA, so no request has values for their condition
			// keys.
			bucket,
			put("/{c}?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>"+
				"</PublicAccessBlockConfiguration>"),
			policy(rule("Allow", "s3:*", `"StringEquals":{"aws:PrincipalOrgID":"o-abc"}`),
				rule("Deny", "s3:PutObject", `"Null":{"aws:MultiFactorAuthAge":true}`),
				rule("Deny", "s3:ListBucketVersions", `"StringNotEquals":{"aws:SourceVpce":"vpce-1"}`),
				rule("Deny", "s3:GetBucketAcl", `"Bool":{"aws:ViaAWSService":false}`),
				rule("Deny", "s3:ListBucket", `"StringNotEquals":{"aws:RequestedRegion":"us-east-1"}`)),
			get("/{c}?policyStatus").shows("<IsPublic>false</IsPublic>"),
			get("/{c}"),
			get("/{c}").by(alt).fails(403, denied),
			put("/{c}/k", "x").fails(403, denied),
			get("/{c}?versions").fails(403, denied),
			get("/{c}?acl").fails(403, denied),
			// A policy for the account "anonymous" is public, so BlockPublicPolicy refuses it.
			policy(rule("Allow", "s3:*", `"StringEquals":{"aws:PrincipalAccount":"anonymous"}`)).fails(403, denied),
		}},
	}
}
