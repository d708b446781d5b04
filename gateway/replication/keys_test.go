package replication

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/cluster"
)

// TestKeysAsPaths replicates to a server that may treat keys as paths of files. It checks that no
// copy is stored under a wrong key, or taken for complete without its content.
//
// While the variable "cleans" is true, the fake server cleans keys like paths, so that a//b becomes
// a/b. It then also makes folders of keys that end with a slash, as SeaweedFS does.
func TestKeysAsPaths(t *testing.T) {
	t.Parallel()
	var cleans atomic.Bool
	var writes atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := strings.TrimPrefix(r.URL.Path, "/copies/")
		switch {
		case r.Method == http.MethodPost: // begins an upload, and echoes the key
			if cleans.Load() {
				key = strings.TrimPrefix(strings.NewReplacer(`\`, "/", "//", "/").Replace(key), "/")
			}
			fmt.Fprintf(w, "<R><Key>%s</Key><UploadId>1</UploadId></R>", strings.ReplaceAll(key, "\x01", "&#x1;"))
		case r.Method == http.MethodHead && !cleans.Load():
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodHead: // a server that cleans keys finds an empty folder
			w.Header().Set("Content-Length", "0")
		// This request writes a copy. A server that cleans keys gives no version id to a folder.
		case r.URL.RawQuery == "":
			writes.Add(1)
			if !cleans.Load() || !strings.HasSuffix(key, "/") {
				w.Header().Set("X-Amz-Version-Id", "1")
			}
		}
	}))
	defer server.Close()

	// All keys must be copied if the server stores keys unchanged. If it cleans them like paths,
	// only the ordinary key "a/b..c/.d" may be copied.
	const object, deleteMarker = false, true
	for _, clean := range []bool{false, true} {
		cleans.Store(clean)
		for _, key := range []string{"a//b", "/a", "a/../b", "./a", "a/b/..", `a\b`, "a//\x01", "dir/", "a/b..c/.d"} {
			// w is a fake source cluster, and r is its Replicator. Store a version with the
			// sequence number 1, by which w.status finds it later. c is the change that the
			// Replicator gets for that version.
			w, r := newWorld(t)
			c := w.add(1, object)
			c.Key = key
			writes.Store(0)
			want := Completed
			wantWritten := true
			if clean && key != "a/b..c/.d" {
				// The copy must fail. The key "dir/" fails after the write, and all other keys
				// before it.
				want = Failed
				wantWritten = key == "dir/"
			}
			if !w.deliverOutside(r, server.URL, c) {
				t.Errorf("%q, cleaned: %t: the change is not finished", key, clean)
			}
			written := writes.Load() > 0
			if w.status(1) != want || written != wantWritten {
				t.Errorf("%q, cleaned: %t: status %v after %d writes", key, clean, w.status(1), writes.Load())
			}
		}
	}

	// A delete marker must not be sent under a changed key either. The server still cleans keys.
	// Store a delete marker with the sequence number 1, which is its index in w.entries.
	w, r := newWorld(t)
	marker := w.add(1, deleteMarker)
	marker.Key = "a//b"
	writes.Store(0)
	// Build a delivery by hand, and call its method copy directly, which returns the error that the
	// test checks.
	d := &delivery{r: r, conf: &Configuration{Targets: map[string]Target{"copies": {Endpoint: server.URL}}},
		bucket: new(cluster.Bucket)}
	// Allow destinations with a private address, such as the test server on this host.
	w.local = true
	_, err := d.copy(t.Context(), &Rule{To: Destination{Bucket: arnPrefix + "copies"}},
		&change{Change: &marker, entry: w.entries[1]})
	if err != errKeyChanged || writes.Load() > 0 {
		t.Errorf("a delete marker that would hide a/b: %v", err)
	}
}

// TestFalseSuccess checks that a change stays in the queue if the reply has the status 200, but its
// body is an error or a web page.
func TestFalseSuccess(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"<?xml version=\"1.0\"?>\n  <Error><Code>InternalError</Code></Error>",
		"<!DOCTYPE html>\n<html lang=en><body>Sign in<br></body></html>", "<HTML><P>Back soon"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, text)
		}))
		w, r := newWorld(t)
		const isMarker = false
		// Deliver a new version with the sequence number 1 to the server. deliverOutside returns
		// true if the change is finished, and so would leave the queue.
		if w.deliverOutside(r, server.URL, w.add(1, isMarker)) {
			t.Errorf("%q: the status is %v", text, w.status(1))
		}
		server.Close()
	}
}

// TestEmptyReply lets a proxy answer CreateMultipartUpload with the status 200 and no body. That
// says nothing about the destination. So the change must wait for as long as that lasts, with an
// error that names the cause, and the key must not be written without its check.
func TestEmptyReply(t *testing.T) {
	t.Parallel()
	var mended atomic.Bool
	var writes atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && mended.Load() {
			io.WriteString(w, "<R><Key>a//b</Key><UploadId>1</UploadId></R>")
		}
		if r.Method == http.MethodPut {
			writes.Add(1)
			w.Header().Set("X-Amz-Version-Id", "1")
		}
	}))
	defer server.Close()
	w, r := newWorld(t)
	const isMarker = false
	c := w.add(1, isMarker)
	c.Key = "a//b" // such a key is checked with an upload before it is copied

	if w.deliverOutside(r, server.URL, c) || writes.Load() > 0 {
		t.Fatalf("the status is %v after %d writes", w.status(1), writes.Load())
	}
	err := r.Trouble()
	if err == nil || !strings.Contains(err.Error(), "empty reply") || retryPeriod(err) != forever {
		t.Errorf("got the trouble %v, want an empty reply that is retried for ever", err)
	}

	// A day later the proxy works, and the copy arrives.
	mended.Store(true)
	w.now = w.now.Add(24 * time.Hour)
	if !w.deliverOutside(r, server.URL, c) || w.status(1) != Completed || writes.Load() != 1 {
		t.Errorf("the status is %v after %d writes", w.status(1), writes.Load())
	}
}
