//go:build linux

package brokers

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/account"
	"ostor/gateway/notify"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// outcome is the result of a delivery of some events.
type outcome struct {
	left   []bool  // for each event, whether it was not delivered
	log    string  // what the sender has logged
	failed float64 // the count of failures in the sender's metrics
}

// deliver lets a new sender deliver one event for each key to url.
func deliver(t *testing.T, url, secret string, keys ...string) outcome {
	t.Helper()
	var log bytes.Buffer
	metrics := prometheus.NewRegistry()
	target := account.Target{Name: "t", URL: url, Secret: secret}
	// A target whose URL names no user has no secret.
	if !strings.Contains(url, "@") {
		target.Secret = ""
	}
	must.Succeed(t, notify.Check(&target))
	sender, bucket := senderWith(t, target, notify.Options{Now: time.Now, Metrics: metrics,
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	var changes []notify.Change
	for _, key := range keys {
		changes = append(changes, notify.Change{Event: "ObjectCreated:Put", Key: key})
	}
	left, err := sender.Deliver(t.Context(), bucket, changes)
	must.Succeed(t, err)
	sender.Close()

	// Add up the counters whose first label says "failed".
	o := outcome{left: left, log: log.String()}
	families, err := metrics.Gather()
	must.Succeed(t, err)
	for _, f := range families {
		for _, m := range f.Metric {
			if m.Label[0].GetValue() == "failed" {
				o.failed += m.Counter.GetValue()
			}
		}
	}
	if strings.Contains(o.log, secret) {
		t.Errorf("%s: the log has the secret: %s", url, o.log)
	}
	return o
}

// takes checks that the target at url acknowledges one event for each of the object keys.
func takes(t *testing.T, url string, keys ...string) {
	t.Helper()
	if o := deliver(t, url, secret, keys...); slices.Contains(o.left, true) || o.log != "" {
		t.Errorf("%s does not take events: %+v", url, o)
	}
}

// refuses checks that a target refuses an event: the sender keeps the event for a retry, counts a
// failure, and logs a message that matches reason.
func refuses(t *testing.T, url, reason string) {
	t.Helper()
	const undelivered = true
	deliver(t, url, secret, "refused").want(t, url, reason, undelivered)
}

// want checks that the delivery has counted one failure, and has logged a message that matches
// reason. The parameter "left" says for each event whether it must have stayed undelivered.
func (o outcome) want(t *testing.T, url, reason string, left ...bool) {
	t.Helper()
	if !slices.Equal(o.left, left) || o.failed != 1 || !regexp.MustCompile(reason).MatchString(o.log) {
		t.Errorf("%s: got %+v, want left %v because of %q", url, o, left, reason)
	}
}

// sizeLimit is the largest message, in bytes, that the tests let a broker accept. Only the event
// for largeKey is larger.
const sizeLimit = 1200

// largeKey is a key of about 1,000 bytes that is hard to compress.
var largeKey = func() (key string) {
	for i := 0; len(key) < 1000; i++ {
		key += fmt.Sprintf("%x", uint32(i+1)*2654435761)
	}
	return key
}()

// limitsSize checks that a broker refuses an event above sizeLimit, and that the small events
// behind it are delivered all the same.
func limitsSize(t *testing.T, url string) {
	t.Helper()
	keys := []string{largeKey}
	left := []bool{true}
	for i := range 40 {
		keys = append(keys, fmt.Sprint("small", i))
		left = append(left, false)
	}
	deliver(t, url, secret, keys...).want(t, url, "too large", left...)
}

// testLogin checks that a delivery with a wrong password fails, and that the log says why.
func testLogin(t *testing.T, url string) {
	t.Helper()
	const reason = "(?i)password|authoriz|authentic|EOF|closed the connection"
	const undelivered = true
	deliver(t, url, "hunter2", "k").want(t, url, reason, undelivered)
}

// testHosts checks TLS for a URL that names several hosts: each host must show a certificate for
// its own name. The broker's certificate is valid for 127.0.0.1, but not for localhost.
func testHosts(t *testing.T, url string) {
	t.Helper()

	// The first host in each URL closes every connection, so the sender goes on to the second.
	broken := harness.Listen(t, "127.0.0.1")
	go func() {
		for c, err := broken.Accept(); err == nil; c, err = broken.Accept() {
			c.Close()
		}
	}()
	_, port, _ := strings.Cut(broken.Addr().String(), ":")

	// The delivery works if the broker is named as 127.0.0.1, and fails if it is named as
	// localhost.
	takes(t, strings.Replace(url, "@", "@localhost:"+port+",", 1), "k")
	refuses(t, strings.Replace(url, "@127.0.0.1", "@127.0.0.1:"+port+",localhost", 1),
		"certificate|EOF|reset|closed the connection")
}
