package replication

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/s3client"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// intercept lets f answer requests in the cluster. Requests for which it returns nil go to the
// world.
func (w *world) intercept(r *Replicator, f func(*http.Request) *http.Response) {
	r.o.Local = func(context.Context, cluster.UserID) (http.RoundTripper, error) {
		return transportFunc(func(req *http.Request) (*http.Response, error) {
			if reply := f(req); reply != nil {
				return reply, nil
			}
			return w.RoundTrip(req)
		}), nil
	}
}

// replyOf returns a reply with the status, and an S3 error document with the code.
func replyOf(status int, code string) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{},
		Body: io.NopCloser(strings.NewReader("<Error><Code>" + code + "</Code></Error>"))}
}

// TestRetryPeriod lets the source or a destination return the same error again and again, and
// checks after what time the version becomes FAILED.
func TestRetryPeriod(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		bucket string
		status int
		code   string
		want   time.Duration
	}{
		// In these cases, the error comes from the destination.
		{"one", 403, "AccessDenied", final},
		{"one", 404, "NoSuchBucket", final},
		{"one", 501, "NotImplemented", final},
		{"one", 400, "KMS.NotFoundException", final},
		{"one", 403, "QuotaExceeded", forever},
		{"one", 400, "XMinioAdminBucketQuotaExceeded", forever},
		{"one", 507, "InsufficientStorage", forever},
		{"one", 400, "IncompleteBody", forever},
		{"one", 400, "KMS.ThrottlingException", forever},
		{"one", 404, "", forever},
		{"one", 429, "", forever},
		{"one", 500, "InternalError", forever},
		{"one", 307, "TemporaryRedirect", forever},
		{"one", 400, "BadDigest", long},

		// In these cases, the error comes from the source.
		{"from", 503, "ServiceUnavailable", forever},
		{"from", 403, "AccessDenied", long},
		{"from", 404, "NoSuchVersion", long},
		{"from", 400, "KMS.NotFoundException", long},
		{"from", 410, "ContentLost", brief},
		{"from", 500, "InternalError", forever},
	} {
		w, r := newWorld(t)
		w.intercept(r, func(req *http.Request) *http.Response {
			if strings.HasPrefix(req.URL.Path, "/"+tc.bucket) {
				return replyOf(tc.status, tc.code)
			}
			return nil
		})

		// Deliver the change once a minute, until it is finished or clearly never will be.
		const isMarker = false
		list := []cluster.Change{w.add(1, isMarker)}
		waited := time.Duration(0)
		for w.deliver(r, list) > 0 {
			waited += time.Minute
			if waited > 2*long {
				waited = forever
				break
			}
			w.now = w.now.Add(time.Minute)
		}
		failed := w.status(1) == Failed
		wantFailed := tc.want != forever
		if waited != tc.want || failed != wantFailed {
			t.Errorf("%+v: the status is %v after %v", tc, w.status(1), waited)
		}
	}
}

// TestBrokenRead lets the read of the original break off halfway. The destination then answers with
// a client error, as S3 does, but the copy must be retried all the same.
func TestBrokenRead(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	broken := true
	w.intercept(r, func(req *http.Request) *http.Response {
		switch {
		case !broken:
			return nil
		case req.Method == http.MethodGet:
			return &http.Response{StatusCode: http.StatusOK, ContentLength: 2, Body: io.NopCloser(
				io.MultiReader(strings.NewReader("x"), iotest.ErrReader(fault.New(fault.Unavailable, "away"))))}
		}
		io.Copy(io.Discard, req.Body)
		return replyOf(http.StatusBadRequest, "InvalidRequest")
	})
	const isMarker = false
	list := []cluster.Change{w.add(1, isMarker)}
	// With an MD5 as its ETag, the content is streamed to the destination without being read first.
	list[0].ETag = strings.Repeat("0", 32)

	// The change must stay in the queue even after the long retry period.
	for range 3 {
		if w.deliver(r, list) != 1 {
			t.Fatalf("the change has ended with the status %v", w.status(1))
		}
		w.now = w.now.Add(long)
	}

	// Once the read works, the copy succeeds.
	broken = false
	// Without an ETag, the replicator computes the MD5 itself.
	list[0].ETag = ""
	if w.deliver(r, list) != 0 || w.status(1) != Completed {
		t.Errorf("the status is %v", w.status(1))
	}
}

