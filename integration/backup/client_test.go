//go:build linux

package backup

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// client sends S3 requests. Its methods take a target: a path without the first slash, such as
// "bucket/key", which may have a query.
type client struct {
	*testing.T
	s3     *rig.Client
	region string
}

// try sends a request, and returns an error unless the reply has the given status. It adds the
// SSE-C headers if the target has a path element that starts with "sse-c".
func (c client) try(status int, method, target, body string, header ...string) (harness.Reply, error) {
	header = slices.Clone(header)
	if body != "" {
		header = append(header, harness.ContentMD5(body))
	}
	if strings.Contains(target, "/sse-c") {
		header = append(header, customerKey()...)
	}
	return c.s3.Try(status, harness.Request{Method: method, URL: "/" + target, Body: body, Header: header,
		Region: c.region})
}

const sse = "X-Amz-Server-Side-Encryption"

// customerKey returns the SSE-C headers. SSE-C needs HTTPS, so the headers also claim that the
// request has come through a proxy that terminates TLS.
func customerKey() []string {
	key := content("customer", 32)
	return []string{sse + "-Customer-Algorithm: AES256", "X-Forwarded-For: 127.0.0.1", "X-Forwarded-Proto: https",
		sse + "-Customer-Key: " + base64.StdEncoding.EncodeToString([]byte(key)),
		// Turn "Content-MD5: SUM" into the header with the MD5 of the key.
		sse + "-Customer-Key" + strings.TrimPrefix(harness.ContentMD5(key), "Content")}
}

// do is like try, but fails the test on an error.
func (c client) do(status int, method, target, body string, header ...string) harness.Reply {
	c.Helper()
	r, err := c.try(status, method, target, body, header...)
	must.Succeed(c.T, err)
	return r
}

// await repeats a request without a body until the reply has the given status.
func (c client) await(status int, method, target string) {
	c.Helper()
	rig.Wait.For(c.T, "an answer", func() error {
		_, err := c.try(status, method, target, "")
		return err
	})
}

// put creates a bucket, an object or a setting. It returns the id of the new version, if any.
func (c client) put(target, body string, header ...string) (version string) {
	c.Helper()
	return c.do(200, "PUT", target, body, header...).Header.Get("X-Amz-Version-Id")
}

func (c client) delete(target string) {
	c.Helper()
	c.do(204, "DELETE", target, "")
}

// wantContent checks that an object has the given content.
func (c client) wantContent(target, want string) {
	c.Helper()
	if got := c.do(200, "GET", target, "").Body; got != want {
		c.Errorf("%s has %d bytes %.20q, want %d bytes %.20q", target, len(got), got, len(want), want)
	}
}

// putMany writes n objects, each with random bytes that are seeded by its name.
func (c client) putMany(prefix string, n, size int) {
	c.Helper()
	for i := range n {
		c.put(fmt.Sprint(prefix, i), content(fmt.Sprint(prefix, i), size))
	}
}

// upload starts a multipart upload and sends one part. It returns a function that completes the
// upload through any client, and checks the object's content.
func (c client) upload(target, body string, header ...string) (complete func(client)) {
	c.Helper()
	var begun struct {
		ID string `xml:"UploadId"`
	}
	must.Succeed(c.T, xml.Unmarshal([]byte(c.do(200, "POST", target+"?uploads", "", header...).Body), &begun))
	uploadTarget := target + "?uploadId=" + begun.ID
	etag := c.do(200, "PUT", uploadTarget+"&partNumber=1", body).Header.Get("ETag")
	return func(c client) {
		c.Helper()
		c.do(200, "POST", uploadTarget, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
			"</ETag></Part></CompleteMultipartUpload>")
		c.wantContent(target, body)
	}
}

// copyRange copies size bytes of the object source, from offset on, into a new object target. It
// uses a multipart upload with one copied part.
func (c client) copyRange(source, target string, offset, size int) {
	c.Helper()

	// The reply to the start of the upload sets ID, and the reply to the copy sets ETag.
	var reply struct {
		ID   string `xml:"UploadId"`
		ETag string
	}
	must.Succeed(c.T, xml.Unmarshal([]byte(c.do(200, "POST", target+"?uploads", "").Body), &reply))
	upload := target + "?uploadId=" + reply.ID
	must.Succeed(c.T, xml.Unmarshal([]byte(c.do(200, "PUT", upload+"&partNumber=1", "", "X-Amz-Copy-Source: "+source,
		fmt.Sprintf("X-Amz-Copy-Source-Range: bytes=%d-%d", offset, offset+size-1)).Body), &reply))
	c.do(200, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+reply.ETag+
		"</ETag></Part></CompleteMultipartUpload>")
}

