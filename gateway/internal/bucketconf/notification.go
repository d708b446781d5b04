package bucketconf

import (
	"crypto/rand"
	"encoding/xml"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/notify"
	"ostor/gateway/s3"
)

// Notification is the document of PutBucketNotificationConfiguration.
type Notification struct {
	XMLName     xml.Name              `xml:"NotificationConfiguration"`
	Topics      []notificationRuleXML `xml:"TopicConfiguration"`
	Queues      []notificationRuleXML `xml:"QueueConfiguration"`
	Functions   []notificationRuleXML `xml:"CloudFunctionConfiguration"`
	EventBridge *struct{}             `xml:"EventBridgeConfiguration"`
}

func (*Notification) XMLRoot() string { return "NotificationConfiguration" }

type notificationRuleXML struct {
	ID       string   `xml:"Id"`
	Topic    string   `xml:"Topic"`
	Queue    string   `xml:"Queue"`
	Function string   `xml:"CloudFunction"`
	Events   []string `xml:"Event"`
	Filter   []struct {
		Name  string
		Value string
	} `xml:"Filter>S3Key>FilterRule"`
}

const (
	maxNotificationRules = 100 // as at Amazon
	maxFilterValue       = 1024
)

// arnForms gives, for each kind of target, the XML element that contains the target's ARN, and the
// service that this ARN must name.
var arnForms = map[notify.Kind]struct{ element, service string }{
	notify.Topic: {"Topic", "sns"}, notify.Queue: {"Queue", "sqs"}, notify.Function: {"CloudFunction", "lambda"},
}

// Parse checks the document, and returns its rules. acceptsRegion reports whether the ARN of a
// target may name the given region.
func (d *Notification) Parse(acceptsRegion func(string) bool) (*notify.Configuration, error) {
	if d.EventBridge != nil {
		return nil, s3.ErrNotImplemented.With("EventBridgeConfiguration is not implemented.")
	}
	conf := new(notify.Configuration)
	for _, group := range []struct {
		kind  notify.Kind
		rules []notificationRuleXML
	}{{notify.Topic, d.Topics}, {notify.Queue, d.Queues}, {notify.Function, d.Functions}} {
		for i := range group.rules {
			r, err := group.rules[i].parse(group.kind, acceptsRegion)
			if err != nil {
				return nil, err
			}
			conf.Rules = append(conf.Rules, r)
		}
	}
	if len(conf.Rules) > maxNotificationRules {
		return nil, invalidArgument("A bucket can have " + strconv.Itoa(maxNotificationRules) +
			" event notification configurations.")
	}

	// No two rules may have the same id, or match the same event. Overlaps compares every event
	// name of one rule with every name of the other, so drop repeated names first, in a copy of the
	// rules.
	rules := slices.Clone(conf.Rules)
	for i := range rules {
		r := &rules[i]
		r.Events = slices.Compact(slices.Sorted(slices.Values(r.Events)))
		for k := range rules[:i] {
			earlier := &rules[k]
			if earlier.ID == r.ID {
				return nil, s3.BadArgument("Id", r.ID, "Same ID used for multiple configurations. IDs must be unique.")
			}
			if earlier.Overlaps(r) {
				return nil, invalidArgument("Configuration is ambiguously defined. Cannot have overlapping suffixes " +
					"in two rules if the prefixes are overlapping for the same event type.")
			}
		}
	}
	return conf, nil
}

// parse checks the ARN, the events and the filter of one rule for a target of the given kind, and
// returns the rule. It gives a random id to a rule without one.
func (d *notificationRuleXML) parse(kind notify.Kind, acceptsRegion func(string) bool) (r notify.Rule, err error) {
	// A valid rule sets only one of Topic, Queue and Function, so joining them yields its ARN.
	r = notify.Rule{ID: d.ID, Kind: kind, ARN: d.Topic + d.Queue + d.Function, Events: d.Events}
	if r.ID == "" {
		r.ID = rand.Text()
	}
	if len(r.Events) == 0 || r.ARN == "" {
		return r, s3.ErrMalformedXML
	}
	form := arnForms[kind]

	// An ARN has the form arn:aws:sns:REGION:ACCOUNT:NAME. A function's ARN has "function:" before
	// the name.
	parts := strings.Split(r.ARN, ":")
	if kind == notify.Function && len(parts) == 7 && parts[5] == "function" {
		parts = slices.Delete(parts, 5, 6)
	}
	if len(parts) != 6 || parts[0] != "arn" || parts[2] != form.service || parts[5] == "" {
		return r, s3.BadArgument(form.element, r.ARN, "The ARN is not well formed")
	}
	if !acceptsRegion(parts[3]) {
		return r, s3.BadArgument(form.element, r.ARN,
			"The notification destination service region is not valid for the bucket location constraint")
	}
	for _, e := range r.Events {
		if !r.MayAskFor(e) {
			return r, s3.BadArgument("Event", e, "The event is not supported for notifications")
		}
	}

	// The filter may have one prefix and one suffix.
	given := map[string]bool{}
	for _, f := range d.Filter {
		name := strings.ToLower(f.Name)
		switch {
		case name != "prefix" && name != "suffix":
			return r, s3.BadArgument("FilterRule.Name", f.Name, "filter rule name must be either prefix or suffix")
		case given[name]:
			return r, s3.BadArgument("FilterRule.Name", f.Name,
				"Cannot specify more than one "+name+" rule in a filter.")
		case len(f.Value) > maxFilterValue:
			return r, s3.BadArgument("FilterRule.Value", f.Value,
				"Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation")
		case name == "prefix":
			r.Prefix = f.Value
		default:
			r.Suffix = f.Value
		}
		given[name] = true
	}
	return r, nil
}

// WriteNotification writes the reply of GetBucketNotificationConfiguration.
func WriteNotification(x *s3.XML, conf *notify.Configuration) {
	x.Begin("NotificationConfiguration")
	for i := range conf.Rules {
		r := &conf.Rules[i]
		element := arnForms[r.Kind].element
		x.Open(element + "Configuration")
		x.Text("Id", r.ID)
		x.Text(element, r.ARN)
		for _, e := range r.Events {
			x.Text("Event", e)
		}
		if r.Prefix+r.Suffix != "" {
			x.Open("Filter")
			x.Open("S3Key")
			writeFilterRule(x, "Prefix", r.Prefix)
			writeFilterRule(x, "Suffix", r.Suffix)
			x.Close("S3Key")
			x.Close("Filter")
		}
		x.Close(element + "Configuration")
	}
	x.Close("NotificationConfiguration")
}

func writeFilterRule(x *s3.XML, name, value string) {
	if value == "" {
		return
	}
	x.Open("FilterRule")
	x.Text("Name", name)
	x.Text("Value", value)
	x.Close("FilterRule")
}
