package s3

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
	"ostor/internal/testkit/must"
)

// apiSchema is a schema of the management API's OpenAPI document.
type apiSchema struct {
	Ref        string `json:"$ref"`
	Items      *apiSchema
	Properties map[string]*apiSchema
}

// templates returns templates for hostileJSON: one for the schema's whole value, and one for each
// value nested in it. The parameter "all" has the document's named schemas, to which references
// point.
func (s *apiSchema) templates(all map[string]*apiSchema) []string {
	if s.Ref != "" {
		s = all[filepath.Base(s.Ref)]
	}
	templates := []string{"%"}
	if s.Items != nil {
		for _, inner := range s.Items.templates(all) {
			templates = append(templates, "["+inner+"]")
		}
	}
	for name, property := range s.Properties {
		for _, inner := range property.templates(all) {
			templates = append(templates, `{"`+name+`":`+inner+"}")
		}
	}
	return templates
}

var pathVariable = regexp.MustCompile(`\{[\w$]+\}`)

// pathWith replaces each variable of a path, such as {bucket}, with its entry in values, or else
// with "app".
func pathWith(path string, values map[string]string) string {
	return pathVariable.ReplaceAllStringFunc(strings.TrimSuffix(path, "{$}"), func(variable string) string {
		return cmp.Or(values[strings.Trim(variable, "{}")], "app")
	})
}

// managementRoutes returns each operation of the management API twice: for an operator, and for a
// customer. A customer may only trace requests.
func (s *frugalSite) managementRoutes() (routes []*route) {
	var api struct {
		Components struct{ Schemas map[string]*apiSchema }
		Paths      map[string]map[string]struct {
			Parameters  []struct{ Name, In string }
			RequestBody struct {
				Content map[string]struct{ Schema *apiSchema }
			}
		}
	}
	document := s.want(200, "", ask{method: "GET", target: admin.Prefix + "/openapi.json", who: &s.root})
	must.Succeed(s.t, json.Unmarshal([]byte(document.body), &api))
	s.bucket("box")
	values := map[string]string{"id": s.bob.ID.String(), "user": s.bob.ID.String(), "bucket": "box"}
	for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
		for method, operation := range api.Paths[path] {
			valid := ask{method: strings.ToUpper(method), target: admin.Prefix + pathWith(path, values), who: &s.root,
				header: []string{"Content-Type: application/json"}}
			in := inputsFor(valid).head().bodies()
			for _, p := range operation.Parameters {
				switch p.In {
				case "query":
					in.parameters(p.Name)
				case "header":
					in.headers(p.Name)
				}
			}
			r := s.route(valid.method+" "+path, in)
			// Each value in the body's schema gets hostile contents. /apply takes larger documents
			// than the other operations, and has a larger budget.
			for _, content := range operation.RequestBody.Content {
				templates := content.Schema.templates(api.Components.Schemas)
				if path != "/apply" {
					in.add(hostileJSON(templates, 7<<10, 22<<10, midBody), setBody)
					continue
				}
				r.budget = serialBudget
				in.add(hostileJSON(templates, 7<<10), setBody)
				in.add(hostileJSON([]string{`{"account":{"users":%}}`}, 190<<10, 290<<10, bigBody), setBody)
			}
			refusesCustomers := path != admin.RequestsPath
			routes = append(routes, r, s.asCustomer(r.name, valid, refusesCustomers))
		}
	}
	return append(deletionsLast(routes), s.traceOfFullLog(100, usualBudget), s.traceOfFullLog(10_000, serialBudget),
		s.searchOfAccessLog())
}

