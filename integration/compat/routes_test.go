package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/sigv4"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

const apiPrefix = "/-/admin/v1"

// apiCall is an HTTP request. Its target can have placeholders in braces, like the paths of the
// OpenAPI document.
type apiCall struct{ method, target, body string }

func (call apiCall) String() string { return call.method + " " + call.target }

// otherRoutes are requests for the routes that the OpenAPI document does not describe. Each is
// compared only with the releases that serve it.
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

// apiBodies has the request bodies of the operations that need more than an empty JSON object, by
// operation id.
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

// timedReplies selects the requests whose replies gain fields while the server runs. Each entry is
// a substring of such a request's path and query. The fields of these replies are not recorded.
// TestOpenAPI compares their schemas instead.
var timedReplies = []string{"/cluster", "/jobs", "/audit", "/usage-history", "/traffic", "ostor-usage", "/openapi.",
	"/requests"}

// meantInReplies maps each intended difference from the HTTP replies of a release to its reason.
var meantInReplies = map[string]string{}

// replies maps requests, as "METHOD TARGET", to the parts of their replies that clients can rely
// on.
type replies map[string]replyShape

// replyShape has the parts of an HTTP reply that clients can rely on.
type replyShape struct {
	Reply  string   // the status and the media type of the reply, such as "200 application/json"
	Fields []string `yaml:",omitempty"` // the path and the type of each JSON field
	// Sealed says which bodies are encrypted, for a call of MinIO's admin API.
	Sealed sealing `yaml:",omitempty"`
}

// notServed is recorded in place of the reply if a release does not have the route.
const notServed = "not served"

var routesTopic = topic[replies]{"routes", "0.1.0", func(t *testing.T, v *version) replies {
	var document openAPI
	if v.has(t, openAPITopic.since) {
		document = openAPITopic.observe(t, v)
	}
	return callRoutes(t, v, document)
}}

// TestRoutes sends today's server the requests that the releases have answered: all operations of
// their OpenAPI document, and otherRoutes. It compares the status, the media type and the JSON
// fields of each reply with the record.
func TestRoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()

	// A request that not even the newest release has answered would never be compared.
	newest := routesTopic.newest(t)
	for _, call := range otherRoutes {
		if shape, ok := newest[call.String()]; !ok || shape.Reply == notServed {
			t.Errorf("the newest release has not answered %v: check the request, and run %s", call,
				recordCommand("all"))
		}
	}
	compareReplies(t, routesTopic, callRoutes(t, today(t), openAPITopic.newest(t)), meantInReplies)
}

// callRoutes starts a new server, and sends it otherRoutes and all operations of an OpenAPI
// document. It returns the status, the media type and the JSON fields of each reply.
func callRoutes(t *testing.T, v *version, document openAPI) replies {
	s := startAPIServer(t, v)
	all := replies{}
	for _, call := range otherRoutes {
		reply := s.send(call)
		all[call.String()] = call.shapeOf(reply)
		// A release that lacks the route treats the request as one of S3, and so refuses it or
		// answers in XML.
		lacksRoute := reply.status >= 300 || reply.mediaType == "application/xml"
		if v.name != todayName && lacksRoute {
			all[call.String()] = replyShape{Reply: notServed}
		}
	}
	for _, call := range documentedCalls(document) {
		all[call.String()] = call.shapeOf(s.send(call))
	}
	return all
}

// documentedCalls returns a request for each operation of an OpenAPI document. The requests that
// create things come first, and those that delete them come last.
func documentedCalls(document openAPI) (calls []apiCall) {
	for _, method := range []string{"POST", "PUT", "PATCH", "GET", "DELETE"} {
		paths := slices.Sorted(maps.Keys(document.Paths))
		// Delete the things at longer paths, such as a user's keys, before their parents.
		if method == "DELETE" {
			slices.Reverse(paths)
		}
		for _, path := range paths {
			if o := document.Paths[path][strings.ToLower(method)]; o != nil {
				call := apiCall{method, apiPrefix + path, ""}
				if o.Request.Content != nil {
					call.body = cmp.Or(apiBodies[o.ID], "{}")
				}
				// This operation needs parameters in its query.
				if o.ID == "explain" {
					call.target += "?user={user}&action=s3:ListBucket&resource=box"
				}
				calls = append(calls, call)
			}
		}
	}
	return calls
}

