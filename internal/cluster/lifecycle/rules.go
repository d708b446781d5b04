package lifecycle

import (
	"encoding/json"
	"time"

	"ostor/internal/fault"
)

// Configuration is the lifecycle configuration of a bucket. It is stored as JSON in
// cluster.AttrLifecycle, and S3 clients exchange it as XML.
type Configuration struct {
	Rules []Rule `xml:"Rule" json:"rules"`
	// MinimumSize is the value of x-amz-transition-default-minimum-object-size.
	MinimumSize string `xml:"-" json:"minimumSize,omitempty"`
}

// XMLRoot returns the name of the root element in S3's XML.
func (*Configuration) XMLRoot() string { return "LifecycleConfiguration" }

// Rule is one rule. It has a Prefix or a Filter, and at least one action.
type Rule struct {
	ID     string  `xml:"ID" json:"id"`
	Prefix *string `xml:"Prefix" json:"prefix,omitempty"` // S3's older alternative to Filter
	Filter *Filter `xml:"Filter" json:"filter,omitempty"`
	Status string  `xml:"Status" json:"status"` // Enabled or Disabled

	Expiration            *Expiration            `xml:"Expiration" json:"expiration,omitempty"`
	Transitions           []Transition           `xml:"Transition" json:"transitions,omitempty"`
	NoncurrentExpiration  *NoncurrentExpiration  `xml:"NoncurrentVersionExpiration" json:"noncurrent,omitempty"`
	NoncurrentTransitions []NoncurrentTransition `xml:"NoncurrentVersionTransition" json:"noncurrentMoves,omitempty"`
	AbortUploads          *AbortUploads          `xml:"AbortIncompleteMultipartUpload" json:"abort,omitempty"`
}

// Filter selects objects. All conditions that are set must hold. In S3's XML, a filter has either
// one condition, or an And with several.
type Filter struct {
	Prefix      *string `xml:"Prefix" json:"prefix,omitempty"`
	Tags        []Tag   `xml:"Tag" json:"tags,omitempty"`
	GreaterThan *int64  `xml:"ObjectSizeGreaterThan" json:"greaterThan,omitempty"`
	LessThan    *int64  `xml:"ObjectSizeLessThan" json:"lessThan,omitempty"`
	And         *Filter `xml:"And" json:"and,omitempty"`
}

// Tag is a tag that an object must have.
type Tag struct {
	Key   string `xml:"Key" json:"key"`
	Value string `xml:"Value" json:"value"`
}

// Expiration deletes current versions. One of its fields is set.
type Expiration struct {
	Days *int       `xml:"Days" json:"days,omitempty"`
	Date *time.Time `xml:"Date" json:"date,omitempty"`
	// ExpiredMarker removes delete markers that have no other versions behind them.
	ExpiredMarker *bool `xml:"ExpiredObjectDeleteMarker" json:"marker,omitempty"`
}

// Transition moves current versions to a storage class. Either Days or Date is set.
type Transition struct {
	Days         *int       `xml:"Days" json:"days,omitempty"`
	Date         *time.Time `xml:"Date" json:"date,omitempty"`
	StorageClass string     `xml:"StorageClass" json:"class"`

	// Class is the volume's number for StorageClass. It is 0 if the volume does not have that
	// class.
	Class uint8 `xml:"-" json:"number,omitempty"`
}

// NoncurrentExpiration deletes noncurrent versions, except the newest ones.
type NoncurrentExpiration struct {
	Days  *int `xml:"NoncurrentDays" json:"days,omitempty"`
	Newer *int `xml:"NewerNoncurrentVersions" json:"newer,omitempty"`
}

// NoncurrentTransition moves noncurrent versions to a storage class, except the newest ones.
type NoncurrentTransition struct {
	Days         *int   `xml:"NoncurrentDays" json:"days,omitempty"`
	Newer        *int   `xml:"NewerNoncurrentVersions" json:"newer,omitempty"`
	StorageClass string `xml:"StorageClass" json:"class"`
	Class        uint8  `xml:"-" json:"number,omitempty"`
}

// AbortUploads aborts multipart uploads that were not completed.
type AbortUploads struct {
	Days *int `xml:"DaysAfterInitiation" json:"days,omitempty"`
}

const format = 1

// Encode returns the value of cluster.AttrLifecycle: a format byte and a JSON object.
func (c *Configuration) Encode() ([]byte, error) {
	b, err := json.Marshal(c)
	return append([]byte{format}, b...), err
}

// Parse parses the result of Encode. It returns fault.Corrupt for other bytes.
func Parse(b []byte) (*Configuration, error) {
	if len(b) == 0 || b[0] != format {
		return nil, fault.Undecodable("the lifecycle configuration", b, format)
	}
	c := new(Configuration)
	if err := json.Unmarshal(b[1:], c); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "lifecycle rules")
	}
	return c, nil
}

// Conditions returns the conditions of a rule as one flat Filter, whichever form the rule has.
func (r *Rule) Conditions() *Filter {
	switch {
	case r.Filter == nil:
		return &Filter{Prefix: r.Prefix}
	case r.Filter.And != nil:
		return r.Filter.And
	}
	return r.Filter
}

// GiveFilters gives each rule a Filter, unless all rules have the older Prefix. S3 refuses a mix of
// both forms, and it refuses a rule that has neither.
func GiveFilters(c *Configuration) {
	GiveFiltersTo(c.Rules, func(r Rule) (prefix, filter bool) { return r.Prefix != nil, r.Filter != nil },
		func(r Rule) Rule {
			r.Filter = &Filter{Prefix: r.Prefix}
			r.Prefix = nil
			return r
		})
}

// GiveFiltersTo gives each rule a Filter, unless all rules have only the older Prefix. It is
// GiveFilters for rules of any type. The parameter "has" says which of the two forms a rule has.
// withFilter returns a copy of a rule whose Prefix has moved into a new Filter.
func GiveFiltersTo[R any](rules []R, has func(R) (prefix, filter bool), withFilter func(R) R) {
	onlyPrefixes := true
	for _, r := range rules {
		if prefix, filter := has(r); filter || !prefix {
			onlyPrefixes = false
			break
		}
	}
	if onlyPrefixes {
		return
	}
	for i, r := range rules {
		if _, filter := has(r); !filter {
			rules[i] = withFilter(r)
		}
	}
}
