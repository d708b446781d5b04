// Package fault defines the kinds of errors that callers distinguish. An error keeps its kind when
// it travels to another process.
//
// A [Kind] is an error itself, so callers use errors.Is(err, fault.NotFound). RPC replies contain
// the number of the kind. A [Corruption] says which data is damaged, and has the kind Corrupt.
//
// Only kinds belong here. The errors of S3 are in gateway/s3.
package fault
