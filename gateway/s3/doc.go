// Package s3 has the messages of the S3 protocol: it parses requests and writes replies. It knows
// nothing about servers or storage.
//
//   - errors.go, errorxml.go: the error codes and error documents
//   - body.go, chunked.go: the body of a request, verified while it is read
//   - checksum.go, crccombine.go, etag.go: checksums and ETags of objects and their parts
//   - range.go, condition.go: Range headers and conditional requests
//   - names.go, tags.go: which bucket names, keys and tags are valid
//   - signature.go: the result of verifying a signature; packages sigv4 and sigv2 produce it
//   - form.go, formfile.go, postpolicy.go: browser uploads with POST
//   - time.go: dates, as clients spell them
//   - decodexml.go, xmltext.go, appendxml.go, *xml.go: XML documents of requests and replies
//   - schema.go, schemas.go: which elements and values the documents of requests may have
//
// # Guarantees
//
// No input makes a function panic, loop forever, or use more memory than its documentation says.
// A [Body] returns io.EOF only after it has checked everything that the client sent to verify it.
// Errors that a client sees are *[Error]. The package has no goroutines and no state.
package s3
