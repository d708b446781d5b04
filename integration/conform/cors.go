package conform

import (
	"strconv"
	"strings"
	"time"
)

// corsRules returns the body of PutBucketCors. pairs has two strings for each rule: its methods and
// its origins, each separated by spaces.
func corsRules(pairs ...string) string {
	var b strings.Builder
	b.WriteString(`<CORSConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`)
	for i := 0; i+1 < len(pairs); i += 2 {
		b.WriteString("<CORSRule>")
		for o := range strings.FieldsSeq(pairs[i+1]) {
			b.WriteString("<AllowedOrigin>" + o + "</AllowedOrigin>")
		}
		for m := range strings.FieldsSeq(pairs[i]) {
			b.WriteString("<AllowedMethod>" + m + "</AllowedMethod>")
		}
		b.WriteString("</CORSRule>")
	}
	return b.String() + "</CORSConfiguration>"
}

// page turns st into an anonymous request that a browser sends for a web page of the given origin.
// askedMethod is the value of Access-Control-Request-Method. The reply must have wantOrigin and
// wantMethods in its Access-Control-Allow headers. For each of the four strings, "" means that the
// header is absent.
func page(st step, origin, askedMethod, wantOrigin, wantMethods string) step {
	st = st.by(nobody)
	if origin != "" {
		st = st.with("Origin: " + origin)
	}
	if askedMethod != "" {
		st = st.with("Access-Control-Request-Method: " + askedMethod)
	}
	return st.replyHeader("Access-Control-Allow-Origin: "+wantOrigin, "Access-Control-Allow-Methods: "+wantMethods)
}

