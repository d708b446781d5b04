// Package s3client sends signed requests to an S3 server, and turns its refusals into errors.
// Backups, migration, replication, the console and the commands all reach servers through it. It
// knows what the refusals of different servers mean ([Cause]), how long to pause after one
// ([Retry]), and when a listing is complete ([Pager]).
//
// It runs no goroutines, and repeats a request only to sign it for another region. Callers decide
// what is worth another try, because they can wait for very different times.
//
// Code that acts as a client of S3 belongs here: profile reads the files of the AWS tools, and
// s3api has typed calls for the console.
package s3client
