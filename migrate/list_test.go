package migrate

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"ostor/internal/s3client"
)

// oddKeys are keys that a wrong encoding or decoding of a listing would change, in sorted order.
var oddKeys = slices.Sorted(slices.Values([]string{" lead", "a\x01b", "a\rb", "a\x1b[2J", "a b", "a!", "a%", "a%20b",
	"a%2Bb", "a%zz", "a&<b", "a+b", "a+c", "a,", "ts=10%3A00/1", "ts=10%3A00/2", "ts=10:00", "ü", "\uE00041"}))

// lister is a fake store with one bucket. Each page of its listings has one key.
type lister struct {
	keys      []string
	key       func(string) string // encodes a key
	marker    func(string) string // encodes NextKeyMarker
	silent    bool                // the replies have no EncodingType
	skips     string              // a key that listings of versions show only if they have a prefix
	hides     string              // a key that is in no listing of versions
	versioned bool                // the bucket has versioning
	noObjects bool                // listings of objects are forbidden
}

// asCeph escapes a text as Ceph 16 escapes a marker: for XML, and not for a URL.
func asCeph(s string) string {
	return strings.NewReplacer("\x01", "&#x01;", "\x1b", "&#27;").Replace(html.EscapeString(s))
}

// ServeHTTP answers HEAD, ListBuckets, GetBucketVersioning, and the listings of versions and of
// objects.
func (l *lister) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	root := "ListVersionsResult"
	element := "Version"
	// A key marker may have a suffix like MinIO's, which is no part of the key.
	after, _, _ := strings.Cut(q.Get("key-marker"), "[minio_cache:")
	switch {
	case r.Method == http.MethodHead:
		return
	case r.URL.Path == "/":
		fmt.Fprint(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>b</Name></Bucket></Buckets>"+
			"</ListAllMyBucketsResult>")
		return
	case q.Has("versioning"):
		// The status is "Enabled" with versioning, and empty otherwise.
		fmt.Fprintf(w, "<V><Status>%s</Status></V>", map[bool]string{true: "Enabled"}[l.versioned])
		return
	case !q.Has("versions") && l.noObjects:
		w.WriteHeader(http.StatusForbidden)
		return
	case q.Has("list-type"):
		root = "ListBucketResult"
		element = "Contents"
		after = q.Get("continuation-token")
	}

	// rest has the keys that are still to be listed. The page shows only the first one of these
	// keys.
	rest := slices.DeleteFunc(slices.Clone(l.keys), func(k string) bool {
		if k <= after || !strings.HasPrefix(k, q.Get("prefix")) {
			return true
		}
		// A listing of versions never shows the key l.hides, and shows the key l.skips only if the
		// request has a prefix.
		isSkipped := k == l.skips && !q.Has("prefix")
		return q.Has("versions") && (k == l.hides || isSkipped)
	})
	fmt.Fprintf(w, "<%s><IsTruncated>%t</IsTruncated>", root, len(rest) > 1)
	// With l.silent set, the reply does not say that its keys are encoded.
	if !l.silent {
		fmt.Fprint(w, "<EncodingType>url</EncodingType>")
	}
	if len(rest) > 0 {
		fmt.Fprintf(w, "<%s><Key>%s</Key></%[1]s>", element, l.key(rest[0]))
	}
	if len(rest) > 1 && q.Has("versions") {
		fmt.Fprintf(w, "<NextKeyMarker>%s</NextKeyMarker>", l.marker(rest[0]))
	} else if len(rest) > 1 {
		fmt.Fprintf(w, "<KeyCount>1</KeyCount><NextContinuationToken>%s</NextContinuationToken>", asCeph(rest[0]))
	}
	fmt.Fprintf(w, "</%s>", root)
}

