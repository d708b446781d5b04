package s3

import (
	"net/http"
	"strings"
	"testing"

	"ostor/gateway"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testgateway"
)

// TestObjectSurvivesRestart stores an object, restarts all servers, and reads the object through
// another gateway.
func TestObjectSurvivesRestart(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Names: 2, Objects: 2})
	first := testgateway.Start(t, c.Topology, gateway.Options{})
	second := testgateway.Start(t, c.Topology, gateway.Options{})
	key := testgateway.CreateUser(t, c.Topology, "alice@example.com").Keys[0]
	send := func(method, url, body string) string {
		reply, err := harness.Request{Method: method, URL: url, Body: body,
			Keys: harness.Keys{AccessKey: key.AccessKey, SecretKey: key.Secret}}.Send(t.Context(), transport)
		must.Succeed(t, err)
		if reply.Status != http.StatusOK {
			t.Fatalf("%s %s: got %d %s, want 200", method, url, reply.Status, reply.Body)
		}
		return reply.Body
	}

	want := strings.Repeat("meow", 50_000)
	send("PUT", first.URL+"/photos", "")
	send("PUT", first.URL+"/photos/cat", want)
	c.Restart(t)
	if got := send("GET", second.URL+"/photos/cat", ""); got != want {
		t.Errorf("got %d bytes, want the %d bytes that were stored", len(got), len(want))
	}
}
