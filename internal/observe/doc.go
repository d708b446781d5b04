// Package observe groups what shows an operator the inside of a process: trace has the spans of
// requests, requests has what ostor trace shows, accesslog the file with all requests, and logkey
// the names of log attributes. loglevel changes the level of a running process, and redact keeps
// secrets out of all of these.
//
// Metrics are not here. Each server counts for itself, and package daemon exports the counts.
package observe
