package conform

import (
	"strings"
	"time"
)

// everything is a policy that allows everybody all actions on the bucket {b} and its objects.
const everything = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"*",
	"Resource":["arn:aws:s3:::{b}","arn:aws:s3:::{b}/*"]}]}`

// ownership returns the body of PutBucketOwnershipControls.
func ownership(value string) string {
	return `<OwnershipControls xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Rule><ObjectOwnership>` + value +
		"</ObjectOwnership></Rule></OwnershipControls>"
}

// ownedCase returns a case that sets the bucket's object ownership to the given value, lets the
// user alt write objects, and checks who owns them.
func ownedCase(controls string) testCase {
	steps := []step{
		put("/{b}?ownershipControls", ownership(controls)),
		get("/{b}?ownershipControls").shows("<Rule><ObjectOwnership>" + controls + "</ObjectOwnership></Rule>"),
		put("/{b}?policy", everything).gives(204),
	}
	// owner reads the ACL of an object, and expects it to name the given user as the owner.
	owner := func(key, who string) step {
		return get("/{b}/" + key + "?acl").by(alt).shows("<Owner><ID>{" + who + "}</ID>")
	}
	// writer is the expected owner of an upload without an ACL. preferred is the expected owner of
	// an upload with the ACL bucket-owner-full-control.
	writer := "alt"
	preferred := "alt"
	switch controls {
	case "BucketOwnerEnforced":
		writer = "main"
		preferred = "main"
	case "BucketOwnerPreferred":
		preferred = "main"
	}
	steps = append(steps,
		put("/{b}/plain", "x").by(alt),
		owner("plain", writer),
		put("/{b}/full", "x").by(alt).with("x-amz-acl: bucket-owner-full-control"),
		owner("full", preferred),
		post("/{b}/parts?uploads", "").by(alt).save("id=UploadId"),
		get("/{b}/parts?uploadId={id}").by(alt).shows("<Initiator><ID>{alt}</ID>", "<Owner><ID>{"+writer+"}</ID>"),
	)

	// BucketOwnerEnforced disables ACLs, so it refuses these requests of alt. The other settings
	// accept them.
	withACLs := []step{
		put("/{b}/private", "x").by(alt).with("x-amz-acl: private"),
		post("/{b}/m?uploads", "").by(alt).with("x-amz-acl: private"),
		put("/{b}/copy", "").by(alt).with("x-amz-copy-source: {b}/plain", "x-amz-acl: private"),
		put("/{b}/public", "x").by(alt).with("x-amz-acl: public-read"),
		put("/{b}/granted", "x").by(alt).with("x-amz-grant-read: id={other}"),
		put("/{b}/plain?acl", "").by(alt).with("x-amz-acl: public-read"),
	}
	for _, st := range withACLs {
		if controls == "BucketOwnerEnforced" {
			st = st.fails(400, "AccessControlListNotSupported")
		}
		steps = append(steps, st)
	}

	// With ACLs disabled, not even the bucket's owner can set an ACL. Uploads may still name
	// bucket-owner-full-control.
	if controls == "BucketOwnerEnforced" {
		const disabled = "AccessControlListNotSupported"
		steps = append(steps,
			get("/{b}/plain").shows("x"),
			put("/{b}?acl", "").with("x-amz-acl: public-read").fails(400, disabled),
			put("/{b}?acl", "").with("x-amz-acl: private").fails(400, disabled),
			put("/{b}?acl", "").with("x-amz-grant-full-control: id={main}").fails(400, disabled),
			put("/{b}/plain?acl", "").with("x-amz-acl: private").fails(400, disabled),
			put("/{b}/plain?acl", "").with("x-amz-acl: bucket-owner-full-control").fails(400, disabled),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/plain", "x-amz-acl: bucket-owner-full-control"),
			post("/{b}/parts?uploads", "").with("x-amz-acl: bucket-owner-full-control"),
			get("/{b}?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
		)
	} else {
		steps = append(steps, owner("private", "alt"))
	}
	return testCase{controls, steps}
}

// ownershipCases test the object ownership setting of buckets, which says who owns new objects and
// whether ACLs apply.
func ownershipCases() section {
	return section{"ownership", []testCase{
		ownedCase("BucketOwnerEnforced"),
		ownedCase("BucketOwnerPreferred"),
		ownedCase("ObjectWriter"),
		{"existing objects", []step{
			// ACLs cannot be disabled while the bucket's ACL has a grant for another user.
			put("/{b}?acl", "").with("x-amz-grant-write: id={alt}"),
			put("/{b}?ownershipControls", ownership("BucketOwnerEnforced")).
				fails(400, "InvalidBucketAclWithObjectOwnership"),
			put("/{b}/k", "x").by(alt),
			get("/{b}/k").fails(403, denied),
			// With ACLs disabled, the object that alt has written belongs to the bucket's owner.
			put("/{b}?acl", "").with("x-amz-acl: private"),
			put("/{b}?ownershipControls", ownership("BucketOwnerEnforced")),
			get("/{b}/k").shows("x"),
			get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
			get("/{b}/k").by(alt).fails(403, denied),
			del("/{b}?ownershipControls"), // without ownership controls, the object's ACL applies again
			get("/{b}/k").fails(403, denied),
			get("/{b}/k").by(alt).shows("x"),
		}},
		{"controls", []step{
			get("/{b}?ownershipControls").fails(404, "OwnershipControlsNotFoundError"),
			del("/{b}?ownershipControls"),
			put("/{b}?ownershipControls", ownership("Mine")).fails(400, "MalformedXML"),
			put("/{b}?ownershipControls", "<OwnershipControls/>").fails(400, "MalformedXML"),
			put("/{b}?ownershipControls",
				strings.Replace(ownership("ObjectWriter"), "</Rule>",
					"</Rule><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>", 1)).
				fails(400, "MalformedXML"),
			put("/{b}?ownershipControls", ownership("ObjectWriter")).by(alt).fails(403, denied),
			get("/{b}?ownershipControls").by(alt).fails(403, denied),
			do("DELETE", "/{b}?ownershipControls").by(nobody).fails(403, denied),
			put("/{b}?acl", "").with("x-amz-acl: public-read"),
			put("/{b}?ownershipControls", ownership("BucketOwnerEnforced")).
				fails(400, "InvalidBucketAclWithObjectOwnership"),
			put("/{b}?acl", "").with("x-amz-acl: private"),
			put("/{b}?ownershipControls", ownership("BucketOwnerEnforced")),
			get("/{b}?ownershipControls").shows("BucketOwnerEnforced"),
			del("/{b}?ownershipControls"),
			get("/{b}?ownershipControls").fails(404, "OwnershipControlsNotFoundError"),
			del("/{b}?ownershipControls"),
			put("/{c}", "").with("x-amz-object-ownership: BucketOwnerPreferred"),
			get("/{c}?ownershipControls").shows("BucketOwnerPreferred"),
			put("/{c}3", "").with("x-amz-object-ownership: BucketOwnerEnforced"),
			get("/{c}3?ownershipControls").shows("BucketOwnerEnforced"),
			put("/{c}1", "").with("x-amz-object-ownership: Mine").fails(400, "InvalidArgument"),
			put("/{c}2", "").with("x-amz-object-ownership: BucketOwnerEnforced", "x-amz-acl: public-read").
				fails(400, "InvalidBucketAclWithObjectOwnership"),
		}},
	}}
}

// blocked returns a body of PutPublicAccessBlock in which the named settings are true, and the
// others false.
func blocked(on ...string) string {
	b := `<PublicAccessBlockConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`
	for _, name := range []string{"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"} {
		v := "false"
		if strings.Contains(strings.Join(on, " "), name) {
			v = "true"
		}
		b += "<" + name + ">" + v + "</" + name + ">"
	}
	return b + "</PublicAccessBlockConfiguration>"
}

// status returns a step that expects GetBucketPolicyStatus to report this value of IsPublic.
func status(public string) step {
	return get("/{b}?policyStatus").shows("<IsPublic>" + public + "</IsPublic>")
}

// allow returns a bucket policy that allows everybody an action. resource is an ARN without
// "arn:aws:s3:::". condition is the JSON inside Condition, or "" for none.
func allow(action, resource, condition string) string {
	return statement("Allow", `{"AWS":"*"}`, action, resource, condition)
}

// statement returns a bucket policy with one statement. principal is JSON, and resource is an ARN
// without "arn:aws:s3:::". condition is the JSON inside Condition, or "" for none.
func statement(effect, principal, action, resource, condition string) string {
	if condition != "" {
		condition = `,"Condition":{` + condition + "}"
	}
	return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Principal":` + principal + `,"Action":"` +
		action + `","Resource":["arn:aws:s3:::` + resource + `"]` + condition + `}]}`
}

