// Package upgrade tests that today's programs can open and use everything that a release has
// stored.
//
// For each line of RELEASES, the programs of the release fill a store with all their features. They
// answer questions about it, which are read-only requests and commands. Then they are killed while
// clients write. Today's programs must find no damage, give the same answers, continue to use each
// feature, and restore the backups of the release. They must also read a copy of that store which
// the release has recovered, and then stopped cleanly while clients wrote.
//
// The same features and questions test that a backup with contents restores everything. This covers
// a backup by today's programs, and the backups of each release, both unencrypted and encrypted.
//
// What a release stores only in a special situation has its own test: stripes on a slow mount,
// repaired and hollow blocks, journals, a failed backup, a pending withdrawal of rights, and the
// import of a MinIO drive. Each release also replicates a bucket to today's programs, and back.
//
// A feature that stores something needs a row in features_test.go, with the first version that has
// it. An answer that changes on purpose needs a row in answers_test.go.
package upgrade