// TestDamagedOriginal checks that a version becomes FAILED after the long retry period if reading
// it reports a wrong checksum, at the start or halfway.
func TestDamagedOriginal(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusInternalServerError, http.StatusOK} {
		w, r := newWorld(t)
		w.intercept(r, func(*http.Request) *http.Response {
			return &http.Response{StatusCode: status,
				Body: io.NopCloser(iotest.ErrReader(fault.New(fault.Corrupt, "wrong checksum")))}
		})

		// The first delivery leaves the change in the queue. The second delivery, after the retry
		// period, gives up.
		const isMarker = false
		list := []cluster.Change{w.add(1, isMarker)}
		leftAtFirst := w.deliver(r, list)
		w.now = w.now.Add(long)
		if leftAtFirst != 1 || w.deliver(r, list) != 0 || w.status(1) != Failed {
			t.Errorf("%d: the status is %v", status, w.status(1))
		}
	}
}

// TestStall checks that a request fails with a transient error once its destination has stopped
// reading for stallTimeout.
func TestStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := bucket{client: &s3client.Client{Send: func(r *http.Request) (*http.Response, error) {
			for range 3 { // slow, but it makes progress
				time.Sleep(stallTimeout / 2)
				r.Body.Read(make([]byte, 1))
			}
			<-r.Context().Done()
			return replyOf(http.StatusBadRequest, "InvalidRequest"), nil
		}}}

		// The destination reads slowly for 1.5 times stallTimeout, and then reads nothing for a
		// whole stallTimeout.
		begun := time.Now()
		const noQuery = ""
		_, err := b.send(t.Context(), http.MethodPut, "k", noQuery, nil, payloadOf([]byte("12345")), nil)
		if !errors.Is(err, errStalled) || retryPeriod(err) != forever || time.Since(begun) != stallTimeout*5/2 {
			t.Errorf("got %v after %v", err, time.Since(begun))
		}
	})
}

// deliverOutside delivers a change to the bucket "copies" on the server at endpoint. It reports
// whether the change is finished, and need not be delivered again.
func (w *world) deliverOutside(r *Replicator, endpoint string, c cluster.Change) bool {
	w.t.Helper()
	return w.noteOutside(r, endpoint, c) == nil
}

// noteOutside delivers a change to the bucket "copies" on the server at endpoint. It returns the
// change's encoded [Note] if the change must be delivered again, and otherwise nil.
func (w *world) noteOutside(r *Replicator, endpoint string, c cluster.Change) []byte {
	w.t.Helper()
	// Allow destinations with a private address, such as a test server on this host.
	w.local = true
	conf := Configuration{Targets: map[string]Target{"copies": {Endpoint: endpoint, Region: "us-east-1"}},
		Rules: []Rule{{Prefix: new(string), Status: enabled, To: Destination{Bucket: arnPrefix + "copies"}}}}
	value, err := conf.Encode()
	if err != nil {
		w.t.Fatal(err)
	}
	notes, err := r.Deliver(w.t.Context(), &cluster.Bucket{Name: "from",
		Attrs: []cluster.Attribute{{ID: cluster.AttrReplication, Value: value}}}, []cluster.Change{c})
	if err != nil {
		w.t.Fatal(err)
	}
	return notes[0]
}

// TestOneBadObject lets a server fail for one key, and then for all. Other keys must wait only in
// the second case.
func TestOneBadObject(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	unreachable := false
	requests := 0
	r.transport = transportFunc(func(req *http.Request) (*http.Response, error) {
		requests++
		if unreachable || req.URL.Path == "/copies/bad" {
			return replyOf(http.StatusServiceUnavailable, "ServiceUnavailable"), nil
		}
		return replyOf(http.StatusOK, ""), nil
	})
	// deliver copies a version of the key, and reports whether its change is finished.
	deliver := func(key string) bool {
		const isMarker = false
		c := w.add(1, isMarker)
		c.Key = key
		return w.deliverOutside(r, "http://s3.test", c)
	}
	if deliver("bad") || !deliver("good") {
		t.Error("only the bad object must wait")
	}

	// When the whole server fails, the first key pauses the destination for the second one too.
	unreachable = true
	deliver("first")
	requests = 0
	if deliver("second") || requests != 0 {
		t.Errorf("an unreachable server has got %d requests", requests)
	}
}