// storeOf starts a test server with the handler h, and returns it as a store.
func storeOf(t *testing.T, h http.Handler) *Store {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	s, err := NewStore(server.URL, "", func(context.Context) (Keys, error) {
		return Keys{AccessKey: "a", SecretKey: "s"}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// amazonLike returns a fake store with the keys, which encodes its listings as Amazon S3 does.
func amazonLike(keys []string) *lister {
	return &lister{keys: keys, key: url.QueryEscape, marker: url.QueryEscape}
}

// keysOf reads a listing to its end, closes it, and returns the names of its keys.
func keysOf(l *listing) (keys []string, err error) {
	defer l.close()
	for {
		k, err := l.key()
		if k == nil {
			return keys, err
		}
		keys = append(keys, k.name)
	}
}

// TestMarkers lists stores that encode keys and markers in different ways.
func TestMarkers(t *testing.T) {
	t.Parallel()
	withCache := func(s string) string { return url.QueryEscape(s + "[minio_cache:v2,return:]") }
	for name, l := range map[string]*lister{
		"Amazon":                {key: url.QueryEscape, marker: url.QueryEscape},
		"Ceph 16":               {key: url.QueryEscape, marker: asCeph},
		"MinIO":                 {key: url.QueryEscape, marker: withCache},
		"ignores encoding-type": {key: asCeph, marker: asCeph, silent: true},
		"encodes silently":      {key: url.QueryEscape, marker: url.QueryEscape, silent: true},
	} {
		l.keys = oddKeys
		got, err := keysOf(storeOf(t, l).list(t.Context(), "b", "", copyPage))
		if err != nil || !slices.Equal(got, oddKeys) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// TestMarkersThatLeadNowhere: a listing that cannot go on must fail, and neither end nor loop.
func TestMarkersThatLeadNowhere(t *testing.T) {
	t.Parallel()
	for name, marker := range map[string]func(string) string{
		"none":     func(string) string { return "" },
		"the same": func(string) string { return "a" },
		// The marker after "a" skips to "c", and the marker after "c" leads back to "b".
		"backwards": func(k string) string { return map[string]string{"a": "b", "c": "a"}[k] },
	} {
		s := storeOf(t, &lister{keys: []string{"a", "b", "c", "d"}, key: url.QueryEscape, marker: marker})
		got, err := keysOf(s.list(t.Context(), "b", "", copyPage))
		if err == nil || !strings.Contains(err.Error(), "no marker") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}

	// A reply that is no S3 document must not pass for an empty listing.
	page := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html/>") }))
	if _, err := keysOf(page.list(t.Context(), "b", "", copyPage)); !errors.Is(err, s3client.ErrOtherReply) {
		t.Errorf("a web page is an empty bucket: %v", err)
	}
	if _, err := page.buckets(t.Context()); !errors.Is(err, s3client.ErrOtherReply) {
		t.Errorf("a web page is an empty store: %v", err)
	}
}

// TestStoppedListing checks that a cancelled listing returns an error. If it just ended, a
// comparison would find no differences.
func TestStoppedListing(t *testing.T) {
	t.Parallel()
	s := storeOf(t, amazonLike(oddKeys))
	ctx, stop := context.WithCancel(t.Context())
	stop()
	// Repeat, because the listing's goroutine notices the cancellation in one of two ways, at
	// random.
	for range 20 {
		if _, err := keysOf(s.list(ctx, "b", "", copyPage)); !errors.Is(err, context.Canceled) {
			t.Fatalf("the listing ends with %v", err)
		}
	}
}

// TestSkippedKeys compares stores while the source leaves a key out of its listing of versions.
// Each case has the number of differences that must be counted, and a text that the findings or the
// error must contain.
func TestSkippedKeys(t *testing.T) {
	t.Parallel()
	all := []string{"a", "b\x1b", "c"}
	lacking := []string{"a", "c"}
	for name, tc := range map[string]struct {
		from      lister
		to        []string
		different int64
		says      string
	}{
		"complete":            {lister{}, all, 0, ""},
		"not copied":          {lister{skips: all[1]}, lacking, 1, `b/b\x1b: different`},
		"the last key":        {lister{skips: "c"}, all[:2], 1, "b/c: different"},
		"copied":              {lister{skips: all[1]}, all, 0, ""},
		"copied, of versions": {lister{skips: all[1], versioned: true}, all, 1, "old versions may be missing"},
		"in no listing":       {lister{hides: all[1]}, lacking, 0, "leaves it out of its listings"},
		"no second listing":   {lister{noObjects: true}, all, 0, "no second listing"},
	} {
		from := tc.from
		said := ""
		from.keys = all
		from.key = url.QueryEscape
		from.marker = asCeph
		m := Migration{From: storeOf(t, &from), To: storeOf(t, amazonLike(tc.to)), CompareOnly: true,
			Found: func(f Finding) { said += f.String() }}
		r, err := m.Run(t.Context())
		if err != nil {
			said += err.Error()
		}
		saysUnwanted := tc.says == "" && said != ""
		if r.Different != tc.different || !strings.Contains(said, tc.says) || saysUnwanted {
			t.Errorf("%s: %+v, %q", name, r, said)
		}
	}
}

// TestPagesOfBuckets lists a store that has its buckets on several pages.
func TestPagesOfBuckets(t *testing.T) {
	t.Parallel()
	// Each key of the map is the XML with which a reply announces more pages. Its value is the
	// expected buckets, or nil for an error. Each page has one bucket, named after the request's
	// token or marker.
	for more, want := range map[string][]string{
		"<ContinuationToken>t</ContinuationToken>":                  {"b", "bt"},
		"<IsTruncated>true</IsTruncated><NextMarker>m</NextMarker>": {"b", "bm"},
		"<IsTruncated>true</IsTruncated>":                           nil,
		"<ContinuationToken>again</ContinuationToken>":              nil,
	} {
		got, err := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			at := r.FormValue("continuation-token") + r.FormValue("marker")
			more := more
			// The token "t" and the marker "m" lead to the last page. With any other token or
			// marker, the reply announces more pages again.
			if len(at) == 1 {
				more = ""
			}
			fmt.Fprintf(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>b%s</Name></Bucket></Buckets>%s"+
				"</ListAllMyBucketsResult>", at, more)
		})).buckets(t.Context())
		if !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%s: %q, %v", more, got, err)
		}
	}
}

// TestRefusalsArePlain checks that errors escape the control characters in a key and in a store's
// message, which a terminal would execute.
func TestRefusalsArePlain(t *testing.T) {
	t.Parallel()
	_, _, err := storeOf(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<Error><Code>No</Code><Message>a&#x1b;[2J\nb</Message></Error>")
	})).send(t.Context(), request{method: http.MethodGet, bucket: "b", key: "\x1b]0;"}, nil, nil)
	if want := `GET /b/\x1b]0;: 403 No: a\x1b[2J\nb`; err == nil || err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
