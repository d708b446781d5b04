package notify

import (
	"testing"

	"ostor/gateway/account"
)

func TestParametersOfTargets(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"amqp://h/?key=a&key=b", "amqp://h/?exchange=e;key=k", "nats://h/s?jetstream=flase"} {
		if Check(&account.Target{URL: url}) == nil {
			t.Errorf("%s is accepted", url)
		}
	}
	for value, want := range map[string]bool{"": false, "0": false, "false": false, "1": true, "stored": true} {
		_, a, err := parse(&account.Target{URL: "nats://h/s?jetstream=" + value})
		if err != nil || a.isOn("jetstream") != want {
			t.Errorf("jetstream=%s is not %t: %v", value, want, err)
		}
	}
}
