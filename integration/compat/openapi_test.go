package compat

import (
	"cmp"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
)

// openAPI is the part of an OpenAPI document on which clients depend.
type openAPI struct {
	Servers    []struct{ URL string }
	Paths      map[string]map[string]*apiOperation // the operations, by path and then by HTTP method
	Components struct{ Schemas map[string]*jsonSchema }
}

type apiOperation struct {
	ID         string         `yaml:"operationId"`
	Parameters []apiParameter `yaml:",omitempty"`
	Request    apiMessage     `yaml:"requestBody,omitempty"`
	Responses  map[string]apiMessage
}

type apiParameter struct {
	In, Name, Style   string `yaml:",omitempty"`
	Required, Explode bool   `yaml:",omitempty"`
	Schema            *jsonSchema
}

type apiMessage struct {
	Required bool                                    `yaml:",omitempty"`
	Content  map[string]struct{ Schema *jsonSchema } `yaml:",omitempty"` // the schema of the body, by media type
	Headers  map[string]struct{ Schema *jsonSchema } `yaml:",omitempty"`
}

var openAPITopic = topic[openAPI]{"openapi", "0.2.0", func(t *testing.T, v *version) openAPI {
	document := readDocument[openAPI](t, filepath.Join(v.source, "docs/openapi.yaml"))
	if len(document.Paths) == 0 {
		t.Fatalf("docs/openapi.yaml of %s has no paths", v.name)
	}
	return document
}}

// meantInOpenAPI maps each intended difference from the OpenAPI document of a release to its
// reason.
var meantInOpenAPI = map[string]string{}

// TestOpenAPI checks that the management API is compatible with the OpenAPI document of each
// release. It checks both docs/openapi.yaml and the document that today's server serves.
func TestOpenAPI(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()
	written := openAPITopic.observe(t, today(t))
	reply := startAPIServer(t, today(t)).send(apiCall{method: "GET", target: apiPrefix + "/openapi.json"})
	if reply.status != http.StatusOK {
		t.Fatalf("the server has no document: status %d\n%s", reply.status, reply.body)
	}
	served := decodeDocument[openAPI](t, reply.body)
	breaks := map[string][]string{}
	for release, old := range openAPITopic.records(t) {
		breaks[release] = append(openAPIBreaks(old, written), openAPIBreaks(old, served)...)
	}
	reportBreaks(t, breaks, meantInOpenAPI)
}

// openAPIBreaks describes the changes between two OpenAPI documents that could break a client of
// the old one.
func openAPIBreaks(old, now openAPI) []string {
	c := schemaComparison{old: old.Components.Schemas, now: now.Components.Schemas}
	for _, s := range old.Servers {
		if !slices.Contains(now.Servers, s) {
			c.note("the prefix "+s.URL, "is gone")
		}
	}
	// The names of schemas must stay, because generated clients name their types after them.
	for name := range c.old {
		if c.now[name] == nil {
			c.note("the schema "+name, "is gone")
		}
	}
	for path, methods := range old.Paths {
		for method, o := range methods {
			c.compareOperations(strings.ToUpper(method)+" "+path, o, now.Paths[path][method])
		}
	}
	return c.breaks
}

// compareOperations reports the incompatible changes of one operation: in its id, its parameters,
// its request and its replies. The parameter "now" is nil if the operation is gone. where names the
// operation in messages.
func (c *schemaComparison) compareOperations(where string, old, now *apiOperation) {
	if now == nil {
		c.note(where, "is gone")
		return
	}
	if old.ID != now.ID {
		c.note(where, "the operationId was %s, and is %s", old.ID, now.ID)
	}
	c.compare(where+" parameters", fromUser, old.parameterSchema(), now.parameterSchema())
	if now.Request.Required && !old.Request.Required {
		c.note(where+" request", "is newly required")
	}
	c.compareMessages(where+" request", fromUser, old.Request, now.Request)
	for status, reply := range old.Responses {
		if _, ok := now.Responses[status]; !ok {
			c.note(where+" reply "+status, "is gone")
			continue
		}
		c.compareMessages(where+" reply "+status, fromOstor, reply, now.Responses[status])
	}

	// A client can cope with a new error status, but not with a new status of success. Statuses
	// have three digits, so they can be compared as strings.
	for status := range now.Responses {
		if _, ok := old.Responses[status]; !ok && status < "400" {
			c.note(where+" reply "+status, "is a new kind of success")
		}
	}
}

