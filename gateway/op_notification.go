package gateway

import (
	"crypto/rand"
	"encoding/xml"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/notify"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// notificationXML is the document of PutBucketNotificationConfiguration.
type notificationXML struct {
	XMLName     xml.Name              `xml:"NotificationConfiguration"`
	Topics      []notificationRuleXML `xml:"TopicConfiguration"`
	Queues      []notificationRuleXML `xml:"QueueConfiguration"`
	Functions   []notificationRuleXML `xml:"CloudFunctionConfiguration"`
	EventBridge *struct{}             `xml:"EventBridgeConfiguration"`
}

func (*notificationXML) XMLRoot() string { return "NotificationConfiguration" }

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

// arnForms are the elements that name the target, and the services in its ARN.
var arnForms = map[notify.Kind]struct{ element, service string }{
	notify.Topic: {"Topic", "sns"}, notify.Queue: {"Queue", "sqs"}, notify.Function: {"CloudFunction", "lambda"},
}

// putBucketNotification answers PutBucketNotificationConfiguration. A document without rules
// removes them.
func (g *Gateway) putBucketNotification(c *call) error {
	var doc notificationXML
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	conf, err := doc.parse(&g.regions)
	if err != nil {
		return err
	}
	if !strings.EqualFold(c.header("X-Amz-Skip-Destination-Validation"), "true") && len(conf.Rules) > 0 {
		if err := g.validateTargets(c, conf.Rules); err != nil {
			return err
		}
	}
	value, err := conf.Encode()
	if err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrNotification, value, http.StatusOK)
}

// parse checks the document.
func (d *notificationXML) parse(regions *regions) (*notify.Configuration, error) {
	if d.EventBridge != nil {
		return nil, notImplemented("EventBridgeConfiguration")
	}
	conf := new(notify.Configuration)
	for _, of := range []struct {
		kind  notify.Kind
		rules []notificationRuleXML
	}{{notify.Topic, d.Topics}, {notify.Queue, d.Queues}, {notify.Function, d.Functions}} {
		for i := range of.rules {
			r, err := of.rules[i].parse(of.kind, regions)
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
	for i := range conf.Rules {
		r := &conf.Rules[i]
		for k := range conf.Rules[:i] {
			o := &conf.Rules[k]
			if o.ID == r.ID {
				return nil, badArgument("Id", r.ID, "Same ID used for multiple configurations. IDs must be unique.")
			}
			if o.Overlaps(r) {
				return nil, invalidArgument("Configuration is ambiguously defined. Cannot have overlapping suffixes " +
					"in two rules if the prefixes are overlapping for the same event type.")
			}
		}
	}
	return conf, nil
}

func (d *notificationRuleXML) parse(kind notify.Kind, regions *regions) (r notify.Rule, err error) {
	r = notify.Rule{ID: d.ID, Kind: kind, ARN: d.Topic + d.Queue + d.Function, Events: d.Events}
	if r.ID == "" {
		r.ID = rand.Text()
	}
	if len(r.Events) == 0 || r.ARN == "" {
		return r, s3.ErrMalformedXML
	}
	form := arnForms[kind]
	// arn:aws:sns:REGION:ACCOUNT:NAME. That of a function has "function:" before the name.
	parts := strings.Split(r.ARN, ":")
	if kind == notify.Function && len(parts) == 7 && parts[5] == "function" {
		parts = slices.Delete(parts, 5, 6)
	}
	if len(parts) != 6 || parts[0] != "arn" || parts[2] != form.service || parts[5] == "" {
		return r, badArgument(form.element, r.ARN, "The ARN is not well formed")
	}
	if !regions.acceptsRegion(parts[3]) {
		return r, badArgument(form.element, r.ARN,
			"The notification destination service region is not valid for the bucket location constraint")
	}
	for _, e := range r.Events {
		if !notify.IsEvent(e) {
			return r, badArgument("Event", e, "The event is not supported for notifications")
		}
	}
	given := map[string]bool{}
	for _, f := range d.Filter {
		name := strings.ToLower(f.Name)
		switch {
		case name != "prefix" && name != "suffix":
			return r, badArgument("FilterRule.Name", f.Name, "filter rule name must be either prefix or suffix")
		case given[name]:
			return r, badArgument("FilterRule.Name", f.Name, "Cannot specify more than one "+name+" rule in a filter.")
		case len(f.Value) > maxFilterValue:
			return r, badArgument("FilterRule.Value", f.Value,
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

// validateTargets returns an error that names all targets that cannot get events of the bucket.
func (g *Gateway) validateTargets(c *call, rules []notify.Rule) error {
	errs, err := g.jobs.events.sender.Validate(c.r.Context(), c.bkt, rules, c.id, g.ids.host)
	if err != nil {
		return err
	}
	var details []s3.Detail
	for i, err := range errs {
		if err == nil {
			continue
		}
		r := &rules[i]
		name, reason := r.ARN, "The destination "+string(r.Kind)+" does not answer"
		switch {
		case r.Kind == notify.Function:
			name, reason = r.ARN+", null", "Not authorized to invoke function ["+r.ARN+"]"
		case errors.Is(err, fault.NotFound):
			reason = "The destination " + string(r.Kind) + " does not exist"
		case errors.Is(err, fault.Denied):
			reason = "Permissions on the destination " + string(r.Kind) +
				" do not allow S3 to publish notifications from this bucket"
		}
		n := strconv.Itoa(len(details)/2 + 1)
		details = append(details, s3.Detail{Name: "ArgumentName" + n, Value: name},
			s3.Detail{Name: "ArgumentValue" + n, Value: reason})
	}
	if details == nil {
		return nil
	}
	return s3.Explain(invalidArgument("Unable to validate the following destination configurations"), details...)
}

// getBucketNotification answers GetBucketNotificationConfiguration.
func (g *Gateway) getBucketNotification(c *call) error {
	conf, err := notify.Of(c.bkt)
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) {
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
	})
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
