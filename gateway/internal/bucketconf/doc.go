// Package bucketconf checks the settings of buckets, and encodes them as the attributes that name
// servers store. Each setting has a file: tags, CORS, website, object lock, default encryption,
// logging, lifecycle rules, notifications, the numbered configurations (metrics, analytics,
// tiering, inventory), and the switches for acceleration and ABAC. Objects store their tags in the
// same encoding as buckets.
//
// A check gets a document that [s3.DecodeXML] has compared with its schema, and returns the error
// that Amazon S3 returns. Checks that need another bucket or a server belong to the handlers of the
// gateway. A decoder returns fault.Corrupt for damaged bytes, and refuses versions that it does not
// know. gateway/FORMAT.md describes the bytes, and gateway/testdata/golden has an example of each.
//
// The package has no state, goroutines or locks. ACLs, policies, limits and replication have
// packages of their own.
package bucketconf
