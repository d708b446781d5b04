package compat

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testhttp"
)

// consolePage matches a row of the table of pages in the source.
var consolePage = regexp.MustCompile(`(?m)^\t"GET (/[^"]*)":`)

// consoleQueries has the parameters that some pages need, by the last part of their paths.
var consoleQueries = map[string]string{
	"object": "?key=key.txt", "download": "?key=key.txt", "preview": "?key=key.png",
	"member": "?name=app", "user": "?name=app", "role": "?name=deploy", "group": "?name=team",
	"policy": "?name=aws:readonly",
}

// meantInConsole has differences from the pages of a release, each with its reason.
var meantInConsole = map[string]string{
	"GET /buckets/{bucket}/download?key=key.txt: the reply was 303 text/html, and is 200 application/octet-stream": "" +
		"0.2.0 redirects to S3, which a browser may not reach. The link brings the same file",
}

// TestConsoleRoutes opens each page of a release's console there and in today's, because people
// keep links to them. It compares status and media type, after a redirect to another page of the
// console. console.TestOldAddresses has the forms.
func TestConsoleRoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()
	breaks := map[string][]string{}
	for _, r := range releases.Since(t, "0.2.0") {
		source, err := os.ReadFile(filepath.Join(r.Source(t), "console/console.go"))
		harness.Must(t, err)
		pages := consolePage.FindAllStringSubmatch(string(source), -1)
		if len(pages) == 0 {
			t.Fatalf("cannot find the pages in the source of %s", r.Version)
		}
		withIAM := r.AtLeast(t, "0.3.0")
		old, now := startConsole(t, r.Bin(t), withIAM), startConsole(t, today(t), withIAM)
		for _, m := range append(pages, []string{"", "/login"}) {
			call := apiCall{method: "GET", target: m[1] + consoleQueries[filepath.Base(m[1])]}
			was := old.open(call)
			if was.status >= 400 {
				t.Errorf("%s answers %v with %d: correct the request", r.Version, call, was.status)
			}
			breaks[r.Version] = append(breaks[r.Version], call.breaks(was, now.open(call))...)
		}
	}
	reportBreaks(t, breaks, meantInConsole)
}

const trustEverybody = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},` +
	`"Action":"sts:AssumeRole"}]}`

// consoleSession is a session of the first user.
type consoleSession struct {
	*apiServer
	cookies []string
}

// startConsole starts a store that has something for each page, and signs in.
func startConsole(t *testing.T, bin string, withIAM bool) *consoleSession {
	t.Helper()
	s := &consoleSession{apiServer: startAPIServer(t, bin, "--console", "127.0.0.1:0")}
	for _, reply := range s.sendAll([]apiCall{
		{"POST", apiPrefix + "/users", apiBodies["create-user"]},
		{"PUT", apiPrefix + "/groups/{group}", apiBodies["put-group"]},
		{"PUT", "/box", ""},
	}) {
		if reply.status >= 300 {
			t.Fatalf("cannot fill the store: status %d: %s", reply.status, reply.body)
		}
	}
	for key, mediaType := range map[string]string{"key.txt": "text/plain", "key.png": "image/png"} {
		s.must(200, "s3", harness.Request{Method: "PUT", URL: s.Endpoint + "/box/" + key, Keys: s.Keys, Body: "x",
			Header: []string{"Content-Type: " + mediaType}})
	}
	form := []string{"Content-Type: application/x-www-form-urlencoded"}
	if withIAM {
		for _, action := range []string{"CreateUser&UserName=app", "CreateGroup&GroupName=team",
			"CreateRole&RoleName=deploy&AssumeRolePolicyDocument=" + url.QueryEscape(trustEverybody)} {
			s.must(200, "iam", harness.Request{Method: "POST", URL: s.Endpoint + "/", Keys: s.Keys, Header: form,
				Body: "Action=" + action})
		}
	}
	login := s.must(303, "", harness.Request{Method: "POST", URL: s.Console + "/login", Header: form,
		Body: url.Values{"access-key": {s.AccessKey}, "secret-key": {s.SecretKey}}.Encode()})
	for _, c := range (&http.Response{Header: login.Header}).Cookies() {
		s.cookies = append(s.cookies, c.Name+"="+c.Value)
	}
	if reply := s.open(apiCall{method: "GET", target: "/"}); reply.status != http.StatusOK {
		t.Fatalf("the first page has the status %d after signing in", reply.status)
	}
	return s
}

func (s *consoleSession) must(status int, service string, q harness.Request) harness.Reply {
	s.t.Helper()
	r, err := q.SignedFor(s.t.Context(), service)
	harness.Must(s.t, err)
	got, err := harness.Exchange(testhttp.Transport, r)
	harness.Must(s.t, err)
	if got.Status != status {
		s.t.Fatalf("%s %s: status %d, want %d: %s", q.Method, q.URL, got.Status, status, got.Body)
	}
	return got
}

func (s *consoleSession) open(call apiCall) apiReply {
	s.t.Helper()
	target := strings.NewReplacer("{$}", "", "{bucket}", "box", "{user}", s.user, "{account}", s.user,
		"{group}", "staff").Replace(call.target)
	q := harness.Request{Method: call.method, URL: s.Console + target,
		Header: []string{"Cookie: " + strings.Join(s.cookies, "; ")}}
	got, err := q.Send(s.t.Context(), testhttp.Transport)
	harness.Must(s.t, err)
	if moved := got.Header.Get("Location"); strings.HasPrefix(moved, "../") && !strings.Contains(moved, "login") {
		q.URL = s.Console + "/" + strings.TrimLeft(moved, "./") // it leads up to the first page
		got, err = q.Send(s.t.Context(), testhttp.Transport)
		harness.Must(s.t, err)
	}
	mediaType, _, _ := strings.Cut(got.Header.Get("Content-Type"), ";")
	return apiReply{status: got.Status, mediaType: mediaType}
}
