package backend

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/s3client/profile"
)

// bucket is a backend that keeps its files under a prefix in a bucket of an S3 server.
type bucket struct {
	client       *s3client.Client
	profile      *profile.Profile
	name, prefix string
}

const (
	// The timeout of a request is baseTimeout, plus one second for each slowestRate bytes.
	baseTimeout = 30 * time.Second
	slowestRate = 16 << 10

	// The constant "attempts" limits how often a request is sent. If the server asks to slow down,
	// the request is retried further, until the pauses add up to throttledWait. That is as long as
	// a backup waits for the services of the store.
	attempts      = 6
	throttledWait = 75 * time.Second

	// For a body above expectBytes, a request first asks whether the server will accept it (Expect:
	// 100-continue).
	expectBytes = 2 << 20
)

// openBucket returns the backend for a prefix in the named bucket. It takes the endpoint and the
// keys from an AWS profile, and fails if it finds no keys.
func openBucket(ctx context.Context, name, prefix, profileName string) (Backend, error) {
	p, err := profile.Load(ctx, profileName)
	if err != nil {
		return nil, err
	}
	client, err := p.Client(ctx, func(t *http.Transport) {
		t.MaxIdleConnsPerHost = 64
		t.ResponseHeaderTimeout = 2 * baseTimeout
	})
	if err != nil {
		return nil, err
	}
	if _, err := p.Keys(ctx); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "find the keys for s3://%s: put them into the profile of "+
			"--backup-profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", name)
	}
	return &bucket{client, p, name, prefix}, nil
}

func (b *bucket) String() string { return "s3://" + path.Join(b.name, b.prefix) }

// key returns the S3 key of the named file.
func (b *bucket) key(name string) string { return strings.TrimPrefix(b.prefix+"/"+name, "/") }

// request returns a new request. It asks for an uncompressed reply, because ranges and sizes refer
// to the stored bytes.
func (b *bucket) request(method, key string, query url.Values) *s3client.Request {
	return &s3client.Request{Method: method, Bucket: b.name, Key: key, Query: query.Encode(),
		Header: http.Header{"Accept-Encoding": {"identity"}}}
}

// Write implements Backend. It sends Content-MD5, because buckets with object lock demand that.
func (b *bucket) Write(ctx context.Context, name string, data []byte) (stamp Stamp, err error) {
	q := b.request(http.MethodPut, b.key(name), nil)
	sum := md5.Sum(data)
	q.Data = data
	q.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	q.Header.Set("Content-Type", "application/octet-stream")
	if len(data) > expectBytes {
		q.Header.Set("Expect", "100-continue")
	}
	err = b.try(ctx, q, len(data), func(reply *http.Response) error {
		if err := s3client.ReadDocument(q, reply, nil); err != nil {
			return err
		}
		stamp = Stamp(s3.TrimETag(reply.Header.Get("ETag")))
		return nil
	})
	return stamp, b.explain(err)
}

func (b *bucket) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	return b.explain(b.read(ctx, &s3client.Entry{Key: b.key(name), Current: true}, p, offset))
}

// read fills p from one version of an object. For a noncurrent version, it checks that the reply
// has the requested version. A server that ignores versionId would send the current version, which
// an attacker may have written.
func (b *bucket) read(ctx context.Context, e *s3client.Entry, p []byte, offset int64) error {
	if len(p) == 0 {
		return nil
	}
	q := b.request(http.MethodGet, e.Key, nil)
	if !e.Current {
		q.Query = url.Values{"versionId": {e.ID}}.Encode()
	}
	q.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+int64(len(p))-1))
	return b.try(ctx, q, len(p), func(reply *http.Response) error {
		id := reply.Header.Get("X-Amz-Version-Id")
		etag := s3.TrimETag(reply.Header.Get("ETag"))
		// Some servers send no version id, so the right ETag is accepted too.
		if !e.Current && id != e.ID && !strings.EqualFold(etag, e.ETag) {
			return fault.New(fault.NotSupported, "the server of %s sends another version than the requested one", b)
		}
		return readRange(reply, p, offset)
	})
}

var errTooShort = errors.New("it is too short")

