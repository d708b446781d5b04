//go:build linux

package upgrade

import (
	"fmt"
	"strings"
)

// acls stores a bucket and objects with canned ACLs and with grants to single users.
func acls(c client) checkAfterUpgrade {
	owner := c.newUser("owner")
	guest := c.newUser("guest")
	c = c.as(owner).createBucket("X-Amz-Grant-Full-Control: id="+owner.id, "X-Amz-Grant-Write: id="+guest.id)
	c.put("private", "x")
	c.put("public", "x", "X-Amz-Acl: public-read")
	c.put("users", "x", "X-Amz-Acl: authenticated-read")
	c.put("granted", "x")
	c.put("granted?acl", "", "X-Amz-Grant-Read: id="+guest.id, "X-Amz-Grant-Read-Acp: id="+owner.id)
	c.as(guest).put("of-guest", "x", "X-Amz-Acl: bucket-owner-read")
	c.askAll("/", bucketListing, "?acl", "private?acl", "public?acl", "users?acl", "granted?acl", "of-guest")
	c.as(guest).askAll("granted", "users", "of-guest?acl")
	c.as(guest).ask(403, "GET private")
	c.as(guest).ask(403, "GET ")
	c.anonymous().askAll("public")
	c.anonymous().ask(403, "GET users")

	// After the upgrade, the old grants still apply, and can be withdrawn.
	return func() {
		c.as(guest).put("new", "x")
		c.put("public?acl", "", "X-Amz-Acl: private")
		c.anonymous().do(403, "GET public", "")
		c.put("?acl", "", "X-Amz-Acl: private")
		c.as(guest).await(403, "PUT new", "")
	}
}

// addressees stores ACLs with grants to an email address. After the upgrade, the ACLs must still
// show that address to the account that named it.
func addressees(c client) checkAfterUpgrade {
	owner := c.newUser("owner")
	guest := c.newUser("guest")
	grants := []string{"X-Amz-Grant-Full-Control: id=" + owner.id, "X-Amz-Grant-Read: emailAddress=" + guest.email}
	c = c.as(owner).createBucket(grants...)
	c.put("key", "x", grants...)
	c.await(200, "GET ?acl", guest.email)
	c.await(200, "GET key?acl", guest.email)
	c.askAll("?acl", "key?acl")
	c.as(guest).askAll("key")
	return func() {
		c.put("key?acl", "", grants[0], "X-Amz-Grant-Read-Acp: id="+guest.id)
		// The new ACL names the guest by id, but must still show the email address from the old
		// grant.
		c.await(200, "GET key?acl", guest.email)
		c.as(guest).do(403, "GET key", "")
	}
}

// setPolicy gives the client's bucket a policy. In the statements, BUCKET stands for the bucket's
// ARN.
func (c client) setPolicy(statements ...string) {
	c.Helper()
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
	c.do(204, "PUT ?policy", strings.ReplaceAll(policy, "BUCKET", "arn:aws:s3:::"+c.bucket))
}

// policies stores a bucket policy with conditions and variables. After the upgrade, the policy must
// still apply until it is deleted.
func policies(c client) checkAfterUpgrade {
	guest := c.as(c.newUser("guest"))
	c.createBucket().put("open/a", "x")
	c.put("open/secret", "x", "X-Amz-Tagging: level=secret")
	c.put("closed", "x")

	// Everybody may read open/, except for objects tagged as secret. The guest may read and write
	// below their own id.
	c.setPolicy(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"BUCKET/open/*"}`,
		`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"BUCKET/*",
			"Condition":{"StringEquals":{"s3:ExistingObjectTag/level":"secret"}}}`,
		fmt.Sprintf(`{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":["s3:Put*","s3:GetObject"],
			"Resource":"BUCKET/${aws:userid}/*",
			"Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}`, guest.user.id))
	guest.put(guest.user.id+"/own", "x")
	c.askAll("?policy", "?policyStatus")
	guest.askAll(guest.user.id + "/own")
	c.anonymous().askAll("open/a")
	c.anonymous().ask(403, "GET open/secret")
	c.anonymous().ask(403, "GET closed")
	return func() {
		guest.put(guest.user.id+"/new", "x")
		guest.do(403, "PUT new", "x")
		c.delete("?policy")
		c.anonymous().await(403, "GET open/a", "")
	}
}

// ownership stores the settings besides ACLs and policies that control access to a bucket: object
// ownership, the public access block, and Requester Pays.
func ownership(c client) checkAfterUpgrade {
	enforced := c.in("enforced").createBucket("X-Amz-Object-Ownership: BucketOwnerEnforced")
	enforced.askAll("?ownershipControls")

	blocked := c.in("blocked").createBucket()
	blocked.put("key", "x", "X-Amz-Acl: public-read")
	blocked.put("?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"+
		"<IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>")
	blocked.askAll("?publicAccessBlock")
	blocked.anonymous().ask(403, "GET key")

	guest := c.as(c.newUser("guest"))
	c.createBucket().put("key", "x", "X-Amz-Acl: authenticated-read")
	c.put("?requestPayment", "<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>")
	c.askAll("?requestPayment")
	guest.ask(403, "GET key")
	guest.ask(200, "GET key", "X-Amz-Request-Payer: requester")

	// After the upgrade, the settings still refuse public ACLs. Without the public access block,
	// the old public ACL applies again.
	return func() {
		enforced.do(400, "PUT key", "x", "X-Amz-Acl: public-read")
		blocked.do(403, "PUT new", "x", "X-Amz-Acl: public-read")
		blocked.delete("?publicAccessBlock")
		blocked.anonymous().await(200, "GET key", "")
	}
}

