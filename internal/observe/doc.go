// Package observe groups the packages that show an operator the inside of a process.
//
//   - trace has the spans of requests.
//   - requests keeps what ostor trace shows.
//   - accesslog writes and searches the file with all requests.
//   - logkey has the names of log attributes.
//   - loglevel changes the log level of a running process.
//   - redact keeps secrets out of traces and logs.
//
// Each server keeps its own counters. The following packages collect them. They import the servers,
// so no server imports them.
//
//   - exporter turns the counters into metrics, with the building blocks in package metrics.
//   - live, jobs and fanout ask all processes of a cluster for their metrics, their background jobs
//     and their requests.
//   - rates computes the load of the cluster from two answers of live.
//   - overview gives all of that to the management API.
package observe
