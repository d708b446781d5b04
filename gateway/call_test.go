package gateway

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
)

// The tests in this file check that what an early step of a request finds out reaches the later
// steps that need it.

// sendDirectly lets the gateway answer a signed GET without a connection. When it returns, the
// request is in the metrics and the log.
func sendDirectly(t *testing.T, g *Gateway, target string) *httptest.ResponseRecorder {
	t.Helper()
	cred, err := g.lookup(t.Context(), alice)
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+target, nil)
	path, query, _ := strings.Cut(target, "?")
	sign(r, path, query, alice, cred, "")
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	return w
}

// TestLimitIsNoFailureOfTheServer exceeds the limit on clients that watch events. The client gets
// 503, but the metrics count that as the client's error, and the log has no warning.
func TestLimitIsNoFailureOfTheServer(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	var logged bytes.Buffer
	s.gateway.log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))

	// Take all seats for watchers that alice's account may have.
	for {
		_, leave, err := s.gateway.watchers.Take(t.Context(), 0xa11ce, false)
		if err != nil {
			break
		}
		t.Cleanup(leave)
	}
	if w := sendDirectly(t, s.gateway, "/?events=s3:ObjectCreated:*"); w.Code != http.StatusServiceUnavailable {
		t.Fatalf("a watcher without a seat gets %d %s", w.Code, w.Body)
	}
	counts := counterSamples(t, s.metrics, "ostor_s3gw_req_total")
	if got := counts["4xx,ListenNotification"]; got != 1 {
		t.Errorf("the metrics count %v errors of the client, want 1", got)
	}
	if logged.Len() > 0 {
		t.Errorf("the log has %s", &logged)
	}
}

// TestWatcherKeepsItsSeat checks that a request counts as a watcher of events only once it has
// taken one of the limited seats for watchers, and that call.leave frees that seat.
func TestWatcherKeepsItsSeat(t *testing.T) {
	t.Parallel()
	c := callFor(t, newSite(t, 1).gateway, "ListenNotification", principal{user: 1}, "")
	if c.isWatcher() {
		t.Error("a request without a seat counts as a watcher")
	}
	seat, err := c.admitWatcher()
	if err != nil || !c.isWatcher() {
		t.Fatalf("the request does not count as a watcher: %v", err)
	}
	c.leave()
	if seat.Err() == nil {
		t.Error("the seat is still taken")
	}
}

// TestPollOfTraceIsWatcher checks that the call with which ostor trace polls for requests counts as
// a watcher, whereas another call of the management API does not.
func TestPollOfTraceIsWatcher(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{admin.RequestsPath: true, "/users": false} {
		c := &call{op: management, r: httptest.NewRequest(http.MethodPost, admin.Prefix+path, nil)}
		if got := c.isWatcher(); got != want {
			t.Errorf("%s is a watcher: %v, want %v", path, got, want)
		}
	}
}

// TestErrorVariesByOrigin checks that an error keeps the header Vary, although the gateway removes
// the other headers of the reply before it sends an error document.
func TestErrorVariesByOrigin(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	unsigned := s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: nobody})
	if got := unsigned.header.Get("Vary"); got != "Origin" {
		t.Errorf("the reply to an unsigned request has Vary %q, want Origin", got)
	}
	signed := s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
	if got := signed.header.Get("Vary"); got != "" {
		t.Errorf("the reply to a signed request has Vary %q, want none", got)
	}
}

// TestAdministrationHasNoCORS: pages of other origins may read only the replies of S3 and STS.
func TestAdministrationHasNoCORS(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set("Origin", "https://app.test")
	for op, want := range map[*operation]bool{
		nil: true, operationNamed(t, "SecurityToken"): true,
		management: false, legacyManagement: false, minioAdmin: false, iamRequest: false,
	} {
		c := &call{op: op, r: r}
		if got := c.awaitsCORS(); got != want {
			t.Errorf("%s gets CORS headers: %v, want %v", op, got, want)
		}
	}
	err := newSite(t, 1).gateway.asConsoleUser(r, s3.Credential{UserID: 1}, func(_ *Gateway, c *call) error {
		if got := c.w.Header().Get(allowedOrigin); got != "" {
			t.Errorf("a request of the console allows the origin %s", got)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestBucketScope: a user whose policies do not mention ListBuckets sees only the buckets that they
// may use, and is refused if there is none.
func TestBucketScope(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		statement             string
		status                int
		seesFirst, seesSecond bool
	}{
		{`"Action":"s3:ListAllMyBuckets","Resource":"*"`, 200, true, true},
		{`"Action":"s3:ListBucket","Resource":"arn:aws:s3:::first"`, 200, true, false},
		{`"Action":"s3:ListBucket","Resource":"arn:aws:s3:::other"`, 403, false, false},
	} {
		s := newSite(t, 1)
		s.want(200, "", ask{method: "PUT", target: "/first"})
		s.want(200, "", ask{method: "PUT", target: "/second"})
		s.gateway.accounts.(fakeAccounts)["AKUSER"] = s3.Credential{AccessKey: "AKUSER", Secret: "secret",
			UserID: 0xa11ce, Member: 5, Identity: identityOf(t, `{"Effect":"Allow",`+tc.statement+`}`)}
		got := s.do(ask{method: "GET", target: "/", key: "AKUSER"})
		seesFirst := strings.Contains(got.body, "<Name>first</Name>")
		seesSecond := strings.Contains(got.body, "<Name>second</Name>")
		if got.status != tc.status || seesFirst != tc.seesFirst || seesSecond != tc.seesSecond {
			t.Errorf("with %s: %d %s", tc.statement, got.status, got.body)
		}
	}
}