// cors stores a CORS configuration. After the upgrade, it must give the same answers to preflight
// requests, and can be deleted.
func cors(c client) checkAfterUpgrade {
	const origin = "Origin: https://app.example.com"
	c.createBucket().put("?cors", "<CORSConfiguration><CORSRule><ID>app</ID><AllowedOrigin>https://*.example.com"+
		"</AllowedOrigin><AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedHeader>*"+
		"</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>77</MaxAgeSeconds></CORSRule>"+
		"</CORSConfiguration>")
	c.ask(200, "GET ?cors", origin)
	c.anonymous().ask(200, "OPTIONS key", origin, "Access-Control-Request-Method: PUT")
	c.anonymous().ask(403, "OPTIONS key", origin, "Access-Control-Request-Method: DELETE")
	return func() {
		c.delete("?cors")
		c.await(404, "GET ?cors", "")
	}
}

const websiteDomain = "web.test"

// websites stores a website with an index, an error page and redirects. After the upgrade, it must
// serve the old pages and a new one.
func websites(c client) checkAfterUpgrade {
	const public = "X-Amz-Acl: public-read"
	c.createBucket(public).put("?website",
		"<WebsiteConfiguration><IndexDocument><Suffix>index</Suffix></IndexDocument>"+
			"<ErrorDocument><Key>error</Key></ErrorDocument><RoutingRules><RoutingRule>"+
			"<Condition><KeyPrefixEquals>old/</KeyPrefixEquals></Condition>"+
			"<Redirect><ReplaceKeyPrefixWith>new/</ReplaceKeyPrefixWith></Redirect>"+
			"</RoutingRule></RoutingRules></WebsiteConfiguration>")
	c.put("index", "welcome", public)
	c.put("error", "sorry", public)
	c.put("moved", "", public, "X-Amz-Website-Redirect-Location: /index")
	c.askAll("?website", "moved")
	host := "Host: " + c.bucket + "." + websiteDomain
	for page, status := range map[string]int{"/": 200, "/missing": 404, "/moved": 301, "/old/page": 301} {
		c.anonymous().ask(status, "GET "+page, host)
	}
	return func() {
		c.put("dir/index", "new", public)
		c.anonymous().wantContent("/dir/", "new", host)
	}
}

// configurations stores the small bucket configurations that have no test of their own in this
// package, such as accelerate and metrics. The returned function changes them after the upgrade.
func configurations(c client) checkAfterUpgrade {
	c.createBucket()
	documents := map[string]string{
		"?abac":           "<AbacStatus><Status>Enabled</Status></AbacStatus>",
		"?accelerate":     "<AccelerateConfiguration><Status>Enabled</Status></AccelerateConfiguration>",
		"?metrics&id=a":   "<MetricsConfiguration><Id>a</Id><Filter><Prefix>p</Prefix></Filter></MetricsConfiguration>",
		"?analytics&id=a": "<AnalyticsConfiguration><Id>a</Id><StorageClassAnalysis/></AnalyticsConfiguration>",
		"?intelligent-tiering&id=a": "<IntelligentTieringConfiguration><Id>a</Id><Status>Enabled</Status><Tiering>" +
			"<AccessTier>ARCHIVE_ACCESS</AccessTier><Days>90</Days></Tiering></IntelligentTieringConfiguration>",
	}
	for target, document := range documents {
		// S3 answers with 204 for the configurations that have an id, and with 200 for the others.
		if strings.Contains(target, "&id=") {
			c.do(204, "PUT "+target, document)
		} else {
			c.put(target, document)
		}
		c.askAll(target)
	}
	return func() {
		c.do(204, "PUT ?metrics&id=b", "<MetricsConfiguration><Id>b</Id></MetricsConfiguration>")
		c.await(200, "GET ?metrics", "<Id>a</Id>")
		c.delete("?analytics&id=a")
	}
}

// largeSettings stores lifecycle rules and a website configuration that are too large to fit into
// the name server's record of their bucket. After the upgrade, they can be replaced and deleted.
func largeSettings(c client) checkAfterUpgrade {
	c.createBucket()
	// rules returns a lifecycle configuration with 1000 rules, whose ids begin with id.
	rules := func(id string) string {
		var all strings.Builder
		for i := range 1000 {
			fmt.Fprintf(&all, "<Rule><ID>%s%d</ID><Filter><Prefix>%[2]d/</Prefix></Filter><Status>Enabled</Status>"+
				"<Expiration><Days>9999</Days></Expiration></Rule>", id, i)
		}
		return "<LifecycleConfiguration>" + all.String() + "</LifecycleConfiguration>"
	}
	long := strings.Repeat("a", 1000)
	c.put("?lifecycle", rules("old"))
	c.put("?website", "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><RoutingRules>"+
		strings.Repeat("<RoutingRule><Condition><KeyPrefixEquals>"+long+"</KeyPrefixEquals></Condition><Redirect>"+
			"<ReplaceKeyWith>"+long+"</ReplaceKeyWith></Redirect></RoutingRule>", 50)+
		"</RoutingRules></WebsiteConfiguration>")
	c.askAll("?lifecycle")
	c.askAll("?website")
	return func() {
		c.put("?lifecycle", rules("new"))
		c.await(200, "GET ?lifecycle", "<ID>new999</ID>")
		c.delete("?website")
	}
}
