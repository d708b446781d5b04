// Package logkey defines the names of log attributes. All services use the same name for the same
// thing, so that their logs can be searched together.
package logkey

// The names of log attributes.
const (
	Bucket     = "bucket"
	Key        = "key"
	Object     = "object"
	File       = "file"
	Offset     = "offset"
	LSN        = "lsn"
	Generation = "generation"
	Service    = "service"
	Volume     = "volume"
	Host       = "host"
	Addr       = "addr"
	RequestID  = "request_id"
	User       = "user"
	Method     = "method"
	Status     = "status"
	Bytes      = "bytes"
	Duration   = "duration"
	Count      = "count"
	Error      = "error"
	Operation  = "operation"
	Received   = "received"
	Code       = "code"
	Agent      = "user_agent"
	Trace      = "trace_id"
	Process    = "process" // the process that wrote the line; all processes of a host can share a log
)
