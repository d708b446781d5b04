package conform

import "strings"

// WebsiteDomain is the domain under which a [Site] serves websites. It ends in localhost, because
// browsers resolve such names to their own host without DNS.
const WebsiteDomain = "web.localhost"

// browse returns the request that a browser sends for a page of the bucket's website. path can have
// a query.
func browse(path string) step { return get(path).by(nobody).with("Host: {b}." + WebsiteDomain) }

// browseHead returns a HEAD request for a page of the bucket's website.
func browseHead(path string) step {
	st := browse(path)
	st.method = "HEAD"
	return st
}

// redirects expects a redirect with the given status and location, and without a body.
func (s step) redirects(status int, to string) step {
	return s.gives(status).replyHeader("Location: "+to, "Content-Length: 0")
}

// website returns a PutBucketWebsite request with the index document index.html. The parameter
// "more" is further XML for the configuration.
func website(more string) step {
	return put("/{b}?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>"+
		more+"</WebsiteConfiguration>")
}

const errorDocument = "<ErrorDocument><Key>oops.html</Key></ErrorDocument>"

// routes returns the RoutingRules element of a website configuration.
func routes(rules ...string) string {
	return "<RoutingRules><RoutingRule>" + strings.Join(rules, "</RoutingRule><RoutingRule>") +
		"</RoutingRule></RoutingRules>"
}

// rule returns the XML inside a website's RoutingRule. condition and redirect are the XML inside
// the elements of these names. If condition is "", the rule has no Condition element.
func rule(condition, redirect string) string {
	if condition != "" {
		condition = "<Condition>" + condition + "</Condition>"
	}
	return condition + "<Redirect>" + redirect + "</Redirect>"
}

// prefix returns the condition of a routing rule that matches the keys which begin with p.
func prefix(p string) string { return "<KeyPrefixEquals>" + p + "</KeyPrefixEquals>" }

const on404 = "<HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals>"

