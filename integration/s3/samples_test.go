package s3

import (
	"fmt"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/integration/conform"
	"ostor/internal/testkit/must"
)

// sample is a valid request for one operation of the gateway, which alice may send. TestAttacks
// fails if an operation has no sample.
type sample struct {
	op string // the name of the operation in metrics
	ask
	status    int    // the expected status of the reply
	shows     string // the reply contains this text
	everybody bool   // every user may send this request
	unsigned  bool   // TestAttacks neither signs nor attacks this request
	onlyV4    bool   // the operation refuses signature version 2
	noURL     bool   // the operation refuses presigned URLs
}

// samples sets up the site, and returns a sample of each operation. All of them get their expected
// reply if they are sent in this order: a request that deletes something comes after the requests
// that need it.
func (s *site) samples() []sample {
	f := s.setUp()
	get := func(op, target string) sample {
		return sample{op: op, method: "GET", target: target, status: 200}
	}
	// shown is like get, but the reply must contain text.
	shown := func(op, target, text string) sample {
		return sample{op: op, method: "GET", target: target, status: 200, shows: text}
	}
	put := func(op, target, body string, header ...string) sample {
		return sample{op: op, method: "PUT", target: target, body: body, header: header, status: 200}
	}
	del := func(op, target string) sample {
		return sample{op: op, method: "DELETE", target: target, status: 204}
	}
	post := func(op, target, body string, header ...string) sample {
		return sample{op: op, method: "POST", target: target, body: body, header: header, status: 200}
	}
	// control returns a request of the S3 Control API for the tags of the bucket "ruled".
	control := func(op, method, query, body string, status int, text string) sample {
		return sample{op: op, status: status, shows: text, onlyV4: true, ask: ask{method: method, body: body,
			target: "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Aruled" + query,
			header: []string{"X-Amz-Account-Id: " + s.alice.ID.String()}}}
	}
	deletes := "<Delete><Object><Key>old</Key></Object></Delete>"
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	list := []sample{
		get("ListBuckets", "/"),
		shown("GetUsage", "/?usage", "<Bucket>box</Bucket>"),
		{op: "ListenNotification", ask: ask{method: "GET", target: "/?events=s3%3AObjectCreated%3APut"}, status: 200,
			shows: "Records", noURL: true, everybody: true},
		{op: "ListenBucketNotification", ask: ask{method: "GET", target: "/box?events=s3%3AObjectCreated%3APut"},
			status: 200, shows: "Records", noURL: true},
		put("CreateBucket", "/new", ""),
		{op: "HeadBucket", ask: ask{method: "HEAD", target: "/box"}, status: 200},
		get("GetBucketLocation", "/box?location"),
		get("GetBucketVersioning", "/box?versioning"),
		get("GetBucketAcl", "/box?acl"),
		put("PutBucketAcl", "/box?acl", "", "X-Amz-Acl: private"),
		get("ListObjects", "/box"),
		get("ListObjectsV2", "/box?list-type=2"),
		get("ListObjectVersions", "/box?versions"),
		get("ListMultipartUploads", "/box?uploads"),
		put("PutBucketRequestPayment", "/box?requestPayment",
			"<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>"),
		shown("GetBucketRequestPayment", "/box?requestPayment", "<Payer>BucketOwner</Payer>"),

		put("PutBucketLifecycleConfiguration", "/box?lifecycle", "<LifecycleConfiguration><Rule><Filter/>"+
			"<Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"),
		shown("GetBucketLifecycleConfiguration", "/box?lifecycle", "<Days>9</Days>"),
		del("DeleteBucketLifecycle", "/box?lifecycle"),

		{op: "HeadObject", ask: ask{method: "HEAD", target: "/box/key"}, status: 200},
		get("GetObject", "/box/key"),
		get("GetObjectAcl", "/box/key?acl"),
		put("PutObjectAcl", "/box/key?acl", "", "X-Amz-Acl: private"),
		{op: "GetObjectAttributes", ask: ask{method: "GET", target: "/box/key?attributes",
			header: []string{"X-Amz-Object-Attributes: ETag"}}, status: 200},
		get("GetObjectTagging", "/box/key?tagging"),
		put("PutObjectTagging", "/box/key?tagging", tagXML("a", "c")),
		del("DeleteObjectTagging", "/box/key?tagging"),
		put("PutObject", "/box/put", "c0ntent"),
		put("CopyObject", "/box/copy", "", "X-Amz-Copy-Source: box/key"),
		post("DeleteObjects", "/box?delete", deletes, md5Header(deletes)),
		del("DeleteObject", "/box/older"),

		post("CreateMultipartUpload", "/box/begun?uploads", ""),
		get("ListParts", "/box/parts?uploadId="+f.upload),
		put("UploadPart", "/box/parts?partNumber=2&uploadId="+f.upload, "c0ntent"),
		put("UploadPartCopy", "/box/parts?partNumber=3&uploadId="+f.upload, "", "X-Amz-Copy-Source: box/key"),
		post("CompleteMultipartUpload", "/box/parts?uploadId="+f.upload,
			"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+f.etag+
				"</ETag></Part></CompleteMultipartUpload>"),
		del("AbortMultipartUpload", "/box/aborted?uploadId="+f.aborted),

		get("GetBucketTagging", "/ruled?tagging"),
		put("PutBucketTagging", "/ruled?tagging", tagXML("a", "c")),
		control("TagResource", "POST", "",
			"<TagResourceRequest><Tags><Tag><Key>b</Key><Value>d</Value></Tag></Tags></TagResourceRequest>", 204, ""),
		control("ListTagsForResource", "GET", "", "", 200, "<Key>b</Key>"),
		control("UntagResource", "DELETE", "?tagKeys=b", "", 204, ""),
		get("GetBucketCors", "/ruled?cors"),
		put("PutBucketCors", "/ruled?cors", corsOfAny),
		put("PutBucketLogging", "/ruled?logging", loggingXML),
		shown("GetBucketLogging", "/ruled?logging", "<TargetBucket>logs</TargetBucket>"),
		put("PutBucketNotificationConfiguration", "/ruled?notification", notificationXML,
			"X-Amz-Skip-Destination-Validation: true"),
		shown("GetBucketNotificationConfiguration", "/ruled?notification", "<Id>all</Id>"),
		get("GetBucketPolicy", "/ruled?policy"),
		get("GetBucketPolicyStatus", "/ruled?policyStatus"),
		put("PutBucketPolicy", "/ruled?policy", f.policy),
		get("GetBucketOwnershipControls", "/ruled?ownershipControls"),
		put("PutBucketOwnershipControls", "/ruled?ownershipControls", ownershipXML),
		get("GetBucketEncryption", "/ruled?encryption"),
		put("PutBucketEncryption", "/ruled?encryption", encryptionXML),
		get("GetPublicAccessBlock", "/ruled?publicAccessBlock"),
		put("PutPublicAccessBlock", "/ruled?publicAccessBlock", blockXML),
		put("PutBucketAbac", "/ruled?abac", "<AbacStatus><Status>Enabled</Status></AbacStatus>"),
		shown("GetBucketAbac", "/ruled?abac", "<Status>Enabled</Status>"),
		put("PutBucketAccelerateConfiguration", "/ruled?accelerate",
			"<AccelerateConfiguration><Status>Suspended</Status></AccelerateConfiguration>"),
		shown("GetBucketAccelerateConfiguration", "/ruled?accelerate", "<Status>Suspended</Status>"),
		put("PutBucketAnalyticsConfiguration", "/ruled?analytics&id=a",
			"<AnalyticsConfiguration><Id>a</Id><StorageClassAnalysis/></AnalyticsConfiguration>"),
		shown("GetBucketAnalyticsConfiguration", "/ruled?analytics&id=a", "<Id>a</Id>"),
		shown("ListBucketAnalyticsConfigurations", "/ruled?analytics", "<Id>a</Id>"),
		put("PutBucketIntelligentTieringConfiguration", "/ruled?intelligent-tiering&id=a",
			"<IntelligentTieringConfiguration><Id>a</Id><Status>Enabled</Status><Tiering><Days>90</Days>"+
				"<AccessTier>ARCHIVE_ACCESS</AccessTier></Tiering></IntelligentTieringConfiguration>"),
		shown("GetBucketIntelligentTieringConfiguration", "/ruled?intelligent-tiering&id=a", "<Id>a</Id>"),
		shown("ListBucketIntelligentTieringConfigurations", "/ruled?intelligent-tiering", "<Id>a</Id>"),
		put("PutBucketMetricsConfiguration", "/ruled?metrics&id=a",
			"<MetricsConfiguration><Id>a</Id></MetricsConfiguration>"),
		shown("GetBucketMetricsConfiguration", "/ruled?metrics&id=a", "<Id>a</Id>"),
		shown("ListBucketMetricsConfigurations", "/ruled?metrics", "<Id>a</Id>"),
		del("DeleteBucketAnalyticsConfiguration", "/ruled?analytics&id=a"),
		del("DeleteBucketIntelligentTieringConfiguration", "/ruled?intelligent-tiering&id=a"),
		del("DeleteBucketMetricsConfiguration", "/ruled?metrics&id=a"),
		put("PutBucketInventoryConfiguration", "/ruled?inventory&id=a",
			"<InventoryConfiguration><Id>a</Id><Destination><S3BucketDestination><Bucket>arn:aws:s3:::lists</Bucket>"+
				"<Format>CSV</Format></S3BucketDestination></Destination><IsEnabled>true</IsEnabled>"+
				"<IncludedObjectVersions>All</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule>"+
				"</InventoryConfiguration>"),
		shown("GetBucketInventoryConfiguration", "/ruled?inventory&id=a", "<Id>a</Id>"),
		shown("ListBucketInventoryConfigurations", "/ruled?inventory", "<Id>a</Id>"),
		del("DeleteBucketInventoryConfiguration", "/ruled?inventory&id=a"),
		del("DeleteBucketTagging", "/ruled?tagging"),
		del("DeleteBucketCors", "/ruled?cors"),
		del("DeleteBucketPolicy", "/ruled?policy"),
		del("DeleteBucketOwnershipControls", "/ruled?ownershipControls"),
		del("DeleteBucketEncryption", "/ruled?encryption"),
		del("DeletePublicAccessBlock", "/ruled?publicAccessBlock"),
		put("PutBucketWebsite", "/ruled?website", websiteXML),
		shown("GetBucketWebsite", "/ruled?website", "<Suffix>index.html</Suffix>"),
		del("DeleteBucketWebsite", "/ruled?website"),

		get("GetObjectLockConfiguration", "/vault?object-lock"),
		put("PutObjectLockConfiguration", "/vault?object-lock",
			"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"),
		get("GetObjectRetention", "/vault/key?retention"),
		put("PutObjectRetention", "/vault/key?retention",
			"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>"+until+"</RetainUntilDate></Retention>",
			"X-Amz-Bypass-Governance-Retention: true"),
		get("GetObjectTorrent", "/box/key?torrent"),
		shown("ListObjectAnnotations", "/box/key?annotation", "<AnnotationCount>0<"),
		shown("GetObjectAnnotation", "/box/key?annotation&annotationName=a", "NoSuchAnnotation"),
		post("RestoreObject", "/box/key?restore", "<RestoreRequest><Days>1</Days></RestoreRequest>"),
		put("UpdateObjectEncryption", "/box/key?encryption", "<ObjectEncryption><SSE-KMS><KMSKeyArn>"+
			"arn:aws:kms:us-east-1:000000000000:key/s3</KMSKeyArn></SSE-KMS></ObjectEncryption>"),
		get("GetObjectLegalHold", "/vault/key?legal-hold"),
		put("PutObjectLegalHold", "/vault/key?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"),

		put("PutBucketVersioning", "/box?versioning", versioningXML("Enabled")),
		del("DeleteBucket", "/empty"),
		put("PutBucketReplication", "/box?replication", replicationXML("vault")),
		shown("GetBucketReplication", "/box?replication", "<ID>all</ID>"),
		del("DeleteBucketReplication", "/box?replication"),
		get("NotImplemented", "/box?metadataTable"),
	}

	// Adjust the samples that differ from the defaults of the functions above.
	for i := range list {
		switch list[i].op {
		case "ListBuckets", "GetUsage", "CreateBucket":
			list[i].everybody = true
		case "NotImplemented":
			list[i].status = 501
		case "GetObjectTorrent", "GetObjectAnnotation":
			list[i].status = 404
		case "UpdateObjectEncryption": // the object is not encrypted
			list[i].status = 400
			list[i].shows = "<Code>InvalidRequest</Code>"
		case "RestoreObject":
			list[i].status = 403
			list[i].shows = "InvalidObjectState"
		case "PutBucketTagging", "PutBucketPolicy", "PutBucketAnalyticsConfiguration", "PutBucketMetricsConfiguration",
			"PutBucketIntelligentTieringConfiguration", "PutBucketInventoryConfiguration":
			list[i].status = 204
		}
	}

	// TestAttacks sends the remaining samples as they are, without signing or attacking them.
	return append(list,
		sample{op: "OptionsObject", ask: ask{method: "OPTIONS", target: "/box/key",
			header: []string{"Origin: https://page.example", "Access-Control-Request-Method: GET"}}, status: 200,
			unsigned: true},
		sample{op: "Website", ask: ask{method: "GET", target: "/", host: "pages." + conform.WebsiteDomain,
			anonymous: true}, status: 200, shows: "c0ntent", unsigned: true},
		sample{op: "SecurityToken", ask: s.signedSTS("Action=GetCallerIdentity&Version=2011-06-15"), status: 200,
			unsigned: true},
		sample{op: "IAM", ask: s.signedFor("iam", "Action=ListUsers&Version=2010-05-08"), status: 200, unsigned: true},
		// TestMinIOAdminSignature attacks the signature of MinIO's admin API.
		sample{op: "MinIOAdmin", ask: ask{method: "GET", target: "/minio/admin/v3/groups",
			header: []string{"User-Agent: MinIO madmin-go/3"}}, status: 200, unsigned: true},
		// TestFormAttacks has the attacks on the forms of PostObject.
		sample{op: "PostObject", ask: s.goodForm("V4", &s.alice).ask("/box"), status: 204, unsigned: true})
}

