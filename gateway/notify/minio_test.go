package notify

import (
	"errors"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/internal/fault"
)

// ofMinIO returns a rule with an ARN of MinIO that sends all new objects to a target. target is
// NAME:TYPE.
func ofMinIO(target string, events ...string) Rule {
	return Rule{ID: target, Kind: Queue, ARN: "arn:minio:sqs::" + target, Events: append(events, "s3:ObjectCreated:*")}
}

// TestTargetsOfMinIO checks to which target the NAME:TYPE in an ARN of MinIO leads. An empty name
// in the table stands for no target.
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

// TestEventsOfMinIO checks how rules with an ARN of MinIO are validated, and which messages they
// send.
func TestEventsOfMinIO(t *testing.T) {
	t.Parallel()
	one := newHook(t)
	two := newHook(t)
	s := newSender(t, account.Target{Name: "one", URL: one.URL}, account.Target{Name: "two", URL: two.URL})
	rules := []Rule{ofMinIO("one:webhook"), ofMinIO("two:webhook"), ofMinIO("three:webhook")}
	b := bucketWith(t, rules...)

	// The target of the first rule exists, and that of the third does not. Rules for different
	// targets may overlap.
	const requestID, hostID = "R", "H"
	errs, err := s.Validate(t.Context(), b, rules, requestID, hostID)
	if err != nil {
		t.Fatal(err)
	}
	if errs[0] != nil || !errors.Is(errs[2], fault.NotFound) {
		t.Fatalf("the rules have the errors %v", errs)
	}
	if rules[0].Overlaps(&rules[1]) {
		t.Fatal("rules for different targets count as overlapping")
	}

	// Each target gets the event, and has got no test event before it.
	if _, err := s.Deliver(t.Context(), b, written("a")); err != nil {
		t.Error(err)
	}
	if len(one.received()) != 1 || len(two.received()) != 1 {
		t.Errorf("the targets got %q and %q, want one event each", one.received(), two.received())
	}

	// A message has MinIO's format, and MinIO's name for the event.
	c := Change{Event: "ObjectTagging:Put", Key: "a b/c"}
	const anyRegion = ""
	got := string(messageOf(b, anyRegion, &rules[0], rules[0].match(namesOf(b, &c), c.Key), &c))
	if !strings.HasPrefix(got, `{"EventName":"s3:ObjectCreated:PutTagging","Key":"box/a b/c","Records":[`) ||
		!strings.Contains(got, `"eventName":"s3:ObjectCreated:PutTagging"`) {
		t.Error(got)
	}
	// s3:ObjectAccessed:* stands for reads, which a rule with an ARN of Amazon may not ask for.
	if amazon := all("one"); !rules[0].MayAskFor("s3:ObjectAccessed:*") || amazon.MayAskFor("s3:ObjectAccessed:*") {
		t.Error("only rules of MinIO may ask for reads")
	}
}
