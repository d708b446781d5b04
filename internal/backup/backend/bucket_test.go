package backend

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/s3client/profile"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testgateway"
)

// site is a bucket of a real gateway behind a proxy.
type site struct {
	*bucket
	t *testing.T
	// change may rewrite each reply, and returns its body.
	change atomic.Pointer[func(r *http.Response, body string) string]
	// before may rewrite each request before the proxy sends it on.
	before atomic.Pointer[func(*http.Request)]
}

// newSite starts a gateway and a proxy in front of it, and opens a new bucket through the proxy.
func newSite(t *testing.T) *site {
	t.Helper()
	topology := testcluster.Start(t, testcluster.Options{}).Topology
	endpoint := testgateway.Start(t, topology, gateway.Options{}).URL
	key := testgateway.CreateUser(t, topology, "vault@example.com").Keys[0]
	keys := s3client.Keys{AccessKey: key.AccessKey, SecretKey: key.Secret}
	s := &site{t: t}
	to, _ := url.Parse(endpoint)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = to.Scheme
			r.Out.URL.Host = to.Host
			// Change the header, as the proxies of Google and Cloudflare do.
			r.Out.Header.Set("Accept-Encoding", "gzip")
			if f := s.before.Load(); f != nil {
				(*f)(r.Out)
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if f := s.change.Load(); f != nil {
				body, _ := io.ReadAll(r.Body)
				r.Body.Close()
				text := (*f)(r, string(body))
				r.Body = io.NopCloser(strings.NewReader(text))
				r.ContentLength = int64(len(text))
				r.Header.Set("Content-Length", fmt.Sprint(len(text)))
			}
			return nil
		}})
	t.Cleanup(proxy.Close)

	// Open the backend through an AWS profile. The backend's prefix has characters that need
	// escaping.
	config := filepath.Join(t.TempDir(), "config")
	text := fmt.Appendf(nil, "[profile vault]\nendpoint_url = %s\naws_access_key_id = %s\n"+
		"aws_secret_access_key = %s\n", proxy.URL, keys.AccessKey, keys.SecretKey)
	must.Succeed(t, os.WriteFile(config, text, 0o600))
	t.Setenv("AWS_CONFIG_FILE", config)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	be, err := Open(t.Context(), "s3://vault/my store+%41", "vault")
	must.Succeed(t, err)
	s.bucket = be.(*bucket)
	s.putBucket("", "") // creates the bucket

	// Limit listings to pages of two entries, so that the tests cover paging.
	send := s.client.Send
	s.client.Send = func(r *http.Request) (*http.Response, error) {
		if q := r.URL.Query(); !q.Has("prefix") || q.Has("max-keys") {
			return send(r)
		}
		r.URL.RawQuery += "&max-keys=2"
		// The query has changed, so sign the request again.
		must.Succeed(t, s3client.Sign(r, keys, "UNSIGNED-PAYLOAD", "us-east-1", time.Now()))
		return send(r)
	}
	return s
}

// putBucket sends a PUT for the bucket itself, with the given query and body.
func (s *site) putBucket(query, doc string) {
	s.t.Helper()
	reply, err := s.client.Do(s.t.Context(), s3client.Request{Method: "PUT", Bucket: s.name, Query: query,
		Data: []byte(doc)})
	must.Succeed(s.t, err)
	reply.Body.Close()
}

// write writes a file with this text under each of the names.
func (s *site) write(text string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		_, err := s.Write(s.t.Context(), name, []byte(text))
		must.Succeed(s.t, err)
	}
}

// replace makes the proxy replace a regular expression in the body of each later reply.
func (s *site) replace(pattern, with string) {
	s.change.Store(new(func(_ *http.Response, body string) string {
		return regexp.MustCompile(pattern).ReplaceAllString(body, with)
	}))
}

