// Package held keeps the requests that wait for a service which moves or pauses. Its [Request] is
// the gateway's hold.Request.
//
// # Guarantees
//
//   - The fair queue sets a held request aside, so that it takes no turn and no memory from running
//     requests. The request stays aside after its service is back, until there is room for it.
//   - Held requests are bounded in bytes and in number, and no tenant gets all of either.
//   - The request of a client that has left ends within a second. But the gateway cannot see that a
//     client has left while the client's unsent bytes do not fit into the connection's buffers.
//   - A request that is never held costs no allocation and no lock.
//
// # Goroutines and locks
//
// While requests are held, a timer checks whether their clients are still there. A [Room] has one
// mutex, for itself and its requests. It is taken before the mutex of the queue.
package held
