package notify

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const box = cluster.BucketID(7)

// newSender returns a sender for targets.
func newSender(t *testing.T, targets ...account.Target) *Sender {
	t.Helper()
	s, err := New(Options{Region: "us-east-1", Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
		Targets: func(context.Context) ([]account.Target, error) { return targets, nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// bucketWith returns a bucket with rules.
func bucketWith(t *testing.T, rules ...Rule) *cluster.Bucket {
	t.Helper()
	conf := Configuration{Rules: rules}
	v, err := conf.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Bucket{Name: "box", ID: box, Owner: 0xa11ce,
		Attrs: cluster.SetAttribute(nil, cluster.AttrNotification, v)}
}

// all returns a rule that sends the events of all new objects to a target.
func all(target string) Rule {
	return Rule{ID: "to-" + target, Kind: Queue, ARN: "arn:aws:sqs:::" + target, Events: []string{"s3:ObjectCreated:*"}}
}

// written returns a change for the upload of each key. The sequencer of a change is its index.
func written(keys ...string) (changes []Change) {
	for i, key := range keys {
		changes = append(changes, Change{Event: "ObjectCreated:Put", Key: key, Size: int64(i),
			Sequencer: string(rune('0' + i)), RequestID: "R"})
	}
	return changes
}

// hook is a webhook that records the key and the sequencer of each event that it gets.
type hook struct {
	*httptest.Server
	status atomic.Int64 // if not 0, requests get this status and are not recorded

	mu  sync.Mutex
	got []string
}

// newHook starts a webhook. It records a test event by its name, and any other event as the
// object's key followed by the sequencer, such as "a0".
func newHook(t *testing.T) *hook {
	t.Helper()
	h := new(hook)
	h.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var doc struct {
			Event   string
			Records []struct {
				S3 struct {
					Object struct{ Key, Sequencer string }
				}
			}
		}
		if err := json.NewDecoder(r.Body).Decode(&doc); err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		if status := int(h.status.Load()); status != 0 {
			w.WriteHeader(status)
			return
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		if doc.Event != "" {
			h.got = append(h.got, doc.Event)
		}
		for _, record := range doc.Records {
			h.got = append(h.got, record.S3.Object.Key+record.S3.Object.Sequencer)
		}
	}))
	t.Cleanup(h.Close)
	return h
}

func (h *hook) received() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.got)
}

// TestMessage compares the whole message of one event with Amazon's format, and checks what differs
// for other kinds of events.
func TestMessage(t *testing.T) {
	t.Parallel()
	b := bucketWith(t)
	c := Change{Key: "red flower/ü+1.jpg", Version: "v1", Size: 0, ETag: "e7", Time: time.UnixMilli(1790000000123),
		Sequencer: "00AB", Principal: "me", Address: "192.0.2.1", RequestID: "R", HostID: "H"}
	rule := all("t")
	want := `{"Records":[{"eventVersion":"2.1","eventSource":"aws:s3","awsRegion":"eu-1",` +
		`"eventTime":"2026-09-21T14:13:20.123Z","eventName":"ObjectCreated:Copy","userIdentity":{"principalId":"me"},` +
		`"requestParameters":{"sourceIPAddress":"192.0.2.1"},` +
		`"responseElements":{"x-amz-request-id":"R","x-amz-id-2":"H"},` +
		`"s3":{"s3SchemaVersion":"1.0","configurationId":"to-t","bucket":{"name":"box",` +
		`"ownerIdentity":{"principalId":"00000000000a11ce"},"arn":"arn:aws:s3:::box"},` +
		`"object":{"key":"red+flower/%C3%BC%2B1.jpg","size":0,"eTag":"e7","versionId":"v1","sequencer":"00AB"}}}]}`
	if got := string(messageOf(b, "eu-1", &rule, "ObjectCreated:Copy", &c)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for _, tc := range []struct {
		name string
		c    Change
		want []string
	}{
		{"ObjectRemoved:Delete", Change{Size: 5, ETag: "e"}, []string{
			`"object":{"key":"","sequencer":""}`, `"eventVersion":"2.1"`}},
		{"LifecycleTransition", Change{Class: "STANDARD_IA"}, []string{`"eventVersion":"2.3"`, `"size":0`,
			`"lifecycleEventData":{"transitionEventData":{"destinationStorageClass":"STANDARD_IA"}}`,
			`"userIdentity":{"principalId":"s3.amazonaws.com"}`}},
		{"Replication:OperationFailedReplication",
			Change{Replication: &Replication{Rule: "r", Reason: "x"}},
			[]string{`"eventVersion":"2.2"`, `"replicationEventData":{"replicationRuleId":"r",`,
				`"failureReason":"x"}`}},
	} {
		const anyRegion = ""
		got := string(messageOf(b, anyRegion, &rule, tc.name, &tc.c))
		for _, want := range tc.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %s\nlacks %s", tc.name, got, want)
			}
		}
	}
}

