// Package conform specifies the replies of an S3 endpoint. It has tables of requests and expected
// replies for every operation and three users. integration/s3 runs them on a cluster in one
// process. integration/e2e runs them on a cluster of processes, also over FUSE.
//
// Each case has its own bucket, which its steps call {b}. {c} is the name of a bucket that does not
// exist yet. The steps of a case run in order. Cases are grouped into sections, which run in
// parallel.
//
// The expected replies come from the Amazon S3 API Reference (the page of each operation, and
// "Error responses") and from the public conformance suites.
package conform