// compareReplies compares today's replies with the records of all releases. It fails the test for
// each incompatible change that meant does not list as intended.
func compareReplies(t *testing.T, recorded topic[replies], now replies, meant map[string]string) {
	t.Helper()
	breaks := map[string][]string{}
	for release, old := range recorded.records(t) {
		for call, was := range old {
			is, sent := now[call]
			if !sent {
				t.Errorf("the test does not send %s. If its requests have changed, run %s", call,
					recordCommand(release))
				continue
			}
			for _, change := range was.changesIn(is) {
				breaks[release] = append(breaks[release], call+": "+change)
			}
		}
	}
	reportBreaks(t, breaks, meant)
}

// changesIn describes what a client that relies on the recorded reply r would miss in today's
// reply.
func (r replyShape) changesIn(now replyShape) (changes []string) {
	switch {
	case r.Reply == notServed:
		return nil
	case r.Reply != now.Reply:
		return []string{fmt.Sprintf("the reply was %s, and is %s", r.Reply, now.Reply)}
	case r.Sealed != now.Sealed:
		return []string{fmt.Sprintf("the envelopes were %+v, and are %+v", r.Sealed, now.Sealed)}
	}
	for _, field := range r.Fields {
		if !slices.Contains(now.Fields, field) {
			changes = append(changes, "the reply lacks "+field)
		}
	}
	return changes
}

// shapeOf returns the status, the media type and the JSON fields of the reply to a call. It leaves
// out the fields of replies that gain fields while the server runs.
func (call apiCall) shapeOf(reply apiReply) replyShape {
	shape := replyShape{Reply: strings.TrimSpace(fmt.Sprint(reply.status, " ", reply.mediaType))}
	if !slices.ContainsFunc(timedReplies, func(part string) bool { return strings.Contains(call.target, part) }) {
		shape.Fields = slices.Sorted(maps.Keys(reply.fields()))
	}
	return shape
}

type apiReply struct {
	status    int
	mediaType string
	body      []byte
}

// fields returns the path and type of each value in a JSON reply, such as ".keys[].id (string)".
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
		case nil: // null says nothing about the type of a field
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

// apiServer is a running ostor serve process with a new store.
type apiServer struct {
	*rig.Store

	t    *testing.T
	user string // the id of the user that the operation create-user has created
}

// startAPIServer starts ostor serve of a version on a new store, with these flags.
func startAPIServer(t *testing.T, v *version, flags ...string) *apiServer {
	t.Helper()
	return &apiServer{Store: v.newStore(t).Serve(flags...), t: t}
}

// send fills in the placeholders of a call, such as {user}, and sends it. It signs every request
// except those for metrics and the health probes of load balancers.
func (s *apiServer) send(call apiCall) apiReply {
	s.t.Helper()
	fill := strings.NewReplacer("{user}", s.user, "{bucket}", "box", "{account}", "app", "{group}", "staff",
		"{target}", "hook", "{key}", "anns-key", "{name}", "none", "{endpoint}", s.Endpoint).Replace
	r, err := http.NewRequest(call.method, s.Endpoint+fill(call.target), strings.NewReader(fill(call.body)))
	must.Succeed(s.t, err)
	if call.body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	transport := s.Transport
	switch call.target {
	// Metrics are served on a socket of their own.
	case "/metrics":
		transport = harness.UnixTransport(s.Server.MetricsSocket)
	case "/", "/-/healthy", "/-/ready", "/minio/health/live", "/minio/health/ready", "/minio/health/cluster",
		"/minio/health/cluster/read":
		// These probes are sent unsigned.
	default:
		must.Succeed(s.t, sigv4.Sign(r, s.Keys.AccessKey, s.Keys.SecretKey, "us-east-1", time.Now()))
	}
	got, err := harness.Exchange(transport, r)
	must.Succeed(s.t, err)
	reply := apiReply{status: got.Status, body: []byte(got.Body)}
	reply.mediaType, _, _ = strings.Cut(got.Header.Get("Content-Type"), ";")

	// Remember the id of a new user, for the placeholder {user} in later calls.
	var created struct{ ID string }
	if call.method == "POST" && call.target == apiPrefix+"/users" && json.Unmarshal(reply.body, &created) == nil {
		s.user = created.ID
	}
	return reply
}
