package pagetest

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// TestImportedNames checks that the console works with imported buckets whose names Amazon refuses,
// or that Amazon's SDK takes for those of other services.
func TestImportedNames(t *testing.T) {
	t.Parallel()
	store, b := startStore(t, t.TempDir())
	b.must("created", "/buckets", "name", "new--x-s3")
	endpoint, err := url.Parse(store.Endpoint)
	must.Succeed(t, err)
	c := s3client.Client{Endpoint: *endpoint, Send: testhttp.Client.Do,
		Keys: s3client.Static(s3client.Keys{AccessKey: store.AccessKey, SecretKey: store.SecretKey})}
	// These headers mark a request as part of an import, which may create a bucket with such a
	// name.
	imported := http.Header{s3.ImportHeader: {time.Unix(1e9, 0).UTC().Format(time.RFC3339)},
		s3.ImportVersionHeader: {s3.NullVersion}}
	for _, name := range []string{"Photos", "a:b", "xn--a", "a--x-s3", "a--use1-az4--x-s3", "a--table-s3"} {
		// Create the bucket, and then an object whose content is the bucket's name.
		for _, q := range []s3client.Request{{Header: imported}, {Key: "a.png", Data: []byte(name)}} {
			q.Method = http.MethodPut
			q.Bucket = name
			reply, err := c.Do(t.Context(), q)
			must.Succeed(t, err)
			must.Succeed(t, reply.Body.Close())
		}
		b.shows("/buckets/"+name, "a.png")
		if _, got := b.get("/buckets/" + name + "/download?key=a.png"); got != name {
			t.Errorf("download from %s: got %s", name, got)
		}
		_, part := b.post("/buckets/"+name+"/share", url.Values{"key": {"a.png"}, "hours": {"1"}})
		if got := fetch(t, linkIn(t, part)); got != name {
			t.Errorf("link into %s: got %s", name, got)
		}
	}
}