// publicCases test which buckets count as public, and the settings that block public access.
func publicCases() section {
	foreign := statement("Allow", `{"AWS":"arn:aws:iam::s3tenant1:root"}`, "s3:GetObject", "{b}/*", "")
	const one = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>" +
		"</PublicAccessBlockConfiguration>"

	// A policy that allows everybody makes the bucket public, unless a condition limits it to fixed
	// users or a small range of addresses. The largest such range is /8 in IPv4, and /32 in IPv6.
	statuses := []step{status("false"), get("/{b}?policyStatus").by(alt).fails(403, denied)}
	for _, tc := range []struct{ policy, public string }{
		{allow("s3:ListBucket", "{b}", ""), "true"},
		{statement("Allow", `"*"`, "s3:ListBucket", "{b}", ""), "true"},
		{statement("Allow", `{"AWS":"{alt}"}`, "s3:ListBucket", "{b}", ""), "false"},
		{foreign, "false"},
		{statement("Deny", `"*"`, "s3:ListBucket", "{b}", ""), "false"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"10.0.0.0/32"}`), "false"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"11.0.0.0/8"}`), "false"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"10.0.0.0/7"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"0.0.0.0/0"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":["10.0.0.0/8","0.0.0.0/1"]}`), "true"},
		{allow("s3:ListBucket", "{b}", `"NotIpAddress":{"aws:SourceIp":"10.0.0.0/32"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"2001:db8::/32"}`), "false"},
		{allow("s3:ListBucket", "{b}", `"IpAddress":{"aws:SourceIp":"2001::/31"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"StringEquals":{"aws:userid":"{alt}"}`), "false"},
		{allow("s3:ListBucket", "{b}", `"StringLike":{"aws:userid":"{alt}*"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"StringEquals":{"aws:userid":"${aws:userid}"}`), "true"},
		{allow("s3:ListBucket", "{b}", `"StringEquals":{"s3:prefix":"a"}`), "true"},
	} {
		statuses = append(statuses, put("/{b}?policy", tc.policy).gives(204), status(tc.public))
	}

	// Without a policy, the bucket's ACL decides whether it is public.
	statuses = append(statuses,
		del("/{b}?policy"),
		status("false"),
		put("/{b}?acl", "").with("x-amz-acl: public-read"),
		status("true"),
		put("/{b}?acl", "").with("x-amz-acl: authenticated-read"),
		status("true"),
		put("/{b}?acl", "").with("x-amz-acl: log-delivery-write"),
		status("false"),
	)
	return section{"public", []testCase{
		{"status", statuses},
		{"block", []step{
			get("/{b}?publicAccessBlock").fails(404, "NoSuchPublicAccessBlockConfiguration"),
			del("/{b}?publicAccessBlock"),
			put("/{b}?publicAccessBlock", blocked("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy")),
			get("/{b}?publicAccessBlock").shows(blocked("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy")),
			get("/{b}?publicAccessBlock").by(alt).fails(403, denied),
			put("/{b}?publicAccessBlock", blocked()).by(nobody).fails(403, denied),
			put("/{b}?publicAccessBlock", strings.Replace(one, "true", "maybe", 1)).
				fails(400, "MalformedXML"),
			put("/{b}?publicAccessBlock", one),
			get("/{b}?publicAccessBlock").shows(blocked("BlockPublicAcls")),
			put("/{b}?policy", statement("Deny", `"*"`, "s3:GetBucketPublicAccessBlock", "{b}", "")).gives(204),
			get("/{b}?publicAccessBlock").fails(403, denied),
			del("/{b}?policy"),
			del("/{b}?publicAccessBlock"),
			get("/{b}?publicAccessBlock").fails(404, "NoSuchPublicAccessBlockConfiguration"),
		}},
		{"block ACLs", []step{
			put("/{b}/k", "x"),
			put("/{b}/public", "x").with("x-amz-acl: public-read"),
			put("/{b}?publicAccessBlock", blocked("BlockPublicAcls")),
			get("/{b}/public").by(nobody).shows("x"), // BlockPublicAcls leaves existing public ACLs in force
			put("/{b}?acl", "").with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write").fails(403, denied),
			put("/{b}?acl", "").with("x-amz-acl: authenticated-read").fails(403, denied),
			put("/{b}?acl", aclDocument("{main}", grantDocument(allUsers, "READ"))).fails(403, denied),
			put("/{b}?acl", "").with("x-amz-acl: private"),
			put("/{b}?acl", "").with("x-amz-grant-read: id={alt}"),
			put("/{b}/foo1", "").with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}/foo2", "").with("x-amz-acl: public-read-write").fails(403, denied),
			put("/{b}/foo3", "").with("x-amz-acl: authenticated-read").fails(403, denied),
			put("/{b}/foo4", "").with("x-amz-acl: private"),
			put("/{b}/k?acl", "").with("x-amz-acl: public-read").fails(403, denied),
			post("/{b}/m?uploads", "").with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/k", "x-amz-acl: public-read").fails(403, denied),
		}},
		{"ignore ACLs", []step{
			put("/{b}?acl", "").with("x-amz-acl: public-read"),
			put("/{b}/k", "abcde").with("x-amz-acl: public-read"),
			get("/{b}").by(alt),
			get("/{b}/k").by(alt).shows("abcde"),
			put("/{b}?publicAccessBlock", blocked("IgnorePublicAcls")),
			put("/{b}?acl", "").with("x-amz-acl: public-read"),
			status("false"),
			get("/{b}").by(alt).fails(403, denied),
			get("/{b}/k").by(alt).fails(403, denied),
			get("/{b}/k").by(nobody).fails(403, denied),
			get("/{b}/k").shows("abcde"),
			del("/{b}?publicAccessBlock"),
			get("/{b}/k").by(nobody).shows("abcde"),
		}},
		{"block policies", []step{
			put("/{b}?publicAccessBlock", blocked("BlockPublicPolicy")),
			put("/{b}?policy", allow("s3:GetObject", "{b}/*", "")).fails(403, denied),
			get("/{b}?policy").fails(404, "NoSuchBucketPolicy"),
			put("/{b}?policy", foreign).gives(204),
			put("/{b}?policy", statement("Allow", `{"AWS":"{alt}"}`, "s3:GetObject", "{b}/*", "")).gives(204),
		}},
		{"restrict", []step{
			put("/{b}/foo", "bar"),
			put("/{b}?policy", allow("s3:GetObject", "{b}/*", "")).gives(204),
			get("/{b}/foo").by(nobody).shows("bar"),
			status("true"),
			put("/{b}?publicAccessBlock", blocked("RestrictPublicBuckets")),
			get("/{b}/foo").by(nobody).fails(403, denied),
			get("/{b}/foo").by(alt).fails(403, denied),
			get("/{b}/foo").shows("bar"),
			status("false"),
		}},
	}}
}

