package gateway

import (
	"net/http"
	"testing"

	"ostor/internal/testkit/testhttp"
)

// TestBodyTakenAway signs a CreateBucket with a configuration, and then sends it without its body.
// The gateway must refuse the request and create no bucket.
func TestBodyTakenAway(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.url+"/box", nil)
	if err != nil {
		t.Fatal(err)
	}
	cred, err := s.gateway.lookup(t.Context(), alice)
	if err != nil {
		t.Fatal(err)
	}
	const query = ""
	sign(
		req, "/box", query, alice, cred,
		"<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>")
	resp, err := testhttp.Transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close() // The test needs only the status.
	if resp.StatusCode != http.StatusBadRequest {
		t.Errorf("status %d, want 400", resp.StatusCode)
	}
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/box"})

	// A request without a body is refused too if it has the Content-MD5 of some other body.
	s.want(400, "BadDigest", ask{
		method: "PUT", target: "/box", header: []string{"Content-MD5: N7UdGUp1E+RbVvZSTy1R8g=="},
	})
}
