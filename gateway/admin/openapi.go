package admin

import (
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

// schemaName names the OpenAPI schema of a type. Types of the packages declared and requests get a
// prefix, so that they do not collide with types of this package.
func schemaName(t reflect.Type, hint string) string {
	name := huma.DefaultSchemaNamer(t, hint)
	if strings.HasSuffix(t.PkgPath(), "/declared") {
		return "Declared" + name
	}
	if strings.HasSuffix(t.PkgPath(), "/requests") {
		return "Trace" + name
	}
	return name
}

// describe completes the OpenAPI document. It says how requests are signed, and that later versions
// may add fields to replies. The schemas of requests stay closed, because an unknown field in a
// request is a mistake.
func describe(api *huma.OpenAPI) {
	const scheme = "sigv4"
	api.Components.SecuritySchemes = map[string]*huma.SecurityScheme{scheme: {
		Type: "apiKey", Name: "Authorization", In: "header",
		Description: "AWS signature version 4 for the service s3, with the keys of an administrator",
		Extensions:  map[string]any{"x-amazon-apigateway-authtype": "awsSigv4"},
	}}
	api.Security = []map[string][]string{{scheme: {}}}

	// Collect the schemas that request bodies refer to.
	schemas := api.Components.Schemas
	requests := map[string]bool{}
	var visit func(s *huma.Schema)
	visit = func(s *huma.Schema) {
		if s == nil {
			return
		}
		if s.Ref != "" {
			if requests[s.Ref] {
				return
			}
			requests[s.Ref] = true
			s = schemas.SchemaFromRef(s.Ref)
		}
		visit(s.Items)
		for _, p := range s.Properties {
			visit(p)
		}
	}
	for _, path := range api.Paths {
		for _, o := range []*huma.Operation{path.Post, path.Put, path.Patch} {
			if o != nil && o.RequestBody != nil {
				for _, content := range o.RequestBody.Content {
					visit(content.Schema)
				}
			}
		}
	}

	// Add the descriptions that are too long for a struct tag.
	for name, fields := range details {
		for field, text := range fields {
			schemas.Map()[name].Properties[field].Description = text
		}
	}

	// Allow unknown fields in the schemas that only replies use.
	for name, s := range schemas.Map() {
		if !requests["#/components/schemas/"+name] {
			s.AdditionalProperties = nil
		}
		for _, p := range s.Properties {
			p.Nullable = p.Nullable && p.Type != huma.TypeArray // lists are empty, never null
		}
	}
}

// details are descriptions of fields that are too long for a struct tag.
var details = map[string]map[string]string{
	"Cluster": {
		"state": "As ostor status says it. degraded: clients can use all data, but see the problems. down: " +
			"clients can't use a part of their data, or can't write. unknown: the storage does not answer.",
	},
	"Capacity": {
		"fullAt": "Estimate of when nothing is free any more. It is based on the median growth of the last 28 days. " +
			"It is missing when less than 2 days are known, when there is no clear trend, or when it would take more " +
			"than 10 years.",
	},
	"Host": {
		"state": "active: its agent works. silent: it sends no heartbeats. failed: it can get no services, see " +
			"trouble. stopped: its agent does not run. manual: it has no agent, but runs services.",
		"heartbeat": "The last one, by the clock of the host. The agent sends them through the mount. So a host " +
			"with a recent heartbeat can write to the storage.",
	},
	"Service": {
		"state": "As ostor ctl agent-status shows it.",
	},
	"Job": {
		"state": "idle: it waits for work. waiting: for the time of its next round. failing: its last round " +
			"failed, or it reports trouble; it retries by itself.",
	},
	"Work": {
		"garbageObjects": "Objects that must still be deleted. Each name server counts up to 10,000. Like all " +
			"numbers here, it is about a minute old, and lacks servers that did not answer.",
		"lifecycleExpired": "Versions, delete markers and uploads that lifecycle rules have ended since the name " +
			"servers have started.",
		"unconfirmedServers": "Name servers that free no bytes until an administrator runs ostor ctl confirm-names.",
	},
	"AuditEntry": {
		"state": "begun: the change may still run. If not, its gateway has died, and nobody knows whether the change " +
			"was made.",
		"action": "An operationId of this document, such as change-user. If state is refused: the method and the path.",
	},
	"Leftover": {
		"kind": "key, account, user, role, group, policy, oidc-provider, bucket, object, operator-group, target, " +
			"setting or defaults.",
	},
	"AuditPage": {
		"next": "If there may be more: the value of after for the next page. Also a page without entries can have " +
			"it, because each request reads only a part of a large log.",
	},
}