// websiteCases test the hosting of static websites.
func websiteCases() section {
	publicPage := func(key, body string) step {
		return put("/{b}/"+key, body).with("x-amz-acl: public-read", "Content-Type: text/html")
	}
	redirectAll := func(protocol string) step {
		return put("/{b}?website", "<WebsiteConfiguration><RedirectAllRequestsTo><HostName>example.com</HostName>"+
			protocol+"</RedirectAllRequestsTo></WebsiteConfiguration>")
	}
	// open sets a policy that lets everybody read all objects under a condition, or always for "".
	open := func(condition string) step {
		return put("/{b}?policy", allow("s3:GetObject", "{b}/*", condition)).gives(204)
	}
	publicList := put("/{b}?acl", "").with("x-amz-acl: public-read")
	return section{"websites", []testCase{
		{"configuration", websiteErrors()},
		{"pages", []step{
			browse("/").gives(404, "<li>Code: NoSuchWebsiteConfiguration</li>", "<li>BucketName: {b}</li>"),
			website(""),
			publicPage("index.html", "home"),
			publicPage("docs/index.html", "docs"),
			publicPage("docs/a%20b", "0123456789"),
			publicPage("%2Fevil.test/index.html", "evil"),
			put("/{b}/private", "secret"),
			put("/{b}/private/index.html", "secret"),
			browse("/").shows("home").replyHeader("Content-Type: text/html", "ETag: *", "Accept-Ranges: bytes"),
			browse("/?acl&versionId=x&response-content-type=a&a=1&a=2").shows("home"),
			browse("/index.html").shows("home"),
			browse("/docs/").shows("docs"),
			browse("/docs?x=y").redirects(302, "/docs/"),
			// For a key that begins with a slash, the redirect must keep the slash escaped. A
			// browser would take //evil.test/ for another host.
			browse("/%2Fevil.test").redirects(302, "/%2Fevil.test/"),
			browse("/%2Fevil.test/").shows("evil"),
			browse("/docs/a%20b").shows("0123456789"),
			browse("/docs/a%20b").with("Range: bytes=2-4").gives(206, "234").replyHeader("Content-Range: bytes 2-4/10"),
			browse("/docs/a%20b").with("Range: bytes=20-").gives(416, "<li>Code: InvalidRange</li>"),
			browse("/").with("If-None-Match: *").gives(304),
			browse("/").with("If-Match: x").gives(412, "<h1>412 Precondition Failed</h1>"),
			browseHead("/").replyHeader("Content-Length: 4"),
			browseHead("/none").gives(403).replyHeader("x-amz-error-code: AccessDenied"),
			// Users who may not list the bucket learn nothing about private keys.
			browse("/none").gives(403, "<title>403 Forbidden</title>", "<li>Code: AccessDenied</li>"),
			browse("/private").gives(403, "<li>Code: AccessDenied</li>").hides("secret"),
			browse("/private/").gives(403, "<li>Code: AccessDenied</li>").hides("secret"),
			publicList,
			browse("/none").gives(404, "<html>\n<head><title>404 Not Found</title></head>\n<body>\n"+
				"<h1>404 Not Found</h1>\n<ul>\n<li>Code: NoSuchKey</li>\n"+
				"<li>Message: The specified key does not exist.</li>\n<li>Key: none</li>\n<li>RequestId: ",
				"</li>\n<li>HostId: ", "</li>\n</ul>\n<hr/>\n</body>\n</html>\n").
				replyHeader("Content-Type: text/html; charset=utf-8", "x-amz-error-code: NoSuchKey"),
			browse("/none/").gives(404, "<li>Key: none/index.html</li>"),
			browse("/private").gives(403),
			browse("/%3Cscript%3Ealert(1)%3C/script%3E").gives(404, "&lt;script&gt;alert(1)&lt;/script&gt;").
				hides("<script").replyHeader("Content-Security-Policy: *"),
			browse("/"+strings.Repeat("k", 1025)).gives(400, "<li>Code: KeyTooLongError</li>"),
			post("/", "x").by(nobody).with("Host: {b}."+WebsiteDomain).
				gives(405, "<li>Code: MethodNotAllowed</li>", "<li>Method: POST</li>").replyHeader("Allow: GET, HEAD"),
			put("/none", "x").with("Host: {b}." + WebsiteDomain).gives(405),
			// A website ignores signatures, so not even the owner can read a private page.
			get("/private").with("Host: {b}." + WebsiteDomain).gives(403).hides("secret"),
			get("/").by(nobody).with("Host: {c}."+WebsiteDomain).gives(404, "<li>Code: NoSuchBucket</li>"),
			get("/{b}/index.html").by(nobody).with("Host: "+WebsiteDomain).gives(404, "<li>Code: NoSuchBucket</li>"),
			del("/{b}?website"),
			browse("/").gives(404, "<li>Code: NoSuchWebsiteConfiguration</li>"),
		}},
		{"error document", []step{
			website(errorDocument),
			// If the error document cannot be read, the page shows both the request's error and the
			// document's.
			browse("/none").gives(403, "<li>Code: AccessDenied</li>", "Retrieve a Custom Error Document</h3>",
				"<li>Key: oops.html</li>"),
			publicList,
			browse("/none").gives(404, "<li>Key: none</li>", "<li>Key: oops.html</li>").times("Code: NoSuchKey", 2),
			put("/{b}/oops.html", "secret"),
			browse("/none").gives(404, "<li>Code: NoSuchKey</li>", "<li>Code: AccessDenied</li>").hides("secret"),
			publicPage("oops.html", "0123456789"),
			put("/{b}/private", "secret"),
			// The range and the condition of the request do not apply to the error document.
			browse("/none").with("Range: bytes=2-4", "If-None-Match: *").gives(404, "0123456789").
				replyHeader("Content-Type: text/html", "x-amz-error-code: NoSuchKey"),
			browse("/private").gives(403, "0123456789").replyHeader("x-amz-error-code: AccessDenied"),
			browseHead("/none").gives(404).replyHeader("Content-Length: 10"),
			publicPage("oops.html", "").with("x-amz-website-redirect-location: /sorry"),
			browse("/none").redirects(301, "/sorry"),
		}},
		{"routing rules", []step{
			publicList,
			publicPage("index.html", "home"),
			publicPage("old/page", "never shown"),
			website(errorDocument + routes(
				rule(prefix("old/"), "<ReplaceKeyPrefixWith>new/</ReplaceKeyPrefixWith>"),
				rule(prefix("cut/"), "<ReplaceKeyPrefixWith></ReplaceKeyPrefixWith><Protocol>https</Protocol>"),
				rule(prefix("gone/"), "<ReplaceKeyWith>gone page.html</ReplaceKeyWith>"+
					"<HttpRedirectCode>307</HttpRedirectCode>"),
				rule(prefix("host/"), "<HostName>example.com</HostName>"),
				rule(prefix("query/"), "<ReplaceKeyPrefixWith>find?key=</ReplaceKeyPrefixWith>"),
				rule(prefix("line"), "<ReplaceKeyWith>a&#13;&#10;Set-Cookie: b=c</ReplaceKeyWith>"),
				rule(prefix("both/")+on404, "<ReplaceKeyWith>both.html</ReplaceKeyWith>"),
				rule(on404, "<HostName>errors.test</HostName><ReplaceKeyPrefixWith>404/</ReplaceKeyPrefixWith>"))),
			browse("/").shows("home"),
			browse("/old/page").redirects(301, "http://{b}."+WebsiteDomain+"/new/page"),
			browse("/old/").redirects(301, "http://{b}."+WebsiteDomain+"/new/"),
			browse("/cut/a%3Fb?c=d").redirects(301, "https://{b}."+WebsiteDomain+"/a%3Fb?c=d"),
			browse("/gone/x").redirects(307, "http://{b}."+WebsiteDomain+"/gone%20page.html"),
			browse("/host/x").redirects(301, "http://example.com/host/x"),
			browse("/query/x%26y?z").redirects(301, "http://{b}."+WebsiteDomain+"/find?key=x%26y&z"),
			browse("/line").redirects(301, "http://{b}."+WebsiteDomain+"/a%0D%0ASet-Cookie:%20b=c").
				replyHeader("Set-Cookie:"),
			browse("/both/x").redirects(301, "http://{b}."+WebsiteDomain+"/both.html"),
			browse("/x").redirects(301, "http://errors.test/404/x"),
			website(routes(rule("", "<HostName>example.com</HostName>"))),
			browse("/").redirects(301, "http://example.com/"),
		}},
		{"redirect all", []step{
			redirectAll(""),
			get("/{b}?website").shows("<RedirectAllRequestsTo><HostName>example.com</HostName>" +
				"</RedirectAllRequestsTo>"),
			browse("/").redirects(301, "http://example.com/"),
			browse("/a%2Fb/c?d=e").redirects(301, "http://example.com/a%2Fb/c?d=e"),
			redirectAll("<Protocol>https</Protocol>"),
			browse("/a").redirects(301, "https://example.com/a"),
		}},
		{"access", []step{
			website(""),
			put("/{b}/index.html", "home"),
			browse("/").gives(403),
			open(`"StringLike":{"aws:Referer":"https://page.test/*"}`),
			browse("/").gives(403),
			browse("/").with("Referer: https://page.test/x").shows("home"),
			open(`"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}`),
			browse("/").gives(403),
			open(""),
			browse("/").shows("home"),
			browse("/none").gives(403, "<li>Code: AccessDenied</li>"),
			put("/{b}/folder/index.html", "folder"),
			browse("/folder").redirects(302, "/folder/"),
			put("/{b}?publicAccessBlock", "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true"+
				"</RestrictPublicBuckets></PublicAccessBlockConfiguration>"),
			browse("/").gives(403).hides("home"),
			del("/{b}?publicAccessBlock"),
			browse("/").shows("home"),
			browse("/").with("Origin: https://x.test").replyHeader("Access-Control-Allow-Origin: *"),
			put("/{b}?requestPayment", payment("Requester")),
			browse("/").with("x-amz-request-payer: requester").gives(403, "<li>Code: AccessDenied</li>"),
		}},
		{"domain of a customer", []step{
			put("/www.{c}.test", ""),
			put("/www.{c}.test/index.html", "home").with("x-amz-acl: public-read"),
			put("/www.{c}.test?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix>"+
				"</IndexDocument></WebsiteConfiguration>"),
			get("/").by(nobody).with("Host: www.{c}.test").shows("home"),
			get("/").by(nobody).with("Host: WWW.{c}.test.:80").shows("home"),
			get("/").by(nobody).with("Host: www.{c}.test." + WebsiteDomain).shows("home"),
			get("/").by(nobody).with("Host: {c}.test").gives(404, "<li>Code: NoSuchBucket</li>"),
		}},
	}}
}

