// Package changes reads the changes of names that name servers keep (cluster.Changes), and gives
// them to a [Handler]. That sends them to whoever wants to hear of them, for example as event
// notifications of S3.
//
// # When changes are read
//
// The gateway calls [Reader.Add] after each write whose change somebody may want to hear of. The
// Reader then takes the changes of that key at once. Once a minute, it asks all name servers for
// what is left: after a crash, from lifecycle rules, and from the time when a target did not
// answer. So these come within three minutes. It does not ask while nobody wants changes.
//
// # Guarantees
//
//   - The handler gets every change at least once. It comes again after a crash of the gateway, or
//     if a name server has not heard of the gateway for a minute. It does not come again when the
//     name server or the key moves, unless a handler that is not Slow works on it for longer than
//     cluster.ReclaimFor.
//   - The handler gets the changes of a key in their order. It never gets a change before it has
//     got all earlier ones of that key, or has reported them.
//   - A handler that is slow with one key does not hold up others, as long as there are workers.
//
// # Goroutines and locks
//
// A Reader starts a goroutine for each key in its queue, up to maxWorkers, and a job for the search
// once a minute. That starts up to maxWorkers others for each name server, and up to
// maxSearchWorkers in all. Up to maxQueued keys wait for a name server that has just moved, each
// with a goroutine. Reader.mu is held for short changes in memory only.
package changes
