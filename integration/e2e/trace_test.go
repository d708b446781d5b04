//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/observe/requests"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// send sends a request with the keys of s, and returns the reply, whatever its status is.
func (s *remote) send(t *testing.T, method, path, body string) harness.Reply {
	t.Helper()
	reply, err := harness.Request{Method: method, URL: s.endpoint + path, Body: body, Keys: s.keys()}.Send(t.Context(),
		testhttp.Transport)
	must.Succeed(t, err)
	return reply
}

// trace runs ostor trace for the store until its output contains want, and returns the output. It
// must retry, because a gateway records a request a moment after its reply.
func (s *remote) trace(t *testing.T, want string, flags ...string) (out string) {
	t.Helper()
	rig.Wait.For(t, "ostor trace "+strings.Join(flags, " "), func() (err error) {
		out, err = harness.Output(s.store.Command("ostor", append([]string{"trace", s.store.Dir}, flags...)...))
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("%q is missing in\n%s", want, out)
		}
		return err
	})
	return out
}

// TestTraceOfSlowRequests checks that ostor trace says where a slow request has spent its time:
// waiting for the client, for the file system, for a stopped server, or at a bandwidth limit. The
// two gateways run without an agent.
func TestTraceOfSlowRequests(t *testing.T) {
	t.Parallel()
	store, simulator := newStoreOnFUSE(t)
	store.Init("--ns", "1", "--os", "1")
	startServers(t, store)
	store.Keys = store.CreateUser("ada@example.com").Keys
	gateway := startGateway(t, store, "--hold-for", "10m")
	s := remoteOf(store)
	other := remoteOf(store)
	other.endpoint = startGateway(t, store).Endpoint

	// A live trace must show the matching requests of both gateways, and no others.
	watch := store.Command("ostor", "trace", store.Dir, "--user", "ada@example.com", "--bucket", "s3://box/live")
	live := harness.Start(t, watch, syscall.SIGTERM)
	rig.Wait.Until(t, "the watch", func() bool { return strings.Contains(live.Log(), "2 gateways") })

	content := strings.Repeat("x", 3<<20)
	s.send(t, "PUT", "/box", "")
	s.send(t, "PUT", "/box/live-1", content)
	s.send(t, "PUT", "/box/other", "")
	other.send(t, "HEAD", "/box/live-1", "")
	live.Ready(t, `200 .* PutObject +ada@example.com +box/live-1`, rig.Timeout)
	live.Ready(t, `200 .* HeadObject +ada@example.com +box/live-1`, rig.Timeout)
	if err := live.Stop(syscall.SIGINT, rig.Timeout); err != nil || strings.Contains(live.Printed(), "other") {
		t.Errorf("got %v, and\n%s", err, live.Printed())
	}

	// spent waits until the trace of a request contains text, and returns where the request has
	// spent its time.
	spent := func(reply harness.Reply, text string) requests.Spent {
		t.Helper()
		id := reply.Header.Get("X-Amz-Request-Id")
		s.trace(t, text, "--id", id)
		var r requests.Request
		must.Succeed(t, json.Unmarshal([]byte(s.trace(t, id, "--id", id, "--json")), &r))
		return r.Spent
	}
	// Each case delays its request by two seconds. The trace must show a delay of at least one
	// second.
	const wait, least = 2 * time.Second, time.Second

	// The client pauses in the middle of its upload.
	upload := harness.Request{Method: "PUT", URL: s.endpoint + "/box/client", Body: content, Keys: s.keys()}
	r, err := upload.Signed(t.Context())
	must.Succeed(t, err)
	r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, 1<<20), sleeper(wait), r.Body))
	reply, err := harness.Exchange(testhttp.Transport, r)
	must.Succeed(t, err)
	if got := spent(reply, "waiting for the client"); got.Client < least || got.Limit+got.Held > 0 {
		t.Errorf("a slow client: %+v", got)
	}

	// The file system is slow to sync the files of the name server.
	files := "ostor/services/" + store.Volume.NameServers[0] + "/gen/*/*"
	simulator.Ctl("fail --host 0 --ops syncs --delay-ms 2000 --name " + files)
	reply = s.send(t, "PUT", "/box/disk", "x")
	simulator.Ctl("clear --host 0")
	if got := spent(reply, "in the servers and their file system"); got.Storage < least || got.Client >= least {
		t.Errorf("a slow file system: %+v", got)
	}

	// The object server is stopped, so the gateway holds the request.
	store.ObjectServers[0].Stop()
	replies := make(chan harness.Reply)
	go func() {
		// The error needs no check: without a reply, spent fails the test.
		reply, _ := harness.Request{Method: "GET", URL: s.endpoint + "/box/live-1", Keys: s.keys()}.Send(t.Context(),
			testhttp.Transport)
		replies <- reply
	}()
	rig.Wait.Until(t, "a held request", func() bool {
		return gateway.Metrics().Sum("ostor_s3gw_held_requests") > 0
	})
	time.Sleep(wait)
	store.ObjectServers[0].Start()
	stopAtEnd(t, store.ObjectServers[0])
	if got := spent(<-replies, "held for object server "+store.Volume.ObjectServers[0]); got.Held < least {
		t.Errorf("a server that is away: %+v", got)
	}

	// Give the bucket a bandwidth limit. The trace must name that limit as the cause of a delay.
	store.Run("ostor-s3-admin", "set-limits", s.store.Dir, "-b", "box", "-t", "bandwidth", "-L", "out=1000")
	rig.Wait.Until(t, "the limit", func() bool {
		other.send(t, "GET", "/box/live-1", "")
		return strings.Contains(s.trace(t, "", "--slow", "--since", "1h"), "waiting for the bucket's limit of 1MB/s")
	})
}

