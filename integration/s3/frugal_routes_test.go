package s3

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/traffic"
	"ostor/integration/conform"
	"ostor/internal/iam/awsapi"
	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
)

// frugalAPIs lists the APIs of TestFrugal, each with a function that finds its routes. Some of
// these functions search the product's source, because the table of routes is not exported. atLeast
// is the least number of routes to expect, so that the test fails if such a search breaks.
var frugalAPIs = []struct {
	name    string
	atLeast int
	routes  func(*frugalSite) []*route
}{
	{"S3", 100, (*frugalSite).s3Routes},
	{"health", 6, (*frugalSite).healthRoutes},
	{"IAM", 80, (*frugalSite).iamRoutes},
	{"STS", 4, (*frugalSite).stsRoutes},
	{"MinIO", 28, (*frugalSite).minioRoutes},
	{"management", 80, (*frugalSite).managementRoutes},
	{"ostor-", 50, (*frugalSite).legacyRoutes},
	{"console", 200, (*frugalSite).consoleRoutes},
	{"sign-on", 2, (*frugalSite).signOnRoutes},
}

// frugalSite is the site of TestFrugal. Its gateway also serves the management API's search for
// past requests, called a trace.
type frugalSite struct {
	*site
	requests  *requests.Log
	accessLog string // the file that a trace searches
}

// newFrugalSite starts a site whose gateway has the management API, a request log in memory, and an
// empty access log that a trace can search.
func newFrugalSite(t *testing.T) *frugalSite {
	s := newSiteWithoutGateway(t, serversOfSite(1, 1))
	fs := s.cluster.FS
	volume := s.cluster.Volume.ID
	log := requests.NewLog("host", uint64(volume))
	accessLog := filepath.Join(t.TempDir(), "access.log")
	must.Succeed(t, os.WriteFile(accessLog, nil, 0o600))
	// This function answers a trace, from the access log or from the requests in memory.
	answerTrace := func(ctx context.Context, q *requests.Question) (requests.Answer, error) {
		if q.Query.Log {
			return accesslog.Search(ctx, requests.LogFile{Name: "log", Host: "host", Path: accessLog}, q)
		}
		return log.Answer(q), nil
	}
	return &frugalSite{s.with(gateway.Options{KMS: s.kms, Domains: []string{domain},
		Websites: []string{conform.WebsiteDomain}, Requests: log,
		Manage: &admin.Options{Volume: volume, Accounts: s.accounts, Settings: settings{fs}, Requests: answerTrace,
			Traffic: traffic.Periods{FS: fs}, Audit: audit.New(fs, 1, nil, testcluster.Logger())}}),
		log, accessLog}
}

// inSource searches the product's source files for a regular expression, and returns the distinct
// matches of its first group. files is a glob, relative to the repository's root.
func (s *frugalSite) inSource(files, pattern string) (found []string) {
	names, err := filepath.Glob("../../" + files)
	must.Succeed(s.t, err)
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(must.Get(os.ReadFile(name)), -1) {
			found = append(found, string(m[1]))
		}
	}
	if len(found) == 0 {
		s.t.Fatalf("%s has nothing like %s", files, pattern)
	}
	return distinct(found)
}

// route returns a route of the gateway whose requests are signed for S3.
func (s *frugalSite) route(name string, in *inputs) *route {
	return &route{name: name, inputs: in.all, handler: s.gateway,
		request: func(a ask) *http.Request { return s.direct(&a) }}
}

// s3Routes returns the routes of S3, S3 Control and websites. It makes one from each valid request
// of site.samples. That covers all operations, because TestAttacks checks that each has a sample.
func (s *frugalSite) s3Routes() (routes []*route) {
	// Search the gateway's source for the names of the headers that it reads, and of the query
	// parameters of listings.
	headers := s.inSource("gateway/*.go", `"((?:[Xx]-[Aa]mz|[Xx]-[Mm]inio|If|Content|Access-Control)-[\w-]*\w|Range)"`)
	parameters := s.inSource("gateway/op_list*.go", `(?:query|q)\.\w+\("([\w-]+)"`)
	for _, sm := range s.samples() {
		// Derive hostile inputs from the valid request: long paths and oversized headers, and a
		// hostile value for each query parameter and each XML element.
		in := inputsFor(sm.ask).head().parameters().elements()
		path, _, _ := strings.Cut(sm.target, "?")
		// PutObject and UploadPart get no hostile bodies, because they just store any body.
		if sm.op != "PutObject" && sm.op != "UploadPart" {
			in.bodies()
		}
		// Add hostile values for the headers that the search has found. A sample names an object if
		// its path has a second slash, or if its bucket is in the host name.
		isAboutObject := strings.Count(path, "/") > 1 || sm.host != ""
		if isAboutObject || sm.op == "CreateBucket" || sm.op == "PutBucketAcl" {
			in.headers(headers...)
		}
		if strings.HasPrefix(sm.op, "List") && !strings.HasSuffix(sm.op, "Configurations") {
			in.parameters(parameters...)
		}
		// A body in JSON is a policy, which may have 20 KiB. So put hostile values of 19 KiB in the
		// place of the "%" of each template.
		if strings.HasPrefix(sm.body, "{") {
			in.add(hostileJSON([]string{`{"Statement":%}`, `{"Statement":{"Action":%}}`}, 19<<10), setBody)
		}
		r := s.route(sm.op, in)
		// DeleteObjects may send a larger reply, because it repeats each key, and XML's escapes
		// make a key longer. That reply is streamed.
		if sm.op == "DeleteObjects" {
			r.budget = usualBudget
			r.budget.reply += len("&quot;") * bigBody
		}
		routes = append(routes, r)
	}
	return append(routes, s.densePolicies(), s.largestRules())
}

