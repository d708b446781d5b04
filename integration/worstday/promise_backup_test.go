//go:build linux

package worstday

// backupFaults are the troubles of backups, for TestPromise.
var backupFaults = []fault{}
