// Package gateway answers S3 requests. It authenticates and authorises them, finds name servers and
// object servers through a [cluster.Topology], and moves data between them and the client.
//
// # The steps of a request
//
// Gateway.answer and Gateway.serve (gateway.go) call the steps in this order. A call (call.go) is
// the state of one request. It has one field for each step, whose type stands in the step's file.
//
//  1. request_route.go finds the service, the bucket, the key and the operation.
//  2. request_admit.go lets the request wait in the fair queue, under its client's address.
//  3. request_authenticate.go verifies the signature. Then request_route_host.go refuses a request
//     that has its bucket in an unknown host name.
//  4. request_bucket.go finds the bucket record, usually in its cache.
//  5. request_authorize.go collects the facts from which package access decides. Then op_cors.go
//     decides whether pages of other origins may read the reply.
//  6. request_admit.go lets the request wait again, under its user. request_limits.go applies rate
//     limits, and later the quotas.
//  7. request_check.go refuses headers and parameters that the operation would ignore.
//  8. The handler in op_*.go carries out the operation. It reads the body with request_body.go and
//     answers with request_reply.go. An error of any step becomes an error document. The reply to
//     a long request begins before its result is known: request_reply_early.go.
//     request_refusal*.go keep why a request was refused, for the client and for ostor trace.
//  9. request_record*.go count, log and trace the request.
//
// A step sets no flag for another step. What depends only on the operation is in its row of the
// table in operations.go, and what the request itself says is read where it is needed. Everything
// else is a parameter, a return value, or a result that one step owns and offers through a method.
//
// Requests of IAM, STS, MinIO's admin API and the management API pass the same steps. Then
// op_controlplane.go hands them to package controlplane. console_folders.go tells the console where
// its user may work.
//
// In every step, a request may wait for a service that moves or pauses: see request_hold.go.
//
// The files object_*.go have what several operations on objects share: metadata, conditions,
// encryption, and the creation of a version, which may be a replica or an import. createObject in
// op_put_object.go shows how they fit together. The files job*.go connect the background jobs.
//
// # Adding an operation
//
// The table in operations.go has one row for each operation of S3, also for unimplemented ones.
// Routing, access, limits, metrics and logs take everything from that row. Write the handler in a
// file op_NAME.go and name it in the row. CONTRIBUTING.md lists the tests and documents that go
// with it. A feature with state of its own gets a type or a package, not more fields of [Gateway].
//
// # Packages
//
// The public packages below this one form five groups:
//
//   - Protocol: s3 (messages), sigv4 and sigv2 (signatures), proxies, fastcgi.
//   - Identity: account (users and keys), webidentity, policy, acl, access (the decision), limits.
//   - Encryption: sse (the format), kms.
//   - Management: admin, audit, traffic, history.
//   - Jobs: changes, notify, webhook, replication, inventory, bucketlog, and intent.
//
// The internal packages know neither a call nor the Gateway:
//
//   - controlplane answers the requests about accounts and the cluster.
//   - content stores and reads bytes, md5lanes hashes them, and objectkey has their keys.
//   - listing merges the pages of name servers, and watch follows their latest changes.
//   - throttle counts for quotas and rate limits.
//   - bucketconf checks and encodes the settings of buckets.
//   - conn has the connections and their deadlines, and slowreader drops clients that do not read.
//   - bulky lets each tenant send one very large document at a time.
//   - held keeps the requests that wait for a service.
//   - keepalive sends white space to the client during a long request.
//   - readiness is the health check.
//   - pages has the HTML for browsers.
//   - claim is the record with which a gateway claims a job, for leader and intent.
//   - leader elects the gateway that does a job.
//
// # Guarantees
//
//   - A write is acknowledged after the object server stored the bytes durably and the name server
//     stored the name durably.
//   - Garbage collection frees everything that a failed write left.
//   - A body is only accepted when its length, all its digests and its signature are right.
//   - A download starts after its first bytes were read and verified. When it cannot be completed,
//     the connection is closed, so that the client does not take it for a complete one.
//   - The memory of a request does not depend on the size of the object or bucket. Bodies are
//     streamed, and a listing holds one page of each name server.
//   - An operation that is not implemented answers NotImplemented (docs/reference/s3.md), never
//     something else.
//   - A key is opaque bytes. It comes from the escaped path and is never cleaned or used as a file
//     name.
//
// # State
//
// Any number of gateways may serve the same cluster. A gateway caches bucket records (for a
// second), signing keys and keys of the key management service. It has counters, its share of rate
// limits and quotas, and connections to the targets of events. A crash loses the lines of bucket
// access logs and the traffic counts that it has not stored yet.
//
// # Goroutines
//
// A request runs on the goroutine of its connection. It starts others in content (guards, clones,
// the source of a copy), in listing, in readiness, for the keys of DeleteObjects, and to retry
// failed replication. All of them end before the request ends. [Serve] starts the listeners and the
// background jobs (job.go), and [Server.Shutdown] waits for them. A request that replication sends
// to its own gateway runs on a goroutine that ends when the body of the reply is closed.
//
// # Locks
//
// Mutexes guard the bucket cache, the counters by bucket and by user, and the allowances for
// changes of policies. No other lock is taken and no server is called while one of them is held.
//
// A request may have three things locked while it calls servers. It takes them in this order: its
// permit of the fair queue, the semaphore for audited changes of buckets (policyLog), and the lock
// of a bucket record (bucketLocks). The wait for each is bounded. A request that waits for a
// service gives all three back. The packages below describe their own locks.
package gateway
