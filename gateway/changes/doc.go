// Package changes reads the changes of objects that name servers have recorded (cluster.Changes),
// and gives them to a [Handler]. The handler sends them to its targets, for example as event
// notifications of S3.
//
// # When changes are read
//
// The gateway calls [Reader.Add] after each write that may interest a target. The Reader then takes
// the changes of that key at once. Once a minute, its search asks all name servers for the
// remaining changes: those left by a crash, made by lifecycle rules, or not accepted by a target.
// These changes are delivered within three minutes. The search asks nobody while there are no
// targets.
//
// # Guarantees
//
//   - The handler gets every change at least once. A change is delivered again after a crash of the
//     gateway, or if a name server has not heard from the gateway for a minute. It is not delivered
//     again when the name server or the key moves, unless a handler that is not Slow works on it
//     for longer than cluster.ReclaimFor.
//   - The handler gets the changes of a key in their order. It gets a change only if all earlier
//     changes of that key come with it, or were delivered already.
//   - A handler that is slow with one key does not hold up others, as long as there are workers.
//
// # Goroutines and locks
//
// A Reader starts a goroutine for each key in its queue, up to maxWorkers, and a job for the search
// once a minute. The search starts up to maxWorkers goroutines for each name server, and up to
// maxSearchWorkers in all. Up to maxQueued keys wait for a name server that has just moved, each
// with a goroutine. Reader.mu is held for short changes in memory only.
package changes
