package backend

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// In a bucket with object lock, an attacker can overwrite and hide the files of a repository, and
// nobody can remove these new versions. The old ones are still there. So a restore reads the bucket
// as it was before the attack.

// AsOf returns a read-only view of a bucket as it was at the time t, by the clock of its server.
// Many servers truncate their times to seconds. The view then has all changes of the second in
// which t lies. Write and Remove return fault.Denied.
//
// AsOf returns fault.NotSupported for a directory. It sends no request itself. So it is List and
// ReadAt that return fault.NotSupported for a server without versions, and fault.Denied for keys
// that may not read versions.
func AsOf(be Backend, t time.Time) (Backend, error) {
	switch be := be.(type) {
	case *bucket:
		return &past{bucket: be, at: t}, nil
	case *past:
		return &past{bucket: be.bucket, at: t}, nil
	}
	return nil, fault.New(fault.NotSupported, "%s is a directory, which keeps no earlier state: that needs a bucket "+
		"with versioning. If its file system has snapshots, use the directory in a snapshot", be)
}

// Hidden returns the files below dir whose current version is a delete marker. Modified is the time
// of the marker. It returns nothing for a directory, a view of AsOf, and a server or keys that
// cannot list versions.
func Hidden(ctx context.Context, be Backend, dir string) ([]File, error) {
	b, ok := be.(*bucket)
	if !ok {
		return nil, nil
	}
	const markers = true
	var files []File
	for part, err := range b.list(ctx, url.Values{"versions": {""}}, b.key(dir+"/")) {
		if s3client.LacksListing(err) {
			return nil, nil
		}
		if err != nil {
			return nil, b.explainListing(err)
		}
		files = append(files, b.files(newest(part, nil), markers)...)
	}
	return files, nil
}

// past is a read-only view of a bucket as it was at an earlier time.
type past struct {
	bucket *bucket
	at     time.Time

	mu sync.Mutex
	// known caches, for each key that a listing has shown, the version that was current at the time
	// of the view. Reading any other key costs an extra listing.
	known map[string]s3client.Entry
}

const maxKnown = 64 << 10

func (v *past) String() string { return v.bucket.String() }

func (v *past) Write(context.Context, string, []byte) (Stamp, error) { return "", v.readOnly() }

func (v *past) Remove(context.Context, string) error { return v.readOnly() }

func (v *past) readOnly() error {
	return fmt.Errorf("%s: %w", v, ErrPast)
}

func (v *past) List(ctx context.Context, dir string) ([]File, error) { return collect(ctx, v, dir) }

func (v *past) scan(ctx context.Context, dir string, fn func(File) error) error {
	const markers = false
	return v.list(ctx, v.bucket.key(dir+"/"), func(part []s3client.Entry) error {
		return eachFile(v.bucket.files(part, markers), fn)
	})
}

// ReadAt implements Backend. It reads the version of the file that was current at the view's time.
func (v *past) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	key := v.bucket.key(name)
	v.mu.Lock()
	e, ok := v.known[key]
	v.mu.Unlock()
	// If no listing has shown the file yet, list its versions.
	if !ok {
		err := v.list(ctx, key, func(part []s3client.Entry) error {
			if i := slices.IndexFunc(part, func(e s3client.Entry) bool { return e.Key == key }); i >= 0 {
				e = part[i]
				ok = true
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if !ok || e.Marker {
		return fault.New(fault.NotFound, "a file of the backups was not in %s at %s", v, v.at.Format(time.RFC3339))
	}
	err := v.bucket.read(ctx, &e, p, offset)
	if s3client.IsForbidden(err) {
		return fault.Wrap(fault.Denied, err, "the keys need s3:GetObjectVersion to read an earlier state of %s", v)
	}
	return v.bucket.explain(err)
}

// list lists the keys with a prefix. For each key, it passes to fn the version or delete marker
// that was current at the time of the view.
func (v *past) list(ctx context.Context, prefix string, fn func([]s3client.Entry) error) error {
	var otherReply error
	// If the listing of versions finds nothing, list the objects. Some servers list no versions in
	// a bucket without versioning. And Google's empty listing of versions looks like a listing of
	// objects, which gives ErrOtherReply.
	for _, query := range [...]url.Values{{"versions": {""}}, {"list-type": {"2"}}} {
		found := false
		for part, err := range v.bucket.list(ctx, query, prefix) {
			if errors.Is(err, s3client.ErrOtherReply) && query.Has("versions") && !found {
				otherReply = err
				break
			}
			if err != nil {
				return v.explainListing(err)
			}
			found = true
			// The listing of objects shows that the bucket is not empty. So the earlier
			// ErrOtherReply did not stand for an empty listing of versions, and is a real error.
			if otherReply != nil {
				return v.explainListing(otherReply)
			}
			// Keep the newest entry of each key up to the view's time v.at, and add these entries
			// to the cache.
			if err := fn(v.remember(newest(part, &v.at))); err != nil {
				return err
			}
		}
		if found {
			break
		}
	}
	return nil
}

// remember adds entries to the cache v.known, and returns them. It empties a cache that is full.
func (v *past) remember(entries []s3client.Entry) []s3client.Entry {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.known == nil || len(v.known) >= maxKnown {
		v.known = map[string]s3client.Entry{}
	}
	for _, e := range entries {
		v.known[e.Key] = e
	}
	return entries
}

// explainListing is like bucket.explainListing, but adds advice if the keys or the server cannot
// list versions.
func (v *past) explainListing(err error) error {
	switch {
	case s3client.IsForbidden(err):
		return fault.Wrap(fault.Denied, err, "the keys need s3:ListBucketVersions and s3:ListBucket to read an "+
			"earlier state of %s", v)
	case s3client.LacksListing(err):
		return fault.New(fault.NotSupported, "the server of %s does not list versions, so it cannot show an "+
			"earlier state: %v", v, err)
	}
	return v.bucket.explainListing(err)
}

// newest returns the newest entry of each key. If upTo is not nil, it ignores entries after that
// time. Among entries with the same time the first is the newest, because servers list from new to
// old.
func newest(all []s3client.Entry, upTo *time.Time) (entries []s3client.Entry) {
	if upTo != nil {
		all = slices.DeleteFunc(all, func(e s3client.Entry) bool { return e.Modified.After(*upTo) })
	}
	index := map[string]int{}
	for _, e := range all {
		i, seen := index[e.Key]
		switch {
		case !seen:
			index[e.Key] = len(entries)
			entries = append(entries, e)
		// The entry e replaces the earlier one if e is marked as the latest, or if neither is
		// marked and e is newer.
		case e.Latest, !entries[i].Latest && e.Modified.After(entries[i].Modified):
			// A later entry can be the newer one, because some servers list the delete markers
			// after the versions.
			entries[i] = e
		}
	}
	return entries
}
