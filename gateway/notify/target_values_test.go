package notify

import (
	"slices"
	"strings"
	"testing"

	"ostor/gateway/account"
)

// TestParametersOfTargets checks which URLs and secrets Check refuses, and that its errors never
// show a password.
func TestParametersOfTargets(t *testing.T) {
	t.Parallel()
	// These must be refused. Two of them have the password "hunter2".
	for _, url := range []string{"amqp://h/?key=a&key=b", "amqp://h/?exchange=e;key=k", "nats://h/s?jetstream=flase",
		"nats://h/s?jetstream", "nats://h/s?jetsream=1", "nats://h/a.*", "nats://h/a..b", "nats://h/a%20b",
		"kafka://me@h/t?sasl=scram", "kafka://h/t?sasl=plain", "kafka://h/a/b", "kafka://a,me:hunter2@b/t",
		"kafka://a,b:x/t", "kafka://a,%20b/t", "amqp://h:70000/?key=k", "amqp://me:hunter2/x@h/?key=k",
		"amqp://h/?key=" + strings.Repeat("k", 256), "mqtt://h/a/#", "mqtt://h/a/+/b", "mqtt://h/a/%23",
		"redis://h/one?list=l", "redis://h/-1?list=l", "redis://h/0?list="} {
		if err := Check(&account.Target{URL: url}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", url, err)
		}
	}
	if Check(&account.Target{URL: "https://h/", Secret: "two\nlines"}) == nil {
		t.Error("a token with a line break is accepted")
	}

	// These are unusual, but valid.
	for _, url := range []string{"nats://h/s?jetstream=Off", "nats://h/s?jetstream=", "amqp://h/%2F?key=a%23",
		"kafka://me@h/t?sasl=SCRAM-SHA-256", "mqtts://me%40home@[::1],[::2]:1/a/", "redis://h?list=l"} {
		if err := Check(&account.Target{URL: url}); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}

	// In a stored target, any value turns a switch on, unless it is empty or means false.
	for value, want := range map[string]bool{"": false, "0": false, "false": false, "1": true, "stored": true} {
		_, a, err := parseTarget(&account.Target{URL: "nats://h/s?jetstream=" + value})
		if err != nil || a.isOn("jetstream") != want {
			t.Errorf("jetstream=%s is not %t: %v", value, want, err)
		}
	}
}

// TestStoredTargets checks that flawed URLs can still be parsed if earlier releases have accepted
// and stored them.
func TestStoredTargets(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"kafka://h/t?sasl=plain", "kafka://me@a,me@b/t", "mqtt://h/a/#",
		"nats://h/s?jetstream", "amqp://h/?key=a&key=b"} {
		if _, _, err := parseTarget(&account.Target{URL: url}); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// TestHostsOfTargets checks that each host in a URL gets its own port or the default one, and that
// IPv6 addresses are understood with a zone and without brackets.
func TestHostsOfTargets(t *testing.T) {
	t.Parallel()
	_, a, err := parseTarget(&account.Target{URL: "amqps://a:,[fe80::1%25eth0],::1,b:1"})
	if want := []string{"a:5671", "[fe80::1%eth0]:5671", "[::1]:5671", "b:1"}; err != nil ||
		!slices.Equal(a.hosts, want) {
		t.Errorf("got %+v, %v", a, err)
	}
}
