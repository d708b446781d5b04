// Package sdk compares ostor's own S3 client with Amazon's S3 SDK, which the product does not use.
// It compares the requests and replies of internal/s3client/s3api, and the addresses that
// internal/s3client/profile finds for buckets. No test contacts Amazon.
package sdk
