// Package gateway answers S3 requests. It authenticates and authorises them, finds name servers and
// object servers through a [cluster.Topology], and moves data between them and the client.
//
// # The way of a request
//
//  1. The router (router.go) selects S3, a health check, or a page for browsers.
//  2. Gateway.serve (gateway.go) has the steps of an S3 request. It finds the operation,
//     authenticates the caller, finds the bucket and authorises the operation.
//  3. The handler of the operation (op_*.go) carries it out and replies. An error at any step
//     becomes an error document (errors.go).
//
// The table operations (operations.go) has one row for each S3 operation. The package access
// decides whether a caller may do it; authorize.go collects the facts for that.
//
// # Guarantees
//
//   - A write is acknowledged after the object server stored the bytes durably and the name server
//     stored the name durably.
//   - Garbage collection frees everything that a failed write left.
//   - A body is only accepted when its length, all its digests and its signature are right.
//   - A reply starts after its first bytes were read and verified. When it cannot be completed, the
//     connection is closed, so that the client does not take it for a complete one.
//   - The memory of a request does not depend on the size of the object or bucket. Bodies are
//     streamed, and a listing holds one page of each name server.
//   - An operation that is not implemented answers NotImplemented (docs/s3.md), never something
//     else.
//   - A key is opaque bytes. It comes from the escaped path and is never cleaned or used as a file
//     name.
//
// # State, goroutines and locks
//
// A gateway has caches of bucket records with their access settings (for a second) and of signing
// keys, counters, lines of the access logs of buckets (for some minutes), and connections to the
// targets of events. Any number of gateways may serve the same cluster.
//
// A request runs on the goroutine of its connection. It starts other goroutines to send a guard
// while the bytes are sent, to read the source of a copy, to read the first pages of a listing, and
// for the keys of DeleteObjects. All of them end before the request ends. Package changes reports
// changes of objects on goroutines of its own. The only locks are those of the caches and of the
// list of connections (connections.go). No other package is called while one is held.
package gateway
