package replication

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// Configuration is the document of PutBucketReplication. It is stored as JSON, so the names of
// fields must not change.
type Configuration struct {
	Role  string
	Rules []Rule `xml:"Rule"`
	// Targets has the buckets outside of this cluster, by name.
	Targets map[string]Target `xml:"-" json:",omitempty"`
	// Owners maps the name of each destination bucket in this cluster to the id of the account that
	// owned it when the configuration was stored. Release 0.5.0 did not store this field.
	Owners map[string]string `xml:"-" json:",omitempty"`
}

// XMLRoot implements [s3.Document].
func (*Configuration) XMLRoot() string { return "ReplicationConfiguration" }

// ServersHeader is a header with which a GetBucketReplication request asks for the servers of the
// destinations. In the reply, the header maps each bucket to the endpoint of its [Target], encoded
// like a URL query. Such a request succeeds even without rules, because a target can be stored
// before its rules.
const ServersHeader = "X-Ostor-Replication-Servers"

// Target is a bucket on another S3 server.
type Target struct {
	Endpoint  string // URL without a path
	Region    string
	AccessKey string
	KeyID     [8]byte // the id of the cluster key that has encrypted Secret
	Secret    []byte  // the secret access key, in encrypted form
}

// Rule says which objects go to a bucket. A rule of version 1 has a Prefix, one of version 2 a
// Filter.
type Rule struct {
	ID       string
	Priority *int            `json:",omitempty"`
	Prefix   *string         `json:",omitempty"`
	Filter   *Filter         `json:",omitempty"`
	Status   string          // Enabled or Disabled
	Source   *sourceCriteria `xml:"SourceSelectionCriteria" json:",omitempty"`
	Existing *onOff          `xml:"ExistingObjectReplication" json:",omitempty"`
	To       Destination     `xml:"Destination"`
	Markers  *onOff          `xml:"DeleteMarkerReplication" json:",omitempty"`
}

// Filter selects the objects of a rule. At most one of its fields is set.
type Filter struct {
	Prefix *string `json:",omitempty"`
	Tag    *s3.Tag `json:",omitempty"`
	And    *struct {
		Prefix *string  `json:",omitempty"`
		Tags   []s3.Tag `xml:"Tag"`
	} `json:",omitempty"`
}

// Destination is where a rule copies objects to.
type Destination struct {
	Bucket       string // the ARN of the bucket
	Account      string `xml:",omitempty" json:",omitempty"`
	StorageClass string `xml:",omitempty" json:",omitempty"`
	Translation  *struct {
		Owner string
	} `xml:"AccessControlTranslation" json:",omitempty"`
	Encryption *struct {
		KMSKey string `xml:"ReplicaKmsKeyID"`
	} `xml:"EncryptionConfiguration" json:",omitempty"`
	Time    *replicationTime    `xml:"ReplicationTime" json:",omitempty"`
	Metrics *replicationMetrics `json:",omitempty"`
}

type replicationTime struct {
	Status  string
	Minutes int `xml:"Time>Minutes"`
}

type replicationMetrics struct {
	Status  string
	Minutes *int `xml:"EventThreshold>Minutes" json:",omitempty"`
}

type sourceCriteria struct {
	KMS          *onOff `xml:"SseKmsEncryptedObjects" json:",omitempty"`
	Modification *onOff `xml:"ReplicaModifications" json:",omitempty"`
}

type onOff struct{ Status string }

func (o *onOff) valid() bool { return o == nil || isStatus(o.Status) }
func (o *onOff) on() bool    { return o != nil && o.Status == enabled }

const (
	enabled   = "Enabled"
	arnPrefix = "arn:aws:s3:::"
	maxRules  = 1000
	maxID     = 255
	// maxDestinations limits the destinations of a bucket, so that the ids of all copies of a
	// version fit into its entry. Amazon allows as many destinations as it has regions.
	maxDestinations = 200
	// slaMinutes is the only value that Amazon accepts for ReplicationTime and Metrics.
	slaMinutes = 15
)

func isStatus(s string) bool { return s == enabled || s == "Disabled" }

