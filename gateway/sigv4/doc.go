// Package sigv4 verifies AWS Signature Version 4 of S3 requests (Amazon S3 API reference,
// "Authenticating Requests (AWS Signature Version 4)"). The signature is in the Authorization
// header, in the query of a presigned URL, or in a form. Chunks and trailers of a body have
// signatures too.
//
// # Guarantees
//
// A verified [s3.Signature] covers the method, the path, the query, the Host header and every
// x-amz-* header of the request. A request fails when somebody added such a header after it was
// signed. The package does not guess: a part that is missing, repeated or malformed is an error.
// It accepts the different ways in which clients write the same canonical request (spelling.go),
// but none that has another meaning.
// An unknown access key causes the same work as a wrong signature, and signatures are compared in
// constant time.
//
// # Concurrency
//
// A [Verifier] is safe for concurrent use and has no goroutines. Its cache of signing keys has a
// limit. It holds the lock of the cache only while it accesses the map.
package sigv4
