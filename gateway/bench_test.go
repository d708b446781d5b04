package gateway

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
)

// nullWriter is an http.ResponseWriter that discards the reply. It lets benchmarks measure the
// gateway without the server of net/http.
type nullWriter struct{ h http.Header }

func (w *nullWriter) Header() http.Header         { return w.h }
func (w *nullWriter) WriteHeader(int)             {}
func (w *nullWriter) Write(p []byte) (int, error) { return len(p), nil }

// benchmark sends the same signed request again and again to a gateway with a fake cluster. The
// cluster has the bucket "box" with the given attributes.
func benchmark(b *testing.B, method, target, body string, bucketAttrs ...cluster.Attribute) {
	const nameServers = 1
	fake := newFake(nameServers)
	users := fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}}
	// The negative EmbedBytes makes every object go to an object server.
	g, err := New(Options{EmbedBytes: -1, Topology: fake, Accounts: users, HoldFor: time.Minute})
	if err != nil {
		b.Fatal(err)
	}
	id := cluster.BucketID(7)
	fake.buckets["box"] = cluster.Bucket{Name: "box", ID: id, Owner: 1, Attrs: bucketAttrs}

	// For all methods but PUT, fill the bucket with 94 objects: "key", which GET and HEAD read, and
	// 93 more for the listing.
	if method != http.MethodPut {
		nameServer := fake.names[0]
		nameServer.entries[id] = map[string]cluster.Entry{}
		link := cluster.Link{Object: cluster.NewObjectID()}
		fake.bytes[link] = make([]byte, 4096)
		nameServer.entries[id]["key"] = cluster.Entry{
			Key: "key", Size: 4096, Content: link, ETag: "d41d8cd98f00b204e9800998ecf8427e",
		}
		for i := range 93 {
			// Two letters make each key unique: "keyaa", "keyba" and so on.
			k := "key" + string(rune('a'+i%26)) + string(rune('a'+i/26))
			nameServer.entries[id][k] = cluster.Entry{
				Key: k, Size: 4096, Content: link, ETag: "d41d8cd98f00b204e9800998ecf8427e",
			}
		}
	}

	r := httptest.NewRequestWithContext(b.Context(), method, "http://localhost"+target, nil)
	path, query, _ := strings.Cut(target, "?")
	sign(r, path, query, alice, users[alice], body)
	r.ContentLength = int64(len(body))
	src := bytes.NewReader([]byte(body))
	r.Body = io.NopCloser(src)
	w := &nullWriter{h: http.Header{}}
	g.ServeHTTP(w, r) // This request fills the gateway's caches, and is not measured.

	b.ReportAllocs()
	for b.Loop() {
		clear(w.h)
		src.Reset([]byte(body))
		g.ServeHTTP(w, r)
	}
}

func BenchmarkPut4K(b *testing.B)  { benchmark(b, "PUT", "/box/key", strings.Repeat("x", 4096)) }
func BenchmarkGet4K(b *testing.B)  { benchmark(b, "GET", "/box/key", "") }
func BenchmarkHead(b *testing.B)   { benchmark(b, "HEAD", "/box/key", "") }
func BenchmarkDelete(b *testing.B) { benchmark(b, "DELETE", "/box/nokey", "") }
func BenchmarkList94(b *testing.B) { benchmark(b, "GET", "/box?list-type=2", "") }

// usualPolicy is a typical bucket policy. It has conditions on the client's address, on a header
// and on the prefix of a listing.
var usualPolicy = cluster.Attribute{ID: cluster.AttrPolicy, Value: []byte(`{"Statement":[
	{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"*",
	 "Condition":{"NotIpAddress":{"aws:SourceIp":"192.0.2.0/24"}}},
	{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"*",
	 "Condition":{"StringEquals":{"s3:x-amz-acl":"public-read"}}},
	{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"*",
	 "Condition":{"StringLike":{"s3:prefix":"public/*"}}},
	{"Effect":"Allow","Principal":"*","Action":["s3:GetObject","s3:PutObject"],"Resource":"arn:aws:s3:::box/*"}]}`)}

func BenchmarkPolicyPut(b *testing.B) {
	benchmark(b, "PUT", "/box/key", strings.Repeat("x", 4096), usualPolicy)
}
func BenchmarkPolicyGet(b *testing.B) { benchmark(b, "GET", "/box/key", "", usualPolicy) }