// sleeper is a reader that sleeps for its duration, and then returns EOF.
type sleeper time.Duration

func (s sleeper) Read([]byte) (int, error) {
	time.Sleep(time.Duration(s))
	return 0, io.EOF
}

// TestTraceRights checks whose requests each kind of caller may see with ostor trace
// --endpoint-url. Only some callers may also see which policy statement has denied a request.
func TestTraceRights(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	ada := s.customer(t, "ada@example.com")
	bob := s.customer(t, "bob@example.com")
	// iamUser makes an IAM user of ada's account. Its policy denies the bucket invoices, and has
	// one more statement.
	iamUser := func(name, statement string) *remote {
		ada.aws(t, "iam", "create-user", "--user-name", name)
		ada.aws(t, "iam", "put-user-policy", "--user-name", name, "--policy-name", "rules", "--policy-document",
			`{"Version":"2012-10-17","Statement":[{"Sid":"NoInvoices","Effect":"Deny","Action":"s3:*",`+
				`"Resource":"arn:aws:s3:::invoices/*"},`+statement+`]}`)
		var made struct {
			AccessKey struct{ AccessKeyID, SecretAccessKey string }
		}
		must.Succeed(t, json.Unmarshal([]byte(ada.aws(t, "iam", "create-access-key", "--user-name", name)), &made))
		own := *ada
		own.access = made.AccessKey.AccessKeyID
		own.secret = made.AccessKey.SecretAccessKey
		return &own
	}
	// The user "web" may use only S3, "deputy" may do everything, and "blind" is denied everything
	// but S3.
	web := iamUser("web", `{"Effect":"Allow","Action":"s3:*","Resource":"*"}`)
	deputy := iamUser("deputy", `{"Effect":"Allow","Action":"*","Resource":"*"}`)
	blind := iamUser("blind", `{"Effect":"Deny","NotAction":"s3:*","Resource":"*"}`)
	ada.send(t, "PUT", "/invoices", "")

	// Make callers whose credentials are wrong in different ways.
	wrong := *web
	wrong.secret = "wrong"
	swapped := *ada
	swapped.access, swapped.secret = ada.secret, ada.access
	stranger := *ada
	stranger.access = ""

	// Each caller asks for an object whose name has the caller's name and a terminal escape
	// sequence. Wait until the operator's trace shows that request.
	senders := map[string]*remote{"ada": ada, "bob": bob, "web": web, "deputy": deputy, "wrong": &wrong,
		"swapped": &swapped, "stranger": &stranger}
	for name, who := range senders {
		who.send(t, "GET", "/invoices/of-"+name+"%1b%5b2J", "")
		s.trace(t, "of-"+name, "--since", "1h")
	}

	// Run ostor trace with the keys of each caller.
	for _, tc := range []struct {
		who       *remote
		sees      string // the callers whose requests are visible
		statement bool   // whether the denying statement is visible
	}{
		{s, "ada bob web deputy wrong swapped stranger", true},
		{ada, "ada web deputy wrong", true},
		{deputy, "ada web deputy wrong", true},
		{web, "web wrong", false},
		{bob, "bob", false},
		{blind, "", false},
	} {
		cmd := s.store.Command("ostor", "trace", "--endpoint-url", s.endpoint,
			"--since", "1h", "-v")
		cmd.Env = []string{"HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true",
			"AWS_ACCESS_KEY_ID=" + tc.who.access, "AWS_SECRET_ACCESS_KEY=" + tc.who.secret}
		out, err := harness.Output(cmd)
		if mustFail := tc.who == blind; (err != nil) != mustFail {
			t.Errorf("the caller who sees %q gets %v, and\n%s", tc.sees, err, out)
		}
		if strings.Contains(out, "NoInvoices") != tc.statement {
			t.Errorf("the caller who sees %q should see the statement: %t\n%s", tc.sees, tc.statement, out)
		}
		if strings.Contains(out, ada.secret) || strings.Contains(out, "\x1b") {
			t.Errorf("the caller who sees %q gets a secret key or an escape sequence:\n%s", tc.sees, out)
		}
		for name := range senders {
			if strings.Contains(out, "of-"+name) != strings.Contains(tc.sees, name) {
				t.Errorf("the caller who sees %q, and the request of %s:\n%s", tc.sees, name, out)
			}
		}
	}

	// The management API must refuse an unknown operation, and an anonymous caller.
	if got := ada.send(t, "POST", "/-/admin/v1/requests", `{"operation":"Gett"}`); got.Status != 400 {
		t.Errorf("a mistyped operation gets %+v", got)
	}
	if got := stranger.send(t, "POST", "/-/admin/v1/requests", "{}"); got.Status != http.StatusForbidden {
		t.Errorf("an anonymous caller gets %+v", got)
	}
}