// described makes the source answer each read of an original with the headers h and the content
// "secret". A read of its tags gets one tag with special characters.
func (w *world) described(r *Replicator, h http.Header) {
	w.intercept(r, func(req *http.Request) *http.Response {
		text := "secret"
		if req.URL.Query().Has("tagging") {
			text = "<Tagging><TagSet><Tag><Key>b c</Key><Value>+ü/%</Value></Tag></TagSet></Tagging>"
		}
		return &http.Response{StatusCode: http.StatusOK, Header: h, ContentLength: int64(len(text)),
			Body: io.NopCloser(strings.NewReader(text))}
	})
}

// TestHeadersForOthers checks the headers of a copy to servers other than ostor: the encoding of
// metadata and tags, the MD5, and that an expired retention is left out.
func TestHeadersForOthers(t *testing.T) {
	t.Parallel()
	// These are encoded words of RFC 2047: "Jörg", and a text of two lines. "Jörg" is sent decoded,
	// except to Amazon. The two lines always stay encoded, because a header cannot have a line
	// break.
	const word, lines = "=?UTF-8?Q?J=C3=B6rg?=", "=?UTF-8?Q?one=0Atwo?="
	for endpoint, name := range map[string]string{"http://s3.test": "Jörg", "http://test.amazonaws.com": word} {
		w, r := newWorld(t)
		w.described(r, http.Header{"x-amz-meta-name": {word}, "x-amz-meta-lines": {lines},
			"x-amz-tagging-count":    {"1"},
			"x-amz-object-lock-mode": {"COMPLIANCE"}, "x-amz-object-lock-retain-until-date": {"2020-01-01T00:00:00Z"},
			"x-amz-object-lock-legal-hold": {"ON"}})
		var got http.Header
		r.transport = transportFunc(func(req *http.Request) (*http.Response, error) { // nothing leaves the process
			got = req.Header
			return replyOf(http.StatusOK, ""), nil
		})
		const isMarker = false
		w.deliverOutside(r, endpoint, w.add(1, isMarker))
		// The tags and the MD5 are those of the original that w.described serves: the tag "b c"
		// with the value "+ü/%", and the content "secret".
		for header, want := range map[string]string{"X-Amz-Meta-Name": name, "X-Amz-Tagging": "b%20c=%2B%C3%BC%2F%25",
			"Content-Md5": "Xr4ilOzQ4PCOq3aQ0qbuaQ==", modeHeader: "", untilHeader: "",
			"X-Amz-Object-Lock-Legal-Hold": "ON", "X-Amz-Meta-Lines": lines} {
			if got.Get(header) != want {
				t.Errorf("%s: %s is %q, want %q", endpoint, header, got.Get(header), want)
			}
		}
	}
}

// TestIgnoredEncryption checks that an encrypted version is not sent to a server that accepts the
// header of SSE-S3 but does not encrypt.
func TestIgnoredEncryption(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.described(r, http.Header{"x-amz-server-side-encryption": {"AES256"}})
	got := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		got <- req.Method + " " + string(body)
		io.WriteString(w, "<Result><UploadId>1</UploadId></Result>")
	}))
	defer server.Close()
	const isMarker = false
	if !w.deliverOutside(r, server.URL, w.add(1, isMarker)) || w.status(1) != Failed {
		t.Errorf("the status is %v", w.status(1))
	}

	// The server gets the probe: the start of an upload, a part of one byte, and the abort.
	for _, want := range []string{"POST ", "PUT \x00", "DELETE "} {
		if len(got) == 0 || <-got != want {
			t.Fatalf("the server has not got %q", want)
		}
	}
}

