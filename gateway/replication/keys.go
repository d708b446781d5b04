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

// keepsKeysFor is how long the gateway remembers that a destination leaves a certain kind of
// unusual key unchanged.
const keepsKeysFor = time.Hour

// checkKey returns errKeyChanged if a destination outside this cluster would change the version's
// key. The check is an upload that is aborted: its reply names the key as the server has understood
// it.
func (v *version) checkKey(ctx context.Context) error {
	// Check only keys that look like unclean paths. "kind" lists what is odd about the key, such as
	// "//" or "/../". v.r.keepingKeys remembers for a while which kinds a destination has kept
	// unchanged.
	kind := oddities(v.key)
	cacheKey := v.to.String() + " " + kind
	if kind == "" || !v.to.isOutside() || v.r.keepingKeys.has(cacheKey, v.r.o.Clock()) {
		return nil
	}
	if strings.Contains(kind, ".") {
		// SeaweedFS echoes "." and ".." in a key unchanged, but resolves them when it stores the
		// object, even into other buckets. Detect that with a random key that ends in "/..". No
		// object has this key, so a HEAD succeeds only if the server resolves it to the bucket
		// itself.
		const noQuery = ""
		_, err := v.to.send(ctx, http.MethodHead, rand.Text()+"/..", noQuery, nil, nil, nil)
		if err == nil {
			return errKeyChanged
		}
		// If the server has refused the HEAD, with a 4xx or an error that no retry would cure, it
		// has not resolved the "..". After other errors, try again later.
		status := statusOf(err)
		refused := status/100 == 4 || retryPeriod(err) == final
		if !refused || status == http.StatusTooManyRequests {
			return err
		}
	}

	u, err := v.beginUpload(ctx, nil)
	refusedForGood := err != nil && retryPeriod(err) == final
	if errors.Is(err, errNoUpload) || refusedForGood {
		// The check is impossible, but the copy may still succeed. For example, a policy may
		// require headers that only the copy has.
		return nil
	}
	if err != nil {
		return err
	}
	v.abortUpload(ctx, u.query)

	// Compare the slashes, backslashes and dots of the echoed key with those of the real one. The
	// server may have URL-encoded the key, so a decoded key that is equal passes too.
	decoded, _ := url.PathUnescape(u.key)
	if u.key != "" && punctuation(u.key) != punctuation(v.key) && decoded != v.key {
		return errKeyChanged
	}
	v.r.keepingKeys.add(cacheKey, v.r.o.Clock(), keepsKeysFor)
	return nil
}

// oddities lists the features of a key that a cleaned file path would not have, such as "//" or
// "/../". It returns "" for an ordinary key.
func oddities(key string) (kinds string) {
	if strings.HasPrefix(key, "/") {
		kinds = "/ "
	}

	// Put a slash at both ends, so that "." and ".." are found as the first or last segment too.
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

// punctuation returns only the slashes, backslashes and dots of a key. checkKey compares keys by
// these characters, because the XML of a reply cannot carry some of the others.
func punctuation(key string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(`/\.`, r) {
			return r
		}
		return -1
	}, key)
}

// checkContent returns errContentDropped if the key ends with a slash, and a destination outside
// this cluster has made an empty folder instead of storing the content. size is the size of the
// original. id is the version id that the server has returned. A copy with an id is no folder,
// because folders have no versions.
func (v *version) checkContent(ctx context.Context, id string, size int64) error {
	mayBeFolder := id == "" && strings.HasSuffix(v.key, "/") && v.to.isOutside()
	if !mayBeFolder || size == 0 {
		return nil
	}

	// Ask for the size of what the server has stored.
	const noQuery = ""
	h, err := v.to.send(ctx, http.MethodHead, v.key, noQuery, nil, nil, nil)
	switch {
	case statusOf(err) == http.StatusForbidden: // the access key may only upload, so the check is impossible
		return nil
	case statusOf(err) == http.StatusNotFound, err == nil && h.Get("Content-Length") != strconv.FormatInt(size, 10):
		return errContentDropped
	}
	return err
}