// websiteErrors returns steps with the website configurations that Amazon refuses. They expect
// Amazon's error messages.
func websiteErrors() []step {
	conf := func(inner string) step {
		return put("/{b}?website", "<WebsiteConfiguration>"+inner+"</WebsiteConfiguration>")
	}
	refused := func(st step, message string) step { return st.fails(400, "InvalidRequest").shows(message) }
	const all = "<RedirectAllRequestsTo><HostName>example.com</HostName></RedirectAllRequestsTo>"
	return []step{
		get("/{b}?website").fails(404, "NoSuchWebsiteConfiguration"),
		del("/{b}?website"),
		website(errorDocument + routes(rule(prefix("a")+on404, "<HostName>h</HostName>"+
			"<HttpRedirectCode>302</HttpRedirectCode><Protocol>http</Protocol><ReplaceKeyWith>b</ReplaceKeyWith>"))),
		get("/{b}?website").shows(`<WebsiteConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`+
			"<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"+errorDocument+
			"<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>a</KeyPrefixEquals>"+on404+"</Condition>",
			"<HostName>h</HostName>", "<HttpRedirectCode>302</HttpRedirectCode>", "<Protocol>http</Protocol>",
			"<ReplaceKeyWith>b</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>").
			hides("ReplaceKeyPrefixWith"),
		get("/{b}?website").by(alt).fails(403, denied),
		website("").by(alt).fails(403, denied),
		do("DELETE", "/{b}?website").by(nobody).fails(403, denied),
		put("/{b}?website", "").fails(400, "MissingRequestBodyError"),
		put("/{b}?website", "<WebsiteConfiguration>").fails(400, "MalformedXML"),
		conf("").fails(400, "InvalidArgument").shows("A value for IndexDocument Suffix must be provided if " +
			"RedirectAllRequestsTo is empty</Message><ArgumentName>IndexDocument</ArgumentName>" +
			"<ArgumentValue>null</ArgumentValue>"),
		conf(errorDocument).fails(400, "InvalidArgument"),
		conf("<IndexDocument><Suffix>a/b</Suffix></IndexDocument>").fails(400, "InvalidArgument").
			shows("The IndexDocument Suffix is not well formed</Message><ArgumentName>IndexDocument</ArgumentName>" +
				"<ArgumentValue>a/b</ArgumentValue>"),
		conf("<IndexDocument><Suffix></Suffix></IndexDocument>").fails(400, "InvalidArgument"),
		website("<ErrorDocument></ErrorDocument>").fails(400, "MalformedXML"),
		website("<ErrorDocument><Key></Key></ErrorDocument>").fails(400, "InvalidArgument"),
		website(all).fails(400, "InvalidArgument").shows("RedirectAllRequestsTo cannot be provided in conjunction " +
			"with other Routing Rules.</Message><ArgumentName>RedirectAllRequestsTo</ArgumentName>" +
			"<ArgumentValue>not null</ArgumentValue>"),
		conf("<RedirectAllRequestsTo/>").fails(400, "MalformedXML"),
		refused(conf("<RedirectAllRequestsTo><HostName/></RedirectAllRequestsTo>"), "A host name must be provided"),
		refused(conf("<RedirectAllRequestsTo><HostName>a</HostName><Protocol>ftp</Protocol></RedirectAllRequestsTo>"),
			"Invalid protocol, protocol can be http or https."),
		website("<RoutingRules/>").fails(400, "MalformedXML"),
		website("<RoutingRules><RoutingRule/></RoutingRules>").fails(400, "MalformedXML"),
		refused(website(routes(rule("", "<Protocol>http2</Protocol>"))), "Invalid protocol"),
		refused(website(routes(rule("", "<HostName/>"))), "The HostName cannot be blank."),
		refused(website(routes(rule("", "<ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith>b"+
			"</ReplaceKeyPrefixWith>"))), "You can only define ReplaceKeyPrefix or ReplaceKey but not both."),
		refused(website(routes(rule("", "<HttpRedirectCode>314</HttpRedirectCode>"))),
			"The provided HTTP redirect code (314) is not valid. Valid codes are 3XX except 300."),
		refused(website(routes(rule("", "<HttpRedirectCode>200</HttpRedirectCode>"))), "(200) is not valid"),
		refused(website(routes("<Condition/><Redirect><HostName>a</HostName></Redirect>")),
			"Condition cannot be empty."),
		refused(website(routes(rule("<HttpErrorCodeReturnedEquals>302</HttpErrorCodeReturnedEquals>",
			"<HostName>a</HostName>"))),
			"The provided HTTP error code (302) is not valid. Valid codes are 4XX or 5XX."),
		// The split yields 50 rules and an empty 51st, which is one more than the limit.
		refused(website(routes(strings.Split(strings.Repeat(rule("", "<HostName>a</HostName>")+"\n", 50), "\n")...)),
			"51 routing rules provided, the number of routing rules in a website configuration is limited to 50."),
		get("/{b}?website").shows("<HostName>h</HostName>"),
		del("/{b}?website"),
		get("/{b}?website").fails(404, "NoSuchWebsiteConfiguration"),
	}
}