// readRange fills p from the reply to a request for a range. It returns errTooShort only if the
// server states a size of the file that is too small. Any other odd reply gives another error,
// because it says nothing about the file.
func readRange(reply *http.Response, p []byte, offset int64) error {
	body, err := s3client.Unpacked(reply)
	if err != nil {
		return err
	}
	end := offset + int64(len(p))

	// Find out at which byte of the file the reply begins, and the file's size (-1 if unknown). A
	// reply without Content-Range must have the whole file.
	first := int64(0)
	size := reply.ContentLength
	switch text := reply.Header.Get("Content-Range"); {
	case text != "" || reply.StatusCode != http.StatusOK:
		var last int64
		size = -1
		// The size may be missing from the header, but the range must be there, and must not begin
		// after offset.
		if n, _ := fmt.Sscanf(text, "bytes %d-%d/%d", &first, &last, &size); n < 2 || first > offset {
			return fmt.Errorf("the reply has the range %q instead of the bytes from %d", text, offset)
		}
	case reply.Header.Get("ETag") == "":
		// Every object has an ETag, but the web page of a proxy may have none.
		return errors.New("the reply is not an object: check the endpoint and its proxy")
	case offset > 0 && size == int64(len(p)):
		// The body has exactly the requested length, so it may be the range and not the whole file.
		return errors.New("the reply does not say which range it has")
	}

	// The stated size of the file is reliable only if the reply was not compressed on its way.
	if compressed := body != reply.Body; !compressed && size >= 0 && size < end {
		return errTooShort
	}
	// Skip the bytes before offset, which a server sends if it has ignored the range.
	if _, err := io.CopyN(io.Discard, body, offset-first); err != nil {
		return fmt.Errorf("the reply breaks off: %w", err)
	}
	if _, err := io.ReadFull(body, p); err != nil {
		return fmt.Errorf("the reply breaks off: %w", err)
	}
	return nil
}

func (b *bucket) List(ctx context.Context, dir string) ([]File, error) { return collect(ctx, b, dir) }

// scan calls fn for each object below dir. It lists them with ListObjectsV2.
func (b *bucket) scan(ctx context.Context, dir string, fn func(File) error) error {
	const markers = false
	for part, err := range b.list(ctx, url.Values{"list-type": {"2"}}, b.key(dir+"/")) {
		if err != nil {
			return b.explainListing(err)
		}
		if err := eachFile(b.files(newest(part, nil), markers), fn); err != nil {
			return err
		}
	}
	return nil
}

// listing yields the entries of a bucket in parts, none of which is empty. It ends with the first
// error.
type listing = iter.Seq2[[]s3client.Entry, error]