// ownerOf returns the id of the account that must own the named destination bucket in this cluster,
// or "" if that is not known. Without a recorded owner, it uses the Account in a rule.
func (c *Configuration) ownerOf(name string) string {
	if owner := c.Owners[name]; owner != "" {
		return owner
	}
	for i := range c.Rules {
		if to := &c.Rules[i].To; to.BucketName() == name && to.Account != "" {
			return to.Account
		}
	}
	return ""
}

// BucketName returns the name of the destination bucket. The configuration must have passed Check.
func (d *Destination) BucketName() string { return strings.TrimPrefix(d.Bucket, arnPrefix) }

func invalidRequest(message string) error { return s3.ErrInvalidRequest.With(message) }

func invalidArgument(message string) error { return s3.ErrInvalidArgument.With(message) }

// Check validates the document, and returns the error that Amazon would return. It gives an id to
// each rule that has none.
func (c *Configuration) Check() error {
	if c.Role == "" || len(c.Rules) == 0 || len(c.Rules) > maxRules {
		return s3.MalformedXML("The configuration needs a Role that is not empty, and 1 to 1000 rules.")
	}
	ids := map[string]bool{}
	priorities := map[int]bool{}
	withoutFilter := 0 // how many rules have the old format, version 1, which has no Filter
	destinations := map[string]bool{}
	for i := range c.Rules {
		r := &c.Rules[i]
		if r.ID == "" {
			r.ID = rand.Text()
		}
		if err := r.check(); err != nil {
			return err
		}
		if ids[r.ID] {
			return invalidArgument("Rule ID must be unique. Found same ID for more than one rule")
		}
		ids[r.ID] = true
		destinations[r.To.Bucket] = true
		if len(destinations) > maxDestinations {
			return invalidRequest("Number of distinct destination bucket ARNs cannot exceed " +
				strconv.Itoa(maxDestinations))
		}

		// Rules of version 1, which have no filter, must all have the same destination. Rules of
		// version 2 must have different priorities.
		if r.Filter == nil {
			withoutFilter++
			if r.To.Bucket != c.Rules[0].To.Bucket {
				return invalidRequest("Number of distinct destination bucket ARNs cannot exceed 1")
			}
			continue
		}
		if priorities[*r.Priority] {
			return invalidRequest("Found duplicate priority. Rule priority must be unique.")
		}
		priorities[*r.Priority] = true
	}
	if withoutFilter > 0 && withoutFilter < len(c.Rules) {
		return s3.MalformedXML("Either all rules have a Filter, or all have a Prefix.")
	}
	return nil
}

// check validates one rule.
func (r *Rule) check() error {
	if !r.isWellFormed() {
		return s3.ErrMalformedXML
	}
	if utf8.RuneCountInString(r.ID) > maxID {
		return invalidArgument("ID length should not exceed allowed limit of 255")
	}
	if err := r.checkVersion(); err != nil {
		return err
	}
	prefix, _ := r.filter()
	if err := s3.CheckRulePrefix(prefix); err != nil {
		return err
	}
	if err := r.To.check(); err != nil {
		return err
	}
	selectsKMS := r.Source != nil && r.Source.KMS.on()
	namesKMSKey := r.To.Encryption != nil
	if selectsKMS != namesKMSKey {
		return invalidRequest("SseKmsEncryptedObjects and EncryptionConfiguration must be specified together.")
	}
	return nil
}

// isWellFormed reports whether the rule has either a Prefix or a Filter, and whether its statuses
// are Enabled or Disabled.
func (r *Rule) isWellFormed() bool {
	hasPrefix := r.Prefix != nil
	hasFilter := r.Filter != nil
	if hasPrefix == hasFilter {
		return false
	}
	if !isStatus(r.Status) || !r.Existing.valid() || !r.Markers.valid() {
		return false
	}
	if r.Source == nil {
		return true
	}
	return r.Source.KMS.valid() && r.Source.Modification.valid()
}