// TestRules checks which events a rule matches, which event names are valid, and when two rules
// overlap.
func TestRules(t *testing.T) {
	t.Parallel()
	r := Rule{Prefix: "a/", Suffix: ".jpg", Events: []string{"s3:ObjectCreated:Put", "s3:LifecycleExpiration:*",
		"s3:ObjectLifecycle:Expiration:AbortMultipartUpload"}}
	versioned := &cluster.Bucket{Versioning: cluster.VersioningEnabled}

	// A rule matches by event, prefix and suffix.
	for _, tc := range []struct {
		c    Change
		b    *cluster.Bucket
		want string
	}{
		{Change{Event: "ObjectCreated:Put", Key: "a/1.jpg"}, versioned, "ObjectCreated:Put"},
		{Change{Event: "ObjectCreated:Put", Key: "b/1.jpg"}, versioned, ""},
		{Change{Event: "ObjectCreated:Put", Key: "a/1.png"}, versioned, ""},
		{Change{Event: "ObjectCreated:Copy", Key: "a/1.jpg"}, versioned, ""},
		{Change{Event: expired, Key: "a/1.jpg", ETag: "e"}, versioned, expired},
		{Change{Event: expiration + "AbortMultipartUpload", Key: "a/1.jpg"}, versioned,
			expiration + "AbortMultipartUpload"},
	} {
		if got := r.match(namesOf(tc.b, &tc.c), tc.c.Key); got != tc.want {
			t.Errorf("%+v: got %q, want %q", tc.c, got, tc.want)
		}
	}

	// An expiration has a second name, which says what has expired.
	for _, tc := range []struct {
		event, etag string
		versioning  cluster.Versioning
		want        string
	}{
		{expired, "e", cluster.Unversioned, "Current"}, {expiredHidden, "", cluster.VersioningEnabled, "Current"},
		{expired, "e", cluster.VersioningEnabled, "NonCurrent"},
		{expired, "", cluster.VersioningSuspended, "DeleteMarker"},
	} {
		got := namesOf(&cluster.Bucket{Versioning: tc.versioning}, &Change{Event: tc.event, ETag: tc.etag})
		if !slices.Equal(got, []string{tc.event, expiration + tc.want}) {
			t.Errorf("%+v: got %q", tc, got)
		}
	}

	// Rules may ask only for known events.
	for text, want := range map[string]bool{"s3:ObjectCreated:*": true, "s3:ObjectRestore:Post": true, "s3:*": false,
		"s3:ObjectLifecycle:Expiration:NonCurrent": true, "ObjectCreated:Put": false, "s3:ObjectAcl:*": false,
		"": false} {
		if IsEvent(text) != want {
			t.Errorf("IsEvent(%q) is not %v", text, want)
		}
	}

	// Two rules overlap if their events, prefixes and suffixes all do.
	rule := func(event, prefix, suffix string) *Rule {
		return &Rule{Events: []string{event}, Prefix: prefix, Suffix: suffix}
	}
	first := rule("s3:ObjectCreated:*", "images/", ".jpg")
	for _, tc := range []struct {
		o    *Rule
		want bool
	}{
		{rule("s3:ObjectCreated:Put", "", ""), true}, {rule("s3:ObjectRemoved:Delete", "", ""), false},
		{rule("s3:ObjectCreated:Put", "images/a", "pg"), true},
		{rule("s3:ObjectCreated:Put", "images/a", ".png"), false},
		{rule("s3:ObjectCreated:Put", "videos/", ""), false},
	} {
		if first.Overlaps(tc.o) != tc.want || tc.o.Overlaps(first) != tc.want {
			t.Errorf("overlap with %+v is not %v", tc.o, tc.want)
		}
	}
}

