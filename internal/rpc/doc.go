// Package rpc carries calls between processes. It does framing, connections, deadlines, TLS and
// authentication. It does not know the meaning of the calls: requests and replies are bytes
// (package wire encodes them), operations are numbers, and a service is a 64-bit id with a
// generation. PROTOCOL.md describes the bytes of a connection.
//
// A connection carries one call at a time: a request, data in both directions, and one reply or
// error. Concurrent calls use several connections of a pool. So a call never waits behind the data
// of another call, and closing a connection ends one call only.
//
// Small calls that run at the same time are an exception. They use one shared connection, so that
// both sides read and write many of them with one system call. This costs less CPU time, because
// most of the cost of a small call is to wake up the other process.
//
// A connection belongs to one generation of one service. A server of another generation refuses it
// with fault.Stale.
//
// # Guarantees
//
//   - Errors keep their fault kind, their text, the place of a corruption, and a fault.Lock.
//   - If an error has a method NotExecuted in its chain that returns true, no handler saw the call.
//     After other errors of kind fault.Unavailable, the call may have been executed.
//   - The context of the handler ends at the deadline of the client's context, and when the client
//     closes the connection. The server notices the latter in calls that run for more than 100 ms
//     and have a deadline of more than a second.
//   - The server reads io.EOF from a body only if the client did so too.
//   - A frame that is too long, truncated, damaged or unknown ends its connection, and no other.
//   - The server closes connections whose peers do not read or write for long.
//   - The number of connections bounds the memory. It also bounds the calls that run on shared
//     connections.
//   - Slow S3 clients do not use up the connections: see Client.DownloadPart and Client.Upload.
//   - When connections are short, the users in the contexts of the calls get equal shares
//     (fair.WithUser). The server learns the user of a call, but not the context of its handler. So
//     what the handler calls counts for the cluster.
//
// # Goroutines and locks
//
// The server has one goroutine for each Serve, one for each connection, and one for each call on a
// shared connection. Server.Close waits for them. The client has one that reads its shared
// connection, until that is closed.
//
// outbox.write is held while frames are written, and comes before outbox.mu. All other locks are
// never held together, nor during I/O.
//
// # In this folder
//
// All that processes need to call each other: wire encodes the calls, role says what a certificate
// allows, and unauthenticated limits connections before their handshake ends.
package rpc
