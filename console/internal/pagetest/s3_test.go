package pagetest

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// writers is how many concurrent requests fill a bucket. Concurrent writes share the store's syncs,
// so they finish sooner.
const writers = 12

var s3Transport = &http.Transport{MaxIdleConnsPerHost: parallelTests * writers, DisableCompression: true}

// client returns an S3 client of the operator.
func client() *s3api.Client { return clientOf(server.AccessKey, server.SecretKey) }

func clientOf(access, secret string) *s3api.Client {
	return &s3api.Client{Endpoint: server.Endpoint, Send: sendWithRetries,
		Keys: s3client.Keys{AccessKey: access, SecretKey: secret}}
}

// try sends an S3 request as the operator. It does not use the console's own S3 calls, so that a
// fault in those calls cannot hide from the tests.
func try(t *testing.T, q s3client.Request) (http.Header, string, error) {
	c := s3client.Client{Endpoint: url.URL{Scheme: "http", Host: strings.TrimPrefix(server.Endpoint, "http://")},
		Send: sendWithRetries, Keys: s3client.Static(client().Keys)}
	reply, err := c.Do(t.Context(), q)
	if err != nil {
		return nil, "", err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	return reply.Header, string(body), err
}

// send sends an S3 request as the operator, and fails the test on an error. path is a bucket, or a
// bucket and a key. It returns the reply's headers and body.
func send(t *testing.T, method, path, query, body string, headers ...string) (http.Header, string) {
	t.Helper()
	bucket, key, _ := strings.Cut(path, "/")
	q := s3client.Request{Method: method, Bucket: bucket, Key: key, Query: query, Data: []byte(body),
		Header: s3api.Headers(headers...)}
	h, text, err := try(t, q)
	must.Succeed(t, err)
	return h, text
}

// sendWithRetries sends a request, and retries it after status 503, as S3 clients do. The gateway
// refuses requests when the machine is busy.
func sendWithRetries(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body = must.Get(io.ReadAll(r.Body))
	}
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		attempt := r.Clone(r.Context())
		if len(body) > 0 {
			attempt.Body = io.NopCloser(bytes.NewReader(body))
		}
		reply, err := s3Transport.RoundTrip(attempt)
		if err != nil || reply.StatusCode != http.StatusServiceUnavailable || time.Now().After(end) {
			return reply, err
		}
		_ = reply.Body.Close()
	}
}

// get returns the body of the reply to a GET.
func get(t *testing.T, path, query string, headers ...string) string {
	t.Helper()
	_, text := send(t, http.MethodGet, path, query, "", headers...)
	return text
}

// headOf returns the headers of an object, with its checksum.
func headOf(t *testing.T, bucket, key string) http.Header {
	t.Helper()
	h, _ := send(t, http.MethodHead, bucket+"/"+key, "", "", "X-Amz-Checksum-Mode", "ENABLED")
	return h
}

// put stores an object as the operator. headers has names and values in turn.
func put(t *testing.T, bucket, key, text string, headers ...string) {
	t.Helper()
	send(t, http.MethodPut, bucket+"/"+key, "", text, headers...)
}

// putMany stores n objects, and returns their keys. object gives the key and the size of each.
func putMany(t *testing.T, bucket string, n int, object func(i int) (key string, size int)) []string {
	t.Helper()
	keys := make([]string, n)
	inParallel(t, n, func(i int) error {
		key, size := object(i)
		keys[i] = key
		_, _, err := try(t, s3client.Request{Method: http.MethodPut, Bucket: bucket, Key: key,
			Data: []byte(strings.Repeat("x", size))})
		return err
	})
	return keys
}

// inParallel calls f concurrently with each number from 0 to n-1, and fails the test on an error.
func inParallel(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	var all errgroup.Group
	for first := range writers {
		all.Go(func() error {
			for i := first; i < n; i += writers {
				if err := f(i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	must.Succeed(t, all.Wait())
}
