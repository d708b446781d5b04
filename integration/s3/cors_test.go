package s3

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

// TestCORSWithoutDefault turns the default CORS rule off. The gateway must then refuse preflight
// requests, also for presigned URLs, unless the bucket has a CORS configuration.
func TestCORSWithoutDefault(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s = s.with(gateway.Options{DefaultCORS: func() bool { return false }})
	// allowed checks the CORS headers of a reply. Empty strings mean that they must be absent.
	allowed := func(got answer, origin, methods string) {
		t.Helper()
		if v := got.header.Get("Access-Control-Allow-Origin"); v != origin {
			t.Errorf("the allowed origin is %q, want %q", v, origin)
		}
		if v := got.header.Get("Access-Control-Allow-Methods"); v != methods {
			t.Errorf("the allowed methods are %q, want %q", v, methods)
		}
	}
	for _, method := range []string{"GET", "PUT"} {
		req := s.request(ask{method: method, target: "/box/foo?X-Amz-Expires=1000"})
		signed, _, err := signer().PresignHTTP(t.Context(), credentials(&s.alice), req, "UNSIGNED-PAYLOAD", "s3",
			"us-east-1", time.Now())
		must.Succeed(t, err)
		_, query, _ := strings.Cut(signed, "?")
		page := []string{"Origin: example", "Access-Control-Request-Method: " + method}
		preflight := ask{method: "OPTIONS", target: "/box/foo?" + query, anonymous: true, header: page}

		// A preflight request without an Origin is malformed. One with an Origin is refused, and an
		// ordinary request gets no CORS headers.
		s.want(400, "BadRequest", ask{method: "OPTIONS", target: preflight.target, anonymous: true})
		allowed(s.want(403, "AccessForbidden", preflight), "", "")
		// page[:1] is the Origin header alone.
		allowed(s.want(200, "", ask{method: "GET", target: "/box", header: page[:1]}), "", "")

		// The bucket's own CORS rule still counts.
		s.want(200, "", ask{method: "PUT", target: "/box?cors", body: "<CORSConfiguration><CORSRule>" +
			"<AllowedOrigin>example</AllowedOrigin><AllowedMethod>" + method + "</AllowedMethod>" +
			"</CORSRule></CORSConfiguration>"})
		allowed(s.want(200, "", preflight), "example", method)
		s.want(204, "", ask{method: "DELETE", target: "/box?cors"})
	}

	// The list of buckets and a missing bucket get no CORS headers either.
	page := []string{"Origin: example", "Access-Control-Request-Method: POST"}
	allowed(s.want(403, "AccessForbidden", ask{method: "OPTIONS", target: "/", anonymous: true, header: page}), "", "")
	allowed(s.want(404, "NoSuchBucket", ask{method: "OPTIONS", target: "/none", anonymous: true, header: page}), "", "")
	allowed(s.want(200, "", ask{method: "GET", target: "/", header: page[:1]}), "", "")
	allowed(s.want(404, "NoSuchBucket", ask{method: "GET", target: "/none", header: page[:1]}), "", "")
}

// TestManagementClosedToPages checks that the default CORS rule does not apply to the management
// API.
func TestManagementClosedToPages(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	const origin = "Origin: https://app.test"
	for _, a := range []ask{
		{method: "OPTIONS", target: "/", header: []string{origin, "Access-Control-Request-Method: PUT"}},
		{method: "OPTIONS", target: "/?ostor-users", header: []string{origin, "Access-Control-Request-Method: POST"}},
		{method: "GET", target: "/?ostor-users", header: []string{origin}},
		{method: "GET", target: "/-/admin/v1/users", header: []string{origin}},
	} {
		for _, anonymous := range []bool{true, false} {
			a.who = &s.root
			a.anonymous = anonymous
			if got := s.do(a); got.header.Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("%s %s: got %+v", a.method, a.target, got)
			}
		}
	}
}

// TestSTSForPages checks that CORS lets a web page read temporary keys from STS, unless the role's
// trust policy depends on the client's address. Otherwise any page could get such keys through the
// browser of a visitor who has a trusted address.
func TestSTSForPages(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	fromPage := func(service string, who *account.User, form string) answer {
		req := s.request(ask{method: "POST", target: "/", body: form,
			header: []string{"Origin: https://app.test", "Content-Type: application/x-www-form-urlencoded"}})
		err := signer().SignHTTP(t.Context(), credentials(who), req, hashOf(form), service, "us-east-1", time.Now())
		must.Succeed(t, err)
		return s.send(req)
	}
	const header = "Access-Control-Allow-Origin"
	for role, tc := range map[string]struct{ condition, allowed string }{
		"anywhere": {"", "*"},
		"office":   {`,"Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`, ""},
	} {
		trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",` +
			`"Principal":{"AWS":"arn:aws:iam::` + s.bob.ID.String() + `:root"}` + tc.condition + `}]}`
		// Alice creates a role that bob may assume. CORS never lets a web page read a reply of IAM.
		made := fromPage("iam", &s.alice, "Action=CreateRole&Version=2010-05-08&RoleName="+role+
			"&AssumeRolePolicyDocument="+url.QueryEscape(trust))
		if made.status != 200 || made.header.Get(header) != "" {
			t.Fatalf("IAM answers a page with %+v", made)
		}
		got := fromPage("sts", &s.bob, "Action=AssumeRole&Version=2011-06-15&RoleSessionName=page&RoleArn="+
			made.between("Arn"))
		if got.status != 200 || got.header.Get(header) != tc.allowed {
			t.Errorf("%s: got %+v, want the allowed origin %q", role, got, tc.allowed)
		}
	}
}
