package miniodrive

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// SystemDir is the directory with MinIO's own files. It lies beside the directories of the buckets.
const SystemDir = ".minio.sys"

// Format says how a directory keeps objects.
type Format string

// The formats.
const (
	XL     Format = "xl.meta"     // MinIO since June 2022
	FS     Format = "fs"          // older MinIO: plain files, with their metadata in SystemDir
	Folder Format = "plain files" // a directory that MinIO has not written
)

// Options say how to read a drive.
type Options struct {
	// KMSKey has the values of MINIO_KMS_SECRET_KEY and MINIO_KMS_MASTER_KEY, one on each line.
	KMSKey string
	// AccessKey and SecretKey are MinIO's root keys, with which releases of 2019 to 2021 encrypt
	// their users.
	AccessKey, SecretKey string
	// OldAccessKey and OldSecretKey are the root keys before a rotation, which MinIO may not have
	// finished.
	OldAccessKey, OldSecretKey string
	// NoRootAccess says that MinIO refused the root keys, and the root user's service accounts.
	NoRootAccess bool
	// Into is the name of a bucket that stands for a whole Folder. Without it, each directory in
	// the folder is a bucket.
	Into string
	// AnyETag accepts files of the format FS whose bytes do not have the MD5 of their ETag.
	AnyETag bool
	// MovedSince is when [Key.Remove] was first called, or zero. An empty directory that has
	// changed since then was left by an interrupted Remove, and does not count as a key.
	MovedSince time.Time
}

// Drive is the data directory of a MinIO, or a folder of plain files, whose subdirectories are
// buckets.
type Drive struct {
	Dir    string // the absolute path of the drive
	Format Format

	options  Options
	kms      *kmsKeys       // nil without Options.KMSKey
	settings *settingsCache // a pointer, so that Drive stays comparable for existing programs
}

// Open finds the format of a directory. It refuses one drive of an erasure set, and formats that
// it does not know.
func Open(dir string, o Options) (*Drive, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	d := &Drive{Dir: dir, options: o, settings: new(settingsCache)}
	d.Format, err = formatOf(dir)
	if err != nil {
		return nil, err
	}
	if o.Into != "" && d.Format != Folder {
		return nil, fault.New(fault.Invalid, "%s is a drive of MinIO, whose buckets keep their names", dir)
	}
	if o.KMSKey != "" {
		d.kms, err = parseKMSKeys(o.KMSKey)
		if err != nil {
			return nil, err
		}
	}
	return d, nil
}

const askMinIO = "start MinIO again, start ostor with another directory, and copy from server to server " +
	"(see ostor migrate --help)"

// formatOf returns the format of a directory, according to MinIO's format.json. A directory without
// that file is a Folder.
func formatOf(dir string) (Format, error) {
	name := filepath.Join(dir, SystemDir, "format.json")
	b, err := parse.ReadFile(name, parse.SettingsLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return Folder, checkFolder(dir)
	}
	if err != nil {
		return "", err
	}
	var f struct {
		Version, Format string
		FS              struct{ Version string }
		XL              struct {
			Version string
			Sets    [][]string
		}
	}
	if err := json.Unmarshal(b, &f); err != nil {
		return "", fault.Wrap(fault.Corrupt, err, "%s is damaged, so the format of the drive is unknown", name)
	}
	drives := 0
	for _, set := range f.XL.Sets {
		drives += len(set)
	}
	isKnownFS := f.FS.Version == "1" || f.FS.Version == "2"
	switch {
	case drives > 1:
		return "", fault.New(fault.NotSupported, "%s is one of the %d drives of an erasure set, and has only pieces "+
			"of each object: %s", dir, drives, askMinIO)
	case f.Version == "1" && f.Format == "fs" && isKnownFS:
		return FS, nil
	case f.Version == "1" && f.Format == "xl-single" && f.XL.Version == "3":
		return XL, nil
	}
	return "", fault.New(fault.NotSupported, "%s has the format %.20q in version %.20q, which this ostor does not "+
		"know: %s", dir, f.Format, f.Version+"."+f.XL.Version+f.FS.Version, askMinIO)
}

