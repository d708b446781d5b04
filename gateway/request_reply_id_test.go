package gateway

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"ostor/internal/observe/logkey"
)

// TestRequestIDTravels checks the two forms of a request id. The text for the client has the
// gateway's id and a number, each in 16 hex digits. A context must carry the same number, which the
// gateway sends to other servers.
func TestRequestIDTravels(t *testing.T) {
	t.Parallel()
	const gatewayID = 0x80000000000000ff
	g := &Gateway{ids: newRequestIDs(gatewayID)}
	number, text := g.ids.next()
	if want := "80000000000000ff"; len(text) != 32 || text[:16] != want {
		t.Errorf("request id %q, want 32 digits beginning with %s", text, want)
	}
	if low, err := strconv.ParseUint(text[16:], 16, 64); err != nil || low != number {
		t.Errorf("request id %q ends with another number than %016x", text, number)
	}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	if got := logkey.RequestIDOf(r.WithContext(logkey.WithRequestID(r.Context(), number)).Context()); got != number {
		t.Errorf("the context carries %x, want %x", got, number)
	}
}