// list lists the keys with a prefix. query chooses between a listing of objects and one of
// versions. All entries of a key are yielded together.
func (b *bucket) list(ctx context.Context, query url.Values, prefix string) listing {
	query.Set("prefix", prefix)
	pages := s3client.NewPager("the server", query, func(ctx context.Context, query url.Values, doc any) error {
		q := b.request(http.MethodGet, "", query)
		// The 0 is the number of bytes of contents to transfer, and a listing has none.
		return b.try(ctx, q, 0, func(reply *http.Response) error {
			// Clear what a failed attempt may have decoded into doc.
			reflect.ValueOf(doc).Elem().SetZero()
			return s3client.ReadDocument(q, reply, doc)
		})
	})
	isForeign := func(e s3client.Entry) bool { return !strings.HasPrefix(e.Key, prefix) }
	return func(yield func([]s3client.Entry, error) bool) {
		// Hold back the entries of each page's last key, because the next page may have more of
		// them.
		var pending []s3client.Entry
		for !pages.Done {
			page, err := pages.Next(ctx)
			if i := slices.IndexFunc(page, isForeign); i >= 0 {
				err = fault.New(fault.Corrupt, "the server lists %q, which does not begin with %q", page[i].Key, prefix)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			page = slices.Concat(pending, page)
			slices.SortStableFunc(page, func(x, y s3client.Entry) int { return strings.Compare(x.Key, y.Key) })
			// Move n back to the first entry of the last key, unless this page is the last.
			n := len(page)
			for !pages.Done && n > 0 && page[n-1].Key == page[len(page)-1].Key {
				n--
			}
			pending = page[n:]
			if n > 0 && !yield(page[:n], nil) {
				return
			}
		}
	}
}

// files converts entries to Files. It returns only the delete markers if markers is set, and
// otherwise only the objects.
func (b *bucket) files(entries []s3client.Entry, markers bool) (files []File) {
	for _, e := range entries {
		if e.Marker == markers {
			files = append(files, File{Name: strings.TrimPrefix(e.Key, b.key("")), Size: e.Size, Modified: e.Modified,
				Stamp: Stamp(e.ETag), Archived: e.Archived()})
		}
	}
	return files
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	q := b.request(http.MethodDelete, b.key(name), nil)
	err := b.try(ctx, q, 0, func(reply *http.Response) error { return s3client.ReadDocument(q, reply, nil) })
	if s3client.HasCode(err, "NoSuchKey") {
		return nil
	}
	return b.explain(err)
}

// try sends a request that transfers size bytes, and passes the reply to read. It retries after
// temporary errors, including those that read returns.
func (b *bucket) try(ctx context.Context, q *s3client.Request, size int, read func(*http.Response) error) error {
	retry := s3client.Retry{Pauses: worker.Backoff{First: 200 * time.Millisecond, Max: 10 * time.Second}}
	for attempt := 1; ; attempt++ {
		err := b.tryOnce(ctx, q, size, read)
		// Return nil after a success, and the context's error if the context has ended.
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		// Only the kind Unavailable is temporary.
		if fault.KindOf(b.explain(err)) != fault.Unavailable {
			return err
		}

		// Give up after the last attempt, unless the server has asked the client to wait and retry.
		cause := s3client.CauseOf(err)
		askedToWait := cause == s3client.Throttled || cause == s3client.Conflict || s3client.RetryAfter(err) > 0
		mayWaitLonger := askedToWait && retry.Waited < throttledWait
		if attempt >= attempts && !mayWaitLonger {
			return err
		}
		if err := retry.Wait(ctx, err); err != nil {
			return err
		}
	}
}

// tryOnce sends a request once, with a timeout. It replaces the error of a context by a plain
// error, because callers would take a context's error for their own cancellation.
func (b *bucket) tryOnce(ctx context.Context, q *s3client.Request, size int, read func(*http.Response) error) error {
	// Allow baseTimeout, plus the time that size bytes take at the slowest accepted rate.
	ctx, cancel := context.WithTimeout(ctx, baseTimeout+time.Duration(size/slowestRate)*time.Second)
	defer cancel()
	reply, err := b.client.Do(ctx, *q)
	if err == nil {
		defer reply.Body.Close()
		err = read(reply)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return errors.New("the server does not answer in time")
	}
	return err
}

// ErrUnreachable marks (with fault.Tag) the error of a bucket whose server does not answer, or
// answers with a temporary error.
var ErrUnreachable = errors.New("the server of the bucket is unreachable")

// explain wraps the error of a request in a fault of the right kind. fault.NotFound and
// fault.Corrupt must be only about one file, because a repository takes them for damage.
func (b *bucket) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	e, refused := errors.AsType[*s3client.Refusal](err)
	switch kind := fault.KindOf(err); {
	case errors.Is(err, errTooShort), s3client.HasCode(err, "InvalidRange", s3.ErrContentLost.Code),
		s3client.HasStatus(err, http.StatusRequestedRangeNotSatisfiable):
		// The file is shorter than it should be, or the server has lost its contents.
		return fault.Wrap(fault.Corrupt, err, "a file of the backups in %s is damaged", b)
	case kind == fault.Invalid, kind == fault.NotSupported:
		return err
	case !refused:
		// No error reply of an S3 server has arrived.
		return fault.Tag(fault.New(fault.Unavailable, "cannot reach %s: %v", b, err), ErrUnreachable)
	case e.Code == "NoSuchKey", e.Code == "NoSuchVersion":
		return fault.New(fault.NotFound, "a file of the backups in %s is missing", b)
	case e.Code == "NoSuchBucket":
		return fault.New(fault.NoBucket, "the bucket of %s does not exist: make it first", b)
	}
	switch cause := e.Cause(); {
	case cause == s3client.Archived:
		return fault.Wrap(fault.Precondition, ErrArchived, "a file of the backups in %s is archived", b)
	case cause == s3client.Full:
		return fault.Wrap(fault.NoSpace, err, "%s is full", b)
	case cause.Passes(), e.Code == "BadDigest":
		// The cause is temporary, or the bytes were damaged on their way.
		return fault.Tag(fault.Wrap(fault.Unavailable, err, "%s fails", b), ErrUnreachable)
	case cause != s3client.Other:
		// The cause is known, such as a wrong region or clock, so advice on the keys would mislead.
		return fault.Wrap(fault.Denied, err, "%s refuses the request", b)
	}
	return fault.Wrap(fault.Denied, b.profile.Explain(err), "%s refuses the request; check the keys, their rights "+
		"and the region", b)
}

// explainListing is like explain, but for a listing. It never returns fault.NotFound or
// fault.Corrupt, because these would say that one file is damaged.
func (b *bucket) explainListing(err error) error {
	explained := b.explain(err)
	if kind := fault.KindOf(explained); kind == fault.NotFound || kind == fault.Corrupt ||
		fault.KindOf(err) == fault.Corrupt {
		return fault.Tag(fault.New(fault.Unavailable, "cannot list %s: %v", b, err), ErrUnreachable)
	}
	return explained
}
