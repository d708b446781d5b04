package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"ostor/gateway/s3"
)

// TestBucketsWithoutSizes checks that buckets are still listed, without sizes, while GetUsage
// fails.
func TestBucketsWithoutSizes(t *testing.T) {
	t.Parallel()
	// The fake gateway fails GetUsage, and answers ListBuckets.
	gateway := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("usage") {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, `<ListAllMyBucketsResult><Buckets><Bucket><Name>box</Name>`+
			`<CreationDate>2026-12-22T12:00:00Z</CreationDate></Bucket></Buckets>`+
			`<ContinuationToken>more</ContinuationToken></ListAllMyBucketsResult>`)
	})
	req := &request{Console: &Console{Options: Options{Gateway: gateway, Region: "us-east-1", Clock: time.Now}},
		r:   httptest.NewRequest(http.MethodGet, "/", http.NoBody),
		who: s3.Credential{AccessKey: "key", Secret: "secret"}}
	const anyPrefix, firstPage = "", ""
	own, err := req.ownBuckets(anyPrefix, firstPage)
	if err != nil || len(own.Buckets) != 1 || own.Next != "more" {
		t.Fatalf("got %+v, %v", own, err)
	}
	if b := own.Buckets[0]; b.Name != "box" || b.Created.Hour() != 12 || b.Bytes != nil {
		t.Errorf("got %+v", b)
	}
}
