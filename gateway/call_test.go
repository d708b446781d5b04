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

// The tests in this file check how the steps of a request, such as admission and logging, pass
// their results to each other.

// sendDirectly passes a GET that alice has signed to the gateway's ServeHTTP, without a connection.
// When sendDirectly returns, the request is already in the metrics and the log.
func sendDirectly(t *testing.T, g *Gateway, target string) *httptest.ResponseRecorder {
	t.Helper()
	cred, err := g.lookup(t.Context(), alice)
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+target, nil)
	path, query, _ := strings.Cut(target, "?")
	const body = ""
	sign(r, path, query, alice, cred, body)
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

	// Admit watchers of events for alice's account until it has reached its limit.
	const aliceAccount, isOperator = 0xa11ce, false
	for {
		_, leave, err := s.gateway.watchers.Take(t.Context(), aliceAccount, isOperator)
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

// TestWatcherKeepsItsSeat checks the limit on watchers, the requests that stream events. Each
// watcher takes one of a limited number of seats. A request counts as a watcher only once it has a
// seat, and call.leave frees the seat.
func TestWatcherKeepsItsSeat(t *testing.T) {
	t.Parallel()
	const noHeaders = ""
	c := callFor(t, newSite(t, 1).gateway, "ListenNotification", principal{user: 1}, noHeaders)
	if c.isWatcher() {
		t.Error("a request without a seat counts as a watcher")
	}
	seatContext, err := c.admitWatcher()
	if err != nil || !c.isWatcher() {
		t.Fatalf("the request does not count as a watcher: %v", err)
	}

	// Freeing the seat cancels its context.
	c.leave()
	if seatContext.Err() == nil {
		t.Error("the seat is still taken")
	}
}

// TestPollOfTraceIsWatcher checks that the request with which the command "ostor trace" polls
// counts as a watcher, a request that observes others. Another request of the management API must
// not count as one.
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

	// Only the unsigned request needs Vary. It could come from an <img>, and a cache could later
	// give its reply to a script.
	unsigned := s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: nobody})
	if got := unsigned.header.Get("Vary"); got != "Origin" {
		t.Errorf("the reply to an unsigned request has Vary %q, want Origin", got)
	}
	signed := s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
	if got := signed.header.Get("Vary"); got != "" {
		t.Errorf("the reply to a signed request has Vary %q, want none", got)
	}
}

// TestAdministrationHasNoCORS checks that web pages of other origins may read only the replies of
// S3 and STS. The management APIs, IAM and the console send no CORS headers.
func TestAdministrationHasNoCORS(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set("Origin", "https://app.test")

	// The nil operation stands for a request whose operation is not known.
	for op, want := range map[*operation]bool{
		nil: true, operationNamed(t, "SecurityToken"): true,
		management: false, legacyManagement: false, minioAdmin: false, iamRequest: false,
	} {
		c := &call{op: op, r: r}
		if got := c.awaitsCORS(); got != want {
			t.Errorf("%s gets CORS headers: %v, want %v", op, got, want)
		}
	}

	// The console passes the request of a browser to the gateway. Its Origin must have no effect.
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

// TestBucketScope checks that a user whose policies do not mention ListBuckets sees only the
// buckets that they may use, and is refused if there is none.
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
		// Add an IAM user to alice's account. The statement is the user's only policy.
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