// TestURLs checks which URLs of targets Check accepts. The table has a part of the expected error,
// or "" for a valid URL.
func TestURLs(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"https://example.com/hook?code=1":         "",
		"http://[::1]:80/":                        "",
		"kafka://b1:9092,b2/topic":                "",
		"kafkas://me@b1/topic?sasl=scram-sha-512": "",
		"nats://host/a.b?jetstream=1":             "",
		"amqps://me@host?exchange=a&key=b":        "",
		"mqtt://host/a/b":                         "",
		"redis://host/1?list=events":              "",
		"redis://host/1":                          "needs one of the parameters",
		"redis://a,b/1?list=x":                    "several hosts",
		"redis://host/1?list=x&stream=y":          "needs one of the parameters",
		"kafka://host":                            "needs a topic",
		"kafka://host/topic?acks=0":               `no parameter "acks"`,
		"ftp://host/":                             "no protocol",
		"https://me:secret@host/":                 "has a password",
		"https:///":                               "malformed",
		"":                                        "malformed",
		"mqtt://host/a#b":                         "malformed",
	} {
		err := Check(&account.Target{URL: text})
		wantError(t, text, err, want)
		if err != nil && !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v, want fault.Invalid", text, err)
		}
	}
	if err := Check(&account.Target{URL: "mqtt://host/a", Secret: "x"}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a password without a user: %v", err)
	}

	// Hosts without a port get the default port of the protocol.
	_, a, err := parseTarget(&account.Target{URL: "kafka://b1:1,b2,[::1]/t"})
	if err != nil || !slices.Equal(a.hosts, []string{"b1:1", "b2:9092", "[::1]:9092"}) {
		t.Errorf("hosts %q, %v", a.hosts, err)
	}
}

// TestDeliver sends events to two targets. While one of them fails, the other must get all events.
// The failing one must get them later, in their order.
func TestDeliver(t *testing.T) {
	t.Parallel()
	good := newHook(t)
	bad := newHook(t)
	// The bucket also has rules for a target of another account, and for one that does not exist.
	s := newSender(t, account.Target{Name: "good", URL: good.URL}, account.Target{Name: "bad", URL: bad.URL},
		account.Target{Name: "foreign", URL: bad.URL, Users: []cluster.UserID{1}})
	b := bucketWith(t, all("good"), all("bad"), all("foreign"), all("missing"))
	bad.status.Store(http.StatusInternalServerError)
	changes := written("a", "b", "a")
	left, err := s.Deliver(t.Context(), b, changes)
	if err != nil {
		t.Fatal(err)
	}
	// Each change must have reached the working target, and be left over for the failing one.
	for i := range changes {
		if !left[i] || !slices.Equal(changes[i].Done, []string{DoneID("good")}) {
			t.Errorf("change %d: left %v, done %q", i, left[i], changes[i].Done)
		}
	}
	// "a0" and "a2" are the first and the second change of the key "a".
	got := good.received()
	if slices.Index(got, "a0") > slices.Index(got, "a2") || len(got) != 3 {
		t.Errorf("the working target got %q", got)
	}
	// Each of the 3 changes is dropped for both the foreign and the missing target.
	if n := testutil.ToFloat64(s.events.WithLabelValues("", "dropped")); n != 6 {
		t.Errorf("%v events were dropped, want the events of a target that is not allowed and of a missing one", n)
	}

	// The target works again, but its pause has not ended, so nothing is sent.
	bad.status.Store(0) // 0 lets the webhook accept events
	left, err = s.Deliver(t.Context(), b, changes)
	if err != nil || !left[0] || bad.received() != nil {
		t.Errorf("during the pause: %v, %v, %q", left, err, bad.received())
	}

	// End the pause.
	s.outlets["bad"].until = time.Now()
	// Retry until all changes are delivered. After a pause only one message tries the target, and
	// the others may fail meanwhile.
	for slices.Contains(left, true) {
		left, err = s.Deliver(t.Context(), b, changes)
		if err != nil {
			t.Fatal(err)
		}
	}
	got = bad.received()
	if slices.Index(got, "a0") > slices.Index(got, "a2") || len(got) != 3 || len(good.received()) != 3 {
		t.Errorf("the repaired target got %q, the other one %q", got, good.received())
	}
}

