package compat

import (
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// consolePage matches a row of the table of pages in console/console.go, and captures the path of
// the page.
var consolePage = regexp.MustCompile(`(?m)^\t"GET (/[^"]*)":`)

// consoleQueries has the query strings that some pages of the console need, by the last element of
// the page's path.
var consoleQueries = map[string]string{
	"object": "?key=key.txt", "download": "?key=key.txt", "preview": "?key=key.png",
	"member": "?name=app", "user": "?name=app", "role": "?name=deploy", "group": "?name=team",
	"policy": "?name=aws:readonly",
}

// meantInConsole maps each intended difference from the console of a release to its reason.
var meantInConsole = map[string]string{
	"GET /buckets/{bucket}/download?key=key.txt: the reply was 303 text/html, and is 200 application/octet-stream": "" +
		"0.2.0 redirects to S3, which a browser may not reach. The link brings the same file",
}

var consoleTopic = topic[replies]{"console", "0.2.0", func(t *testing.T, v *version) replies {
	pages := consolePage.FindAllStringSubmatch(v.read(t, "console/console.go"), -1)
	if len(pages) == 0 {
		t.Fatalf("cannot find the pages in the source of %s", v.name)
	}
	s := startConsole(t, v)
	all := replies{}
	for _, m := range append(pages, []string{"", "/login"}) {
		call := apiCall{method: "GET", target: m[1] + consoleQueries[filepath.Base(m[1])]}
		reply := s.open(call)
		if reply.status >= 400 {
			t.Errorf("%s answers %v with %d: correct the request", v.name, call, reply.status)
		}
		all[call.String()] = call.shapeOf(reply)
	}
	return all
}}

// TestConsoleRoutes checks that each page of a release's console still opens, because people keep
// links to these pages. It follows a redirect within the console, and then compares the status and
// the media type. The addresses of forms are checked by console.TestOldAddresses.
func TestConsoleRoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()

	// Collect the pages of all releases, and open each of them in today's console.
	pages := replies{}
	for _, old := range consoleTopic.records(t) {
		maps.Copy(pages, old)
	}
	s := startConsole(t, today(t))
	now := replies{}
	for _, page := range slices.Sorted(maps.Keys(pages)) {
		call := apiCall{method: "GET", target: strings.TrimPrefix(page, "GET ")}
		now[page] = call.shapeOf(s.open(call))
	}
	compareReplies(t, consoleTopic, now, meantInConsole)
}

const trustEverybody = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},` +
	`"Action":"sts:AssumeRole"}]}`

// consoleSession is a server whose first user has signed in to the console.
type consoleSession struct {
	*apiServer
	cookies []string
}

// startConsole starts a store, creates the objects and users that the pages of the console show,
// and signs in.
func startConsole(t *testing.T, v *version) *consoleSession {
	t.Helper()
	s := &consoleSession{apiServer: startAPIServer(t, v, "--console", "127.0.0.1:0")}

	// Create an account, an operator group, and a bucket with two objects.
	for _, call := range []apiCall{
		{"POST", apiPrefix + "/users", apiBodies["create-user"]},
		{"PUT", apiPrefix + "/groups/{group}", apiBodies["put-group"]},
		{"PUT", "/box", ""},
	} {
		if reply := s.send(call); reply.status >= 300 {
			t.Fatalf("cannot fill the store: status %d: %s", reply.status, reply.body)
		}
	}
	for key, mediaType := range map[string]string{"key.txt": "text/plain", "key.png": "image/png"} {
		s.expect(200, "s3", harness.Request{Method: "PUT", URL: s.Endpoint + "/box/" + key, Keys: s.Keys, Body: "x",
			Header: []string{"Content-Type: " + mediaType}})
	}

	// Since 0.3.0, the console also shows IAM users, groups and roles.
	form := []string{"Content-Type: application/x-www-form-urlencoded"}
	if v.has(t, "0.3.0") {
		for _, action := range []string{"CreateUser&UserName=app", "CreateGroup&GroupName=team",
			"CreateRole&RoleName=deploy&AssumeRolePolicyDocument=" + url.QueryEscape(trustEverybody)} {
			s.expect(200, "iam", harness.Request{Method: "POST", URL: s.Endpoint + "/", Keys: s.Keys, Header: form,
				Body: "Action=" + action})
		}
	}

	// Sign in, and keep the cookies. The form gives the keys, so the request is not signed.
	const noService = ""
	login := s.expect(303, noService, harness.Request{Method: "POST", URL: s.Console + "/login", Header: form,
		Body: url.Values{"access-key": {s.Keys.AccessKey}, "secret-key": {s.Keys.SecretKey}}.Encode()})
	for _, c := range (&http.Response{Header: login.Header}).Cookies() {
		s.cookies = append(s.cookies, c.Name+"="+c.Value)
	}
	if reply := s.open(apiCall{method: "GET", target: "/"}); reply.status != http.StatusOK {
		t.Fatalf("the first page has the status %d after signing in", reply.status)
	}
	return s
}

// expect sends a request, and checks the status of the reply. If the request has keys, expect signs
// it for an AWS service such as "s3".
func (s *consoleSession) expect(status int, service string, req harness.Request) harness.Reply {
	s.t.Helper()
	r, err := req.SignedFor(s.t.Context(), service)
	must.Succeed(s.t, err)
	got, err := harness.Exchange(s.Transport, r)
	must.Succeed(s.t, err)
	if got.Status != status {
		s.t.Fatalf("%s %s: status %d, want %d: %s", req.Method, req.URL, got.Status, status, got.Body)
	}
	return got
}

// open requests a page of the console with the cookies of the session. It follows one relative
// redirect, unless that leads to the login page.
func (s *consoleSession) open(call apiCall) apiReply {
	s.t.Helper()
	// The target is a pattern of http.ServeMux. Fill in its wildcards, and drop its end marker {$}.
	target := strings.NewReplacer("{$}", "", "{bucket}", "box", "{user}", s.user, "{account}", s.user,
		"{group}", "staff").Replace(call.target)
	req := harness.Request{Method: call.method, URL: s.Console + target,
		Header: []string{"Cookie: " + strings.Join(s.cookies, "; ")}}
	got, err := req.Send(s.t.Context(), s.Transport)
	must.Succeed(s.t, err)
	if moved := got.Header.Get("Location"); strings.HasPrefix(moved, "../") && !strings.Contains(moved, "login") {
		// The leading "../" elements of the redirect lead up to the root of the console.
		req.URL = s.Console + "/" + strings.TrimLeft(moved, "./")
		got, err = req.Send(s.t.Context(), s.Transport)
		must.Succeed(s.t, err)
	}
	mediaType, _, _ := strings.Cut(got.Header.Get("Content-Type"), ";")
	return apiReply{status: got.Status, mediaType: mediaType}
}
