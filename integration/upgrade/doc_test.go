// Package upgrade tests that what a release has stored opens, whole, with today's programs.
//
// For each line of RELEASES, the programs of the release fill a store with all their features, and
// answer questions about it. They are killed under writes. Today's programs must find no damage,
// give the same answers, go on with each feature, and restore the backups of the release. They must
// also read a copy of that store which the release has recovered, and stopped cleanly under writes.
//
// The same features and questions test that a backup with contents brings everything back: one
// that today's programs have made, and those of each release, plain and encrypted.
//
// What a release stores only in a special situation has a test of its own: stripes on a slow mount,
// repaired and hollow blocks, journals, a failed backup, a withdrawal of rights that waits, and the
// import of MinIO's drive. Each release also replicates a bucket to today's programs, and back.
//
// A feature that stores something needs a row in features_test.go, with the first version that has
// it. An answer that changes on purpose needs a row in answers_test.go.
package upgrade
