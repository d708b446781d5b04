// Package testkit groups helpers for the tests of several packages. The product never imports them.
// A helper for one package is in a folder below that package, such as rpc/rpctest, and the helpers
// that start real programs are in integration/internal.
//
//   - longtest divides tests into quick and long ones, and testseed gives random tests their seed.
//   - goldentest compares stored formats with golden files, and manualtest compares the manual with
//     the code.
//   - storetest builds a small store, and seccomptest runs a test without newer system calls.
//   - testcluster runs the servers of a volume in one process, and testgateway runs its gateways.
//   - fake has a lease and a clock that a test controls, and package must ends a test at an error.
//   - shortdir makes temporary directories whose paths leave room for unix sockets.
//   - cleanup lets the garbage collector free the memory of a test that has ended.
//   - latetest makes a file system call of a service fail, and then performs the call later anyway.
//   - cowfs counts space as btrfs and ZFS do, and cephlike blocks directories as CephFS does.
//   - testhttp has an HTTP client that the servers of parallel tests do not disturb.
package testkit
