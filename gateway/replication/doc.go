// Package replication copies the objects of a bucket to other buckets: in the same cluster, in
// another one, or on any S3 server.
//
// [Configuration] is the document of PutBucketReplication. [Replicator] reads the changes that name
// servers keep for replication (package changes), and sends each to all of its destinations. It
// knows S3 only through HTTP requests. For buckets of the own cluster, the gateway answers them
// without a connection.
//
// # Guarantees
//
//   - Every change reaches its destinations at least once. After a crash, the last one can come
//     twice. ostor recognises the repeat (order.go), and another server gets two equal versions. No
//     change is repeated just because a server of this cluster moves.
//   - The changes of a key reach a destination in their order. When a destination does not answer,
//     the others get the changes nevertheless.
//   - A copy that fails delays only the later changes of its key. A transient error never makes it
//     FAILED. trouble.go has the rules for errors, and retry.go copies FAILED versions again.
//   - The copy of an encrypted version is encrypted, or it is not made.
//   - A copy has the key of its original, or it is not made: keys.go.
package replication
