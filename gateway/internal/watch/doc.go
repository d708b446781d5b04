// Package watch has the building blocks of MinIO's ListenNotification, the request that "mc watch"
// sends. A [Cursor] reads the feeds of all name servers, so it sees the writes of all gateways and
// of lifecycle rules. A [Filter] selects events, a [Record] is an event as it is sent to the
// client, and [Seats] bounds the number of watchers.
//
// # Guarantees
//
//   - A cursor returns each durable change once, and the changes of a key in their order.
//   - When it may have missed a change, it returns an error.
//   - It holds one page of each name server. A slow watcher delays no writer and no other watcher.
//
// The package runs no goroutines. The lock of Seats is held for changes in memory only.
package watch