const (
	corsOfAny = "<CORSConfiguration><CORSRule><AllowedOrigin>https://page.example</AllowedOrigin>" +
		"<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"
	websiteXML = "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>" +
		"</WebsiteConfiguration>"
	encryptionXML = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" +
		"AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
	ownershipXML = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership>" +
		"</Rule></OwnershipControls>"
	notificationXML = "<NotificationConfiguration><TopicConfiguration><Id>all</Id><Topic>arn:aws:sns:::t</Topic>" +
		"<Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>"
	loggingXML = "<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket><TargetPrefix/>" +
		"</LoggingEnabled></BucketLoggingStatus>"
	blockXML = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>" +
		"</PublicAccessBlockConfiguration>"
)

// fixture has the values from setUp that the samples need. upload is the id of the upload of
// box/parts, and etag is the ETag of its only part. aborted is the id of the upload of box/aborted,
// which a sample aborts. policy is the policy of the bucket "ruled".
type fixture struct{ upload, aborted, etag, policy string }

// setUp creates the IAM user, buckets, objects and uploads that the samples need. All objects are
// private, except for the index page of the website.
func (s *site) setUp() fixture {
	var err error
	s.iamUser, err = s.accounts.Create(s.t.Context(),
		account.CreateOptions{Email: "member@example.com", Owner: s.alice.ID})
	must.Succeed(s.t, err)
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", who: &s.iamUser})
	for _, name := range []string{"box", "empty", "ruled"} {
		s.bucket(name)
	}
	s.want(200, "", ask{method: "PUT", target: "/vault", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	s.want(200, "", ask{method: "PUT", target: "/logs", header: []string{"X-Amz-Acl: log-delivery-write"}})
	s.want(200, "", ask{method: "PUT", target: "/bobs", who: &s.bob})
	s.want(200, "", ask{method: "PUT", target: "/bobs/secret", who: &s.bob, body: "s3cr3t"})
	for _, key := range []string{"box/key", "box/old", "box/older", "vault/key"} {
		s.want(200, "", ask{method: "PUT", target: "/" + key, body: "c0ntent"})
	}
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	s.want(200, "", ask{method: "PUT", target: "/vault/key?retention",
		body: "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + until + "</RetainUntilDate></Retention>"})
	s.want(200, "", ask{method: "PUT", target: "/vault/key?legal-hold",
		body: "<LegalHold><Status>OFF</Status></LegalHold>"})
	s.want(200, "", ask{method: "PUT", target: "/box/key?tagging", body: tagXML("a", "b")})

	// The bucket "pages" is a website.
	s.bucket("pages")
	s.want(200, "", ask{method: "PUT", target: "/pages?website", body: websiteXML})
	s.want(200, "", ask{method: "PUT", target: "/pages/index.html", body: "c0ntent",
		header: []string{"X-Amz-Acl: public-read"}})

	// The bucket "ruled" has the settings that the samples read and delete.
	f := fixture{policy: fmt.Sprintf(`{"Statement":[{"Effect":"Deny","Principal":{"CanonicalUser":%q},
		"Action":"s3:GetObject","Resource":"arn:aws:s3:::ruled/forbidden"}]}`, s.bob.ID)}
	for sub, body := range map[string]string{"tagging": tagXML("a", "b"), "cors": corsOfAny,
		"ownershipControls": ownershipXML, "publicAccessBlock": blockXML, "policy": f.policy,
		"encryption": encryptionXML} {
		if got := s.do(ask{method: "PUT", target: "/ruled?" + sub, body: body}); got.status/100 != 2 {
			s.t.Fatalf("put %s of a bucket: %d %s", sub, got.status, got.body)
		}
	}
	f.upload = s.want(200, "", ask{method: "POST", target: "/box/parts?uploads"}).between("UploadId")
	f.aborted = s.want(200, "", ask{method: "POST", target: "/box/aborted?uploads"}).between("UploadId")
	s.want(200, "", ask{method: "PUT", target: "/box/parts?partNumber=1&uploadId=" + f.upload, body: "c0ntent"})
	f.etag = strings.Trim(etagOf("c0ntent"), `"`)
	return f
}

// signedSTS returns a request of alice to the Security Token Service, with its signature.
func (s *site) signedSTS(form string) ask { return s.signedFor("sts", form) }

// signedFor returns a request that posts a form, with alice's signature for a service such as
// "iam". The request is marked as anonymous, so that site.do does not sign it again.
func (s *site) signedFor(service, form string) ask {
	a := ask{method: "POST", target: "/", body: form, anonymous: true,
		header: []string{"Content-Type: application/x-www-form-urlencoded"}}
	r := s.request(a)
	err := signer().SignHTTP(s.t.Context(), credentials(&s.alice), r, hashOf(form), service, "us-east-1", time.Now())
	must.Succeed(s.t, err)
	for _, name := range []string{"Authorization", "X-Amz-Date"} {
		a.header = append(a.header, name+": "+r.Header.Get(name))
	}
	return a
}

// goodForm returns a valid POST form that stores box/form, signed by who. version is the
// signature's version, "V2" or "V4". The last field of the form is the object's key.
func (s *site) goodForm(version string, who *account.User) form {
	if version == "V2" {
		return form{fields: append(signV2(who, policy(time.Hour, inBox, anyKey)), "key", "form"), file: "c0ntent"}
	}
	fields, conditions := v4Fields(who)
	return form{fields: append(signV4(who, fields, policy(time.Hour, append(conditions, inBox, anyKey)...)), "key",
		"form"), file: "c0ntent"}
}

func tagXML(key, value string) string {
	return "<Tagging><TagSet><Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
}

// completeXML returns the body of a CompleteMultipartUpload. etags are the ETags of the parts 1, 2
// and so on.
func completeXML(etags ...string) string {
	var parts strings.Builder
	for i, etag := range etags {
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	return "<CompleteMultipartUpload>" + parts.String() + "</CompleteMultipartUpload>"
}

// aclXML is an ACL that grants a user READ.
func aclXML(user string) string {
	return "<AccessControlPolicy><Owner><ID>" + user + "</ID></Owner><AccessControlList><Grant>" +
		`<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>` + user +
		"</ID></Grantee><Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>"
}
