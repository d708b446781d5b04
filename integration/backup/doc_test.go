// Package backup tests backups as an operator sees them: with real processes,
// through the commands and S3.
//
// Two other packages also test backups. Package upgrade checks that a restore brings back each
// stored feature, and package soak makes backups while processes are killed and disks are full.
package backup
