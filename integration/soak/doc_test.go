// Package soak runs all features at once, on real processes, and looks for lost data.
//
// Clients write, copy, tag and delete in buckets with versions, lifecycle rules and replication,
// and remember each acknowledged result. A run has several rounds. In each of them an administrator
// does a chore (a slot move, growth, the removal of a server, a new key) while there is trouble
// (kills, an outage, a full disk). Most rounds end with an accident and its repair. After each
// round the test compares bytes, listings, uploads, replicas and usage with what the clients
// remember. fsck checks the running volume all the time.
//
// During the troubles, backups with contents are killed and repeated. At the end the test deletes
// the store and the state of the host. It then restores each snapshot, and compares it with what
// the clients had written at its time.
//
// The test needs root, because the store is on a tmpfs of its own. OSTOR_BIN can name the programs
// of another version. With SOAK_ROUNDS=N the seed chooses N rounds; otherwise they are a fixed list
// that has every chore, trouble and accident.
package soak
