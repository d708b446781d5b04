package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/gateway/sigv4"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
)

const apiPrefix = "/-/admin/v1"

// apiCall is a request. Its target can have names in braces, as in the OpenAPI document.
type apiCall struct{ method, target, body string }

// otherRoutes are the routes beside the OpenAPI document. Each counts for the releases that serve
// it.
var otherRoutes = []apiCall{
	{"GET", "/metrics", ""},
	{"GET", "/-/healthy", ""},
	{"GET", "/-/ready", ""},
	{"GET", "/minio/health/live", ""},
	{"GET", "/minio/health/ready", ""},
	{"GET", "/minio/health/cluster", ""},
	{"GET", "/minio/health/cluster/read", ""},
	{"HEAD", "/", ""},
	{"OPTIONS", "/", ""},
	{"GET", apiPrefix + "/openapi.json", ""},
	{"GET", apiPrefix + "/openapi.yaml", ""},
	{"PUT", "/box", ""},
	{"PUT", "/?ostor-users&emailAddress=old@example.com", ""},
	{"POST", "/?ostor-users&emailAddress=old@example.com&genKey", ""},
	{"POST", "/?ostor-accounts&emailAddress=old@example.com&accountName=app", ""},
	{"GET", "/?ostor-users", ""},
	{"GET", "/?ostor-users&emailAddress=old@example.com", ""},
	{"GET", "/?ostor-buckets", ""},
	{"PUT", "/?ostor-limits&emailAddress=old@example.com&bandwidth&out=100", ""},
	{"GET", "/?ostor-limits&emailAddress=old@example.com", ""},
	{"DELETE", "/?ostor-limits&emailAddress=old@example.com", ""},
	{"PUT", "/?ostor-quotas&emailAddress=old@example.com&quota-size=1", ""},
	{"GET", "/?ostor-quotas&emailAddress=old@example.com", ""},
	{"DELETE", "/?ostor-quotas&emailAddress=old@example.com", ""},
	{"GET", "/?ostor-usage", ""},
	{"GET", "/?ostor-settings", ""},
	{"DELETE", "/?ostor-accounts&emailAddress=old@example.com&accountName=app", ""},
	{"DELETE", "/?ostor-users&emailAddress=old@example.com", ""},
}

// apiBodies has the bodies of operations that need more than {}.
var apiBodies = map[string]string{
	"create-user":     `{"email":"ann@example.com","keys":[{"accessKey":"anns-key","secretKey":"anns-secret"}]}`,
	"apply":           `{"dryRun":true,"account":{"buckets":[{"name":"declared","quota":1}]}}`,
	"create-account":  `{"name":"app"}`,
	"replace-key":     `{"secretKey":"another-secret"}`,
	"change-user":     `{"limits":{"get":10}}`,
	"change-account":  `{"disabled":true}`,
	"change-bucket":   `{"limits":{"get":10}}`,
	"change-settings": `{"ostor.usage.enabled":0}`,
	"put-target":      `{"url":"{endpoint}/hook"}`,
	"put-group": `{"policy":{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::box/*"}]}}`,
}

// timedReplies are parts of targets whose replies have more fields as time goes by. TestOpenAPI
// compares their fields.
var timedReplies = []string{"/cluster", "/jobs", "/audit", "/usage-history", "/traffic", "ostor-usage", "/openapi.",
	"/requests"}

// meantInReplies has differences from the replies of a release, each with its reason.
var meantInReplies = map[string]string{}

// TestRoutes sends the same requests to the server of each release and to today's: all operations
// of the release's OpenAPI document, and otherRoutes. It compares status, media type and fields.
func TestRoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()
	all := releases.All(t)
	runs := make([]struct {
		calls    []apiCall
		old, now []apiReply
	}, len(all))
	var sending sync.WaitGroup // all at once, because the deletion of a user waits for seconds
	defer sending.Wait()
	for i, r := range all {
		run := &runs[i]
		run.calls = slices.Concat(otherRoutes, documentedCalls(openAPIOf(t, r.Source(t))))
		old, now := startAPIServer(t, r.Bin(t)), startAPIServer(t, today(t))
		sending.Go(func() { run.old = old.sendAll(run.calls) })
		sending.Go(func() { run.now = now.sendAll(run.calls) })
	}
	sending.Wait()
	breaks := map[string][]string{}
	for i, r := range all {
		for j, call := range runs[i].calls {
			old := runs[i].old[j]
			t.Logf("%s: %s %s: %d", r.Version, call.method, call.target, old.status)
			// To a release without the route it is a request of S3, which has replies in XML.
			if j >= len(otherRoutes) || old.status < 300 && old.mediaType != "application/xml" {
				breaks[r.Version] = append(breaks[r.Version], call.breaks(old, runs[i].now[j])...)
			} else if i == len(all)-1 {
				t.Errorf("%s answers %v with %d: correct the request\n%s", r.Version, call, old.status, old.body)
			}
		}
	}
	reportBreaks(t, breaks, meantInReplies)
}