// update returns a change of an existing version. n says what has changed.
func (w *world) update(sequence uint64, n Note) cluster.Change {
	return cluster.Change{Kind: cluster.ChangeUpdated, Key: "k", Size: 1, Time: w.now,
		Version: cluster.VersionID{Sequence: sequence}, Note: n.Encode()}
}

// retry sets a FAILED version back to PENDING, and returns the change that copies it again.
func (w *world) retry(sequence uint64) cluster.Change {
	e := w.entries[sequence]
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica,
		Again(cluster.GetAttribute(e.Attrs, cluster.AttrReplica)))
	w.entries[sequence] = e
	if !cluster.CopyPending(e.Attrs) {
		w.t.Error("name servers do not see that the version is PENDING")
	}
	return w.update(sequence, Note{Old: true, Retry: true})
}

// TestUpdateWhileOneAway changes the tags of a version that only one of two destinations has. That
// destination must get the tags without waiting for the other.
func TestUpdateWhileOneAway(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.answer["one"] = http.StatusServiceUnavailable
	const isMarker = false
	list := []cluster.Change{w.add(1, isMarker)}
	w.deliver(r, list)
	w.expect("the version", "PUT two 1")
	w.deliver(r, append(list, w.update(1, Note{Update: "tagging"})))
	w.expect("its tags", "PUT two 1") // the fake records a PUT of tags like a PUT of the content
}

// TestRefusedUpdate lets a destination refuse new tags. A retry must send the tags again, and must
// not make a second copy.
func TestRefusedUpdate(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.latest = 1

	// Copy a version, and let the destination "one" refuse its new tags.
	const isMarker = false
	w.deliver(r, []cluster.Change{w.add(1, isMarker)})
	w.answer["one"] = http.StatusForbidden
	w.deliver(r, []cluster.Change{w.update(1, Note{Update: "tagging"})})
	if !cluster.CopyFailed(w.entries[1].Attrs) {
		t.Errorf("the status is %v", w.status(1))
	}

	// Retry the version. Its existing copy, whose id is "copy", must get the tags and the ACL.
	w.answer["one"] = 0
	var queries []string
	w.intercept(r, func(req *http.Request) *http.Response {
		if req.Method == http.MethodPut && req.URL.Path == "/one/k" {
			queries = append(queries, req.URL.RawQuery)
		}
		return nil
	})
	w.deliver(r, []cluster.Change{w.retry(1)})
	if w.status(1) != Completed || !slices.Equal(queries, []string{"tagging=&versionId=copy", "acl=&versionId=copy"}) {
		t.Errorf("the status is %v after the requests %q", w.status(1), queries)
	}
}

// TestRetryOrder retries two old versions that a destination has refused. Afterwards that
// destination must get the newest version again, exactly once, even if it is unavailable in
// between.
func TestRetryOrder(t *testing.T) {
	t.Parallel()
	for _, marker := range []bool{false, true} {
		w, r := newWorld(t)
		w.latest = 3
		r.o.Versions = w.versions

		// The destination "one" refuses the versions 1 and 2, and then accepts version 3, which may
		// be a delete marker.
		w.answer["one"] = http.StatusForbidden
		const object = false
		w.deliver(r, []cluster.Change{w.add(1, object), w.add(2, object)})
		w.answer["one"] = 0
		w.deliver(r, []cluster.Change{w.add(3, marker)})
		got := Lacking(cluster.GetAttribute(w.entries[1].Attrs, cluster.AttrReplica))
		if !slices.Equal(got, []string{"one"}) {
			t.Errorf("%q lack the version", got)
		}

		// Retry both refused versions. All requests after their two copies fail, so the newest
		// version cannot be sent again yet.
		w.requests = nil
		w.intercept(r, func(*http.Request) *http.Response {
			if len(w.requests) == 2 {
				return replyOf(http.StatusServiceUnavailable, "")
			}
			return nil
		})
		list := []cluster.Change{w.retry(1), w.retry(2), w.retry(2)} // the repeat must be dropped
		if n := w.deliver(r, list); n != 2 || w.status(2) != Pending {
			t.Errorf("%d changes must come again; the status is %v", n, w.status(2))
		}
		w.expect("the old versions", "PUT one 1", "PUT one 2")

		// Requests succeed again: the interceptor fails them only while two are recorded, and
		// w.expect has cleared that record.
		w.now = w.now.Add(time.Minute)
		if n := w.deliver(r, list[:2]); n != 0 || w.status(1) != Completed || w.status(2) != Completed {
			t.Errorf("%d changes must come again; the statuses are %v and %v", n, w.status(1), w.status(2))
		}
		want := "PUT one 3"
		if marker {
			want = "DELETE one"
		}
		w.expect("the newest", want)
	}
}