// checkVersion checks the elements that a rule of version 2 must have and a rule of version 1 must
// not. For version 2 it also checks the filter.
func (r *Rule) checkVersion() error {
	const end = " for this version of Cross Region Replication configuration schema. Please refer to S3 Developer " +
		"Guide for more information."
	for _, f := range []struct {
		name  string
		given bool
	}{{"Priority", r.Priority != nil}, {"DeleteMarkerReplication", r.Markers != nil}} {
		// A rule with a Filter has version 2, and a rule without one has version 1.
		switch {
		case r.Filter == nil && f.given:
			return invalidRequest(f.name + " cannot be used" + end)
		case r.Filter != nil && !f.given:
			return invalidRequest(f.name + " must be specified" + end)
		}
	}
	if r.Filter == nil {
		return nil
	}

	// A filter has only one of Prefix, Tag and And.
	f := r.Filter
	conditions := 0
	for _, given := range []bool{f.Prefix != nil, f.Tag != nil, f.And != nil} {
		if given {
			conditions++
		}
	}
	if conditions > 1 || *r.Priority < 0 {
		return s3.MalformedXML("A Filter has one condition or And, and Priority cannot be negative.")
	}
	_, tags := r.filter()
	if len(tags) > 0 && r.Markers.on() {
		return invalidRequest("Delete marker replication is not supported if any Tag filter is specified. Please " +
			"refer to S3 Developer Guide for more information.")
	}
	return s3.CheckTags(tags, s3.MaxObjectTags)
}

// check validates the destination of a rule: the bucket's ARN, the settings for replication time
// and metrics, and the change of ownership.
func (d *Destination) check() error {
	name, isARN := strings.CutPrefix(d.Bucket, arnPrefix)
	timing := d.Time
	metrics := d.Metrics
	timeEnabled := timing != nil && timing.Status == enabled
	metricsEnabled := metrics != nil && metrics.Status == enabled
	switch {
	case d.Bucket == "", timing != nil && !isStatus(timing.Status), metrics != nil && !isStatus(metrics.Status):
		return s3.ErrMalformedXML
	case !isARN || s3.CheckExistingBucketName(name) != nil:
		return invalidArgument("Invalid bucket ARN.")
	case timing != nil && timing.Minutes != slaMinutes,
		metrics != nil && metrics.Minutes != nil && *metrics.Minutes != slaMinutes:
		return invalidRequest("Time must be 15 minutes.")
	case timeEnabled && !metricsEnabled:
		return invalidRequest("Replication Time Control requires replication metrics to be enabled.")
	case d.Translation != nil && d.Translation.Owner != "Destination":
		return s3.ErrMalformedXML
	case d.Translation != nil && d.Account == "":
		return invalidRequest("Account must be specified with AccessControlTranslation.")
	}
	return nil
}

// IsEnabled reports whether the rule copies anything.
func (r *Rule) IsEnabled() bool { return r.Status == enabled }

// filter returns the prefix and the tags by which the rule selects objects.
func (r *Rule) filter() (prefix string, tags []s3.Tag) {
	// The prefix stands in the rule itself, in its filter, or in the filter's And element.
	p := r.Prefix
	if f := r.Filter; f != nil {
		p = f.Prefix
		if f.Tag != nil {
			tags = []s3.Tag{*f.Tag}
		}
		if f.And != nil {
			p = f.And.Prefix
			tags = f.And.Tags
		}
	}
	if p != nil {
		prefix = *p
	}
	return prefix, tags
}

// Object has the properties of a new version by which rules select it.
type Object struct {
	Key          string
	Tags         []s3.Tag
	KMS          bool // encrypted by SSE-KMS
	DeleteMarker bool
}

// matches reports whether the rule is enabled and selects the object. The object must have the
// rule's prefix and all of its tags. An object with SSE-KMS is selected only if the rule asks for
// such objects.
func (r *Rule) matches(o *Object) bool {
	prefix, tags := r.filter()
	if r.Status != enabled || !strings.HasPrefix(o.Key, prefix) {
		return false
	}
	if o.DeleteMarker {
		// A rule in the old format, which has no Filter, always replicates delete markers.
		return r.Filter == nil || r.Markers.on()
	}
	selectsKMS := r.Source != nil && r.Source.KMS.on()
	if o.KMS && !selectsKMS {
		return false
	}
	isMissing := func(t s3.Tag) bool { return !slices.Contains(o.Tags, t) }
	return !slices.ContainsFunc(tags, isMissing)
}