// payment returns the body of PutBucketRequestPayment.
func payment(payer string) string {
	return `<RequestPaymentConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Payer>` + payer +
		"</Payer></RequestPaymentConfiguration>"
}

// paymentCases test Requester Pays buckets.
func paymentCases() section {
	const pays = "x-amz-request-payer: requester"
	return section{"payment", []testCase{
		{"requester", []step{
			put("/{b}/k", "x").with("x-amz-acl: public-read"),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			put("/{b}?requestPayment", payment("Requester")),
			get("/{b}?requestPayment").shows("<Payer>Requester</Payer>"),
			// A header without a value must be absent from the reply. The owner is not charged, and
			// others must say that they pay.
			get("/{b}/k").shows("x").replyHeader("x-amz-request-charged:"),
			get("/{b}/k").by(alt).fails(403, denied).replyHeader("x-amz-request-charged:"),
			get("/{b}/k").by(nobody).fails(403, denied),
			get("/{b}/k").by(nobody).with(pays).fails(403, denied),
			get("/{b}/k").by(alt).with("x-amz-request-payer: owner").fails(403, denied),
			get("/{b}/k").by(alt).with(pays).shows("x").replyHeader("x-amz-request-charged: requester"),
			head("/{b}/k").by(alt).with(pays).replyHeader("x-amz-request-charged: requester"),
			get("/{b}").by(alt).fails(403, denied),
			get("/{b}").by(alt).with(pays).shows("<Key>k</Key>").replyHeader("x-amz-request-charged: requester"),
			put("/{b}/l", "y").by(alt).fails(403, denied),
			put("/{b}/l", "y").by(alt).with(pays).replyHeader("x-amz-request-charged: requester"),
			// A copy from the bucket needs the header too, and so does a deletion.
			put("/{c}", "").by(alt),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: {b}/k").fails(403, denied),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: {b}/k", pays),
			post("/{b}?delete", "<Delete><Object><Key>l</Key></Object></Delete>").withMD5().by(alt).fails(403, denied),
			// A presigned URL can have the header in its query.
			get("/{b}/k?x-amz-request-payer=requester").by(alt).presigned(0, time.Hour).shows("x").
				replyHeader("x-amz-request-charged: requester"),
			get("/{b}/none").by(alt).with(pays).fails(404, "NoSuchKey"),
			// Once the owner pays again, anonymous requests work.
			put("/{b}?requestPayment", payment("BucketOwner")),
			get("/{b}?requestPayment").shows("<Payer>BucketOwner</Payer>"),
			get("/{b}/k").by(nobody).shows("x"),
		}},
		{"payer", []step{
			get("/{b}?requestPayment").shows("<Payer>BucketOwner</Payer>"),
			put("/{b}?requestPayment", payment("BucketOwner")),
			get("/{b}?requestPayment").shows("<Payer>BucketOwner</Payer>"),
			put("/{b}?requestPayment", payment("Nobody")).fails(400, "MalformedXML"),
			put("/{b}?requestPayment", "<a").fails(400, "MalformedXML"),
			get("/{b}?requestPayment").by(alt).fails(403, denied),
			put("/{b}?requestPayment", payment("BucketOwner")).by(nobody).fails(403, denied),
			get("/{c}?requestPayment").fails(404, "NoSuchBucket"),
		}},
	}}
}
