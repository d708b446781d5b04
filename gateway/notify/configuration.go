package notify

import (
	"encoding/json"
	"slices"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Configuration says which events of a bucket go where. It is the value of
// cluster.AttrNotification.
type Configuration struct {
	Rules []Rule `json:"rules"`
}

// Rule sends some events to one target.
type Rule struct {
	ID     string   `json:"id"`
	Kind   Kind     `json:"kind"`
	ARN    string   `json:"arn"`    // names the target; see [Rule.Target]
	Events []string `json:"events"` // such as s3:ObjectCreated:*
	Prefix string   `json:"prefix,omitempty"`
	Suffix string   `json:"suffix,omitempty"`
}

// Kind is the service to which Amazon S3 would send events. It only matters to clients: all targets
// get the same messages.
type Kind string

// The kinds of targets at Amazon: SNS topics, SQS queues and Lambda functions.
const (
	Topic    Kind = "topic"
	Queue    Kind = "queue"
	Function Kind = "function"
)

const formatConfiguration = 1

// Encode returns the value of cluster.AttrNotification, nil when there are no rules.
func (c *Configuration) Encode() ([]byte, error) {
	if len(c.Rules) == 0 {
		return nil, nil
	}
	b, err := json.Marshal(c)
	return append([]byte{formatConfiguration}, b...), err
}

// Of returns the configuration of a bucket. If the bucket has none, the result has no rules.
func Of(b *cluster.Bucket) (*Configuration, error) {
	c := new(Configuration)
	v := cluster.GetAttribute(b.Attrs, cluster.AttrNotification)
	if v == nil {
		return c, nil
	}
	if v[0] != formatConfiguration {
		return nil, fault.Undecodable("notify: the configuration of bucket "+b.Name, v, formatConfiguration)
	}
	if err := json.Unmarshal(v[1:], c); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "notify: the rules of bucket %s are malformed", b.Name)
	}
	return c, nil
}

// Wants reports whether a rule asks for an event of a key.
func (c *Configuration) Wants(event, key string) bool {
	names := []string{event}
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.match(names, key) != "" })
}

// match returns the name under which the rule asks for an event of a key, or "" if it does not ask
// for the event. names has all names of that event, the preferred one first.
func (r *Rule) match(names []string, key string) string {
	if !r.selects(key) {
		return ""
	}
	if r.IsOfMinIO() {
		names = withMinIONames(names)
	}
	for _, name := range names {
		if slices.ContainsFunc(r.Events, func(asked string) bool { return covers(asked, "s3:"+name) }) {
			return name
		}
	}
	return ""
}

// Overlaps reports whether two rules conflict, because they can ask for the same event of a key.
func (r *Rule) Overlaps(o *Rule) bool {
	// MinIO allows overlapping rules for different targets, and sends the event to all of them.
	if r.IsOfMinIO() && o.IsOfMinIO() && r.ARN != o.ARN {
		return false
	}
	return r.sharesKeys(o) && slices.ContainsFunc(r.Events, func(a string) bool {
		return slices.ContainsFunc(o.Events, func(b string) bool { return covers(a, b) || covers(b, a) })
	})
}

// Target returns the name of the rule's target: the last part of its ARN, or the name in an ARN of
// MinIO.
func (r *Rule) Target() string {
	// MinIO's ARN has "_" for a target without a name. Then the last part, its type, is used.
	if name, _, ok := r.minioTarget(); ok && name != unnamed {
		return name
	}
	return r.ARN[strings.LastIndexByte(r.ARN, ':')+1:]
}