// Matches reports whether any rule selects the object for replication.
func (c *Configuration) Matches(o *Object) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.matches(o) })
}

// Covers reports whether the prefix of an enabled rule matches key. It ignores the rule's other
// conditions.
func (c *Configuration) Covers(key string) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool {
		prefix, _ := r.filter()
		return r.Status == enabled && strings.HasPrefix(key, prefix)
	})
}

// rulesFor returns the rules for an object: for each destination the one with the highest priority.
func (c *Configuration) rulesFor(o *Object) []*Rule {
	var found []*Rule
	for i := range c.Rules {
		r := &c.Rules[i]
		if !r.matches(o) {
			continue
		}
		at := slices.IndexFunc(found, func(f *Rule) bool { return f.To.Bucket == r.To.Bucket })
		switch {
		case at < 0:
			found = append(found, r)
		case r.Priority != nil && *r.Priority > *found[at].Priority:
			found[at] = r
		}
	}
	return found
}

const format = 1

// Encode returns the value of cluster.AttrReplication.
func (c *Configuration) Encode() ([]byte, error) {
	b, err := json.Marshal(c)
	return append([]byte{format}, b...), err
}

// Decode decodes the value of cluster.AttrReplication.
func Decode(b []byte) (*Configuration, error) {
	c := new(Configuration)
	if len(b) == 0 || b[0] != format || json.Unmarshal(b[1:], c) != nil {
		return nil, fault.Undecodable("replication: the configuration of a bucket", b, format)
	}
	return c, nil
}

// Status is the replication status of a version. The numbers are stored: only append new ones.
type Status byte

// The replication statuses of a version.
const (
	Pending   Status = 1
	Completed Status = 2
	Failed    Status = 3
	Replica   Status = 4
)

var statusNames = [...]string{Pending: "PENDING", Completed: "COMPLETED", Failed: "FAILED", Replica: "REPLICA"}

// Encode returns the value of cluster.AttrReplica for a version without copies.
func (s Status) Encode() []byte { return []byte{format, byte(s)} }

// StatusOf returns the status in a value of cluster.AttrReplica. It returns 0 if the value is
// missing or has an unknown format or status.
func StatusOf(b []byte) Status {
	// The first byte of the value is its format, and the second one is the status.
	if len(b) < 2 || b[0] != format || int(b[1]) >= len(statusNames) {
		return 0
	}
	return Status(b[1])
}

// Copies maps each destination of a version to the version id that its copy has there.
type Copies map[string]string

// encodeReplica returns the value of cluster.AttrReplica for a status and its copies. It returns
// nil for the status 0.
func encodeReplica(s Status, copies Copies) []byte {
	if s == 0 {
		return nil
	}
	b, err := json.Marshal(copies)
	if err != nil {
		panic(err) // a map of strings always marshals
	}
	return append(s.Encode(), b...)
}

// ofOriginal is a special key in the Copies of a replica. Its value is the bucket and the version
// id of the replica's original.
const ofOriginal = ""

// ReplicaOf returns the value of cluster.AttrReplica for a replica. The parameter "of" is the value
// of s3.ReplicaOfHeader, "" if the request has none.
func ReplicaOf(of string) []byte {
	if of == "" || len(of) > maxOriginalBytes {
		return Replica.Encode()
	}
	return encodeReplica(Replica, Copies{ofOriginal: of})
}

const maxOriginalBytes = 200

// copiesOf returns the copies that a value of cluster.AttrReplica lists. They are JSON, behind two
// bytes for the format and the status.
func copiesOf(b []byte) (c Copies) {
	if len(b) > 2 {
		// If the list is damaged, the version counts as having no copies. Then changes of its tags
		// are not replicated.
		_ = json.Unmarshal(b[2:], &c)
	}
	return c
}

// String returns the value of x-amz-replication-status, "" for none.
func (s Status) String() string { return statusNames[s] }
