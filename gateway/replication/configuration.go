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
	// Owners has the id of the account that had each destination in this cluster when the
	// configuration was stored, by the name of the bucket. 0.5.0 stored none.
	Owners map[string]string `xml:"-" json:",omitempty"`
}

// XMLRoot implements [s3.Document].
func (*Configuration) XMLRoot() string { return "ReplicationConfiguration" }

// ServersHeader in a GetBucketReplication asks where the destinations are. In the reply it has the
// endpoint of each [Target] by bucket, encoded like a query. A target can be stored before its
// rules, so such a request succeeds without rules too.
const ServersHeader = "X-Ostor-Replication-Servers"

// Target is a bucket on another S3 server.
type Target struct {
	Endpoint  string // URL without a path
	Region    string
	AccessKey string
	KeyID     [8]byte // key of the cluster that has encrypted the secret
	Secret    []byte  // encrypted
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

// Filter has one member.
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
	Bucket       string // an ARN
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
	// maxDestinations keeps the ids of all copies of a version within its entry. Amazon allows as
	// many destinations as it has regions.
	maxDestinations = 200
	// slaMinutes is the only value that Amazon accepts for ReplicationTime and Metrics.
	slaMinutes = 15
)

func isStatus(s string) bool { return s == enabled || s == "Disabled" }

// ownerOf returns the account that must own a destination in this cluster, or "" if that is not
// known.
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

// BucketName returns the name of the bucket. The configuration was checked.
func (d *Destination) BucketName() string { return strings.TrimPrefix(d.Bucket, arnPrefix) }

func invalidRequest(message string) error { return s3.ErrInvalidRequest.With(message) }

func invalidArgument(message string) error { return s3.ErrInvalidArgument.With(message) }

// Check returns the error of Amazon when the document is not valid. It gives an id to the rules
// that have none.
func (c *Configuration) Check() error {
	if c.Role == "" || len(c.Rules) == 0 || len(c.Rules) > maxRules {
		return s3.MalformedXML("The configuration needs a Role that is not empty, and 1 to 1000 rules.")
	}
	ids := map[string]bool{}
	priorities := map[int]bool{}
	old := 0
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
		if r.Filter == nil {
			old++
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
	if old > 0 && old < len(c.Rules) {
		return s3.MalformedXML("Either all rules have a Filter, or all have a Prefix.")
	}
	return nil
}

func (r *Rule) check() error {
	if !isStatus(r.Status) || (r.Prefix == nil) == (r.Filter == nil) || !r.Existing.valid() || !r.Markers.valid() ||
		r.Source != nil && (!r.Source.KMS.valid() || !r.Source.Modification.valid()) {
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
	kms := r.Source != nil && r.Source.KMS.on()
	if kms != (r.To.Encryption != nil) {
		return invalidRequest("SseKmsEncryptedObjects and EncryptionConfiguration must be specified together.")
	}
	return nil
}

// checkVersion checks what only one version of the schema has.
func (r *Rule) checkVersion() error {
	const end = " for this version of Cross Region Replication configuration schema. Please refer to S3 Developer " +
		"Guide for more information."
	for _, f := range []struct {
		name  string
		given bool
	}{{"Priority", r.Priority != nil}, {"DeleteMarkerReplication", r.Markers != nil}} {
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
	f := r.Filter
	members := 0
	for _, given := range []bool{f.Prefix != nil, f.Tag != nil, f.And != nil} {
		if given {
			members++
		}
	}
	if members > 1 || *r.Priority < 0 {
		return s3.MalformedXML("A Filter has one condition or And, and Priority cannot be negative.")
	}
	_, tags := r.filter()
	if len(tags) > 0 && r.Markers.on() {
		return invalidRequest("Delete marker replication is not supported if any Tag filter is specified. Please " +
			"refer to S3 Developer Guide for more information.")
	}
	return s3.CheckTags(tags, s3.MaxObjectTags)
}

func (d *Destination) check() error {
	name, isARN := strings.CutPrefix(d.Bucket, arnPrefix)
	t := d.Time
	m := d.Metrics
	switch {
	case d.Bucket == "", t != nil && !isStatus(t.Status), m != nil && !isStatus(m.Status):
		return s3.ErrMalformedXML
	case !isARN || s3.CheckExistingBucketName(name) != nil:
		return invalidArgument("Invalid bucket ARN.")
	case t != nil && t.Minutes != slaMinutes, m != nil && m.Minutes != nil && *m.Minutes != slaMinutes:
		return invalidRequest("Time must be 15 minutes.")
	case t != nil && t.Status == enabled && (m == nil || m.Status != enabled):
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

// filter returns the prefix and the tags of the objects of a rule.
func (r *Rule) filter() (prefix string, tags []s3.Tag) {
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

// Object is what rules ask about a new version.
type Object struct {
	Key          string
	Tags         []s3.Tag
	KMS          bool // encrypted by SSE-KMS
	DeleteMarker bool
}

func (r *Rule) matches(o *Object) bool {
	prefix, tags := r.filter()
	if r.Status != enabled || !strings.HasPrefix(o.Key, prefix) {
		return false
	}
	if o.DeleteMarker {
		return r.Filter == nil || r.Markers.on() // version 1 always replicates them
	}
	if o.KMS && (r.Source == nil || !r.Source.KMS.on()) {
		return false
	}
	return !slices.ContainsFunc(tags, func(t s3.Tag) bool { return !slices.Contains(o.Tags, t) })
}

// Matches reports whether an object has a destination.
func (c *Configuration) Matches(o *Object) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.matches(o) })
}

// Covers reports whether some objects with a key have a destination.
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

// The statuses.
const (
	Pending   Status = 1
	Completed Status = 2
	Failed    Status = 3
	Replica   Status = 4
)

var statusNames = [...]string{Pending: "PENDING", Completed: "COMPLETED", Failed: "FAILED", Replica: "REPLICA"}

// Encode returns the value of cluster.AttrReplica for a version without copies.
func (s Status) Encode() []byte { return []byte{format, byte(s)} }

// StatusOf returns the status in cluster.AttrReplica: 0 for none, and for an unknown one.
func StatusOf(b []byte) Status {
	if len(b) < 2 || b[0] != format || int(b[1]) >= len(statusNames) {
		return 0
	}
	return Status(b[1])
}

// Copies has the version ids that the copies of a version have, by destination.
type Copies map[string]string

// encodeReplica returns the value of cluster.AttrReplica. Without a status there is none.
func encodeReplica(s Status, copies Copies) []byte {
	if s == 0 {
		return nil
	}
	b, err := json.Marshal(copies)
	if err != nil {
		panic(err) // it has only strings
	}
	return append(s.Encode(), b...)
}

// ofOriginal is the place of the original in the Copies of a replica.
const ofOriginal = ""

// ReplicaOf returns the value of cluster.AttrReplica for a replica. of is the value of
// s3.ReplicaOfHeader, "" if the request has none.
func ReplicaOf(of string) []byte {
	if of == "" || len(of) > maxOriginalBytes {
		return Replica.Encode()
	}
	return encodeReplica(Replica, Copies{ofOriginal: of})
}

const maxOriginalBytes = 200

// copiesOf returns the copies in cluster.AttrReplica.
func copiesOf(b []byte) (c Copies) {
	if len(b) > 2 {
		_ = json.Unmarshal(b[2:], &c) // without copies, changes of tags are not replicated
	}
	return c
}

// String returns the value of x-amz-replication-status, "" for none.
func (s Status) String() string { return statusNames[s] }
