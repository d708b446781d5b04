package ostor

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
)

// TestGatewayFollowsSettings switches signature version 2 off and on for the cluster while a
// gateway serves.
func TestGatewayFollowsSettings(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	s3 := startStore(t, c, dir)
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	refused := func() bool {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s3.Endpoint+"/", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "AWS "+s3.AccessKey+":AAAAAAAAAAAAAAAAAAAAAAAAAAA=")
		r.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
		reply, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		body, err := io.ReadAll(reply.Body)
		if err != nil {
			t.Fatal(err)
		}
		switch text := string(body); {
		case strings.Contains(text, "<Code>InvalidRequest</Code>"):
			return true
		case !strings.Contains(text, "<Code>SignatureDoesNotMatch</Code>"):
			t.Fatalf("%s: %s", reply.Status, text)
		}
		return false
	}
	if refused() {
		t.Fatal("refused before it was switched off")
	}
	for _, value := range []string{"0", "1", "0"} {
		if _, err := discovery.PutSettings(
			fsys,
			discovery.Setting{Key: discovery.SettingSigV2, Value: value},
		); err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		for refused() != (value == "0") {
			if time.Since(begin) > time.Minute {
				t.Fatalf("the gateway does not follow %s=%s", discovery.SettingSigV2, value)
			}
			<-time.After(20 * time.Millisecond)
		}
		t.Logf("%s=%s holds after %v", discovery.SettingSigV2, value, time.Since(begin).Round(time.Millisecond))
	}
}

// TestGatewaySwitches switches features off on one gateway, although the cluster allows them.
func TestGatewaySwitches(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.SigV2, c.DefaultCORS, c.DefaultBuckets = new(false), new(false), []string{"bucket"}
	s3 := startStore(t, c, dir)
	for _, tc := range []struct {
		method string
		header http.Header
		want   int
	}{
		{http.MethodGet, http.Header{"Authorization": {"AWS " + s3.AccessKey + ":AAAAAAAAAAAAAAAAAAAAAAAAAAA="},
			"Date": {time.Now().UTC().Format(http.TimeFormat)}}, http.StatusBadRequest},
		{http.MethodOptions, http.Header{"Origin": {"https://a.example"}, "Access-Control-Request-Method": {"GET"}},
			http.StatusForbidden},
	} {
		r, err := http.NewRequestWithContext(t.Context(), tc.method, s3.Endpoint+"/bucket", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = tc.header
		reply, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		reply.Body.Close()
		if reply.StatusCode != tc.want {
			t.Errorf("%s: got %s, want %d", tc.method, reply.Status, tc.want)
		}
	}
}
