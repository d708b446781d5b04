// Package controlplane answers those requests to the S3 endpoint that are about accounts and the
// cluster, and not about objects. It handles the HTTP side: who may send the requests, how their
// bodies are read, and the format of their replies and errors. Other packages do the work:
//
//   - form.go: Amazon's IAM API (iam/awsapi) and the Security Token Service (iam/sts).
//   - minio.go: MinIO's admin API (iam/minioapi).
//   - management.go and management_legacy.go: ostor's management API (gateway/admin).
//
// The gateway has routed, queued and authenticated a [Request] like any other, and counts and logs
// it afterwards. The package has no goroutines and no locks.
package controlplane