// documentedCalls returns a request for each operation. Things are made first and deleted last.
func documentedCalls(document openAPI) (calls []apiCall) {
	for _, method := range []string{"POST", "PUT", "PATCH", "GET", "DELETE"} {
		paths := slices.Sorted(maps.Keys(document.Paths))
		if method == "DELETE" {
			slices.Reverse(paths)
		}
		for _, path := range paths {
			if o := document.Paths[path][strings.ToLower(method)]; o != nil {
				call := apiCall{method, apiPrefix + path, ""}
				if o.Request.Content != nil {
					call.body = cmp.Or(apiBodies[o.ID], "{}")
				}
				if o.ID == "explain" {
					call.target += "?user={user}&action=s3:ListBucket&resource=box"
				}
				calls = append(calls, call)
			}
		}
	}
	return calls
}

func (call apiCall) breaks(old, now apiReply) (breaks []string) {
	where := call.method + " " + call.target
	if old.status != now.status || old.mediaType != now.mediaType {
		return []string{fmt.Sprintf("%s: the reply was %d %s, and is %d %s", where, old.status, old.mediaType,
			now.status, now.mediaType)}
	}
	if slices.ContainsFunc(timedReplies, func(part string) bool { return strings.Contains(call.target, part) }) {
		return nil
	}
	fields := now.fields()
	for field := range old.fields() {
		if !fields[field] {
			breaks = append(breaks, fmt.Sprintf("%s: the reply lacks %s", where, field))
		}
	}
	return breaks
}

type apiReply struct {
	status    int
	mediaType string
	body      []byte
}

// fields returns the paths and types of the values in a reply with JSON, such as ".keys[].id
// (string)".
func (r apiReply) fields() map[string]bool {
	all := map[string]bool{}
	var visit func(path string, value any)
	visit = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, v := range value {
				visit(path+"."+name, v)
			}
			all[path+" (object)"] = true
		case []any:
			for _, v := range value {
				visit(path+"[]", v)
			}
			all[path+" (list)"] = true
		case nil:
		default:
			all[fmt.Sprintf("%s (%T)", path, value)] = true
		}
	}
	var body any
	if json.Unmarshal(r.body, &body) == nil {
		visit("", body)
	}
	return all
}

// apiServer is a running ostor serve with a new store.
type apiServer struct {
	harness.Served

	t       *testing.T
	metrics string // socket
	user    string // id of the one that create-user has made
}

func startAPIServer(t *testing.T, bin string, flags ...string) *apiServer {
	t.Helper()
	dir := harness.ShortDir(t)
	s := &apiServer{t: t, metrics: dir + "/metrics"}
	cmd := exec.Command(filepath.Join(bin, "ostor"), "serve", dir+"/data", "--json", "--listen", "127.0.0.1:0",
		"--profile", "safe", "--local-dir", dir+"/local", "--run-dir", dir+"/run", "--metrics", "unix:"+s.metrics)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = []string{"HOME=" + dir}
	s.Served = harness.Start(t, cmd, syscall.SIGKILL).Served(t, 10*time.Minute)
	return s
}

func (s *apiServer) sendAll(calls []apiCall) (replies []apiReply) {
	for _, call := range calls {
		reply, err := s.send(call)
		if err != nil {
			s.t.Errorf("%s %s: %v", call.method, call.target, err)
		}
		replies = append(replies, reply)
	}
	return replies
}

// send signs all requests but the probes of monitors and load balancers.
func (s *apiServer) send(call apiCall) (reply apiReply, err error) {
	fill := strings.NewReplacer("{user}", s.user, "{bucket}", "box", "{account}", "app", "{group}", "staff",
		"{target}", "hook", "{key}", "anns-key", "{name}", "none", "{endpoint}", s.Endpoint).Replace
	r, err := http.NewRequest(call.method, s.Endpoint+fill(call.target), strings.NewReader(fill(call.body)))
	if err != nil {
		return reply, err
	}
	if call.body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	transport := &http.Transport{DisableKeepAlives: true}
	switch call.target {
	case "/metrics":
		transport = harness.UnixTransport(s.metrics)
	case "/", "/-/healthy", "/-/ready", "/minio/health/live", "/minio/health/ready", "/minio/health/cluster",
		"/minio/health/cluster/read":
	default:
		if err := sigv4.Sign(r, s.AccessKey, s.SecretKey, "us-east-1", time.Now()); err != nil {
			return reply, err
		}
	}
	got, err := harness.Exchange(transport, r)
	reply.status, reply.body = got.Status, []byte(got.Body)
	reply.mediaType, _, _ = strings.Cut(got.Header.Get("Content-Type"), ";")
	var created struct{ ID string }
	if call.method == "POST" && call.target == apiPrefix+"/users" && json.Unmarshal(reply.body, &created) == nil {
		s.user = created.ID
	}
	return reply, err
}
