package conform

import "strings"

// These URIs name the predefined groups to which an ACL can grant permissions.
const (
	allUsers      = "http://acs.amazonaws.com/groups/global/AllUsers"
	authenticated = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
	logDelivery   = "http://acs.amazonaws.com/groups/s3/LogDelivery"
)

// These are short names for error codes that many steps expect.
const (
	denied       = "AccessDenied"
	unresolvable = "UnresolvableGrantByEmailAddress"
)

// refused returns the step changed to expect AccessDenied. It drops the texts and headers that the
// step expected in a successful reply, and the values that it would have saved.
func (s step) refused() step {
	s.has = nil
	s.saved = nil
	s.replies = nil
	return s.fails(403, denied)
}

// grantDocument returns the XML of a grant for the body of a request. who is the grantee: a user
// id, an email address, or the URI of a group.
func grantDocument(who, permission string) string {
	kind := "CanonicalUser"
	element := "ID"
	switch {
	case strings.Contains(who, "://"):
		kind = "Group"
		element = "URI"
	// Placeholders for email addresses, such as {altmail}, end in "mail}".
	case strings.Contains(who, "@") || strings.HasSuffix(who, "mail}"):
		kind = "AmazonCustomerByEmail"
		element = "EmailAddress"
	}
	return `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="` + kind + `"><` + element +
		">" + who + "</" + element + "></Grantee><Permission>" + permission + "</Permission></Grant>"
}

// aclDocument returns the body of PutBucketAcl and PutObjectAcl.
func aclDocument(owner string, grants ...string) string {
	return `<AccessControlPolicy xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Owner><ID>` + owner +
		"</ID></Owner><AccessControlList>" + strings.Join(grants, "") + "</AccessControlList></AccessControlPolicy>"
}

// shownGrant returns the XML of a grant as the server writes it in replies. The grantee is the URI
// of a group, or one of the users "main", "alt" and "other".
func shownGrant(who, permission string) string {
	start := `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="`
	end := "</Grantee><Permission>" + permission + "</Permission></Grant>"
	if strings.Contains(who, "://") {
		return start + `Group"><URI>` + who + "</URI>" + end
	}
	return start + `CanonicalUser">` + shownUser(who) + end
}

// shownUser returns the XML with which a reply names the user "main", "alt" or "other". It has
// placeholders for the user's id and display name, which step.run fills in.
func shownUser(who string) string {
	return "<ID>{" + who + "}</ID><DisplayName>{" + who + "name}</DisplayName>"
}

// shownACL returns the XML of an ACL as the server writes it in replies. pairs has a grantee and a
// permission for each grant.
func shownACL(owner string, pairs ...string) string {
	var b strings.Builder
	b.WriteString("<Owner>" + shownUser(owner) + "</Owner><AccessControlList>")
	for i := 0; i+1 < len(pairs); i += 2 {
		b.WriteString(shownGrant(pairs[i], pairs[i+1]))
	}
	return b.String() + "</AccessControlList></AccessControlPolicy>"
}

// canned lists, for each canned ACL, the grants that it adds to the owner's FULL_CONTROL. Each
// grant is a grantee followed by a permission.
var canned = map[string][]string{
	"private":            nil,
	"public-read":        {allUsers, "READ"},
	"public-read-write":  {allUsers, "READ", allUsers, "WRITE"},
	"authenticated-read": {authenticated, "READ"},
	"log-delivery-write": {logDelivery, "WRITE", logDelivery, "READ_ACP"},
}

// allGrants are request headers that grant every permission to the user alt.
var allGrants = []string{"x-amz-grant-read: id={alt}", "x-amz-grant-write: id={alt}", "x-amz-grant-read-acp: id={alt}",
	"x-amz-grant-write-acp: id={alt}", "x-amz-grant-full-control: id={alt}"}

// allGranted is the ACL that the server shows after a request with the headers allGrants.
var allGranted = shownACL("main", "alt", "READ", "alt", "WRITE", "alt", "READ_ACP", "alt", "WRITE_ACP", "alt",
	"FULL_CONTROL")

