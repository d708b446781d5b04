package kms

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// write creates a temporary file with the text, and returns its path.
func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// line returns a line for a file of keys. The key is the byte b, followed by zeros.
func line(name string, b byte) string {
	key := sse.Key{b}
	return name + " " + base64.StdEncoding.EncodeToString(key[:]) + "\n"
}

// TestFile checks a file of keys: encrypting and decrypting, the rotation of a key, and malformed
// lines.
func TestFile(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	// The file may have a byte order mark, comments, CRLF and empty lines.
	f := File{write(t, "keys", "\ufeff# comment\r\n\n"+line("s3", 1)+line("other", 2))}
	if err := f.Check(); err != nil {
		t.Fatal(err)
	}
	old, err := f.NewKey(ctx, "s3")
	if err != nil {
		t.Fatal(err)
	}

	// opens checks that decrypting o with the named key gives its plain key, or the error want.
	opens := func(name string, o Outer, want error) {
		t.Helper()
		key, err := f.Open(ctx, name, o.Sealed)
		isWrongKey := want == nil && key != o.Key
		if !errors.Is(err, want) || isWrongKey {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
	opens("s3", old, nil)
	opens("other", old, fault.Invalid)
	opens("none", old, fault.NotFound)
	if _, err := f.NewKey(ctx, "none"); !errors.Is(err, fault.NotFound) {
		t.Errorf("a missing key: %v", err)
	}
	// A new key with the same name encrypts from now on, and the old one still decrypts.
	if err := os.WriteFile(f.Path, []byte(line("s3", 1)+line("s3", 3)), 0o600); err != nil {
		t.Fatal(err)
	}
	now, err := f.NewKey(ctx, "s3")
	if err != nil {
		t.Fatal(err)
	}
	opens("s3", old, nil)
	opens("s3", now, nil)

	// Once the old key is removed, what it has encrypted is lost.
	if err := os.WriteFile(f.Path, []byte(line("s3", 3)), 0o600); err != nil {
		t.Fatal(err)
	}
	opens("s3", old, fault.Invalid)
	opens("s3", now, nil)
	// These files are malformed: no key, a short key, an invalid name, and a third field.
	for _, text := range []string{"s3\n", "s3 AAAA\n", "a/b" + line("", 1), line("s3", 1) + "s3 key extra\n"} {
		if err := (File{write(t, "bad", text)}).Check(); !errors.Is(err, fault.Unavailable) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestVaultErrors checks how the error replies of Vault are classified. `make vault` tests a real
// Vault.
func TestVaultErrors(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		status int
		reply  string
		want   error
	}{
		{200, `{}`, fault.Unavailable},
		{200, `no json`, fault.Unavailable},
		{400, `{"errors":["encryption key not found"]}`, fault.NotFound},
		{400, `{"errors":["ciphertext or signature version is disallowed by policy (too old)"]}`, fault.Invalid},
		{400, `Client sent an HTTP request to an HTTPS server.`, fault.Unavailable},
		// The fake denies every call, so the token is at fault.
		{403, `{"errors":["permission denied"]}`, fault.Unavailable},
		{403, `{"errors":["2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"]}`, fault.Unavailable},
		{403, `<html>a proxy</html>`, fault.Unavailable},
		{404, `{"errors":["no handler for route \"transit/decrypt/s3\""]}`, fault.Unavailable},
		{503, `{"errors":["Vault is sealed"]}`, fault.Unavailable},
	} {
		var token string
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			token = r.Header.Get("X-Vault-Token")
			w.WriteHeader(tc.status)
			_, _ = w.Write([]byte(tc.reply))
		}))
		v := Vault{URL: s.URL + "/v1/transit", TokenFile: write(t, "token", "\ufeffs3cr3t\r\n")}
		for name, call := range map[string]func() error{
			"new": func() error {
				_, err := v.NewKey(t.Context(), "s3")
				return err
			},
			"open": func() error {
				_, err := v.Open(t.Context(), "s3", []byte("vault:v1:x"))
				return err
			},
		} {
			// The token must be sent without the file's byte order mark and line end, and be in no
			// error.
			if err := call(); !errors.Is(err, tc.want) || strings.Contains(err.Error(), "s3cr3t") || token != "s3cr3t" {
				t.Errorf("%d %s: %s: %v with token %q, want %v", tc.status, tc.reply, name, err, token, tc.want)
			}
		}
		s.Close()
	}
}

