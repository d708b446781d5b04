// Package accesslog writes and searches the access log of a host: a file with a line of text or of
// JSON for each request. FORMAT.md describes the lines and the files.
//
// # Rules
//
//  1. A field is never removed, renamed or moved. New fields follow the old ones.
//
//     Why: operators feed these lines to their own programs.
//
//  2. A [File] with a size limit is written, rotated and pruned only under its file lock.
//
//     Why: the gateways of a host share one log, and its limit holds for all of them together.
//
//  3. A full disk loses new lines, and never old ones.
//
//     Why: if old lines were deleted, objects would take their room, until nothing of the log is
//     left.
//
//  4. One call of [Search] reads a bounded number of bytes, and returns a cursor for the next call.
//     The cursor is a position in a file, and not a time.
//
//     Why: customers can search too, so the work must be bounded. And the lines of several gateways
//     are not exactly in the order of time.
//
//  5. A search says how far back the log reaches, and how many lines it has lost.
//
//     Why: an empty answer must not be taken for proof that a key has done nothing.
//
// The calls of a [File] block while the file system hangs. So [Start] puts a queue between the
// requests and the File, and opens and writes the File on other goroutines.
package accesslog