// checkFolder refuses a drive that has lost its format.json, and a directory inside a drive. Read
// as plain files, their objects would be copied in pieces.
func checkFolder(dir string) error {
	if st, err := os.Stat(dir); err != nil {
		return err
	} else if !st.IsDir() {
		return fault.New(fault.Invalid, "%s is not a directory", dir)
	}
	if _, err := os.Lstat(filepath.Join(dir, SystemDir)); err == nil {
		return fault.New(fault.Corrupt, "%s has no format.json, so the format of the drive is unknown: restore "+
			"that file, or %s", filepath.Join(dir, SystemDir), askMinIO)
	}
	for parent := dir; parent != "/"; {
		parent = filepath.Dir(parent)
		if _, err := os.Lstat(filepath.Join(parent, SystemDir, "format.json")); err == nil {
			return fault.New(fault.Invalid, "%s is in a drive of MinIO: name %s, and choose buckets with --bucket",
				dir, parent)
		}
	}
	return nil
}

// Contents is what lies at the top of a drive.
type Contents struct {
	Buckets []string // in ascending order; the names may be invalid in S3
	Strays  []string // the files at the top of a Folder, which are in no bucket
}

// Contents lists the top of the drive. As in MinIO, hidden directories are no buckets.
func (d *Drive) Contents() (c Contents, err error) {
	// With the option Into, the whole folder is one bucket of that name.
	if d.options.Into != "" {
		return Contents{Buckets: []string{d.options.Into}}, nil
	}
	entries, err := os.ReadDir(d.Dir)
	if err != nil {
		return c, err
	}
	for _, e := range entries {
		name := e.Name()
		// Skip what the file system puts there, such as lost+found, unless it could be a bucket.
		mayBeBucket := e.IsDir() && s3.CheckExistingBucketName(name) == nil
		isClutter := fsbackend.IsClutter(name) && !mayBeBucket
		if strings.HasPrefix(name, ".") || isClutter {
			continue
		}
		st, err := os.Stat(filepath.Join(d.Dir, name))
		switch {
		case err != nil: // such as a link to a disk that is not mounted
			return c, err
		case st.IsDir():
			c.Buckets = append(c.Buckets, name)
		case d.Format == Folder:
			c.Strays = append(c.Strays, name)
		}
	}
	return c, nil
}

func (d *Drive) bucketDir(bucket string) string {
	if d.options.Into != "" {
		return d.Dir
	}
	return filepath.Join(d.Dir, bucket)
}

// unreadable is an error that concerns only one object or setting.
type unreadable struct{ error }

func (e unreadable) Unwrap() error { return e.error }

// IsUnreadable reports whether an error concerns only the object or setting that was asked for.
func IsUnreadable(err error) bool {
	_, ok := errors.AsType[unreadable](err)
	return ok
}

// damaged returns the error for an object or a setting whose data is corrupt. IsUnreadable accepts
// it.
func damaged(format string, args ...any) error {
	return unreadable{fault.New(fault.Corrupt, "it is damaged: "+format, args...)}
}

// unsupported returns the error for an object or a setting that is intact, but cannot be read here.
// IsUnreadable accepts it.
func unsupported(format string, args ...any) error {
	return unreadable{fault.New(fault.NotSupported, format, args...)}
}

// classify turns an error of the operating system into an unreadable error, if it means that a
// single file is lost.
func classify(err error) error {
	for _, lost := range []error{syscall.ENOENT, syscall.ENOTDIR, syscall.EISDIR, syscall.EIO, syscall.ELOOP,
		syscall.EBADMSG, syscall.ENAMETOOLONG} {
		if errors.Is(err, lost) && !IsUnreadable(err) {
			return damaged("%v", err)
		}
	}
	return err
}

// openFile opens a regular file, and never waits for the other end of a pipe.
func openFile(name string) (*os.File, fs.FileInfo, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	st, err := f.Stat()
	if err == nil && !st.Mode().IsRegular() {
		err = unsupported("%s is not a regular file", name)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, st, nil
}
