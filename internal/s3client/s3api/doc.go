// Package s3api has typed calls for the operations of S3 that the console needs. It takes the place
// of Amazon's S3 SDK, which is slow to compile. The tests in integration/sdk check that both send
// the same requests, and read the same from the replies.
//
// It is made for ostor's own gateway: buckets are in the path, bodies are in memory, and no request
// is repeated. A call about an object never reaches its bucket, even if the key is empty.
//
// The package has no goroutines and no locks.
package s3api