// TestRetryBehindExpiry retries a version that a lifecycle rule has hidden with a delete marker
// meanwhile. The destination never had that delete marker, and must not get it.
func TestRetryBehindExpiry(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.latest = 2
	w.expires = true // the source bucket has lifecycle rules
	r.o.Versions = w.versions

	// The destination "one" refuses version 1.
	const object, deleteMarker = false, true
	w.answer["one"] = http.StatusForbidden
	w.deliver(r, []cluster.Change{w.add(1, object)})
	w.answer["one"] = 0
	w.requests = nil

	// Add a delete marker without delivering its change, as a lifecycle rule would.
	w.add(2, deleteMarker)
	w.deliver(r, []cluster.Change{w.retry(1)})
	w.expect("the retry", "PUT one 1")
}

// versions implements Options.Versions. It lists the world's versions, the newest first.
func (w *world) versions(context.Context, cluster.BucketID, string) iter.Seq2[*cluster.Entry, error] {
	return func(yield func(*cluster.Entry, error) bool) {
		for n := w.latest; n > 0; n-- {
			if e := w.entries[n]; !yield(&e, nil) {
				return
			}
		}
	}
}

// TestSourceAwayAfterUpload makes the source unavailable just when a finished copy turns out to
// lack its tags. The next attempt must add the tags, and must not make a second copy.
func TestSourceAwayAfterUpload(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	const isMarker = false
	c := w.add(1, isMarker)
	c.ETag = "0-1" // the ETag of a multipart object
	var got []string
	sourceDown := false

	// The original has one tag. The destination never reports that its copy has this tag.
	w.intercept(r, func(*http.Request) *http.Response {
		if sourceDown {
			return replyOf(http.StatusServiceUnavailable, "ServiceUnavailable")
		}
		const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"x-amz-tagging-count": {"1"}},
			ContentLength: int64(len(tags)), Body: io.NopCloser(strings.NewReader(tags))}
	})
	r.transport = transportFunc(func(req *http.Request) (*http.Response, error) {
		got = append(got, req.Method+" "+req.URL.RawQuery)
		if len(got) == 3 { // this request completes the upload
			sourceDown = true
		}
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"X-Amz-Version-Id": {"v"}},
			Body: io.NopCloser(strings.NewReader("<R><UploadId>u</UploadId></R>"))}, nil
	})

	// The first attempt makes the copy, but cannot read the tags that it must add.
	c.Note = w.noteOutside(r, "http://s3.test", c)
	if c.Note == nil {
		t.Fatal("the change has ended without its tags")
	}

	// The second attempt only checks the copy again, and adds the tags.
	sourceDown = false
	w.now = w.now.Add(time.Minute)
	want := []string{"POST uploads=", "PUT uploadId=u&partNumber=1", "POST uploadId=u", "HEAD versionId=v",
		"HEAD versionId=v", "PUT tagging=&versionId=v"}
	if !w.deliverOutside(r, "http://s3.test", c) || !slices.Equal(got, want) || w.status(1) != Completed {
		t.Errorf("the status is %v after the requests %q", w.status(1), got)
	}
}

