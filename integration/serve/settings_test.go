package serve

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestGatewayFollowsSettings switches signature version 2 off and on in the cluster's settings. A
// running gateway must follow each change.
func TestGatewayFollowsSettings(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	s3 := startStore(t, c, dir)
	fsys, err := fsbackend.NewOS(dir)
	must.Succeed(t, err)
	// refused reports whether the gateway refuses signature version 2 as such. If it accepts that
	// version, it only complains about the wrong signature.
	refused := func() bool {
		reply, err := harness.Request{Method: http.MethodGet, URL: s3.Endpoint + "/", Header: wrongV2(s3)}.Send(
			t.Context(), http.DefaultTransport)
		must.Succeed(t, err)
		switch text := reply.Body; {
		case strings.Contains(text, "<Code>InvalidRequest</Code>"):
			return true
		case !strings.Contains(text, "<Code>SignatureDoesNotMatch</Code>"):
			t.Fatalf("%d: %s", reply.Status, text)
		}
		return false
	}
	if refused() {
		t.Fatal("refused before it was switched off")
	}
	for _, value := range []string{"0", "1", "0"} {
		_, err := discovery.PutSettings(fsys, discovery.Setting{Key: discovery.SettingSigV2, Value: value})
		must.Succeed(t, err)
		begin := time.Now()
		rig.Wait.Until(t, "the gateway to follow the value "+value, func() bool {
			return refused() == (value == "0")
		})
		t.Logf("%s=%s holds after %v", discovery.SettingSigV2, value, time.Since(begin).Round(time.Millisecond))
	}
}

// TestGatewaySwitches switches signature version 2 and the default CORS rule off on one gateway,
// although the cluster allows them. The gateway must refuse the requests that need them.
func TestGatewaySwitches(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.SigV2 = new(false)
	c.DefaultCORS = new(false)
	c.DefaultBuckets = []string{"bucket"}
	s3 := startStore(t, c, dir)
	for _, tc := range []struct {
		method string
		header []string
		want   int
	}{
		// The status 400 refuses the version of the signature. A gateway that accepted it would
		// answer 403, because the signature is wrong.
		{http.MethodGet, wrongV2(s3), http.StatusBadRequest},
		{http.MethodOptions, []string{"Origin: https://a.example", "Access-Control-Request-Method: GET"},
			http.StatusForbidden},
	} {
		reply, err := harness.Request{Method: tc.method, URL: s3.Endpoint + "/bucket", Header: tc.header}.Send(
			t.Context(), http.DefaultTransport)
		if err != nil || reply.Status != tc.want {
			t.Errorf("%s: got %d, %v, want %d", tc.method, reply.Status, err, tc.want)
		}
	}
}

// wrongV2 returns request headers with a well-formed but wrong signature of version 2.
func wrongV2(s *ostor.Server) []string {
	return []string{"Authorization: AWS " + s.AccessKey + ":AAAAAAAAAAAAAAAAAAAAAAAAAAA=",
		"Date: " + time.Now().UTC().Format(http.TimeFormat)}
}
