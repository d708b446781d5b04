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
// both sides read and write many calls with one system call. This costs less CPU time, because most
// of the cost of a small call is to wake up the other process.
//
// A connection belongs to one generation of one service. A server of another generation refuses it
// with fault.Stale.
//
// # Guarantees
//
//   - Errors keep their fault kind, their text, the location of a corruption, and a fault.Lock.
//   - If an error has a method NotExecuted in its chain that returns true, no handler saw the call.
//     After other errors of kind fault.Unavailable, the call may have been executed.
//   - The context of the handler ends at the deadline of the client's context, and when the client
//     closes the connection. The server notices a closed connection only in calls that run for more
//     than 100 ms and have a deadline of more than a second.
//   - The server reads io.EOF from a body only if the client has read io.EOF from it too.
//   - A frame that is too long, truncated, damaged or unknown ends its connection, and no other.
//   - The server closes a connection whose peer has not read or written for a long time.
//   - The number of connections bounds the memory. It also bounds the calls that run on shared
//     connections.
//   - Slow S3 clients do not use up the connections: see Client.DownloadPart and Client.Upload.
//   - When there are too few connections, each user gets an equal share. The context of a call
//     names its user (fair.WithUser). The server learns that user, but does not put it into the
//     context of the handler. So the calls that a handler makes count as the cluster's own.
//
// # Goroutines and locks
//
// The server has one goroutine for each Serve, one for each connection, and one for each call on a
// shared connection. Server.Close waits for them. The client has one goroutine, which reads its
// shared connection until the connection is closed.
//
// outbox.write is held while frames are written, and is taken before outbox.mu. The other locks are
// never held together, nor during I/O.
//
// # In this folder
//
// The subpackages have the rest of what processes need to call each other: wire encodes the calls,
// role says what a certificate allows, and unauthenticated limits connections before their
// handshake ends.
package rpc
