// Package backend stores the files of a repository in a directory, or in a bucket of an S3 server.
// It knows nothing about their contents: package repository does. Another kind of storage belongs
// here, as another [Backend].
//
// # Guarantees
//
//  1. A file is written once, whole or not at all. It is never changed or renamed.
//
//     Why: that is all that a bucket offers. It also lets a backup work under object lock.
//
//  2. fault.NotFound and fault.Corrupt are about one file. An unreachable backend returns
//     fault.Unavailable, and a full one fault.NoSpace.
//
//     Why: a repository takes the first two for damage. If an unmounted disk or the error page of a
//     proxy looked like them, intact snapshots would count as broken.
//
//  3. A listing is complete, or it is an error. It is never fault.NotFound or fault.Corrupt.
//
//     Why: a file that is not listed counts as lost.
//
//  4. A Write or Remove that has failed may still happen at any later time, unless it was refused
//     with fault.Denied or fault.NoSpace. The same is true of a failed attempt that was then
//     retried.
//
//     Why: a server or a mount goes on with a request after its client has stopped waiting.
//
// Errors name the backend and the cause. The package runs no goroutines, and holds no lock during a
// request.
package backend

import (
	"context"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
)

// Backend stores files, whose names are paths with slashes. It is safe for concurrent use.
type Backend interface {
	// Write creates a new file, and returns when it is durable. It does not retain data. List shows
	// the returned stamp for as long as nobody modifies the file.
	Write(ctx context.Context, name string, data []byte) (Stamp, error)
	// ReadAt fills p. It returns fault.Corrupt when the file is too short, and ErrArchived for an
	// archived file.
	ReadAt(ctx context.Context, name string, p []byte, offset int64) error
	// List returns all files below a directory, in any order. The directory need not exist.
	List(ctx context.Context, dir string) ([]File, error)
	// Remove durably removes a file, if it exists.
	Remove(ctx context.Context, name string) error
	// String returns the path or the URL. It has no secrets.
	String() string
}

// Scanner is implemented by a Backend of another package that can list without holding all files in
// memory. [Scan] uses it.
type Scanner interface {
	Scan(ctx context.Context, dir string, fn func(File) error) error
}

// Scan calls fn for each file that [Backend.List] would return, and stops at the first error. With
// the backends of this package, it does not hold the whole listing in memory.
func Scan(ctx context.Context, be Backend, dir string, fn func(File) error) error {
	switch be := be.(type) {
	case Dir:
		return be.scan(ctx, dir, fn)
	case *bucket:
		return be.scan(ctx, dir, fn)
	case Scanner:
		return be.Scan(ctx, dir, fn)
	case *past:
		return be.scan(ctx, dir, fn)
	}
	files, err := be.List(ctx, dir)
	if err != nil {
		return err
	}
	return eachFile(files, fn)
}

// eachFile calls fn for each file, and stops at the first error.
func eachFile(files []File, fn func(File) error) error {
	for _, f := range files {
		if err := fn(f); err != nil {
			return err
		}
	}
	return nil
}

// collect returns all files of a Scan, sorted by name. The backends implement List with it.
func collect(ctx context.Context, be Backend, dir string) (files []File, _ error) {
	err := Scan(ctx, be, dir, func(f File) error {
		files = append(files, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(files, func(x, y File) int { return strings.Compare(x.Name, y.Name) })
	return files, nil
}

// File is an entry of a listing.
type File struct {
	Name     string
	Size     int64
	Modified time.Time // the time of the last change, by the clock of the backend
	Stamp    Stamp
	Archived bool // the file is in a storage class that must be restored before a read

	// Touched is the time of the last change, like Modified, but no program can set it back. It is
	// zero if only Modified is known.
	Touched time.Time
}

// Stamp changes when the bytes of a file may have changed. "" means unknown. It lets a backup
// notice a change from a listing, without reading the file.
type Stamp string

// ErrArchived is the cause of an error about a file that must be restored from an archive storage
// class before it can be read. Its kind is fault.Precondition.
var ErrArchived = fault.New(fault.Precondition, "restore the archived objects at the provider, and exclude the "+
	"backups from lifecycle rules that move objects to GLACIER or DEEP_ARCHIVE")

// ErrPast is the error of a Write or a Remove on a view that [AsOf] has returned.
var ErrPast = fault.New(fault.Denied, "an earlier state cannot be changed")

// Unfinished is the directory in which a killed Write can leave a file.
const Unfinished = "partial"

// IsURL reports whether text is a URL, as opposed to the path of a directory.
func IsURL(text string) bool {
	scheme, _, found := strings.Cut(text, "://")
	return found && !strings.Contains(scheme, "/")
}

// Open returns the backend that text names: a directory, which must exist, or s3://bucket/prefix.
// profile names the AWS profile with the endpoint and the keys. Without a profile, these are found
// as the AWS tools find them.
func Open(ctx context.Context, text, profile string) (Backend, error) {
	if !IsURL(text) {
		return Dir(text), nil
	}
	scheme, path, _ := strings.Cut(text, "://")
	bucket, prefix, _ := strings.Cut(path, "/")
	// A colon or an @ shows that the URL has host:port or access keys where the bucket belongs.
	if !strings.EqualFold(scheme, "s3") || bucket == "" || strings.ContainsAny(bucket, ":@") {
		return nil, fault.New(fault.Invalid, "a repository is a directory or s3://BUCKET/PREFIX; the server "+
			"and its keys belong in an AWS profile, which --backup-profile names")
	}
	return openBucket(ctx, bucket, strings.Trim(prefix, "/"), profile)
}
