package nameserver

import (
	"io"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
)

// BackupHeader says which name server a backup is from.
type BackupHeader struct {
	Service cluster.ServiceID
	// Generation is that of the owner that wrote the backup. No version in the backup has a later
	// one.
	Generation uint64
	CreatedMs  int64    // Unix time in milliseconds; only for display
	ID         BackupID // zero: no backup can continue this one
	Base       BackupID // the backup that this one continues; zero for a full backup
}

// BackupID is the random name of a backup that others can continue.
type BackupID [16]byte

// Created returns when the backup was created.
func (h BackupHeader) Created() time.Time { return time.UnixMilli(h.CreatedMs).UTC() }

// file converts a header to its form in package backupfile. headerOf is the inverse.
func (h BackupHeader) file() backupfile.Header {
	return backupfile.Header{Service: h.Service, Generation: h.Generation, CreatedMs: h.CreatedMs, ID: h.ID,
		Base: h.Base}
}

func headerOf(h backupfile.Header) BackupHeader {
	return BackupHeader{Service: h.Service, Generation: h.Generation, CreatedMs: h.CreatedMs, ID: h.ID, Base: h.Base}
}

// ReadBackupHeader reads only the header of a backup.
func ReadBackupHeader(r io.Reader) (BackupHeader, error) {
	h, err := backupfile.ReadHeader(r)
	return headerOf(h), err
}

// ReadBackup reads a backup, and calls fn for each entry in ascending order of keys. k and v are
// valid only during the call. It stops at the first error of fn.
//
// It returns fault.Corrupt with the offset if the backup is damaged, torn, or has extra bytes at
// the end. The entries before that offset were correct, but fn has seen all entries only if the
// error is nil. It returns fault.Invalid if the backup continues another one: see MergeBackups.
func ReadBackup(r io.Reader, fn func(k, v []byte) error) (h BackupHeader, err error) {
	d, err := backupfile.NewReader(r)
	if err != nil {
		return BackupHeader{}, err
	}
	h = headerOf(d.Header)
	if h.Base != (BackupID{}) {
		return h, fault.New(fault.Invalid, "the backup has only the changes since an earlier one: restore it "+
			"from its directory, with --backup-dir")
	}
	for {
		more, err := d.Next()
		if err != nil || !more {
			return h, err
		}
		if err := fn(d.Key, d.Value); err != nil {
			return h, err
		}
	}
}

// HasBackupEnd reports whether a file of the given size ends as a complete backup does. A truncated
// file has other bytes at its end.
func HasBackupEnd(r io.ReaderAt, size int64) bool { return backupfile.HasEnd(r, size) }

// VerifyBackup reads and verifies a whole backup, which may also be an incremental one.
func VerifyBackup(r io.Reader) (report BackupReport, err error) {
	d, err := backupfile.NewReader(r)
	// The reader verifies each entry that it passes, so it is enough to read to the end.
	for more := err == nil; more; {
		more, err = d.Next()
	}
	if err != nil {
		return report, err
	}
	return BackupReport{BackupHeader: headerOf(d.Header), Entries: int64(d.Entries), Bytes: int64(d.Bytes)}, nil
}
