// Package observe groups what shows an operator the inside of a process: trace has the spans of
// requests, requests has what ostor trace shows, accesslog the file with all requests, and logkey
// the names of log attributes. loglevel changes the level of a running process, and redact keeps
// secrets out of all of these.
//
// Each server counts for itself. exporter turns the counts into metrics, with the parts in metrics.
// Three packages ask all processes of a cluster: live for their metrics, jobs for their background
// jobs, and fanout for their requests. rates turns two answers of live into the load of the
// cluster, and overview gives all of that to the management API. These seven know the servers, so
// no server imports them.
package observe