// fill creates two buckets. "photos" gets objects of all kinds: small, large, copied, multipart and
// encrypted. "ledger" has object lock, and gets versions and a delete marker.
func (c client) fill() {
	c.Helper()
	c.put("photos", "")
	c.put("ledger", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	for name, size := range map[string]int{"empty": 0, "tiny": 100, "small": 5000, "large": 1500_000} {
		c.put("photos/holiday/"+name, content(name, size), "X-Amz-Meta-Kind: "+name, "X-Amz-Tagging: a=b")
	}
	c.put("photos/copy", "", "X-Amz-Copy-Source: photos/holiday/large")
	c.put("photos/holiday/a%20%2B%C3%BC", content("escaped", 3000))

	// Each kind of encryption gets a large, a tiny and a multipart object. SSE-C needs no header
	// here, because the client adds the customer's key for names that start with "sse-c".
	for name, header := range map[string][]string{"s3": {sse + ": AES256"}, "kms": {sse + ": aws:kms"}, "c": nil} {
		c.put("photos/holiday/sse-"+name, content(name, 150_000), header...)
		c.put("photos/holiday/sse-"+name+"-tiny", name, header...)
		complete := c.upload("photos/holiday/sse-"+name+"-parts", content(name, 70_000), header...)
		complete(c)
	}
	c.put("ledger/year", content("old", 9000))
	c.put("ledger/year", content("new", 9000), "X-Amz-Object-Lock-Legal-Hold: ON", "X-Amz-Object-Lock-Mode: COMPLIANCE",
		"X-Amz-Object-Lock-Retain-Until-Date: "+time.Now().AddDate(1, 0, 0).UTC().Format(time.RFC3339))
	c.put("ledger/hidden", content("hidden", 9000))
	c.delete("ledger/hidden")
}

// content returns random bytes that depend only on the seed.
func content(seed string, size int) string {
	b := make([]byte, size)
	rand.NewChaCha8(sha256.Sum256([]byte(seed))).Read(b)
	return string(b)
}

// facts maps the names of objects or files to texts that describe them, so that tests can compare
// two states.
type facts map[string]string

// view returns what the client sees in all buckets: each version with its headers and the checksum
// of its content, each delete marker, and each unfinished upload.
func (c client) view() facts {
	c.Helper()
	sdk := c.s3.SDK()
	seen := facts{}
	all, err := sdk.ListBuckets(c.Context(), nil)
	must.Succeed(c.T, err)
	for _, b := range all.Buckets {
		seen[*b.Name] = b.CreationDate.String()
		c.await(200, "HEAD", *b.Name) // The gateway may have cached that the bucket is missing.
		const pageSize = 1000
		listing, err := harness.ListAll(c.Context(), sdk, *b.Name, pageSize)
		must.Succeed(c.T, err)
		for key, e := range listing {
			// Escape the key for a URL's path, in which a space is %20 and slashes stay.
			target := *b.Name + "/" + strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(key))
			for _, v := range e.Versions {
				version := target + "?versionId=" + *v.VersionId
				r := c.do(200, "GET", version, "")

				// Leave out the headers that differ in each reply.
				for _, name := range []string{"Date", "X-Amz-Request-Id", "X-Amz-Id-2", "X-Amz-Req-Time-Micros"} {
					r.Header.Del(name)
				}
				seen[version] = fmt.Sprint(*v.IsLatest, v.LastModified, crc32.ChecksumIEEE([]byte(r.Body)), r.Header)
			}
			for _, m := range e.Markers {
				seen[target+"?marker="+*m.VersionId] = fmt.Sprint(*m.IsLatest, m.LastModified)
			}
			for _, up := range e.Uploads {
				seen[target+"?uploadId="+up.ID] = fmt.Sprint(len(up.Parts), " parts")
			}
		}
	}
	return seen
}

// shows checks that the client's view of the store equals want.
func (c client) shows(want facts) {
	c.Helper()
	same(c.T, c.view(), want)
}

// below returns the facts whose names start with prefix, with the prefix cut off.
func (f facts) below(prefix string) facts {
	some := facts{}
	for name, value := range f {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			some[rest] = value
		}
	}
	return some
}

// without returns a copy of f that lacks the facts whose names start with prefix.
func (f facts) without(prefix string) facts {
	f = maps.Clone(f)
	maps.DeleteFunc(f, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
	return f
}

// bytes returns the total length of the values. For the result of filesOf, that is the size of all
// files.
func (f facts) bytes() (n int) {
	for _, value := range f {
		n += len(value)
	}
	return n
}

// same fails the test if got differs from want, and shows the first few differences.
func same(t *testing.T, got, want facts) {
	t.Helper()
	var wrong []string
	for name, value := range got {
		if wanted, ok := want[name]; !ok {
			wrong = append(wrong, name+" is new")
		} else if value != wanted {
			wrong = append(wrong, fmt.Sprintf("%s is\n  %.700q, want\n  %.700q", name, value, wanted))
		}
	}
	for name := range want {
		if _, ok := got[name]; !ok {
			wrong = append(wrong, name+" is missing")
		}
	}
	if len(wrong) > 0 {
		slices.Sort(wrong)
		t.Errorf("%d differences, such as:\n%s", len(wrong), strings.Join(wrong[:min(4, len(wrong))], "\n"))
	}
}