// TestRefused checks that an event is dropped if its target refuses it for good, and that the key's
// next event is sent.
func TestRefused(t *testing.T) {
	t.Parallel()
	h := newHook(t)
	s := newSender(t, account.Target{Name: "t", URL: h.URL})
	h.status.Store(http.StatusBadRequest)
	// Deliver two events for the same key.
	left, err := s.Deliver(t.Context(), bucketWith(t, all("t")), written("a", "a"))
	if err != nil || slices.Contains(left, true) {
		t.Errorf("left %v, %v", left, err)
	}
	if n := testutil.ToFloat64(s.events.WithLabelValues("t", "refused")); n != 2 {
		t.Errorf("%v events were refused, want 2", n)
	}
}

// TestActive checks that a sender with a target is always active, and one without targets only at
// every 60th call. The gateway calls once a minute, so 600 calls stand for ten hours.
func TestActive(t *testing.T) {
	t.Parallel()
	if !newSender(t, account.Target{Name: "t"}).Active() {
		t.Error("a sender with a target is not active")
	}
	s := newSender(t)
	active := 0
	for range 600 {
		if s.Active() {
			active++
		}
	}
	if active != 10 {
		t.Errorf("without targets, a sender is active %d times in ten hours, want 10", active)
	}
}

// TestValidate checks the result of Validate for each kind of rule, and that a target gets one test
// event although two rules name it.
func TestValidate(t *testing.T) {
	t.Parallel()
	h := newHook(t)
	down := newHook(t)
	down.Close()
	// The target "foreign" may be used only by the user 1, who does not own the bucket.
	s := newSender(t, account.Target{Name: "t", URL: h.URL}, account.Target{Name: "down", URL: down.URL},
		account.Target{Name: "foreign", URL: h.URL, Users: []cluster.UserID{1}})
	// The target of a Lambda rule gets no test event, so the rule is valid although its target is
	// down.
	function := all("down")
	function.Kind = Function
	const requestID, hostID = "R", "H"
	errs, err := s.Validate(t.Context(), bucketWith(t), []Rule{all("t"), all("t"), all("missing"), all("foreign"),
		all("down"), function}, requestID, hostID)
	if err != nil {
		t.Fatal(err)
	}

	// The kind 0 stands for no error.
	for i, want := range []fault.Kind{0, 0, fault.NotFound, fault.Denied, fault.Unavailable, 0} {
		ok := errs[i] == nil
		if want != 0 {
			ok = fault.KindOf(errs[i]) == want
		}
		if !ok {
			t.Errorf("rule %d: %v", i, errs[i])
		}
	}
	if got := h.received(); !slices.Equal(got, []string{"s3:TestEvent"}) {
		t.Errorf("got %q", got)
	}
}

// hanging is a connection that never acknowledges anything. Its send returns only when the
// connection is closed, like the calls of libraries that ignore the context.
type hanging struct {
	once   sync.Once
	closed chan struct{}
}

func (h *hanging) send(context.Context, *message) error {
	<-h.closed
	return errors.New("closed")
}
func (h *hanging) close() { h.once.Do(func() { close(h.closed) }) }