// traceOfFullLog returns a route on which a customer asks for their failed requests. limit is the
// most requests that they ask for. The gateway's request log, which is in memory, is filled with
// such requests first.
func (s *frugalSite) traceOfFullLog(limit int, most budget) *route {
	query := map[string]string{"all requests": fmt.Sprintf(`{"limit":%d}`, limit)}
	valid := ask{method: "POST", target: admin.Prefix + admin.RequestsPath, who: &s.carol}
	r := s.route(fmt.Sprint("a trace of up to ", limit), inputsFor(valid).add(maps.All(query), setBody))
	r.budget = most
	r.prepare = func() {
		sender := requests.Sender{AccountID: requests.ID(s.carol.ID), UserID: requests.ID(s.carol.ID)}
		for i := range 20_000 {
			s.requests.Add(&requests.Request{ID: fmt.Sprintf("%032x", i), Time: time.Now(), Status: 404, Sender: sender,
				Key: repeatTo("<", 200)})
		}
	}
	return r
}

// searchOfAccessLog returns a route on which a customer searches a long access log that is full of
// their requests.
func (s *frugalSite) searchOfAccessLog() *route {
	const all = `{"log":true,"limit":10000}`
	queries := map[string]string{
		"all requests":   all,
		"none that fits": `{"log":true,"bucket":"box","statuses":["500"]}`,
		// This cursor names the same position in the access log hundreds of times.
		"a repeated place": `{"log":true,"cursor":"` + repeatTo("log:1:1,", 3000) + `log:1:1"}`,
	}
	valid := ask{method: "POST", target: admin.Prefix + admin.RequestsPath, who: &s.carol, body: all}
	r := s.route("a search of the access log", inputsFor(valid).add(maps.All(queries), setBody))
	r.prepare = func() {
		var lines bytes.Buffer
		const isJSON = false
		log := accesslog.NewWriter(&lines, isJSON, uint64(s.cluster.Volume.ID))
		sender := requests.Sender{AccountID: requests.ID(s.carol.ID), UserID: requests.ID(s.carol.ID), AccessKey: "key"}
		for i := range 50_000 {
			log.Add(&accesslog.Entry{Signer: s.carol.ID.String(), Request: requests.Request{ID: fmt.Sprintf("%032x", i),
				Time: time.Now(), Status: 404, Sender: sender, Bucket: "box", Key: repeatTo("<", 200)}})
		}
		must.Succeed(s.t, os.WriteFile(s.accessLog, lines.Bytes(), 0o600))

		// Make sure that searches work, because a search that fails would cost little.
		if found := s.want(200, "", valid).body; !strings.Contains(found, fmt.Sprintf("%032x", 49_999)) {
			s.t.Fatalf("the search has not found the newest request: %.300s", found)
		}
		s.want(200, "", ask{method: "POST", target: valid.target, who: &s.carol, body: queries["none that fits"]})
	}
	return r
}

// asCustomer returns a route that sends an operator's request with the keys of a customer. refused
// says that the gateway must refuse the request without reading its body.
func (s *frugalSite) asCustomer(name string, valid ask, refused bool) *route {
	valid.who = &s.carol
	r := s.route(name+" of a customer", inputsFor(valid).head().bodies())
	r.refused = refused
	return r
}

// deletionsLast moves the DELETE routes to the end, so that they remove nothing that other routes
// need. The name of a route begins with its method, so it sorts by the first letter, in reverse.
func deletionsLast(routes []*route) []*route {
	slices.SortStableFunc(routes, func(a, b *route) int { return strings.Compare(b.name[:1], a.name[:1]) })
	return routes
}

// legacyRoutes returns each request of the older management API, for an operator and for a
// customer.
func (s *frugalSite) legacyRoutes() (routes []*route) {
	parameters := s.inSource("gateway/admin/*.go", `q\.(?:get|has|Lookup)\("([\w-]+)"`)
	for _, resource := range s.inSource("gateway/admin/*.go", `"(ostor-[a-z]+)":`) {
		for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
			valid := ask{method: method, target: "/?" + resource, who: &s.root}
			in := inputsFor(valid).head().bodies().parameters(parameters...)
			name := method + " ?" + resource
			const refused = true
			routes = append(routes, s.route(name, in), s.asCustomer(name, valid, refused))
		}
	}
	return deletionsLast(routes)
}
