package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
)

// Keys sign requests to a store.
type Keys struct{ AccessKey, SecretKey, SessionToken string }

// Store is the source or the target of a migration. It is an S3 endpoint, or else a MinIO drive,
// which can only be a source.
type Store struct {
	client s3client.Client
	keys   func(context.Context) (Keys, error)
	drive  *miniodrive.Drive // nil unless DriveStore has created the store
	local  bool              // the store is the ostor of this process: see LocalStore
}

// idleTimeout is how long a download may go without a byte before it is cancelled.
const idleTimeout = 2 * time.Minute

// NewStore returns the store at an endpoint such as http://minio:9000. keys is called for each
// request, because temporary keys change.
func NewStore(endpoint, region string, keys func(context.Context) (Keys, error)) (*Store, error) {
	return NewStoreWithCAs(endpoint, region, nil, keys)
}

// NewStoreWithCAs is NewStore for a server whose certificate comes from one of roots. Nil stands
// for the CAs of the system.
func NewStoreWithCAs(endpoint, region string, roots *x509.CertPool,
	keys func(context.Context) (Keys, error)) (*Store, error) {
	u, err := url.Parse(endpoint)
	if err != nil || !isEndpoint(u) {
		return nil, fault.New(fault.Invalid, "the endpoint %q must be a URL like https://minio.example.com:9000",
			endpoint)
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = 256
	t.ResponseHeaderTimeout = 5 * time.Minute
	// Without DisableCompression, the transport would ask for gzip and decompress replies, so a
	// copy could get other bytes than are stored.
	t.DisableCompression = true
	t.DialContext = (&net.Dialer{Timeout: 20 * time.Second}).DialContext
	t.TLSClientConfig = &tls.Config{RootCAs: roots}
	//nolint:bodyclose // sender sends nothing yet
	server := &Store{client: s3client.Client{Endpoint: url.URL{Scheme: u.Scheme, Host: u.Host}, Send: sender(t)}}
	return server.WithKeys(region, keys), nil
}

// isEndpoint reports whether u is an HTTP or HTTPS address without a path, a query or a user.
func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	isBare := strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.User == nil
	return isHTTP && u.Host != "" && isBare
}

// sender returns a function that sends requests and follows no redirects. A certificate error
// before the first reply is a mistake in the settings, so it is not retried. A later certificate
// error is retried, because it may come from a proxy that restarts.
func sender(t *http.Transport) func(*http.Request) (*http.Response, error) {
	client := &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	var answered atomic.Bool
	return func(r *http.Request) (*http.Response, error) {
		reply, err := client.Do(r)
		if err == nil {
			answered.Store(true)
		} else if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && !answered.Load() {
			err = triedError{err}
		}
		return reply, err
	}
}

// WithKeys returns the same server for another user. Both stores share their connections and CAs.
func (s *Store) WithKeys(region string, keys func(context.Context) (Keys, error)) *Store {
	return &Store{keys: keys, local: s.local, client: s3client.Client{Endpoint: s.client.Endpoint, Send: s.client.Send,
		Region: region, FollowRegion: true, Keys: func(ctx context.Context) (s3client.Keys, error) {
			k, err := keys(ctx)
			return s3client.Keys(k), err
		}}}
}

// String returns the endpoint, or the directory of a drive.
func (s *Store) String() string {
	if s.drive != nil {
		return s.drive.Dir
	}
	return s.client.Endpoint.String()
}

// Keys returns the credentials that sign the requests to the store.
func (s *Store) Keys(ctx context.Context) (Keys, error) { return s.keys(ctx) }

// Forward signs a request that has only a path and a query, and sends it once. It returns any reply
// as it is, and the caller must close its body. A drive takes no requests.
func (s *Store) Forward(r *http.Request) (*http.Response, error) {
	if s.drive != nil {
		return nil, fault.New(fault.NotSupported, "%s is no server", s)
	}
	return s.client.Forward(r)
}

// codeOf returns the S3 error code of a refusal, or its status as text for a reply without a
// document. It returns "" for other errors.
func codeOf(err error) string {
	e, ok := errors.AsType[*s3client.Refusal](err)
	if !ok {
		return ""
	}
	return cmp.Or(e.Code, strconv.Itoa(e.Status))
}

// isFinal reports whether the same request would fail again.
func isFinal(err error) bool {
	if _, tried := errors.AsType[triedError](err); tried || errors.Is(err, errGone) {
		return true
	}
	e, ok := errors.AsType[*s3client.Refusal](err)
	if !ok {
		return false
	}
	// Another try can also mend bytes that were damaged in transit, or an upload that has vanished.
	return !e.Cause().Passes() && e.Code != "BadDigest" && e.Code != "NoSuchUpload"
}

// request is one request to a store. It cannot be repeated if it has a body.
type request struct {
	method, bucket, key string
	query               url.Values
	header              http.Header
	body                io.Reader
	size                int64
}

// do sends a request. The caller must close the body of the reply.
func (s *Store) do(ctx context.Context, q request) (*http.Response, error) {
	return s.client.Do(ctx, s3client.Request{Method: q.method, Bucket: q.bucket, Key: q.key, Query: q.query.Encode(),
		Header: q.header, Body: q.body, Size: q.size})
}

// send sends a request with a small body or none, and reads the whole reply. It retries when that
// can help. If doc is not nil, the XML of the reply is decoded into it. The decoder substitutes
// control characters, so the caller must restore strings that can have them with
// s3client.Undisguised.
func (s *Store) send(ctx context.Context, q request, body []byte, doc any) (h http.Header, text []byte, err error) {
	err = retry(ctx, func() error {
		q.body = nil
		if len(body) > 0 {
			q.body = bytes.NewReader(body)
			q.size = int64(len(body))
		}
		reply, err := s.do(ctx, q)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		h = reply.Header
		text, err = s3client.ReadText(reply)
		if err != nil || doc == nil {
			return err
		}
		reflect.ValueOf(doc).Elem().SetZero() // an earlier try may have filled a part of it
		return s3client.Unmarshal(text, doc)
	})
	return h, text, err
}

const (
	// maxTries is how often a request is sent at most. All tries take about two minutes, so that a
	// restart of a server does not end a migration.
	maxTries = 9
	// maxDamagedTries replaces maxTries for a request that fails because of damaged bytes.
	maxDamagedTries = 3
)

// triedError marks an error that must not be retried: all tries are used up, or another try cannot
// help.
type triedError struct{ error }

func (e triedError) Unwrap() error { return e.error }

// retry calls fn until it succeeds, or until another call would not help.
func retry(ctx context.Context, fn func() error) error {
	pauses := s3client.Retry{Pauses: worker.Backoff{First: 250 * time.Millisecond, Max: time.Minute}}
	for try := 1; ; try++ {
		err := fn()
		damaged := fault.KindOf(err) == fault.Corrupt || codeOf(err) == "BadDigest"
		if err == nil || isFinal(err) || ctx.Err() != nil {
			return err
		}
		if try == maxTries || (damaged && try == maxDamagedTries) {
			return triedError{err}
		}
		if err := pauses.Wait(ctx, err); err != nil {
			return triedError{err}
		}
	}
}