// contents returns the files in the directory "d" of be as words of the form name=text, sorted.
func (s *site) contents(be Backend) string {
	s.t.Helper()
	files, err := be.List(s.t.Context(), "d")
	must.Succeed(s.t, err)
	var all []string
	for _, f := range files {
		text := make([]byte, f.Size)
		must.Succeed(s.t, be.ReadAt(s.t.Context(), f.Name, text, 0))
		all = append(all, f.Name+"="+string(text))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// TestStamps checks that a listing shows the stamp that Write has returned, and that the stamp
// changes with the file. It also checks which storage classes count as archived.
func TestStamps(t *testing.T) {
	s := newSite(t)
	for _, be := range []Backend{s, Dir(t.TempDir())} {
		// The file is large enough that a bucket sends it with "Expect: 100-continue".
		written, err := be.Write(t.Context(), "d/a", bytes.Repeat([]byte("a"), expectBytes+1))
		must.Succeed(t, err)
		files, err := be.List(t.Context(), "d")
		if err != nil || len(files) != 1 || files[0].Stamp != written || written == "" || files[0].Archived {
			t.Fatalf("%s: wrote %q, and lists %+v, %v", be, written, files, err)
		}
		// Overwrite the file until its stamp changes. That can take several tries, because the
		// clock of a file system advances in steps.
		for deadline := time.Now().Add(time.Minute); ; {
			other, err := be.Write(t.Context(), "d/a", nil)
			if err == nil && other != written {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: the stamp stays %q, %v", be, other, err)
			}
		}
	}

	// DEEP_ARCHIVE needs a restore before a read, and GLACIER_IR does not. s.replace makes the
	// proxy change the storage class in all later replies.
	s.replace("STANDARD", "DEEP_ARCHIVE")
	if files, err := s.List(t.Context(), "d"); err != nil || !files[0].Archived {
		t.Errorf("got %+v, %v", files, err)
	}
	s.replace("STANDARD", "GLACIER_IR")
	if files, err := s.List(t.Context(), "d"); err != nil || files[0].Archived {
		t.Errorf("got %+v, %v", files, err)
	}
}

// TestBehindProxies checks that listings and reads work behind proxies that drop elements of a
// listing, compress replies, or ignore ranges.
func TestBehindProxies(t *testing.T) {
	s := newSite(t)
	s.write("xy", "d/1", "d/2", "d/3", "d/4", "d/5", "dd/6")
	const want = "d/1=xy d/2=xy d/3=xy d/4=xy d/5=xy"
	check := func(proxy string) {
		t.Helper()
		last := []byte{0}
		got := s.contents(s)
		err := s.ReadAt(t.Context(), "d/1", last, 1)
		if got != want || last[0] != 'y' {
			t.Errorf("%s: got %q and %q, %v", proxy, got, last, err)
		}
	}
	check("plain")
	for _, element := range []string{"NextContinuationToken", "IsTruncated", "EncodingType"} {
		s.replace("<"+element+">.*?</"+element+">", "")
		check("without " + element)
	}
	s.change.Store(new(func(r *http.Response, body string) string {
		var packed strings.Builder
		w := gzip.NewWriter(&packed)
		io.WriteString(w, body)
		w.Close()
		r.Header.Set("Content-Encoding", "gzip")
		return packed.String()
	}))
	check("gzip")
	s.before.Store(new(func(r *http.Request) { r.Header.Del("Range") }))
	check("gzip without ranges")
	s.change.Store(nil)
	check("without ranges")

	// A read past the end of a file must count as damage. The proxy drops the Range header in the
	// first round, and passes it on in the second.
	for range 2 {
		if err := s.ReadAt(t.Context(), "d/1", make([]byte, 3), 0); !errors.Is(err, fault.Corrupt) {
			t.Errorf("a short file gives %v", err)
		}
		s.before.Store(nil)
	}
	if err := s.ReadAt(t.Context(), "d/1", make([]byte, 1), 2); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a range after the end gives %v", err)
	}
	if err := s.ReadAt(t.Context(), "d/0", make([]byte, 1), 0); !errors.Is(err, fault.NotFound) {
		t.Errorf("a missing file gives %v", err)
	}
}

// TestAsOf checks that a view of AsOf shows a bucket as it was at each time, also after its files
// were overwritten and deleted, and that it explains a server's refusals.
func TestAsOf(t *testing.T) {
	s := newSite(t)
	// now returns a time between two changes. It sleeps before and after, because listings have a
	// resolution of milliseconds.
	now := func() time.Time {
		time.Sleep(3 * time.Millisecond)
		defer time.Sleep(3 * time.Millisecond)
		return time.Now()
	}
	asOf := func(at time.Time) Backend {
		be, err := AsOf(s.bucket, at)
		must.Succeed(t, err)
		return be
	}

	// Make a history: a file without versioning, then a good state, and then an attack.
	empty := now()
	s.write("null", "d/a")
	unversioned := now()
	if got := s.contents(asOf(unversioned)); got != "d/a=null" {
		t.Errorf("without versioning: %q", got)
	}
	s.putBucket("versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	s.write("good", "d/b", "d/bb", "d/pruned")
	must.Succeed(t, s.Remove(t.Context(), "d/pruned"))
	good := now()
	s.write("bad", "d/a", "d/a", "d/a", "d/b", "d/new")
	must.Succeed(t, s.Remove(t.Context(), "d/b"))
	for at, want := range map[time.Time]string{empty: "", unversioned: "d/a=null",
		good: "d/a=null d/b=good d/bb=good", now(): "d/a=bad d/bb=good d/new=bad"} {
		if got := s.contents(asOf(at)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	// A new view must find a single file without an earlier listing, and must be read-only.
	text := make([]byte, 4)
	for name, want := range map[string]error{"d/b": nil, "d/pruned": fault.NotFound, "d/new": fault.NotFound} {
		if err := asOf(good).ReadAt(t.Context(), name, text, 0); !errors.Is(err, want) {
			t.Errorf("%s without a listing: %v", name, err)
		}
	}
	_, err := asOf(good).Write(t.Context(), "d/x", nil)
	if !errors.Is(err, fault.Denied) || !errors.Is(asOf(good).Remove(t.Context(), "d/a"), fault.Denied) {
		t.Errorf("the view can be changed: %v", err)
	}
	// Hidden returns the files whose current version is a delete marker: "d/b" and "d/pruned".
	hidden, err := Hidden(t.Context(), s.bucket, "d")
	if err != nil || len(hidden) != 2 || hidden[0].Name != "d/b" || !hidden[0].Modified.After(good) {
		t.Errorf("hidden are %+v, %v", hidden, err)
	}

	// Remove IsLatest and the times from the listings, as if all changes were in one second. Then
	// only the order tells which version is the newest.
	s.replace(`<IsLatest>\w+</IsLatest>|(<LastModified>)[^<]+`, "${1}")
	if got := s.contents(asOf(good)); got != "d/a=bad d/bb=good d/new=bad" {
		t.Errorf("with equal times: %q", got)
	}

	// Let the server refuse each request that has a certain query parameter.
	for _, tc := range []struct {
		parameter string
		status    int
		kind      fault.Kind
		text      string
	}{
		{"versions", 403, fault.Denied, "s3:ListBucketVersions"}, {"versions", 501, fault.NotSupported, "versions"},
		{"versionId", 403, fault.Denied, "s3:GetObjectVersion"},
	} {
		s.change.Store(new(func(r *http.Response, body string) string {
			if r.Request.URL.Query().Has(tc.parameter) {
				r.StatusCode = tc.status
				body = ""
			}
			return body
		}))
		err := asOf(good).ReadAt(t.Context(), "d/b", text, 0)
		if !errors.Is(err, tc.kind) || !strings.Contains(err.Error(), tc.text) {
			t.Errorf("%+v: %v", tc, err)
		}
		hidden, err := Hidden(t.Context(), s.bucket, "d")
		if err != nil {
			t.Errorf("%+v: Hidden returns %v", tc, err)
		}
		if tc.parameter == "versions" && hidden != nil {
			t.Errorf("%+v: hidden are %v, although versions cannot be listed", tc, hidden)
		}
	}
	if _, err := AsOf(Dir("d"), good); !errors.Is(err, fault.NotSupported) {
		t.Errorf("a directory gives %v", err)
	}
}

// answering returns a bucket whose server gives each request the same reply.
func answering(status int, h http.Header, body string) *bucket {
	return &bucket{name: "vault", profile: &profile.Profile{}, client: &s3client.Client{
		Send: func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: status, Header: maps.Clone(h), ContentLength: int64(len(body)),
				Body: io.NopCloser(strings.NewReader(body))}, nil
		}}}
}

// TestRefusals checks for each error reply of a server which kind of fault and which advice Write
// returns, and how long it retries before that.
func TestRefusals(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for _, tc := range []struct {
		status                    int
		code, message, retryAfter string
		kind                      error
		advice                    string
		waits                     time.Duration // the sum of the pauses between the retries, cut to whole seconds
	}{
		{403, "AccessDenied", "Cannot upload files, storage cap exceeded.", "", fault.NoSpace, "raise the quota", 0},
		{403, "AccessDenied", "Transaction cap exceeded.", "", fault.Denied, "cap on downloads or requests", 0},
		{403, "AccessDenied", "no access to quota/d", "", fault.Denied, "check the keys", 0},
		{403, "InvalidObjectState", "", "", ErrArchived, "lifecycle rules", 0},
		{403, "RequestTimeTooSkewed", "", "", fault.Denied, "clocks", 0},
		{301, "PermanentRedirect", "", "", fault.Denied, "set the region", 0},
		{410, "ConnectionClosed", "", "", fault.Unavailable, "", 6 * s},
		{200, "InternalError", "", "", fault.Unavailable, "", 6 * s},
		{409, "OperationAborted", "", "", fault.Unavailable, "another operation", 82 * s},
		{503, "SlowDown", "", "", fault.Unavailable, "", 82 * s},
		{429, "", "", "60", fault.Unavailable, "", 300 * s},
		{503, "SlowDown", "", "600", fault.Unavailable, "Retry-After", 600 * s},
		{503, "SlowDown", "", "86400", fault.Unavailable, "Retry-After", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := answering(tc.status, http.Header{"Retry-After": {tc.retryAfter}},
				"<Error><Code>"+tc.code+"</Code><Message>"+tc.message+"</Message></Error>")
			begun := time.Now()
			_, err := b.Write(t.Context(), "d/a", []byte("x"))
			if waited := time.Since(begun).Truncate(s); !errors.Is(err, tc.kind) || waited != tc.waits ||
				!strings.Contains(err.Error(), tc.advice) {
				t.Errorf("%+v: %v after %v", tc, err, waited)
			}
		})
	}
}

// TestOddReplies checks that a malformed reply gives fault.Unavailable. It must count neither as a
// result nor as a damaged file.
func TestOddReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const page = "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>d/a</Key></Contents>"
		// These listings are empty, cut off, of another kind, or never end.
		for _, body := range []string{"", page, page + "</ListBucketResult>", "<html></html>", "<Other/>", "{}",
			page + "<NextContinuationToken>t</NextContinuationToken></ListBucketResult>"} {
			if files, err := answering(200, nil, body).List(t.Context(), "d"); fault.KindOf(err) != fault.Unavailable ||
				errors.Is(err, fault.Corrupt) {
				t.Errorf("%q: %v, %v", body, files, err)
			}
		}

		// Each of these is a wrong reply to a read of the bytes 2 to 5.
		for name, b := range map[string]*bucket{
			"later range":   answering(206, http.Header{"Content-Range": {"bytes 3-6/9"}}, "abcd"),
			"earlier range": answering(206, http.Header{"Content-Range": {"bytes 0-3/9"}}, "abcd"),
			"part of range": answering(206, http.Header{"Content-Range": {"bytes 2-3/9"}}, "ab"),
			"short body":    answering(206, http.Header{"Content-Range": {"bytes 2-5/9"}}, "abc"),
			"no range":      answering(206, nil, "abcd"),
			"range as 200":  answering(200, http.Header{"Etag": {"e"}}, "abcd"),
			"web page":      answering(200, nil, "<html>away</html>"),
			"Brotli": answering(206, http.Header{"Content-Range": {"bytes 2-5/9"}, "Content-Encoding": {"br"}},
				"abcd"),
		} {
			if err := b.ReadAt(t.Context(), "d/a", make([]byte, 4), 2); fault.KindOf(err) != fault.Unavailable {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