// parameterSchema describes the parameters of an operation as the fields of one object, so that
// they can be compared like any other schema.
func (o *apiOperation) parameterSchema() *jsonSchema {
	all := &jsonSchema{Properties: map[string]*jsonSchema{}}
	for _, p := range o.Parameters {
		name := p.In + "." + p.Name
		// Put the way in which a list is serialised into the parameter's name. If that way changes,
		// the old parameter is then reported as gone.
		isList := p.Schema != nil && p.Schema.Items != nil
		hasStyle := p.Explode || p.Style != ""
		if isList && hasStyle {
			name += "(" + cmp.Or(p.Style, "explode") + ")"
		}
		all.Properties[name] = cmp.Or(p.Schema, &jsonSchema{})
		if p.Required {
			all.Required = append(all.Required, name)
		}
	}
	return all
}

// compareMessages reports the incompatible changes in the body and the headers of a request or a
// reply. side says who writes the message.
func (c *schemaComparison) compareMessages(where string, side schemaSide, old, now apiMessage) {
	for mediaType, content := range old.Content {
		if _, ok := now.Content[mediaType]; !ok {
			c.note(where+" as "+mediaType, "is gone")
			continue
		}
		c.compare(where+" body", side, content.Schema, now.Content[mediaType].Schema)
	}
	for name, header := range old.Headers {
		if _, ok := now.Headers[name]; !ok {
			c.note(where+" header "+name, "is gone")
			continue
		}
		c.compare(where+" header "+name, side, header.Schema, now.Headers[name].Schema)
	}
}

// TestOpenAPIRules makes single changes to a small OpenAPI document, and checks which of them
// openAPIBreaks reports.
func TestOpenAPIRules(t *testing.T) {
	t.Parallel()
	const document = `
servers: [{url: /v1}]
paths:
  /users:
    post:
      operationId: create-user
      parameters: [{in: query, name: limit, schema: {type: integer, default: 100, maximum: 1000}}]
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/New"}}}}
      responses:
        "201":
          headers: {ETag: {schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/User"}}}
components:
  schemas:
    New:
      additionalProperties: false
      properties: {email: {type: string, minLength: 1}, role: {enum: [a, b]}, quota: {type: [number, "null"]}}
    User:
      required: [id]
      properties: {id: {type: string}, state: {enum: [up, down]}, peers: {items: {$ref: "#/components/schemas/User"}}}
`
	// Each case replaces the text "old" in the document with the text "now". The field "want" is a
	// part of the expected report, or empty for a compatible change.
	for _, c := range []struct{ old, now, want string }{
		{"/v1", "/v2", "prefix /v1: is gone"},
		{"/users", "/people", "POST /users: is gone"},
		{"post", "put", "POST /users: is gone"},
		{"create-user", "add-user", "operationId"},
		{"name: limit", "name: count", "query.limit: is gone"},
		{"name: limit", "name: limit, required: true", "query.limit: is newly required"},
		{"default: 100", "default: 10", "default was 100"},
		{"maximum: 1000", "maximum: 999", "maximum was 1000"},
		{"maximum: 1000", "maximum: 2000", ""},
		{"type: integer", "type: number", ""},
		{"requestBody: {", "requestBody: {required: true, ", "request: is newly required"},
		{"additionalProperties: false", "required: [role]", "body.role: is newly required"},
		{"additionalProperties: false", "description: open", ""},
		{"minLength: 1", "minLength: 2", "minLength was 1"},
		{"minLength: 1", "pattern: a+", "pattern was"},
		{"minLength: 1", "enum: [me]", "takes only"},
		{", minLength: 1", "", ""},
		{"a, b", "a", "the value b is gone"},
		{"a, b", "a, b, c", ""},
		{`[number, "null"]`, "number", "body.quota: the type was"},
		{`"201"`, `"200"`, "reply 201: is gone"},
		{"responses:", "responses:\n        \"202\": {}", "new kind of success"},
		{"ETag", "Tag", "header ETag: is gone"},
		{"state:", "status:", "body.state: is gone"},
		{"state:", "age: {}, state:", ""},
		{"required: [id]", "", "body.id: may be missing"},
		{"id: {type: string", "id: {type: integer", "body.id: the type was"},
		{"up, down", "up, down, gone", "has other values"},
	} {
		changed := strings.Replace(document, c.old, c.now, 1)
		if changed == document {
			t.Errorf("%q in place of %q does not change the document", c.now, c.old)
		}
		got := strings.Join(openAPIBreaks(decodeDocument[openAPI](t, []byte(document)),
			decodeDocument[openAPI](t, []byte(changed))), "\n")
		unwanted := c.want == "" && got != ""
		if unwanted || !strings.Contains(got, c.want) {
			t.Errorf("%q in place of %q: got %q, want %q", c.now, c.old, got, c.want)
		}
	}
}
