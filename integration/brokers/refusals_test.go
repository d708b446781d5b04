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

// outcome is what became of some events.
type outcome struct {
	left   []bool
	log    string
	failed float64 // the value of the metric for failed events
}

// deliver gives one event for each key to a new sender.
func deliver(t *testing.T, url, secret string, keys ...string) outcome {
	t.Helper()
	var log bytes.Buffer
	metrics := prometheus.NewRegistry()
	target := account.Target{Name: "t", URL: url, Secret: secret}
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

// takes checks that a target acknowledges events.
func takes(t *testing.T, url string, keys ...string) {
	t.Helper()
	if o := deliver(t, url, secret, keys...); slices.Contains(o.left, true) || o.log != "" {
		t.Errorf("%s does not take events: %+v", url, o)
	}
}

// refuses checks that a target refuses an event. The event must be kept for a retry, the metric
// must count the failure, and the log must have the reason.
func refuses(t *testing.T, url, reason string) {
	t.Helper()
	deliver(t, url, secret, "refused").want(t, url, reason, true)
}

func (o outcome) want(t *testing.T, url, reason string, left ...bool) {
	t.Helper()
	if !slices.Equal(o.left, left) || o.failed != 1 || !regexp.MustCompile(reason).MatchString(o.log) {
		t.Errorf("%s: got %+v, want left %v because of %q", url, o, left, reason)
	}
}

// sizeLimit is a limit of brokers that only the event of largeKey exceeds.
const sizeLimit = 1200

var largeKey = func() (key string) {
	for i := 0; len(key) < 1000; i++ { // Make a key that is hard to compress.
		key += fmt.Sprintf("%x", uint32(i+1)*2654435761)
	}
	return key
}()

// limitsSize checks that an event above sizeLimit is kept for a retry, and does not block smaller
// events.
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

// testLogin checks that the broker's refusal of a wrong password is reported.
func testLogin(t *testing.T, url string) {
	t.Helper()
	deliver(t, url, "hunter2", "k").want(t, url, "(?i)password|authoriz|authentic|EOF|closed the connection", true)
}

// testHosts checks that each host of a URL with TLS must show a certificate for its own name. The
// certificate does not name localhost.
func testHosts(t *testing.T, url string) {
	t.Helper()
	broken := harness.Listen(t, "127.0.0.1")
	go func() {
		for c, err := broken.Accept(); err == nil; c, err = broken.Accept() {
			c.Close()
		}
	}()
	_, port, _ := strings.Cut(broken.Addr().String(), ":")
	takes(t, strings.Replace(url, "@", "@localhost:"+port+",", 1), "k")
	refuses(t, strings.Replace(url, "@127.0.0.1", "@127.0.0.1:"+port+",localhost", 1),
		"certificate|EOF|reset|closed the connection")
}
