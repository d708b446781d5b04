// Package contracttest runs the contracts of name servers and object servers through a topology and
// sockets. It has only tests. Among the tests of package discovery, they would make Go compile both
// servers a second time, because the servers import that package.
package contracttest
