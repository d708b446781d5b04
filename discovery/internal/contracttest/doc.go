// Package contracttest runs the contracts of name servers and object servers through a topology and
// sockets. It has only tests. They are not in package discovery, because the servers import that
// package, so Go would have to compile both servers a second time.
package contracttest
