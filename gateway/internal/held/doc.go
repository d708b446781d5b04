// Package held keeps the requests that wait for a service which moves or pauses. Its [Request] is
// the gateway's hold.Request.
//
// # Guarantees
//
//   - A held request takes no turn and no memory from running ones, and neither does one that has
//     woken: the fair queue sets it aside.
//   - Held requests are bounded in bytes and in number, and no tenant gets all of either.
//   - The request of a client that has left ends within a second. A client is not seen to leave
//     while it has more unsent bytes than the connection takes.
//   - A request that is never held costs no allocation and no lock.
//
// # Goroutines and locks
//
// While requests are held, a timer looks after their clients. A [Room] has one mutex, for itself
// and its requests. It is taken before the mutex of the queue.
package held