// aclCases test how the ACLs of buckets and objects are set and read, and what they allow.
func aclCases() section {
	// In the steps, {b} is a bucket that exists already, and {c} one that does not. {main}, {alt}
	// and {other} are the ids of three users. The user main sends each request that names no other
	// sender.
	cases := []testCase{
		{"default", []step{
			get("/{b}?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
			put("/{b}/k", "x").with("x-amz-acl: public-read"),
			get("/{b}/k").by(nobody).shows("x"),
			put("/{b}/k", "y"), // overwriting an object also replaces its ACL
			get("/{b}/k").by(nobody).fails(403, denied),
			get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
			get("/{b}/none?acl").fails(404, "NoSuchKey"),
			put("/{b}/none?acl", "").with("x-amz-acl: private").fails(404, "NoSuchKey"),
			get("/{c}?acl").fails(404, "NoSuchBucket"),
			put("/{c}?acl", "").with("x-amz-acl: private").fails(404, "NoSuchBucket"),
		}},
		{"grants by header", []step{
			put("/{c}", "").with(allGrants...),
			get("/{c}?acl").by(alt).shows(allGranted),
			put("/{c}/k", "x").by(alt),
			put("/{c}?acl", "").by(alt).with("x-amz-acl: private"),
			put("/{c}/k", "x").by(alt).fails(403, denied),
			put("/{b}/k", "x").with(allGrants...),
			get("/{b}/k?acl").by(alt).shows(allGranted),
			get("/{b}/k").by(alt).shows("x"),
			put("/{b}/k?acl", "").with(`x-amz-grant-read: uri="` + allUsers +
				`", id="{other}" , emailAddress={altmail}`),
			// Replies show alt's email address instead of alt's id as the name, because the grant
			// has named that address.
			get("/{b}/k?acl").shows(strings.Replace(shownACL("main", allUsers, "READ", "other", "READ", "alt", "READ"),
				"{altname}", "{altmail}", 1)),
			get("/{b}/k").by(nobody).shows("x"),
			put("/{b}/k?acl", "").with("x-amz-grant-read: id=_foo").fails(400, "InvalidArgument"),
			put("/{b}/k?acl", "").with("x-amz-grant-read: id=0123456789abcdef").fails(400, "InvalidArgument"),
			put("/{b}/k?acl", "").with("x-amz-grant-read: emailAddress=nobody@example.invalid").
				fails(400, unresolvable),
			put("/{b}/k?acl", "").with("x-amz-grant-read: uri=http://acs.amazonaws.com/groups/global/Everybody").
				fails(400, "InvalidArgument"),
			put("/{b}/k?acl", "").with("x-amz-grant-read: {alt}").fails(400, "InvalidArgument"),
			put("/{b}/k?acl", "").with("x-amz-grant-read: id={alt}", "x-amz-acl: private").fails(400, "InvalidRequest"),
			put("/{b}/k?acl", "").with("x-amz-acl: public-ready").fails(400, "InvalidArgument"),
			put("/{b}?acl", "").with("x-amz-acl: public-ready").fails(400, "InvalidArgument"),
			put("/{b}/k", "y").with("x-amz-acl: public-ready").fails(400, "InvalidArgument").
				shows("<ArgumentName>x-amz-acl</ArgumentName><ArgumentValue>public-ready</ArgumentValue>"),
			put("/{c}x", "").with("x-amz-acl: public-ready").fails(400, "InvalidArgument"),
			put("/{b}?acl", "").fails(400, "MissingSecurityHeader"),
			put("/{b}/k?acl", "").fails(400, "MissingSecurityHeader"),
		}},
		{"grants to addresses", grantsToAddresses()},
		{"documents", []step{
			put("/{b}/k", "x"),
			put("/{b}?acl", aclDocument("{main}", grantDocument("{main}", "FULL_CONTROL"),
				grantDocument(allUsers, "READ"))),
			get("/{b}?acl").shows(shownACL("main", allUsers, "READ", "main", "FULL_CONTROL")),
			get("/{b}").by(nobody).shows("<Key>k</Key>"),
			put("/{b}?acl", aclDocument("{main}", grantDocument("{alt}", "FULL_CONTROL"),
				grantDocument("{main}", "FULL_CONTROL"))),
			get("/{b}?acl").shows(shownACL("main", "alt", "FULL_CONTROL", "main", "FULL_CONTROL")),
			// An ACL without grants locks even the owner out, but the owner can still read and
			// replace the ACL.
			put("/{b}?acl", aclDocument("{main}")),
			get("/{b}?acl").shows(shownACL("main")),
			get("/{b}/k").shows("x"),
			put("/{b}/l", "x").fails(403, denied),
			get("/{b}").fails(403, denied),
			put("/{b}?acl", "").with("x-amz-acl: private"),
			put("/{b}/l", "x"),
			put("/{b}/k?acl", aclDocument("{main}")),
			get("/{b}/k").fails(403, denied),
			get("/{b}/k?acl").shows(shownACL("main")),
			put("/{b}/k?acl", "").with("x-amz-acl: private"),
			get("/{b}/k").shows("x"),
		}},
		{"bad documents", badACLs()},
		// A user with the permission WRITE_ACP can grant themselves the other permissions.
		{"WRITE_ACP", []step{
			put("/{b}?acl", "").by(alt).with("x-amz-acl: public-read").fails(403, denied),
			put("/{b}?acl", "").with("x-amz-grant-write-acp: id={alt}"),
			get("/{b}?acl").by(alt).fails(403, denied),
			put("/{b}?acl", "").by(alt).with("x-amz-grant-read: id={alt}"),
			get("/{b}").by(alt),
			get("/{b}").by(nobody).fails(403, denied),
		}},
		{"READ_ACP for everybody", []step{
			put("/{b}/k", "x").with(`x-amz-grant-read-acp: uri="` + allUsers + `"`),
			put("/{b}?acl", "").with(`x-amz-grant-read-acp: uri="` + allUsers + `"`),
			get("/{b}?acl").by(nobody),
			get("/{b}").by(nobody).fails(403, denied),
			get("/{b}/k?acl").by(nobody),
			get("/{b}/k").by(nobody).fails(403, denied),
		}},
		{"uploads", []step{
			post("/{b}/k?uploads", "").with("x-amz-acl: public-read").save("u=UploadId"),
			put("/{b}/k?partNumber=1&uploadId={u}", "x").save("e=@Etag"),
			get("/{b}/k?uploadId={u}").by(alt).fails(403, denied),
			do("DELETE", "/{b}/k?uploadId={u}").by(alt).fails(403, denied),
			post("/{b}/k?uploadId={u}", parts("1", "{e}")),
			get("/{b}/k").by(nobody).shows("x"),
		}},
		{"anonymous writes", []step{
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/k", "x").by(nobody).save("v=@x-amz-version-id"),
			del("/{b}/k").by(nobody).replyHeader("x-amz-delete-marker: true"),
			// The permission WRITE does not allow a user to delete a version.
			do("DELETE", "/{b}/k?versionId={v}").by(nobody).fails(403, denied),
			get("/{b}/k?versionId={v}").shows("x"),
			get("/{b}?versions").by(nobody).times("<DeleteMarker>", 1),
			post("/{b}/m?uploads", "").by(nobody).fails(403, denied).shows("Anonymous users cannot initiate"),
			post("/{b}/m?uploads", "").save("u=UploadId"),
			put("/{b}/m?partNumber=1&uploadId={u}", "x").by(nobody),
			get("/{b}/m?uploadId={u}").by(nobody).fails(403, denied),
			get("/{b}?uploads").by(nobody).times("<Upload>", 1),
			put("/{b}/l", "").
				with("x-amz-copy-source: {b}/k?versionId={v}", "x-amz-source-expected-bucket-owner: {alt}").
				fails(403, denied),
			del("/{b}/m?uploadId={u}"),
		}},
		{"anonymous changes of rights", anonymousSteps()},
		{"email addresses", emailSteps()},
		{"full control does not change the owner", []step{
			put("/{b}/k", "x").with("Content-Type: text/plain", "x-amz-foo: bar", "x-amz-meta-a: b").save("date=@Date"),
			put("/{b}/k?acl", aclDocument("{main}", grantDocument("{alt}", "FULL_CONTROL"))),
			put("/{b}/k?acl", aclDocument("{main}", grantDocument("{alt}", "READ_ACP"))).by(alt),
			get("/{b}/k?acl").by(alt).shows(shownACL("main", "alt", "READ_ACP")),
			put("/{b}/k?acl", "").by(alt).with("x-amz-acl: private").fails(403, denied),
			head("/{b}/k").fails(403, ""),
			put("/{b}/k?acl", "").with("x-amz-acl: private"),
			head("/{b}/k").replyHeader("Content-Type: text/plain", "x-amz-meta-a: b"),
		}},
		{"objects of others", []step{
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: bucket-owner-read"),
			get("/{b}/k?acl").by(alt).shows(shownACL("alt", "alt", "FULL_CONTROL", "main", "READ")),
			get("/{b}/k").shows("x"),
			get("/{b}/k?acl").fails(403, denied),
			put("/{b}/k", "x").by(alt).with("x-amz-acl: bucket-owner-full-control"),
			get("/{b}/k?acl").shows(shownACL("alt", "alt", "FULL_CONTROL", "main", "FULL_CONTROL")),
			put("/{b}/k", "x").by(alt),
			get("/{b}/k").fails(403, denied),
			get("/{b}/k?acl").by(alt).shows(shownACL("alt", "alt", "FULL_CONTROL")),
			del("/{b}/k"),
			put("/{b}/k", "x").by(nobody),
			get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
			put("/{b}/own", "x").with("x-amz-acl: bucket-owner-full-control"),
			get("/{b}/own?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
		}},
		{"copies", []step{
			put("/{b}/k", "x").with("x-amz-acl: public-read"),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k"),
			get("/{b}/l?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
			get("/{b}/l").by(alt).fails(403, denied),
			put("/{b}/l", "").with("x-amz-copy-source: {b}/k", "x-amz-acl: public-read"),
			get("/{b}/l").by(alt).shows("x"),
			put("/{b}/m", "").with("x-amz-copy-source: {b}/l", "x-amz-acl: public-read",
				"x-amz-metadata-directive: REPLACE", "x-amz-meta-a: b"),
			get("/{b}/m").by(nobody).shows("x").replyHeader("x-amz-meta-a: b"),
			put("/{c}", "").by(alt),
			put("/{c}/k", "").by(alt).with("x-amz-copy-source: {b}/k"),
			put("/{b}/p", "x"),
			put("/{c}/p", "").by(alt).with("x-amz-copy-source: {b}/p").fails(403, denied),
			put("/{b}/p?acl", aclDocument("{main}", grantDocument("{alt}", "READ"))),
			put("/{c}/p", "").by(alt).with("x-amz-copy-source: {b}/p"),
			get("/{c}/p?acl").by(alt).shows(shownACL("alt", "alt", "FULL_CONTROL")),
		}},
		{"versions", []step{
			put("/{b}/k", "0"),
			put("/{b}?versioning", versioning("Enabled")),
			put("/{b}/k", "1").save("v1=@x-amz-version-id"),
			put("/{b}/k", "2").save("v2=@x-amz-version-id"),
			put("/{b}/k?acl&versionId={v1}", "").with("x-amz-acl: public-read").replyHeader("x-amz-version-id: {v1}"),
			get("/{b}/k?acl&versionId={v1}").shows(shownACL("main", allUsers, "READ", "main", "FULL_CONTROL")).
				replyHeader("x-amz-version-id: {v1}"),
			get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL")).replyHeader("x-amz-version-id: {v2}"),
			get("/{b}/k?versionId={v1}").by(nobody).shows("1"),
			get("/{b}/k").by(nobody).fails(403, denied),
			put("/{b}/k?acl", "").with("x-amz-acl: public-read").replyHeader("x-amz-version-id: {v2}"),
			get("/{b}/k").by(nobody).shows("2"),
			get("/{b}?versions").shows("<VersionId>{v1}</VersionId>", "<VersionId>{v2}</VersionId>"),
			put("/{b}/k?acl&versionId=null", "").with("x-amz-acl: public-read"),
			get("/{b}/k?versionId=null").by(nobody).shows("0"),
			put("/{b}/k?acl&versionId=none", "").with("x-amz-acl: private").fails(400, "InvalidArgument"),
			del("/{b}/k"),
			get("/{b}/k?acl").fails(404, "NoSuchKey"),
			put("/{b}/k?acl", "").with("x-amz-acl: private").fails(404, "NoSuchKey"),
		}},
	}

	// Each canned ACL is set on buckets and on an object, and then read back. Replies show the
	// grants of the canned ACL before the owner's grant. Only buckets can have log-delivery-write.
	for name, grants := range canned {
		list := shownACL("main", append(append([]string{}, grants...), "main", "FULL_CONTROL")...)
		steps := []step{
			put("/{c}", "").with("x-amz-acl: " + name),
			get("/{c}?acl").shows(list),
			put("/{b}?acl", "").with("x-amz-acl: " + name),
			get("/{b}?acl").shows(list),
			put("/{b}?acl", "").with("x-amz-acl: " + name),
			put("/{b}?acl", "").with("x-amz-acl: private"),
			get("/{b}?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
		}
		if name != "log-delivery-write" {
			steps = append(steps,
				put("/{b}/k", "x").with("x-amz-acl: "+name),
				get("/{b}/k?acl").shows(list),
				put("/{b}/k?acl", "").with("x-amz-acl: private"),
				get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL")),
				put("/{b}/k?acl", "").with("x-amz-acl: "+name),
				get("/{b}/k?acl").shows(list),
			)
		} else {
			steps = append(steps, put("/{b}/k", "x").with("x-amz-acl: "+name).fails(400, "InvalidArgument"))
		}
		cases = append(cases, testCase{"canned " + name, steps})
	}
	for _, p := range []string{"READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL"} {
		cases = append(cases, permissionCase(p))
	}
	return section{"acl", cases}
}

// badACLs returns steps that send invalid ACLs for a bucket and for an object. Each must be
// refused, and must leave the old ACL in place.
func badACLs() []step {
	const maxGrants = 100
	steps := []step{put("/{b}/k", "x")}
	full := grantDocument("{main}", "FULL_CONTROL")
	for _, target := range []string{"/{b}?acl", "/{b}/k?acl"} {
		for _, doc := range []string{"<AccessControlPolicy>", "<AccessControlPolicy/>", "<AccessControlList/>",
			"no xml", aclDocument("", full),
			"<AccessControlPolicy><AccessControlList>" + full + "</AccessControlList></AccessControlPolicy>",
			aclDocument("{main}", grantDocument("{alt}", "LIST")), aclDocument("{main}", grantDocument("{alt}", "")),
			aclDocument("{main}", grantDocument("", "READ")), aclDocument("{main}", strings.Repeat(full, maxGrants+1)),
			aclDocument("{main}", strings.Replace(full, "CanonicalUser", "Group", 1))} {
			steps = append(steps, put(target, doc).fails(400, "MalformedACLError"))
		}
		// These grantees are well-formed XML, but name no existing user or group.
		for _, grantee := range []string{"_foo", "0000000000000001", allUsers + "x", "http://x/"} {
			steps = append(steps,
				put(target, aclDocument("{main}", grantDocument(grantee, "READ"))).fails(400, "InvalidArgument"),
			)
		}
		steps = append(steps,
			put(target, aclDocument("{main}", grantDocument("nobody@example.invalid", "READ"))).
				fails(400, unresolvable),
			put(target, aclDocument("{alt}", grantDocument("{alt}", "READ"))).fails(403, denied),
			put(target, aclDocument("somebody", full)).fails(400, "InvalidArgument"),
			put(target, aclDocument("{main}", full)).with("x-amz-acl: private").fails(400, "UnexpectedContent"),
			put(target, "").with("x-amz-acl: aws-exec-read").fails(501, "NotImplemented"),
			get(target).shows(shownACL("main", "main", "FULL_CONTROL")),
		)
	}
	return steps
}

// grantsToAddresses returns steps that name a grantee by email address, in every kind of request
// that takes grants. They also check who gets to see that address in the ACL.
func grantsToAddresses() []step {
	const header = `x-amz-grant-read: emailAddress="{altmail}"`
	// granted reads an ACL, and expects it to show alt's email address. byID expects it to show
	// only alt's id.
	granted := func(target string) step {
		return get(target).shows("<ID>{alt}</ID><DisplayName>{altmail}</DisplayName></Grantee><Permission>READ<")
	}
	byID := func(target string) step { return get(target).shows(shownGrant("alt", "READ")).hides("{altmail}") }
	writtenBack := aclDocument("{main}", grantDocument("{main}", "FULL_CONTROL"), grantDocument("{alt}", "READ"),
		grantDocument("{other}", "FULL_CONTROL"))
	document := aclDocument("{main}", grantDocument("{main}", "FULL_CONTROL"), grantDocument("{altmail}", "READ"))
	logging := func(grant string) step {
		return put("/{b}?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>{c}</TargetBucket>"+
			"<TargetPrefix/><TargetGrants>"+grant+"</TargetGrants></LoggingEnabled></BucketLoggingStatus>")
	}
	// Clients put display names into an ACL, either those that they have read or their own. The
	// server must ignore them.
	named := strings.ReplaceAll(aclDocument("{main}", grantDocument("{alt}", "READ")), "</ID>",
		"</ID><DisplayName>{othermail}</DisplayName>")
	return []step{
		// A bucket, an object and a copy get the grant, from a header or from a document.
		put("/{c}", "").with(header), granted("/{c}?acl"), get("/{c}").by(alt),
		put("/{b}?acl", document), granted("/{b}?acl"),
		put("/{b}/k", "x").with(header), granted("/{b}/k?acl"), get("/{b}/k").by(alt),
		put("/{b}/from", "x"),
		put("/{b}/copy", "").with("x-amz-copy-source: {b}/from", header), granted("/{b}/copy?acl"),
		put("/{b}/k", "x"), put("/{b}/k?acl", document), granted("/{b}/k?acl"),
		// s3cmd reads an ACL and writes its grants back by id. The account that named the grantee
		// by email address must still see that address afterwards, and no other account may see it.
		put("/{b}/k?acl", writtenBack), granted("/{b}/k?acl").hides("{othermail}"), byID("/{b}/k?acl").by(other),
		put("/{b}/moved", "").with("x-amz-copy-source: {b}/k"),
		put("/{b}/moved?acl", writtenBack), granted("/{b}/moved?acl"),
		put("/{b}?acl", writtenBack), granted("/{b}?acl").hides("{othermail}"), byID("/{b}?acl").by(other),
		put("/{b}?acl", writtenBack).by(other), granted("/{b}?acl"),
		// Once the grant has been removed, a new grant by id does not bring the address back.
		put("/{b}?acl", "").with("x-amz-acl: private"), put("/{b}?acl", writtenBack), byID("/{b}?acl"),
		put("/{b}/k", "x"), put("/{b}/k?acl", named), byID("/{b}/k?acl").hides("{othermail}", "{altmail}"),
		// Multipart uploads, the grants for access logs and forms take an address too.
		post("/{b}/large?uploads", "").with(header).save("u=UploadId"),
		put("/{b}/large?partNumber=1&uploadId={u}", "bar"),
		post("/{b}/large?uploadId={u}", "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+barETag+
			"</ETag></Part></CompleteMultipartUpload>"),
		granted("/{b}/large?acl"),
		put("/{c}?acl", "").with("x-amz-acl: log-delivery-write"),
		logging(grantDocument("{altmail}", "READ")), byID("/{b}?logging"),
		logging(grantDocument("nobody@example.invalid", "READ")).fails(400, unresolvable),
		put("/{b}?logging", "<BucketLoggingStatus/>"),
		put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
		form{fields: []string{"key", "form", "x-amz-grant-read", "emailAddress={altmail}"}, file: "x"}.step(),
		// The form was anonymous, so no account gets to see the email address that it named.
		byID("/{b}/form?acl"),
		put("/{b}/none", "x").with("x-amz-grant-read: emailAddress=no-address").fails(400, unresolvable),
		head("/{b}/none").fails(404, "NoSuchKey"),
	}
}

// emailSteps returns steps that read every kind of reply that names users. They check that a user
// sees no email address but their own.
func emailSteps() []step {
	const everybody = "uri=" + allUsers
	// The user main sees their own email address as their display name. Other users see only main's
	// id.
	const own, id = "<ID>{main}</ID><DisplayName>{mainmail}<", "<ID>{main}</ID><DisplayName>{main}<"
	public := []string{"x-amz-grant-read: " + everybody, "x-amz-grant-read-acp: " + everybody,
		"x-amz-grant-write: id={alt}"}
	steps := []step{
		put("/{c}", "").with(public...),
		put("/{c}/k", "x").with(public...),
		post("/{c}/large?uploads", "").save("id=UploadId"),
		get("/{c}/large?uploadId={id}").shows("<Initiator>"+own, "<Owner>"+own),
		get("/").shows(own),
		put("/{c}/theirs", "x").by(alt),
		post("/{c}/theirs?uploads", "").by(alt),
	}

	// Each listing and each ACL is read by the three users, and anonymously.
	for _, target := range []string{"/{c}", "/{c}?list-type=2&fetch-owner=true", "/{c}?versions", "/{c}?uploads",
		"/{c}?acl", "/{c}/k?acl"} {
		steps = append(steps,
			get(target).shows(own, "<ID>{alt}</ID><DisplayName>{alt}<").hides("{altmail}"),
			get(target).by(alt).shows(id, "<ID>{alt}</ID><DisplayName>{altmail}<").hides("{mainmail}"),
			get(target).by(other).shows(id).hides("@"),
			get(target).by(nobody).shows(id).hides("@"),
		)
	}
	return steps
}

// deniedSettings returns steps in which the user w tries to read the settings of the bucket {b},
// and the tags of the object with this key. All must be refused, because no ACL can allow these
// reads.
func deniedSettings(w who, key string) []step {
	var steps []step
	for _, target := range []string{"?location", "?versioning", "?policy", "?ownershipControls", "?publicAccessBlock",
		"?policyStatus", "?tagging", "/" + key + "?tagging"} {
		steps = append(steps, get("/{b}"+target).by(w).fails(403, denied))
	}
	return steps
}

// permissionCase returns a case that grants the user alt one permission, first on a bucket and then
// on an object. Each time, alt tries every operation that an ACL can allow.
func permissionCase(permission string) testCase {
	// may sends a step as alt. The step must succeed if alt has the needed permission, and must be
	// refused otherwise.
	may := func(st step, needed string) step {
		if permission == needed || permission == "FULL_CONTROL" {
			return st.by(alt)
		}
		return st.by(alt).refused()
	}
	grants := aclDocument("{main}", grantDocument("{main}", "FULL_CONTROL"), grantDocument("{alt}", permission))
	steps := []step{
		// First alt has the permission on the bucket.
		put("/{b}/k", "x"),
		put("/{b}?acl", grants),
		get("/{b}?acl").shows(shownACL("main", "main", "FULL_CONTROL", "alt", permission)),
		may(head("/{b}"), "READ"),
		may(get("/{b}"), "READ"),
		may(get("/{b}?list-type=2"), "READ"),
		may(get("/{b}?versions"), "READ"),
		may(get("/{b}?uploads"), "READ"),
		may(get("/{b}/none").fails(404, "NoSuchKey"), "READ"),
		may(put("/{b}/new", "y"), "WRITE"),
		may(del("/{b}/new"), "WRITE"),
		may(get("/{b}?acl"), "READ_ACP"),
		may(put("/{b}?acl", grants), "WRITE_ACP"),
		get("/{b}/k").by(alt).fails(403, denied),
		do("DELETE", "/{b}").by(alt).fails(403, denied),
		get("/{b}").by(other).fails(403, denied),
		get("/{b}").by(nobody).fails(403, denied),

		// Then alt has the permission only on the object.
		put("/{b}?acl", "").with("x-amz-acl: private"),
		put("/{b}/k?acl", grants),
		get("/{b}/k?acl").shows(shownACL("main", "main", "FULL_CONTROL", "alt", permission)),
		may(get("/{b}/k"), "READ"),
		may(head("/{b}/k"), "READ"),
		may(get("/{b}/k?attributes").with("x-amz-object-attributes: ETag"), "READ"),
		may(get("/{b}/k?acl"), "READ_ACP"),
		may(put("/{b}/k?acl", grants), "WRITE_ACP"),
		put("/{b}/k", "y").by(alt).fails(403, denied),
		do("DELETE", "/{b}/k").by(alt).fails(403, denied),
		get("/{b}/k?tagging").by(alt).fails(403, denied),
		get("/{b}/k").by(nobody).fails(403, denied),
	}
	return testCase{"permission " + permission, append(steps, deniedSettings(alt, "k")...)}
}

// accessCases combine every canned ACL of a bucket with every canned ACL of an object, and try to
// read, list and write as every user.
func accessCases() section {
	var cases []testCase
	for _, bucket := range []string{"private", "public-read", "public-read-write", "authenticated-read",
		"log-delivery-write"} {
		for _, object := range []string{"private", "public-read", "public-read-write", "authenticated-read",
			"bucket-owner-read", "bucket-owner-full-control"} {
			// The object "listed" gets the canned ACL, and the object "plain" stays private.
			steps := []step{
				put("/{b}?acl", "").with("x-amz-acl: " + bucket),
				put("/{b}/listed", "foocontent"),
				put("/{b}/listed?acl", "").with("x-amz-acl: " + object),
				put("/{b}/plain", "barcontent"),
			}
			// The user main owns the bucket, alt is another account, and nobody is anonymous.
			for _, w := range []who{main, alt, nobody} {
				// may sends a step as the user w. The step must succeed if w owns the bucket or the
				// ACL allows it, and must be refused otherwise.
				may := func(st step, allowed bool) step {
					if w == main || allowed {
						return st.by(w)
					}
					return st.by(w).refused()
				}
				canRead := func(acl string) bool {
					if acl == "authenticated-read" {
						return w == alt
					}
					return strings.HasPrefix(acl, "public")
				}
				reads := canRead(object)
				lists := canRead(bucket)
				writes := bucket == "public-read-write"
				// no ACL of this case lets other users make a request that is marked with ownerOnly
				const ownerOnly = false
				// Only a user who may list the bucket learns that a key does not exist.
				missing := get("/{b}/none").by(w).fails(403, denied)
				if w == main || lists {
					missing = missing.fails(404, "NoSuchKey")
				}
				steps = append(steps,
					may(get("/{b}/listed").shows("foocontent"), reads),
					may(head("/{b}/listed"), reads),
					may(get("/{b}/plain").shows("barcontent"), ownerOnly),
					missing,
					may(get("/{b}").shows("<Key>listed</Key>", "<Key>plain</Key>"), lists),
					may(get("/{b}?list-type=2"), lists),
					may(get("/{b}?versions"), lists),
					may(get("/{b}?uploads"), lists),
					may(head("/{b}"), lists),
					may(put("/{b}/new", "newcontent"), writes),
					may(del("/{b}/new"), writes),
					// An anonymous client may never begin a multipart upload.
					may(post("/{b}/new?uploads", ""), writes && w != nobody),
					may(get("/{b}?acl"), ownerOnly),
					may(get("/{b}/listed?acl"), ownerOnly),
					may(get("/{b}/plain?acl"), ownerOnly),
				)
				if w != main {
					steps = append(steps, deniedSettings(w, "listed")...)
					steps = append(steps,
						put("/{b}?acl", "").by(w).with("x-amz-acl: private").fails(403, denied),
						put("/{b}/listed?acl", "").by(w).with("x-amz-acl: private").fails(403, denied),
					)
				}
			}
			// Finally, other users try to overwrite the objects. An object that alt overwrites
			// belongs to alt, and an anonymous upload belongs to the owner of the bucket.
			overwrite := put("/{b}/listed", "overwritten").by(alt)
			if bucket == "public-read-write" {
				steps = append(steps,
					overwrite,
					get("/{b}/listed").by(alt).shows("overwritten"),
					get("/{b}/listed").fails(403, denied),
					put("/{b}/plain", "overwritten").by(nobody),
					get("/{b}/plain").shows("overwritten"),
					del("/{b}/listed").by(nobody),
				)
			} else {
				steps = append(steps,
					overwrite.fails(403, denied),
					put("/{b}/plain", "overwritten").by(nobody).fails(403, denied),
					do("DELETE", "/{b}/listed").by(alt).fails(403, denied),
					do("DELETE", "/{b}/plain").by(nobody).fails(403, denied),
				)
			}
			cases = append(cases, testCase{bucket + " and " + object, steps})
		}
	}
	cases = append(cases,
		testCase{"deleted object and bucket", []step{
			put("/{c}", "").with("x-amz-acl: public-read"),
			put("/{c}/k", "x").with("x-amz-acl: public-read"),
			get("/{c}/k").by(nobody).shows("x"),
			del("/{c}/k"),
			get("/{c}/k").by(nobody).fails(404, "NoSuchKey"),
			get("/{c}/k").fails(404, "NoSuchKey"),
			del("/{c}"),
			get("/{c}/k").by(nobody).fails(404, "NoSuchBucket"),
			get("/{c}/k").fails(404, "NoSuchBucket"),
			do("DELETE", "/{c}/k").by(nobody).fails(404, "NoSuchBucket"),
		}},
	)
	return section{"access", cases}
}

// anonymousSteps checks that an anonymous client cannot change ACLs or other access settings, even
// if a policy or a grant allows it. Such a change would give rights that outlast the policy or the
// grant.
func anonymousSteps() []step {
	const (
		public    = "x-amz-acl: public-read"
		everybody = "uri=http://acs.amazonaws.com/groups/global/AllUsers"
		ownership = "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>" +
			"</OwnershipControls>"
		block = "<PublicAccessBlockConfiguration><IgnorePublicAcls>false</IgnorePublicAcls>" +
			"</PublicAccessBlockConfiguration>"
		all = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*",` +
			`"Resource":["arn:aws:s3:::{b}","arn:aws:s3:::{b}/*"]}]}`
	)
	logging := "<BucketLoggingStatus><LoggingEnabled><TargetBucket>{b}</TargetBucket><TargetPrefix/><TargetGrants>" +
		grantDocument("{alt}", "READ") + "</TargetGrants></LoggingEnabled></BucketLoggingStatus>"
	refused := func(s step) step { return s.by(nobody).fails(403, denied).shows("Anonymous users cannot") }
	// copied copies the object onto itself, which is another way to replace its ACL.
	copied := put("/{b}/k", "").with("x-amz-copy-source: {b}/k", "x-amz-metadata-directive: REPLACE")
	return []step{
		// First ACLs grant everybody WRITE_ACP, and then a policy allows everybody all actions.
		put("/{b}/k", "x").with("x-amz-grant-write-acp: " + everybody),
		put("/{b}?acl", "").with("x-amz-grant-write-acp: "+everybody, "x-amz-grant-full-control: id={main}"),
		refused(put("/{b}/k?acl", "").with(public)),
		refused(put("/{b}?acl", "").with(public)),
		put("/{b}?policy", all).gives(204),
		refused(put("/{b}/k?acl", "").with(public)),
		refused(put("/{b}/k?acl&versionId=null", "").with(public)),
		refused(put("/{b}?acl", "").with(public)),
		refused(put("/{b}?ownershipControls", ownership)),
		refused(do("DELETE", "/{b}?ownershipControls")),
		refused(put("/{b}?publicAccessBlock", block)),
		refused(do("DELETE", "/{b}?publicAccessBlock")),
		refused(put("/{b}?logging", logging)),
		refused(copied.with(public)),
		put("/{b}?policy", all).by(nobody).fails(405, "MethodNotAllowed"),

		// The policy does let an anonymous client read an ACL, and copy without granting rights to
		// others.
		get("/{b}/k?acl").by(nobody),
		copied.by(nobody).with("x-amz-acl: bucket-owner-full-control"),
		// As at Amazon, an anonymous client may give an ACL to an object that it uploads.
		put("/{b}/own", "y").by(nobody).with(public),

		// Without the policy, only the anonymous client's own upload is public.
		del("/{b}?policy"),
		get("/{b}/k").by(nobody).fails(403, denied),
		get("/{b}/own").by(nobody).exactly("y"),
	}
}
