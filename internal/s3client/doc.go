// Package s3client sends signed requests to an S3 server, and turns its refusals into errors.
// Backups, migration, replication, the console and the commands all reach servers through it. It
// knows what the refusals of different servers mean ([Cause]), how long to pause after one
// ([Retry]), and when a listing is complete ([Pager]).
//
// It runs no goroutines, and repeats a request only to sign it for another region. Callers decide
// what to retry, because they can afford very different waits.
//
// Code that acts as a client of S3 belongs in this folder. Package profile reads the files of the
// AWS tools, and package s3api has typed calls for the console.
package s3client