// redirectCases test the header x-amz-website-redirect-location, which makes an object a redirect
// on the bucket's website.
func redirectCases() section {
	const header = "x-amz-website-redirect-location"
	// to makes an upload a redirect to location. shows expects an object to have that location, or
	// none for "".
	to := func(st step, location string) step { return st.with(header + ": " + location) }
	shows := func(key, location string) step { return head("/{b}/" + key).replyHeader(header + ": " + location) }
	return section{"redirects", []testCase{
		{"objects", []step{
			put("/{b}?policy", allow("s3:GetObject", "{b}/*", "")).gives(204),
			website(""),
			to(put("/{b}/k", "body"), "/new?a=b#c").with("Content-Type: text/plain"),
			get("/{b}/k").shows("body").replyHeader(header+": /new?a=b#c", "Content-Type: text/plain"),
			browse("/k?x").redirects(301, "/new?a=b#c").hides("body"),
			to(put("/{b}/abs", ""), "https://example.com/"),
			browse("/abs").redirects(301, "https://example.com/"),
			to(put("/{b}/x", ""), "new").fails(400, "InvalidRedirectLocation").shows(
				"The website redirect location must have a prefix of 'http://' or 'https://' or '/'."),
			to(put("/{b}/x", ""), "javascript:alert(1)").fails(400, "InvalidRedirectLocation"),
			to(put("/{b}/x", ""), "/"+strings.Repeat("x", 2047)),
			to(put("/{b}/x", ""), "/"+strings.Repeat("x", 2048)).fails(400, "InvalidRedirectLocation").
				shows("cannot exceed 2,048 characters"),
			// A copy does not keep the redirect.
			put("/{b}/copy", "").with("x-amz-copy-source: {b}/k"),
			shows("copy", "").replyHeader("Content-Type: text/plain"),
			to(put("/{b}/copy", ""), "/other").with("x-amz-copy-source: {b}/k"),
			shows("copy", "/other").replyHeader("Content-Type: text/plain"),
			// A new redirect is enough of a change to allow a copy of an object onto itself.
			to(put("/{b}/copy", ""), "/third").with("x-amz-copy-source: {b}/copy"),
			shows("copy", "/third"),
			to(put("/{b}/copy", ""), "/fourth").with("x-amz-copy-source: {b}/k", "x-amz-metadata-directive: REPLACE"),
			shows("copy", "/fourth").replyHeader("Content-Type: binary/octet-stream"),
			to(post("/{b}/parts?uploads", ""), "/parts").save("id=UploadId"),
			put("/{b}/parts?partNumber=1&uploadId={id}", "x").save("etag=@ETag"),
			post("/{b}/parts?uploadId={id}", "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"+
				"<ETag>{etag}</ETag></Part></CompleteMultipartUpload>"),
			shows("parts", "/parts"),
			browse("/parts").redirects(301, "/parts"),
			put("/{b}?acl", "").with("x-amz-acl: public-read-write"),
			form{fields: []string{"key", "form", header, "/form"}}.step(),
			shows("form", "/form"),
		}},
	}}
}