// counting is a service that counts its calls.
type counting struct {
	Service
	calls atomic.Int64
}

func (c *counting) NewKey(ctx context.Context, name string) (Outer, error) {
	c.calls.Add(1)
	return c.Service.NewKey(ctx, name)
}

func (c *counting) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	c.calls.Add(1)
	return c.Service.Open(ctx, name, sealed)
}

// TestCache checks which requests reach the service behind a Cache, and that the cache is bounded.
func TestCache(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := &counting{Service: File{write(t, "keys", line("s3", 1))}}
	now := time.Now()
	c := NewCache(s, func() time.Time { return now })
	// calls checks how many calls the service has got since the last check.
	calls := func(want int64, what string) {
		t.Helper()
		if got := s.calls.Swap(0); got != want {
			t.Errorf("%s: %d calls, want %d", what, got, want)
		}
	}

	// Concurrent requests for one bucket share a key.
	var all sync.WaitGroup
	for range 100 {
		all.Go(func() {
			o, err := c.BucketKey(ctx, "s3", 1)
			if err != nil {
				t.Error(err)
			}
			if key, err := c.Open(ctx, "s3", o.Sealed); err != nil || key != o.Key {
				t.Error(err)
			}
		})
	}
	all.Wait()
	// A request can miss the cache, and yet come too late to share the running call.
	if n := s.calls.Swap(0); n < 1 || n > 10 {
		t.Errorf("100 requests for a bucket made %d calls", n)
	}
	// A bucket keeps its shared key until keyTTL has passed. Other buckets, and objects with a key
	// of their own, get other keys.
	first, err := c.BucketKey(ctx, "s3", 1)
	if err != nil {
		t.Fatal(err)
	}
	calls(0, "the same bucket")
	if other, err := c.BucketKey(ctx, "s3", 2); err != nil || other.Key == first.Key {
		t.Errorf("two buckets share a key: %v", err)
	}
	calls(1, "another bucket")
	if own, err := c.NewKey(ctx, "s3"); err != nil || own.Key == first.Key {
		t.Errorf("an object without a shared key has it: %v", err)
	}
	calls(1, "an object with its own key")
	now = now.Add(keyTTL)
	if key, err := c.Open(ctx, "s3", first.Sealed); err != nil || key != first.Key {
		t.Error(err)
	}
	calls(1, "a read after the key was forgotten")
	if next, err := c.BucketKey(ctx, "s3", 1); err != nil || next.Key == first.Key {
		t.Errorf("a bucket keeps its key forever: %v", err)
	}
	calls(1, "a write after the key was forgotten")

	// Errors are not cached.
	for range 2 {
		if _, err := c.BucketKey(ctx, "none", 1); !errors.Is(err, fault.NotFound) {
			t.Error(err)
		}
	}
	calls(2, "errors")
	// The cache stays within its bound when more keys are added than fit.
	for i := range maxKeys + 10 {
		c.put(c.shared, fmt.Sprint(i), first)
	}
	if len(c.shared) > maxKeys {
		t.Errorf("the cache has %d keys", len(c.shared))
	}

	// A cancelled request either gets the key in time, or fault.Unavailable.
	gone, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := c.BucketKey(gone, "s3", cluster.BucketID(9)); err != nil && !errors.Is(err, fault.Unavailable) {
		t.Error(err)
	}
}
