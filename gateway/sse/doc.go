// Package sse encrypts objects at rest (FORMAT.md). It knows no HTTP and no server.
//
// Each object has a random [Key] of its own, which encrypts its content in chunks of 64 KiB. So a
// range reads only its chunks, and a chunk that was changed, cut or moved fails to decrypt.
//
// The key is stored with the object in an [Envelope], encrypted with an outer key that is never
// stored beside it: the key that the customer sends with each request (SSE-C), a key of the cluster
// (SSE-S3), or one of a key management service (SSE-KMS). docs/reference/security.md says what
// this protects from.
package sse
