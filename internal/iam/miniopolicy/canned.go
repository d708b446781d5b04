package miniopolicy

import "encoding/json"

// Canned has the built-in policies of every MinIO, by name and in MinIO's language. Callers must
// not modify it.
var Canned = map[string]json.RawMessage{
	"readwrite": original([]Statement{everywhere(allS3)}),
	"readonly":  original([]Statement{everywhere("s3:GetBucketLocation", "s3:GetObject")}),
	"writeonly": original([]Statement{everywhere("s3:PutObject")}),
	"consoleAdmin": original([]Statement{{Effect: allow, Action: texts{"admin:*"}},
		{Effect: allow, Action: texts{"kms:*"}}, everywhere(allS3)}),
	"diagnostics": original([]Statement{everywhere("admin:BandwidthMonitor", "admin:ConsoleLog", "admin:OBDInfo",
		"admin:Profiling", "admin:Prometheus", "admin:ServerInfo", "admin:ServerTrace", "admin:TopLocksInfo")}),
}

// everywhere returns a statement that allows the actions on all buckets and objects.
func everywhere(actions ...string) Statement {
	return Statement{Effect: allow, Action: actions, Resource: texts{arn + "*"}}
}
