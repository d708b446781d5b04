// Package s3 tests S3 requests on a cluster in one process with a file system in memory. It runs
// the conformance table (integration/conform). The other tests cover cases that the table cannot
// express: attacks, concurrency, crashes and client libraries.
//
// The tests of attacks, here and in other packages, cover the signatures of each operation, and:
//
//   - forged tokens, revoked keys, and users who exceed their rights;
//   - hostile keys, broken chunks, request smuggling and random requests;
//   - costly documents, policies and listings (OSTOR_LONG=1 OSTOR_COSTS=1 with -v makes
//     s3.TestCosts print each cost);
//   - slow or countless connections, forged client addresses, and requests to internal addresses;
//   - altered encrypted objects, leaked secrets, and scripts in browsers or terminals;
//   - false hosts, and other local users.
package s3