// TestMinIOTrace checks that `mc admin trace` works against ostor, and that a user's trace ends
// when the user is disabled.
func TestMinIOTrace(t *testing.T) {
	t.Parallel()
	w := newTwin(t).start("ostor")
	must.Succeed(t, os.WriteFile(w.Dir+"/trace.json",
		policyOf(`{"Effect":"Allow","Action":["admin:ServerTrace"]}`), 0o600))
	w.aliases = append(w.aliases, "MC_HOST_app=http://app:"+secretOf("app")+"@"+w.Address)
	w.do("mb s/box", "admin user add s app "+secretOf("app"), "admin policy create s tracing trace.json",
		"admin policy attach s tracing --user app")

	// Start three traces. The root user traces all requests, and also only the failed ones. The
	// user "app" runs the third trace.
	all := w.background("admin trace s")
	failed := w.background("admin trace --errors --verbose s")
	app := w.background("admin trace --json app")
	w.writeSentinel(all, "all")
	w.writeSentinel(app, "app")
	rig.Wait.Until(t, "the refusal", func() bool {
		w.anonymous("GET", "/box/private")
		return strings.Contains(failed.Printed(), "is refused, because")
	})
	if !strings.Contains(all.Printed(), "[200 OK] s3.PutObject") || strings.Contains(failed.Printed(), "200 OK") {
		t.Errorf("mc has printed\n%s\nand for errors\n%s", all.Printed(), failed.Printed())
	}
	w.do("admin user disable s app")
	rig.Wait.Until(t, "the end of a disabled user's trace", func() bool { return !app.Running() })
}

// TestOneWatcherTooMany starts as many traces with mc as the operator may have at a time. One more
// must be refused, and the running traces must go on.
func TestOneWatcherTooMany(t *testing.T) {
	t.Parallel()
	w := newTwin(t).start("ostor")
	w.do("mb s/box")
	first := w.background("admin trace s")
	w.writeSentinel(first, "first")

	// Start the other allowed traces. writeSentinel returns when a trace is connected.
	const maxWatchers = 8
	last := first
	for i := range maxWatchers - 1 {
		last = w.background("admin trace s")
		w.writeSentinel(last, fmt.Sprint("next", i))
	}
	refused := w.background("admin trace s")
	rig.Wait.Until(t, "the refusal", func() bool { return !refused.Running() })
	if !strings.Contains(refused.Printed(), "too many are watching") {
		t.Errorf("mc has printed\n%s\n%s", refused.Printed(), refused.Log())
	}

	// The first and the last of the running traces must still get new requests.
	w.writeSentinel(first, "still-first")
	w.writeSentinel(last, "still-last")
	if strings.Contains(first.Printed(), "TraceError") {
		t.Errorf("the first watcher has missed requests:\n%s", first.Printed())
	}
}

// TestConsoleRequests checks the console's page of requests: the live view, the failed requests and
// the filter. An account must see only its own requests, and not why they were refused.
func TestConsoleRequests(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	ada := s.customer(t, "ada@example.com")

	// Send a failing request as the operator, and a refused one as ada. The object key in ada's
	// request looks like HTML.
	s.send(t, "PUT", "/private", "")
	s.send(t, "GET", "/private/of-the-operator", "")
	id := ada.send(t, "GET", "/private/%3Cimg%20src=x%3E", "").Header.Get("X-Amz-Request-Id")
	ada.send(t, "PUT", "/photos", "")

	// The operator watches the live requests, pauses, and searches the failed ones for ada's
	// request.
	c := openConsole(t, s)
	c.press("No requests since", ".side [href$=requests]")
	rig.Wait.Until(t, "a live request with its rate", func() bool {
		ada.send(t, "PUT", "/photos/beach.jpg", "x")
		text := c.await("document.querySelector('#requests').innerText").(string)
		return strings.Contains(text, "photos/beach.jpg") && strings.Contains(text, "median")
	})
	c.press("Resume", ".tools a.button")
	c.checkUsable("the paused requests")
	c.press("is refused, because", ".tabs [href*=failed]")
	c.do("filter", chromedp.SendKeys(css("[name=id]"), id))
	c.press(ada.access, ".filters button")
	c.awaitText("#requests", "private/<img src=x>")
	c.checkUsable("one request")
	c.checkNoProblems("the requests")

	// ada sees only her own request, and not why it was refused.
	own := openConsole(t, ada)
	text := own.open(ada.console + "/requests?view=failed")
	if !strings.Contains(text, "private/<img") {
		t.Errorf("an account does not see its own request:\n%s", text)
	}
	if strings.Contains(text, "of-the-operator") || strings.Contains(text, "is refused") {
		t.Errorf("an account sees\n%s", text)
	}
}
