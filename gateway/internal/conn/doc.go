// Package conn runs the HTTP servers of a gateway, and keeps slow or numerous clients from using up
// its connections. It knows no S3.
//
// # Guarantees
//
//   - The number of connections is bounded. When there are too many, an idle one is closed. A
//     running request never ends for this reason (connections.go).
//   - Every wait for a client has a deadline: for headers, for the fields of a form ([Forms]), for
//     a body ([Body]), for reading a reply, and between requests. A transfer that makes progress
//     may take any time.
//   - A client that sends its whole body before it reads the reply can read an early refusal
//     (linger.go).
//   - Without TLS, an unknown Expect header does not make a request fail (expect.go).
//
// # Goroutines and locks
//
// A [Server] runs one goroutine for each listener, and net/http one for each connection.
// [Server.Wait] waits for the listeners. The list of connections and each [Forms] have a mutex. The
// two never nest, and nothing waits for a client under them.
package conn
