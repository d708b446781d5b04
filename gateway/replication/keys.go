package replication

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Some stores treat a key as the path of a file, and still answer 200. SeaweedFS stores a//b and
// x/../a/b as a/b, and MinIO stores /a as a. So the copy would replace another object.
var (
	errKeyChanged = errors.New("the destination would store the copy under another key: it changes keys with " +
		`a slash at the beginning, //, \, or . and .. as folders`)
	errContentDropped = errors.New("the destination has dropped the content, because the key ends with a slash")
)

// keepsKeysFor is how long it is believed that a server leaves a kind of key alone.
const keepsKeysFor = time.Hour

// checkKey returns errKeyChanged if another server would change a key. The check is an upload that
// is aborted: its reply names the key as the server has understood it.
func (v *version) checkKey(ctx context.Context) error {
	kind := oddities(v.key)
	name := v.to.String() + " " + kind
	if kind == "" || !v.to.isOutside() || v.r.keepingKeys.has(name, v.r.o.Clock()) {
		return nil
	}
	if strings.Contains(kind, ".") {
		// SeaweedFS repeats dots, but follows them, even into other buckets. Then this key, which
		// nobody has, is the bucket itself.
		_, err := v.to.send(ctx, http.MethodHead, rand.Text()+"/..", "", nil, nil, nil)
		if err == nil {
			return errKeyChanged
		}
		if status := statusOf(err); status/100 != 4 && retryPeriod(err) != final ||
			status == http.StatusTooManyRequests {
			return err
		}
	}
	u, err := v.beginUpload(ctx, nil)
	if errors.Is(err, errNoUpload) || err != nil && retryPeriod(err) == final {
		return nil // a policy may ask for headers that only the copy has
	}
	if err != nil {
		return err
	}
	v.abortUpload(ctx, u.query)
	decoded, _ := url.PathUnescape(u.key)
	if u.key != "" && punctuation(u.key) != punctuation(v.key) && decoded != v.key {
		return errKeyChanged
	}
	v.r.keepingKeys.add(name, v.r.o.Clock(), keepsKeysFor)
	return nil
}

// oddities names what a key has that a clean path has not, "" for nothing.
func oddities(key string) (kinds string) {
	if strings.HasPrefix(key, "/") {
		kinds = "/ "
	}
	path := "/" + strings.TrimPrefix(key, "/")
	if !strings.HasSuffix(path, "/") {
		path += "/"
	}
	for _, odd := range []string{"//", "/./", "/../", `\`} {
		if strings.Contains(path, odd) {
			kinds += odd + " "
		}
	}
	return kinds
}

// punctuation returns the slashes and dots of a key. XML cannot carry all other characters.
func punctuation(key string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(`/\.`, r) {
			return r
		}
		return -1
	}, key)
}

// checkContent returns errContentDropped if another server has made an empty folder of a copy with
// some size. id is what the server has answered: a folder has no versions.
func (v *version) checkContent(ctx context.Context, id string, size int64) error {
	if id != "" || size == 0 || !strings.HasSuffix(v.key, "/") || !v.to.isOutside() {
		return nil
	}
	h, err := v.to.send(ctx, http.MethodHead, v.key, "", nil, nil, nil)
	switch {
	case statusOf(err) == http.StatusForbidden: // a key that may only upload
		return nil
	case statusOf(err) == http.StatusNotFound, err == nil && h.Get("Content-Length") != strconv.FormatInt(size, 10):
		return errContentDropped
	}
	return err
}
