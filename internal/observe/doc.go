// Package observe groups what shows an operator the inside of a process: trace has the spans of
// requests, requests has what ostor trace shows, logkey the names of log attributes, and loglevel
// changes the level of a running process.
//
// Metrics are not here. Each server counts for itself, and package daemon exports the counts.
package observe
