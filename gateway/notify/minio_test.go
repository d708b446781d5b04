package notify

import (
	"errors"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/internal/fault"
)

func ofMinIO(target string, events ...string) Rule {
	return Rule{ID: target, Kind: Queue, ARN: "arn:minio:sqs::" + target, Events: append(events, "s3:ObjectCreated:*")}
}

func TestTargetsOfMinIO(t *testing.T) {
	t.Parallel()
	outlets := map[string]*outlet{}
	for name, url := range map[string]string{"billing": "https://a", "webhook": "http://b", "PRIMARY": "kafka://c/t",
		"PRIMARY-webhook": "http://d"} {
		outlets[name] = &outlet{target: account.Target{Name: name, URL: url}}
	}
	for arn, want := range map[string]string{"billing:webhook": "billing", "_:webhook": "webhook",
		":webhook":      "webhook",
		"PRIMARY:kafka": "PRIMARY", "PRIMARY:webhook": "PRIMARY-webhook", "billing:mysql": "billing",
		"other:webhook": "", "billing:kafka": "", "_:kafka": ""} {
		if r := ofMinIO(arn); r.outletIn(outlets) != outlets[want] {
			t.Errorf("%s does not lead to %q", arn, want)
		}
	}
}

func TestEventsOfMinIO(t *testing.T) {
	t.Parallel()
	one, two := newHook(t), newHook(t)
	s := newSender(t, account.Target{Name: "one", URL: one.URL}, account.Target{Name: "two", URL: two.URL})
	rules := []Rule{ofMinIO("one:webhook"), ofMinIO("two:webhook"), ofMinIO("three:webhook")}
	b := bucketWith(t, rules...)
	errs, err := s.Validate(t.Context(), b, rules, "R", "H")
	if err != nil || errs[0] != nil || !errors.Is(errs[2], fault.NotFound) || rules[0].Overlaps(&rules[1]) {
		t.Fatal(errs, err)
	}
	if _, err := s.Deliver(t.Context(), b, written("a")); err != nil || len(one.received()) != 1 ||
		len(two.received()) != 1 { // and no test event
		t.Errorf("%q, %q, %v", one.received(), two.received(), err)
	}
	c := Change{Event: "ObjectTagging:Put", Key: "a b/c"}
	got := string(messageOf(b, "", &rules[0], rules[0].match(namesOf(b, &c), c.Key), &c))
	if !strings.HasPrefix(got, `{"EventName":"s3:ObjectCreated:PutTagging","Key":"box/a b/c","Records":[`) ||
		!strings.Contains(got, `"eventName":"s3:ObjectCreated:PutTagging"`) {
		t.Error(got)
	}
	if amazon := all("one"); !rules[0].MayAskFor("s3:ObjectAccessed:*") || amazon.MayAskFor("s3:ObjectAccessed:*") {
		t.Error("only rules of MinIO may ask for reads")
	}
}
