package objectkey

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"testing"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// oneKey is an Accounts that has a single outer key, of zeros.
type oneKey struct{}

func (oneKey) ObjectKey() (id account.ObjectKeyID, key []byte) { return id, make([]byte, 32) }

func (oneKey) ObjectKeyOf(context.Context, account.ObjectKeyID) ([]byte, error) {
	return make([]byte, 32), nil
}

// withCustomerKey returns a request whose key of SSE-C consists of one repeated byte.
func withCustomerKey(b byte) *Request {
	key := bytes.Repeat([]byte{b}, 32)
	sum := md5.Sum(key)
	return &Request{TLS: true, Header: http.Header{ObjectHeaders.Algorithm: {aes256},
		ObjectHeaders.Key: {base64.StdEncoding.EncodeToString(key)},
		ObjectHeaders.MD5: {base64.StdEncoding.EncodeToString(sum[:])}}}
}

// TestOpen makes the key of an object with one request, and opens it with another one.
func TestOpen(t *testing.T) {
	t.Parallel()
	ring := NewKeyring(oneKey{}, nil, "here", slog.New(slog.DiscardHandler))
	plain := &Request{}
	for _, tc := range []struct {
		name        string
		write, read *Request
		readAs      string // the object name under which the key is opened; it was made for "a"
		want        error
	}{
		{"SSE-S3", plain, plain, "a", nil},
		{"SSE-S3 of another object", plain, plain, "b", fault.Corrupt},
		{"SSE-S3 with a needless key", plain, withCustomerKey(1), "a", errNoKeyNeeded},
		{"SSE-C", withCustomerKey(1), withCustomerKey(1), "a", nil},
		{"SSE-C with a wrong key", withCustomerKey(1), withCustomerKey(2), "a", errWrongKey},
		{"SSE-C without a key", withCustomerKey(1), plain, "a", errNeedsKey},
	} {
		const bucket = 1
		ref := sse.ObjectRef{Bucket: bucket, Key: "a"}
		made, err := ring.New(t.Context(), tc.write, ref, Default{Method: sse.Managed})
		if err != nil {
			t.Fatalf("%s: %v", tc.name, err)
		}
		e := cluster.Entry{Key: tc.readAs, Encrypted: true,
			Attrs: cluster.SetAttribute(nil, cluster.AttrSSE, made.Encode())}
		opened, err := ring.Open(t.Context(), tc.read, bucket, &e, &ObjectHeaders)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
		if err == nil && *opened.Cipher() != *made.Cipher() {
			t.Errorf("%s: the opened key differs from the one that was made", tc.name)
		}
	}
}

// TestNewRefuses checks the cases in which New returns no key, on a gateway without a KMS.
func TestNewRefuses(t *testing.T) {
	t.Parallel()
	ring := NewKeyring(oneKey{}, nil, "here", slog.New(slog.DiscardHandler))
	insecure := withCustomerKey(1)
	insecure.TLS = false
	for _, tc := range []struct {
		name   string
		r      *Request
		bucket Default
		want   error
	}{
		{"nothing is asked", &Request{}, Default{}, nil},
		{"SSE-C without TLS", insecure, Default{}, s3.ErrInvalidArgument},
		{"SSE-C is blocked", withCustomerKey(1), Default{NoCustomer: true}, s3.ErrAccessDenied},
		{"SSE-KMS without a service", &Request{SigV4: true}, Default{Method: sse.KMS}, errNoKMS},
		{"the setting is damaged", withCustomerKey(1), Default{Unreadable: fault.Corrupt}, fault.Corrupt},
		{"wrong headers come first", insecure, Default{Unreadable: fault.Corrupt}, s3.ErrInvalidArgument},
	} {
		if key, err := ring.New(t.Context(), tc.r, sse.ObjectRef{}, tc.bucket); key != nil || !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v and no key", tc.name, err, tc.want)
		}
	}
}