// corsCases test CORS configurations, preflight requests, and the CORS headers of replies.
func corsCases() section {
	options := func(target string) step { return do("OPTIONS", target) }

	// The rules allow GET for three patterns of origins, and PUT for a fourth. For each origin in
	// the table below, the case sends a GET and its preflight request.
	origins := []step{
		put("/{b}?acl", "").with("x-amz-acl: public-read"),
		put("/{b}?cors", corsRules("GET", "*suffix", "GET", "start*end", "GET", "prefix*", "PUT", "*.put")),
		page(get("/{b}"), "", "", "", "").replyHeader("Vary: Origin"),
	}
	for _, tc := range []struct {
		origin string
		ok     bool
	}{
		{"foo.suffix", true},
		{"foo.bar", false},
		{"foo.suffix.get", false},
		{"startend", true},
		{"start1end", true},
		{"start12end", true},
		{"0start12end", false},
		{"prefix", true},
		{"prefix.suffix", true},
		{"bla.prefix", false},
		{"foo.put", false},
	} {
		if tc.ok {
			origins = append(origins,
				page(get("/{b}"), tc.origin, "", tc.origin, "GET"),
				page(options("/{b}"), tc.origin, "GET", tc.origin, "GET"),
			)
		} else {
			origins = append(origins,
				page(get("/{b}"), tc.origin, "", "", ""),
				page(options("/{b}").fails(403, "AccessForbidden"), tc.origin, "GET", "", ""),
			)
		}
	}

	// Failed requests get CORS headers too, if a rule matches. If a request has
	// Access-Control-Request-Method, the rules are matched against that method instead of the
	// request's real one. A preflight request needs an origin and a valid method.
	origins = append(origins,
		page(get("/{b}/bar").fails(404, "NoSuchKey"), "foo.suffix", "", "foo.suffix", "GET"),
		page(put("/{b}/bar", "").fails(403, denied), "foo.suffix", "GET", "foo.suffix", "GET"),
		page(put("/{b}/bar", "").fails(403, denied), "foo.suffix", "PUT", "", ""),
		page(put("/{b}/bar", "").fails(403, denied), "foo.suffix", "DELETE", "", ""),
		page(put("/{b}/bar", "").fails(403, denied), "foo.suffix", "", "", ""),
		page(put("/{b}/bar", "").fails(403, denied), "foo.put", "", "foo.put", "PUT"),
		page(options("/{b}").fails(400, "BadRequest"), "", "", "", ""),
		page(options("/{b}").fails(400, "BadRequest"), "foo.suffix", "", "", ""),
		page(options("/{b}").fails(400, "BadRequest"), "bla", "", "", ""),
		page(options("/{b}").fails(400, "BadRequest"), "foo.suffix", "PATCH", "", ""),
		page(options("/{b}/bar"), "foo.suffix", "GET", "foo.suffix", "GET"),
		page(options("/{b}/bar"), "foo.put", "PUT", "foo.put", "PUT"),
	)
	rule := func(inner string) step {
		return put("/{b}?cors", "<CORSConfiguration><CORSRule>"+inner+"</CORSRule></CORSConfiguration>")
	}
	const base = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
	return section{"cors", []testCase{
		{"configuration", []step{
			get("/{b}?cors").fails(404, "NoSuchCORSConfiguration"),
			put("/{b}?cors", corsRules("GET PUT", "*.get *.put")),
			get("/{b}?cors").shows("<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod>",
				"<AllowedOrigin>*.get</AllowedOrigin><AllowedOrigin>*.put</AllowedOrigin>"),
			del("/{b}?cors"),
			get("/{b}?cors").fails(404, "NoSuchCORSConfiguration"),
			del("/{b}?cors"),
			rule("<ID>one</ID>" + base +
				"<AllowedHeader>x-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds>"),
			get("/{b}?cors").shows("<ID>one</ID><AllowedHeader>x-*</AllowedHeader>",
				"<ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds>"),
			get("/{b}?cors").by(alt).fails(403, denied),
			put("/{b}?cors", corsRules("GET", "*")).by(alt).fails(403, denied),
			do("DELETE", "/{b}?cors").by(nobody).fails(403, denied),
			get("/{c}?cors").fails(404, "NoSuchBucket"),
			put("/{b}?cors", "<CORSConfiguration/>").fails(400, "MalformedXML"),
			put("/{b}?cors", "<CORSConfiguration>").fails(400, "MalformedXML"),
			rule("<AllowedOrigin>*</AllowedOrigin>").fails(400, "MalformedXML"),
			rule("<AllowedMethod>GET</AllowedMethod>").fails(400, "MalformedXML"),
			rule("<AllowedOrigin>*</AllowedOrigin><AllowedMethod>PATCH</AllowedMethod>").fails(400, "InvalidRequest"),
			rule("<AllowedOrigin>*</AllowedOrigin><AllowedMethod>get</AllowedMethod>").fails(400, "InvalidRequest"),
			rule("<AllowedOrigin>http://*.*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>").
				fails(400, "InvalidRequest"),
			rule(base+"<AllowedHeader>*-*</AllowedHeader>").fails(400, "InvalidRequest"),
			rule(base+"<ExposeHeader>x-*</ExposeHeader>").fails(400, "InvalidRequest"),
			rule(base+"<MaxAgeSeconds>-1</MaxAgeSeconds>").fails(400, "MalformedXML"),
			rule(base+"<ExposeHeader>x&#10;y</ExposeHeader>").fails(400, "InvalidRequest"),
			rule("<ID>"+strings.Repeat("i", 256)+"</ID>"+base).fails(400, "MalformedXML"),
			put("/{b}?cors", "<CORSConfiguration>"+strings.Repeat("<CORSRule>"+base+"</CORSRule>", 101)+
				"</CORSConfiguration>").fails(400, "MalformedXML"),
			get("/{b}?cors").shows("<ID>one</ID>"),
		}},
		{"origins", origins},
		// A bucket without a CORS configuration allows every origin.
		{"no configuration", []step{
			put("/{b}/k", "x"),
			options("/{b}/k").by(nobody).with("Origin: https://x.test", "Access-Control-Request-Method: DELETE",
				"Access-Control-Request-Headers: x-anything").replyHeader("Access-Control-Allow-Origin: *",
				"Access-Control-Allow-Headers: x-anything", "Access-Control-Allow-Credentials:"),
			get("/{b}/k").by(nobody).with("Origin: https://x.test").fails(403, denied).
				replyHeader("Access-Control-Allow-Origin: *"),
			get("/{b}/k").replyHeader("Access-Control-Allow-Origin:", "Access-Control-Allow-Methods:"),
		}},
		{"pages under the default rule", defaultRuleSteps()},
		{"addresses", addressSteps()},
		{"two rules", twoRules()},
		{"refusals", refusalsOfPages()},
		{"any origin", []step{
			put("/{b}?acl", "").with("x-amz-acl: public-read"),
			put("/{b}?cors", corsRules("GET", "*")),
			page(get("/{b}"), "", "", "", ""),
			page(get("/{b}"), "example.origin", "", "*", "GET").replyHeader("Access-Control-Allow-Credentials:"),
		}},
		{"headers", []step{
			rule(base + "<ExposeHeader>x-amz-meta-header1</ExposeHeader>"),
			page(options("/{b}/bar").fails(403, "AccessForbidden"), "example.origin", "GET", "", "").
				with("Access-Control-Request-Headers: x-amz-meta-header2"),
			page(options("/{b}/bar"), "example.origin", "GET", "*", "GET").
				replyHeader("Access-Control-Expose-Headers: x-amz-meta-header1", "Access-Control-Max-Age:"),
			rule(base + "<AllowedHeader>x-amz-*</AllowedHeader><MaxAgeSeconds>" + strconv.Itoa(60) +
				"</MaxAgeSeconds>"),
			page(options("/{b}/bar"), "example.origin", "GET", "*", "GET").
				with("Access-Control-Request-Headers: X-Amz-Meta-Header2, x-amz-date").
				replyHeader("Access-Control-Allow-Headers: x-amz-meta-header2, x-amz-date",
					"Access-Control-Max-Age: 60"),
			page(options("/{b}/bar").fails(403, "AccessForbidden"), "example.origin", "GET", "", "").
				with("Access-Control-Request-Headers: x-amz-date, authorization"),
			page(options("/{c}/bar").fails(404, "NoSuchBucket"), "example.origin", "GET", "", ""),
		}},
	}}
}