// working is a connection that accepts all messages. It counts them, and how often it is closed.
type working struct{ sent, closed atomic.Int64 }

func (w *working) send(context.Context, *message) error {
	w.sent.Add(1)
	return nil
}
func (w *working) close() { w.closed.Add(1) }

// TestPauses checks how often a target that hangs is tried, and when connections are closed.
func TestPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSender(t)
		counter := s.events.WithLabelValues("t", "")
		// Build an outlet that counts its connections in "opened", and gets each new one from
		// "next".
		opened := 0
		var next func() connection
		o := &outlet{log: s.Logger, now: time.Now, sending: make(chan struct{}, maxSending),
			metrics: outletMetrics{counter, counter, counter, s.pending.WithLabelValues("t")},
			open: func(context.Context, *account.Target) (connection, error) {
				opened++
				return next(), nil
			}}
		next = func() connection { return &hanging{closed: make(chan struct{})} }
		send := func() error { return o.send(t.Context(), &message{}) }

		// Many messages for a target that hangs fail together, after one timeout.
		begun := time.Now()
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				if send() == nil {
					t.Error("a target that hangs got a message")
				}
			})
		}
		all.Wait()
		if took := time.Since(begun); took != sendTimeout {
			t.Errorf("1000 messages wait %v for a target that hangs, want %v", took, sendTimeout)
		}

		// During the pause, a message fails at once.
		begun = time.Now()
		if send() == nil || time.Since(begun) != 0 || opened != 1 {
			t.Errorf("during the pause, a message took %v, and there were %d connections", time.Since(begun), opened)
		}

		// After the pause, one message tries the target.
		time.Sleep(firstPause)
		_ = send()
		time.Sleep(firstPause)
		_ = send() // not sent, because the second pause is longer
		if opened != 2 {
			t.Errorf("there were %d connections, want 2", opened)
		}

		// The target works again.
		time.Sleep(firstPause)
		good := new(working)
		next = func() connection { return good }
		for range 10 {
			if err := send(); err != nil {
				t.Fatal(err)
			}
		}

		// The connection is closed exactly idleTime after its last message, and not a nanosecond
		// sooner.
		time.Sleep(idleTime / 2)
		_ = send()
		time.Sleep(idleTime - 1)
		if good.closed.Load() != 0 || opened != 3 {
			t.Errorf("closed %d times after less than %v, %d connections", good.closed.Load(), idleTime, opened)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if good.closed.Load() != 1 || good.sent.Load() != 11 {
			t.Errorf("closed %d times after %v, %d messages", good.closed.Load(), idleTime, good.sent.Load())
		}
	})
}

// TestChangedTarget checks that a target's new URL is used after targetsTTL, and that the old one
// stays in use while the targets cannot be read.
func TestChangedTarget(t *testing.T) {
	t.Parallel()
	first := newHook(t)
	second := newHook(t)
	targets := []account.Target{{Name: "t", URL: first.URL}}
	s := newSender(t)
	var failed error
	s.Targets = func(context.Context) ([]account.Target, error) { return slices.Clone(targets), failed }
	b := bucketWith(t, all("t"))
	deliver := func() {
		t.Helper()
		// left[0] is true if the only event has not been delivered.
		if left, err := s.Deliver(t.Context(), b, written("a")); err != nil || left[0] {
			t.Fatalf("left %v, %v", left, err)
		}
	}

	// The new URL is not used while the old list of targets is cached.
	deliver()
	targets[0].URL = second.URL
	deliver()

	// The cache has expired, but the targets cannot be read, so the old URL stays in use.
	now := time.Now().Add(targetsTTL)
	s.Now = func() time.Time { return now }
	failed = fault.New(fault.Unavailable, "the name server is unreachable")
	deliver()

	// The next read succeeds, so the fourth event goes to the new URL.
	failed = nil
	now = now.Add(targetsTTL + 1)
	deliver()
	if len(first.received()) != 3 || len(second.received()) != 1 {
		t.Errorf("the first URL got %q, the second %q", first.received(), second.received())
	}
}
