package migrate

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/base/inprocess"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// A drive is the data directory of a MinIO, read without a running server. This file answers from
// the drive's files what the copy would otherwise ask a server.

// DriveStore returns a source that reads a drive of MinIO, or a folder. root has the keys of
// MinIO's root user.
func DriveStore(d *miniodrive.Drive, root Keys) *Store {
	return &Store{drive: d, keys: func(context.Context) (Keys, error) { return root, nil }}
}

// LocalStore returns the ostor of this process as a target. Bytes that a drive has verified are not
// verified again by this target, which saves computing their MD5.
func LocalStore(send func(*http.Request) (*http.Response, error), region string, k Keys) *Store {
	return &Store{local: true, keys: func(context.Context) (Keys, error) { return k, nil },
		client: s3client.Client{Endpoint: url.URL{Scheme: "http", Host: inprocess.Host}, Send: send, Region: region,
			Keys: s3client.Static(s3client.Keys(k))}}
}

// driveBuckets returns the buckets to copy, and reports what else lies at the top of the drive.
func (m *Migration) driveBuckets() ([]string, error) {
	top, err := m.From.drive.Contents()
	if err != nil {
		return nil, err
	}
	for _, b := range m.Buckets {
		if !slices.Contains(top.Buckets, b) {
			return nil, fault.New(fault.NotFound, "%s has no bucket %s", m.From, escape.Line(b))
		}
	}

	// lacks reports something that cannot be copied, and counts it once as a failure.
	lacks := func(bucket, reason string) {
		if m.findOnce(Finding{Bucket: bucket, What: NotCopied, Reason: reason}) {
			m.counts.failed.Add(1)
		}
	}
	// If the user has selected buckets, ignore everything else at the top of the drive.
	if len(m.Buckets) > 0 {
		top = miniodrive.Contents{Buckets: distinct(m.Buckets)}
	}
	if len(top.Strays) > 0 {
		lacks("", fmt.Sprintf("%s outside of any bucket, such as %q: --into BUCKET copies the whole folder into one",
			parse.FormatCount(len(top.Strays), "file"), top.Strays[0]))
	}
	var names []string
	for _, b := range top.Buckets {
		if s3.CheckExistingBucketName(b) != nil {
			lacks(b, "S3 does not allow this name for a bucket: rename the directory")
			continue
		}
		if _, err := m.From.drive.Bucket(b); miniodrive.IsUnreadable(err) {
			lacks(b, "its settings: "+err.Error())
		} else if err != nil {
			return nil, err
		}
		names = append(names, b)
	}
	return names, nil
}

// driveSettings returns the settings of a bucket. If they are unreadable it returns empty settings
// and no error, because driveBuckets reports that.
func (s *Store) driveSettings(bucket string) (miniodrive.Bucket, error) {
	b, err := s.drive.Bucket(bucket)
	if miniodrive.IsUnreadable(err) {
		return miniodrive.Bucket{Created: b.Created}, nil
	}
	return b, err
}

// driveListing is the sourceListing of a drive.
type driveListing struct {
	next       func() (*miniodrive.Key, error, bool)
	close      func()
	leftBehind func(key, version, what string) // reports what the copy leaves behind; may be nil
}

// listDrive starts to list the keys of a bucket on a drive. The listing begins behind the key in
// the parameter "after".
func (m *Migration) listDrive(ctx context.Context, bucket, after string) *driveListing {
	l := &driveListing{}
	var stray func(string) // is called for each file that belongs to no object
	if m.findLeftBehind {
		l.leftBehind = func(key, version, what string) {
			m.find(Finding{Bucket: bucket, Key: key, Version: version, What: LeftBehind, Reason: what})
		}
		stray = func(name string) {
			l.leftBehind(name, "", "the file belongs to no object, and MinIO does not show it")
		}
	}
	l.next, l.close = iter.Pull2(m.From.drive.Walk(ctx, bucket, after, stray))
	return l
}

// key returns the next key with its versions, or nil at the end of the bucket.
func (l *driveListing) key() (*listedKey, error) {
	// At the end of the bucket, stored and err are both nil.
	stored, err, _ := l.next()
	if stored == nil {
		return nil, err
	}
	k := &listedKey{name: stored.Name, stored: stored, versions: make([]version, len(stored.Versions))}
	for i, v := range stored.Versions {
		k.versions[i] = version{ID: v.ID, Marker: v.Marker, Modified: v.Modified, ETag: v.ETag, Size: v.Size, stored: v}
		if l.leftBehind == nil {
			continue
		}
		for _, lost := range v.Losses() {
			l.leftBehind(k.name, v.ID, lost)
		}
	}
	return k, nil
}

// getStored does for a drive what original.get does for a server: it answers a GET with the given
// headers. The reply to a range starts at the beginning of the part that has the range's first
// byte.
func (f *original) getStored(request http.Header) (*http.Response, *content, error) {
	var offset int64
	_, _ = fmt.Sscanf(request.Get("Range"), "bytes=%d-", &offset) // 0 without a range
	r, from, err := f.stored.Open(offset)
	if err != nil {
		return nil, nil, triedError{err}
	}
	reply := &http.Response{StatusCode: http.StatusOK, ContentLength: f.Size}
	reply.Header, err = f.stored.Header()
	if err != nil {
		return nil, nil, triedError{err}
	}
	if from > 0 {
		reply.StatusCode = http.StatusPartialContent
		reply.Header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, f.Size-1, f.Size))
	}
	return reply, &content{Reader: readOnce{r}, close: func() { _ = r.Close() }}, nil
}

// readOnce marks each read error as not worth a retry, because a second read from a drive would
// fail too.
type readOnce struct{ io.Reader }

func (r readOnce) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = triedError{err}
	}
	return n, err
}

// storedParts is askParts for a drive: it returns the n parts of a version, or nil if their count
// or their numbers do not fit.
func storedParts(v *miniodrive.Version, n int) (parts []piece) {
	if len(v.Parts) != n {
		return nil
	}
	var offset int64
	last := 0
	for _, p := range v.Parts {
		if p.Number <= last || p.Number > cluster.MaxParts {
			return nil
		}
		last = p.Number
		parts = append(parts, piece{p.Number, offset, p.Size, []int64{p.Size}})
		offset += p.Size
	}
	return parts
}

// isVerified reports whether the target need not verify the bytes of a version. That needs three
// things: the source is a drive, which checks the bytes itself, the target runs in this process,
// and the ETag for the copy is known.
func (c *copier) isVerified(o *object) bool { return o.stored != nil && c.to.local && o.ETag != "" }