// largestRules returns a route for PutBucketLifecycleConfiguration, with valid rules that have as
// many elements or bytes as are allowed. Replication rules have the same limits, so they need no
// such route.
func (s *frugalSite) largestRules() *route {
	ruleWithTags := func(i int) string {
		return "<Rule><Filter><And><Prefix>" + filled(i, "p", 1024) + "</Prefix>" + longestTags(8, "鍵") +
			"</And></Filter><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
	}
	documents := map[string]string{
		"many elements": element("LifecycleConfiguration", times(1000, longestLifecycleRule)),
		"many bytes":    element("LifecycleConfiguration", times(1000, ruleWithTags)),
	}
	r := s.route("PutBucketLifecycleConfiguration, largest",
		inputsFor(ask{method: "PUT", target: "/rules?lifecycle"}).add(maps.All(documents), setBody))
	r.budget = rulesBudget
	r.prepare = func() {
		s.bucket("rules")
		s.want(200, "", ask{method: "PUT", target: "/rules?lifecycle", body: documents["many bytes"]})
	}
	return r
}

// densePolicies returns a route for PutBucketPolicy, with valid policies that have as many values
// or wildcards as fit. The other APIs parse policies with the same code, so they need no such
// route.
func (s *frugalSite) densePolicies() *route {
	const start = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::dense/*","Condition":`
	const size = 20<<10 - 200 // the limit of a policy, less room for the rest of the document
	documents := map[string]string{
		"many numbers":   start + `{"NumericEquals":{"s3:max-keys":[` + repeatTo("1,", size) + `1]}}}}`,
		"many texts":     start + `{"StringLike":{"aws:Referer":[` + repeatTo("1,", size) + `1]}}}}`,
		"many wildcards": start + `{"StringLike":{"aws:Referer":"` + repeatTo("a*", size) + `"}}}}`,
	}
	r := s.route("PutBucketPolicy, dense", inputsFor(ask{method: "PUT", target: "/dense?policy"}).
		add(maps.All(documents), setBody))
	r.budget = policyBudget
	r.prepare = func() {
		s.bucket("dense")
		for _, doc := range documents {
			s.want(204, "", ask{method: "PUT", target: "/dense?policy", body: doc})
		}
	}
	return r
}

// healthRoutes returns the routes that need no signature: ostor's own paths below "/-/", the path
// "/" as a browser requests it, and MinIO's health checks.
func (s *frugalSite) healthRoutes() (routes []*route) {
	paths := append(s.inSource("gateway/request_route.go", `"(/-/[\w/]+)"`), "/")
	for _, check := range s.inSource("gateway/op_health.go", `"(live|ready|cluster[/\w]*)"`) {
		paths = append(paths, "/minio/health/"+check)
	}
	for _, path := range paths {
		valid := ask{method: "GET", target: path, anonymous: true, header: []string{"Accept: text/html"}}
		routes = append(routes, s.route(path, inputsFor(valid).head().parameters("maintenance").bodies()))
	}
	return routes
}

// formRoute returns a route that posts a form to the service "iam" or "sts". The argument "more"
// has the names of further fields that get hostile values. The argument "lists" has the names of
// the fields that get very long lists.
func (s *frugalSite) formRoute(service string, form url.Values, more, lists []string) *route {
	valid := ask{method: "POST", target: "/", body: form.Encode(), anonymous: true, header: []string{formType}}
	long := map[string]string{}
	for _, list := range lists {
		long[list+" is long"] = valid.body + numberedTo("&"+list+".member.#=a#", smallBody)
		long[list+" has many tags"] = valid.body +
			numberedTo("&"+list+".member.#.Key=a#&"+list+".member.#.Value=b", smallBody)
	}
	in := inputsFor(valid).head().bodies().fields(smallBody, more...).add(maps.All(long), setBody)
	r := s.route(form.Get("Action"), in)
	r.request = func(a ask) *http.Request {
		request := s.direct(&a)
		// A request with a web identity token needs no signature.
		if form.Has("WebIdentityToken") {
			return request
		}
		err := signer().SignHTTP(s.t.Context(), credentials(&s.alice), request, hashOf(a.body), service, "us-east-1",
			time.Now())
		must.Succeed(s.t, err)
		return request
	}
	r.prepare = s.makeEntities
	return r
}

const (
	formType     = "Content-Type: application/x-www-form-urlencoded"
	allowS3      = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
	trustAnybody = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},` +
		`"Action":"sts:*"}]}`
)

// makeEntities creates a user, a group, a role and a policy named "app" in alice's account, if they
// are missing.
func (s *frugalSite) makeEntities() {
	for _, action := range []string{"CreateUser&UserName=app", "CreateGroup&GroupName=app",
		"CreateRole&RoleName=app&AssumeRolePolicyDocument=" + url.QueryEscape(trustAnybody),
		"CreatePolicy&PolicyName=app&PolicyDocument=" + url.QueryEscape(allowS3)} {
		if got := s.do(s.signedFor("iam", "Action="+action)); got.status != 200 && got.status != 409 {
			s.t.Fatalf("%s: %d %s", action, got.status, got.body)
		}
	}
}

func (s *frugalSite) arn(resource string) string {
	return "arn:aws:iam::" + s.alice.ID.String() + ":" + resource
}

// iamRoutes returns a route for each action of IAM. All routes start from the same form, which has
// the fields that most actions need.
func (s *frugalSite) iamRoutes() (routes []*route) {
	const source = "internal/iam/awsapi/*.go"
	fields := s.inSource(source, `(?:required|optional|choice|flag|number|form\.Get|arn)\("(\w+)"`)
	lists := s.inSource(source, `texts\("(\w+)"`)
	for _, action := range awsapi.Actions() {
		form := url.Values{"Action": {action}, "UserName": {"app"}, "GroupName": {"app"}, "RoleName": {"app"},
			"PolicyName": {"app"}, "PolicyArn": {s.arn("policy/app")}, "PolicyDocument": {allowS3},
			"AssumeRolePolicyDocument": {trustAnybody}}
		routes = append(routes, s.formRoute("iam", form, fields, lists))
	}
	return routes
}

// stsRoutes returns a route for each action of STS that it finds in the source code.
func (s *frugalSite) stsRoutes() (routes []*route) {
	const source = "internal/iam/sts/*.go"
	fields := s.inSource(source, `Form\.(?:Get|Has)\("(\w+)"\)`)
	for _, action := range s.inSource(source, `case "((?:Get|Assume)\w+)"`) {
		form := url.Values{"Action": {action}}
		if strings.HasPrefix(action, "Assume") {
			form.Set("RoleArn", s.arn("role/app"))
			form.Set("RoleSessionName", "session")
		}
		if strings.Contains(action, "WebIdentity") {
			form.Set("WebIdentityToken", "a.b.c")
		}
		routes = append(routes, s.formRoute("sts", form, fields, []string{"Tags", "TransitiveTagKeys"}))
	}
	return routes
}

// minioRoutes returns a route for each call of MinIO's admin API that it finds in the source code.
func (s *frugalSite) minioRoutes() (routes []*route) {
	const source = "internal/iam/minioapi/*.go"
	parameters := s.inSource(source, `(?:query|q)(?:\.Get\(|\.Has\(|\[)"(\w+)"`)
	templates := templatesOf(s.inSource(source, `json:"(\w+)`), `"user":"app","group":"app",`)
	// The bodies of these calls are encrypted with the caller's secret key.
	encrypted := s.inSource(source, `"((?:PUT|POST) [\w/-]+)":.*sealedBody`)
	// The search does not find the call "GET trace", so add it.
	for _, call := range append(s.inSource(source, `"((?:GET|PUT|POST|DELETE) [\w/-]+)":`), "GET trace") {
		method, name, _ := strings.Cut(call, " ")
		valid := ask{method: method, header: []string{"User-Agent: MinIO madmin-go/3"},
			target: "/minio/admin/v3/" + name + "?accessKey=app&name=app&group=app&bucket=box&s3=true"}
		in := inputsFor(valid).head().parameters(parameters...).bodies()
		if method == "PUT" || method == "POST" {
			in.add(hostileJSON(append(templates, `{"Statement":%}`), smallBody), func(a *ask, doc string) {
				a.body = doc
				if slices.Contains(encrypted, call) {
					a.body = string(must.Get(envelope.Seal(s.alice.Keys[0].Secret, []byte(doc))))
				}
			})
		}
		r := s.route(call, in)
		r.prepare = s.makeEntities
		routes = append(routes, r)
	}
	s.bucket("box")
	return routes
}
