package console

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestReplyHasItsOwnHeaders checks that a client in the process cannot write to values that the
// gateway shares among its replies.
func TestReplyHasItsOwnHeaders(t *testing.T) {
	t.Parallel()
	shared := []string{"bytes"}
	gateway := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header()["Accept-Ranges"] = shared })
	r := httptest.NewRequest(http.MethodHead, "/bucket/key", nil)
	got, err := transport{gateway: gateway, visitor: r}.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	got.Header["Accept-Ranges"][0] = "changed"
	if shared[0] != "bytes" {
		t.Errorf("the gateway's value is %q", shared[0])
	}
}