// addressSteps returns steps whose policy opens a bucket to the client's IP address. Unless the
// bucket has a CORS configuration, this must not open it to the web pages that run in a browser at
// that address.
func addressSteps() []step {
	const here, office = `"aws:SourceIp":["127.0.0.0/8","::1"]`, `"aws:SourceIp":"192.0.2.0/24"`
	// page sends a request as the script of a foreign web page would: anonymously, with an Origin.
	page := func(st step) step { return st.by(nobody).with("Origin: https://evil.test") }
	open := func(action, condition string) step {
		return put("/{b}?policy", allow(action, "{b}/*", condition)).gives(204)
	}
	deleteObjects := func() step {
		return post("/{b}?delete", "<Delete><Object><Key>k</Key></Object></Delete>").withMD5()
	}
	const anyOrigin = "Access-Control-Allow-Origin: *"
	return []step{
		// The policy allows everybody at the client's IP address. The server must still refuse an
		// anonymous request that has an Origin header. A signed request may have that header.
		put("/{b}/k", "x"),
		open("s3:*", `"IpAddress":{`+here+`}`),
		get("/{b}/k").by(nobody).shows("x"),
		page(get("/{b}/k")).fails(403, denied).replyHeader(anyOrigin),
		page(head("/{b}/k")).gives(403),
		page(get("/{b}/none")).fails(403, denied),
		page(put("/{b}/k", "y")).fails(403, denied),
		page(do("DELETE", "/{b}/k")).fails(403, denied),
		page(deleteObjects()).fails(403, denied),
		get("/{b}/k").with("Origin: https://app.test").shows("x").replyHeader(anyOrigin),
		get("/{b}/k").with("Origin: https://app.test").presigned(0, time.Hour).shows("x").replyHeader(anyOrigin),

		// A web page cannot get around the refusal by copying the object to a bucket that the page
		// controls.
		put("/{c}", "").by(alt).with("x-amz-acl: public-read-write"),
		put("/{c}?cors", corsRules("GET PUT", "*")).by(alt),
		put("/{c}/copy", "").by(nobody).with("x-amz-copy-source: {b}/k"),
		page(put("/{c}/copy", "")).with("x-amz-copy-source: {b}/k").fails(403, denied),

		// Sending an Origin header must not allow a request that is refused without the header.
		open("s3:GetObject", `"IpAddressIfExists":{`+office+`}`),
		page(get("/{b}/k")).fails(403, denied),
		open("s3:GetObject", `"NotIpAddress":{`+here+`}`),
		page(get("/{b}/k")).fails(403, denied),

		// A web page can read public objects. Once the bucket has a CORS configuration, a policy
		// that allows the client's IP address also lets web pages in. The CORS headers then decide
		// which pages may see the reply.
		open("s3:GetObject", `"NotIpAddress":{`+office+`}`),
		page(get("/{b}/k")).shows("x").replyHeader(anyOrigin),
		open("s3:GetObject", `"IpAddress":{`+here+`}`),
		put("/{b}?cors", corsRules("GET", "https://app.test")),
		get("/{b}/k").by(nobody).with("Origin: https://app.test").shows("x").
			replyHeader("Access-Control-Allow-Origin: https://app.test"),
		page(get("/{b}/k")).replyHeader("Access-Control-Allow-Origin:"),
	}
}

