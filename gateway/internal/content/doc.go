// Package content stores and reads the bytes of objects and parts. It knows name servers and object
// servers, and nothing of HTTP requests, users or bucket settings.
//
// A write has two steps. [Store.Put], [Store.Stream], [Store.StreamUnsized], [Store.Copy] or
// [Store.CopyParts] stores the bytes under a guard. Then [Store.Create] or [Store.PutPart] commits
// them to a name server, which is the point of no return. [Store.Read] reads them.
//
// # Guarantees
//
//   - Bytes are durable before a name refers to them. Bytes that the name server keeps beside the
//     name (embedded objects) become durable together with it.
//   - Bytes that no name refers to always have a guard, so garbage collection frees what a failed
//     write left. A method that fails drops the guards that it made or was given.
//   - Bytes are encrypted before they leave the process when the [Target] has a cipher key.
//   - A read follows bytes that move to another object server meanwhile. It waits while its server
//     fetches damaged bytes from a backup. It goes on when its version is replaced or deleted
//     (package downloads).
//   - A write whose request can be held (package hold) survives the loss of its object server
//     (resend.go) and of its guards (reguard.go).
//   - The memory of a call does not depend on the size of the object, apart from the copy of a
//     body, which package spool bounds.
//
// # Goroutines and locks
//
// A call starts goroutines to send a guard beside the bytes, to clone objects, and to read the
// source of a copy or the next parts. All of them end before the call returns. Only those that
// clean up after a request that can be held may go on, and [Store.Wait] waits for them. The only
// lock is cleanup.mu.
package content