// TestLikeCeph checks that replication succeeds to a server that ignores the tags and locks of an
// upload, signs a tab differently, and cannot remove a retention.
func TestLikeCeph(t *testing.T) {
	t.Parallel()
	w, r := newWorld(t)
	w.described(r, http.Header{"x-amz-tagging-count": {"1"}, "x-amz-object-lock-legal-hold": {"ON"},
		"x-amz-meta-name": {"a\tb"}})
	var got []string
	// The server refuses a signature that covers the metadata with the tab, and the removal of a
	// retention. It records all other requests.
	r.transport = transportFunc(func(req *http.Request) (*http.Response, error) {
		body, _ := io.ReadAll(req.Body)
		switch {
		case strings.Contains(req.Header.Get("Authorization"), "x-amz-meta-name"):
			return replyOf(http.StatusForbidden, "SignatureDoesNotMatch"), nil
		case string(body) == noRetention:
			return replyOf(http.StatusBadRequest, "MalformedXML"), nil
		}
		// Record the method and the query, followed by the metadata with the tab if it was sent.
		got = append(got, req.Method+" "+req.URL.RawQuery+req.Header.Get("X-Amz-Meta-Name"))
		return &http.Response{StatusCode: http.StatusOK,
			Header: http.Header{"X-Amz-Version-Id": {"v"}, "X-Amz-Tagging-Count": {"0"}},
			Body:   io.NopCloser(strings.NewReader("<R><UploadId>u</UploadId></R>"))}, nil
	})

	// Copy a multipart object. The tags and the legal hold must be sent again after the upload.
	const isMarker = false
	c := w.add(1, isMarker)
	// An ETag with a dash is that of a multipart object.
	c.ETag = "0-1"
	w.entries[1] = cluster.Entry{Key: "k", UserMeta: []cluster.Header{{Name: "name", Value: "a\tb"}}}
	w.deliverOutside(r, "http://s3.test", c)

	// Replicate the removal of the original's retention.
	w.intercept(r, func(*http.Request) *http.Response {
		return replyOf(http.StatusNotFound, "NoSuchObjectLockConfiguration")
	})
	w.deliverOutside(r, "http://s3.test", w.update(1, Note{Update: "retention"}))
	want := []string{"POST uploads=a\tb", "PUT uploadId=u&partNumber=1", "POST uploadId=u", "HEAD versionId=v",
		"PUT tagging=&versionId=v", "PUT legal-hold=&versionId=v", "PUT retention=&versionId=v"}
	if !slices.Equal(got, want) || w.status(1) != Completed {
		t.Errorf("the status is %v after the requests %q", w.status(1), got)
	}
}

// TestRetryAfter checks that no key is sent to another server during the pause that it has asked
// for with Retry-After.
func TestRetryAfter(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{"300": 5 * time.Minute, "9999999": s3client.MaxWait} {
		w, r := newWorld(t)
		refused := false
		r.transport = transportFunc(func(*http.Request) (*http.Response, error) {
			reply := replyOf(http.StatusOK, "")
			if !refused {
				reply = replyOf(http.StatusServiceUnavailable, "SlowDown")
				refused = true
				reply.Header.Set("Retry-After", text)
			}
			return reply, nil
		})

		// Only the first request is refused. Try a new key each minute, until one gets through.
		begun := w.now
		const isMarker = false
		c := w.add(1, isMarker)
		for !w.deliverOutside(r, "http://s3.test", c) && w.now.Sub(begun) < long {
			w.now = w.now.Add(time.Minute)
			c.Key += "x"
		}
		if waited := w.now.Sub(begun); waited != want {
			t.Errorf("Retry-After: %s has caused a pause of %v", text, waited)
		}
	}
}

// TestCaps checks refusals that show only in their message that a quota or cap is reached. Such
// copies must be retried for ever, and the error must say what to do.
func TestCaps(t *testing.T) {
	t.Parallel()
	for message, advice := range map[string]string{
		"Cannot upload files, storage cap exceeded.": "raise the quota",
		"Forbidden: Object quota is reached":         "raise the quota",
		"Transaction cap exceeded.":                  "raise the cap",
	} {
		err := refusal{&s3client.Refusal{Method: http.MethodPut, Status: 403, Code: "AccessDenied", Message: message}}
		if retryPeriod(err) != forever || !strings.Contains(err.Error(), advice) {
			t.Errorf("%v is tried for %v", err, retryPeriod(err))
		}
	}
}