// twoRules tests a CORS configuration with one rule for the subdomains of example.com, and a second
// rule for all other origins.
func twoRules() []step {
	const domain = "https://a.example.com"
	named := []string{"Access-Control-Allow-Origin: " + domain, "Access-Control-Allow-Methods: GET, PUT",
		"Access-Control-Expose-Headers: ETag", "Access-Control-Max-Age: 60", "Access-Control-Allow-Credentials: true"}
	// ask sends the preflight request for a request with this method and these header names.
	ask := func(origin, method, headers string) step {
		st := do("OPTIONS", "/{b}/k").by(nobody).with("Origin: "+origin, "Access-Control-Request-Method: "+method)
		if headers != "" {
			st = st.with("Access-Control-Request-Headers: " + headers)
		}
		return st
	}
	refused := func(st step) step {
		return st.fails(403, "AccessForbidden").
			replyHeader("Access-Control-Allow-Origin:", "Access-Control-Allow-Methods:")
	}
	const elements = "<AllowedHeader>x-amz-*</AllowedHeader><AllowedHeader>Content-Type</AllowedHeader>" +
		"<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod>" +
		"<AllowedOrigin>https://*.example.com</AllowedOrigin><ExposeHeader>ETag</ExposeHeader>" +
		"<MaxAgeSeconds>60</MaxAgeSeconds>"
	return []step{
		put("/{b}/k", "x"),
		put("/{b}?cors", "<CORSConfiguration><CORSRule>"+elements+
			"</CORSRule><CORSRule><AllowedOrigin>*</AllowedOrigin>"+
			"<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"),
		get("/{b}?cors").shows(elements),
		ask(domain, "PUT", "content-type, X-Amz-Date").replyHeader(named...).
			replyHeader("Access-Control-Allow-Headers: content-type, x-amz-date",
				"Vary: Origin, Access-Control-Request-Headers, Access-Control-Request-Method"),
		// A preflight request may ask for at most 128 headers.
		ask(domain, "PUT", "content-type"+strings.Repeat(",content-type", 127)),
		refused(ask(domain, "PUT", "content-type"+strings.Repeat(",content-type", 128))),
		refused(ask(domain, "PUT", "authorization")),
		refused(ask(domain, "DELETE", "")),
		refused(ask("https://evil.test/.example.com/", "PUT", "")),
		ask("https://x.test", "GET", "").replyHeader("Access-Control-Allow-Origin: *",
			"Access-Control-Allow-Methods: GET", "Access-Control-Allow-Credentials:"),
		get("/{b}/k").with("Origin: " + domain).shows("x").replyHeader(named...),
		get("/{b}/none").with("Origin: "+domain).fails(404, "NoSuchKey").replyHeader(named...),
		// No rule allows DELETE, so the reply has no CORS headers.
		del("/{b}/none").with("Origin: "+domain).
			replyHeader("Access-Control-Allow-Origin:", "Access-Control-Allow-Methods:"),
	}
}

// refusalsOfPages returns requests that fail, some before and some after authentication. Each error
// must have CORS headers if its origin is allowed, so that the web page can read why it failed.
func refusalsOfPages() []step {
	const origin = "https://app.test"
	steps := []step{put("/{b}/k", "x"), put("/{b}?cors", corsRules("GET PUT POST", origin)), website("")}
	for _, st := range []step{
		put("/{b}/k", "y").presigned(time.Hour, time.Minute).fails(403, denied),
		put("/{b}/k", "y").presignedV2(-time.Minute).fails(403, denied),
		get("/{b}/k").by(nobody).with("Authorization: Basic eA==").fails(400, "InvalidArgument"),
		get("/{b}/k").by(nobody).with("Authorization: AWS4-HMAC-SHA256 x").fails(400, "AuthorizationHeaderMalformed"),
		get("/{b}/"+strings.Repeat("k", 1025)).fails(400, "KeyTooLongError"),
		put("/{b}/k?policy", "").fails(405, "MethodNotAllowed"),
		put("/{b}/k?taging", "").fails(501, "NotImplemented"),
		get("/{b}/k").with("If-Match: other").fails(412, "PreconditionFailed"),
		get("/{b}/k").with("Range: bytes=5-").fails(416, "InvalidRange"),
		// The form has a field for which its policy has no condition.
		form{conditions: usual(), fields: usually("unsigned", "x")}.step().fails(403, denied),
		post("/{b}", "--").by(nobody).with("Content-Type: multipart/form-data; boundary=b").
			fails(400, "MalformedPOSTRequest"),
		put("/k", "").by(nobody).with("Host: {b}." + WebsiteDomain).gives(405),
	} {
		// Each request is sent from the allowed origin, and from another one.
		steps = append(steps,
			st.with("Origin: "+origin).replyHeader("Access-Control-Allow-Origin: "+origin, "Vary: *"),
			st.with("Origin: https://evil.test").replyHeader("Access-Control-Allow-Origin:"))
	}

	// The bucket's website answers preflight requests too.
	return append(steps,
		page(do("OPTIONS", "/k").with("Host: {b}."+WebsiteDomain), origin, "GET", origin, "GET, PUT, POST"))
}

// defaultRuleSteps checks the headers that browsers need from a bucket without a CORS
// configuration, such as Vary and Access-Control-Expose-Headers. integration/e2e tests this default
// in a real browser.
func defaultRuleSteps() []step {
	const (
		origin, vary      = "Origin: https://app.test", "Vary: Origin"
		allowed, unshared = "Access-Control-Allow-Origin: *", "Access-Control-Allow-Origin:"
	)
	ask := func(target, method string) step {
		return do("OPTIONS", target).by(nobody).with(origin, "Access-Control-Request-Method: "+method,
			"Access-Control-Request-Headers: authorization")
	}
	return []step{
		// Every reply to an anonymous read has "Vary: Origin", even if the request has no Origin.
		// The reply to a signed read without an Origin does not.
		put("/{b}/k", "abc").with("x-amz-acl: public-read").save("e=@ETag"),
		get("/{b}/k").by(nobody).replyHeader(vary),
		head("/{b}/k").by(nobody).replyHeader(vary),
		get("/{b}/k").by(nobody).with("Range: bytes=1-").gives(206).replyHeader(vary),
		get("/{b}/k").by(nobody).with("If-None-Match: {e}").gives(304).replyHeader(vary),
		get("/{b}/none").by(nobody).fails(403, "AccessDenied").replyHeader(vary),
		put("/{b}?acl", "").with("x-amz-acl: public-read"),
		get("/{b}/none").by(nobody).fails(404, "NoSuchKey").replyHeader(vary),
		put("/{b}?acl", "").with("x-amz-acl: private"),
		get("/{b}/k").replyHeader("Vary:"),
		get("/{b}/k").with(origin).replyHeader("Access-Control-Allow-Credentials:",
			"Access-Control-Expose-Headers: ETag, Accept-Ranges, Content-Range, x-amz-request-id, x-amz-version-id, "+
				"x-amz-delete-marker, Date, Retry-After, x-amz-bucket-region, *"),

		// The default rule also covers ListBuckets, and buckets that do not exist yet.
		ask("/", "GET").replyHeader(allowed),
		get("/").with(origin).replyHeader(allowed),
		ask("/{c}", "HEAD").replyHeader(allowed),
		get("/{c}/k").with(origin).fails(404, "NoSuchBucket").replyHeader(allowed),
		ask("/{c}", "PUT").replyHeader(allowed),
		put("/{c}", "").with(origin).replyHeader(allowed),

		// The default CORS rule does not apply to a bucket that has its own rules.
		put("/{c}?cors", corsRules("GET", "https://other.test")),
		ask("/{c}", "PUT").fails(403, "AccessForbidden"),
		put("/{c}", "").by(nobody).with(origin).fails(403, denied).replyHeader(unshared),
	}
}
