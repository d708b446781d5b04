package s3api

import (
	"net/url"

	"ostor/gateway/replication"
	"ostor/gateway/s3"
)

// The gateway only writes the documents of this file, or reads them into types that a client cannot
// fill. All other documents use the gateway's types.

// The states of versioning, of object lock and of rules.
const (
	Enabled   = "Enabled"
	Disabled  = "Disabled"
	Suspended = "Suspended"
)

// ACL says who owns a bucket or an object, and who has access to it.
type ACL struct {
	Owner  s3.Owner
	Grants []Grant `xml:"AccessControlList>Grant"`
}

// Grant gives a permission, such as FULL_CONTROL.
type Grant struct {
	Grantee    Grantee
	Permission string
}

// Grantee is a group if it has a URI, and otherwise an account.
type Grantee struct{ ID, DisplayName, URI string }

// TagSet has the tags of a bucket or an object.
type TagSet struct {
	Tags []s3.Tag `xml:"TagSet>Tag"`
}

// Lock is the object lock of a bucket.
type Lock struct {
	Status  string               `xml:"ObjectLockEnabled"`
	Default *s3.DefaultRetention `xml:"Rule>DefaultRetention"` // nil = none
}

// Encryption is how a bucket encrypts new objects.
type Encryption struct {
	Algorithm string `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
	KMSKey    string `xml:"Rule>ApplyServerSideEncryptionByDefault>KMSMasterKeyID,omitempty"`
}

// Notifications are the rules for the events of a bucket.
type Notifications struct {
	Topics    []Topic    `xml:"TopicConfiguration"`
	Queues    []Verbatim `xml:"QueueConfiguration"`
	Functions []Verbatim `xml:"CloudFunctionConfiguration"`
}

// Verbatim is an element that is sent back as it was read.
type Verbatim struct {
	XML string `xml:",innerxml"`
}

// Topic is a rule that sends events to a target.
type Topic struct {
	ID     string     `xml:"Id,omitempty"`
	ARN    string     `xml:"Topic"`
	Events []string   `xml:"Event"`
	Filter *KeyFilter // nil = all objects
}

// KeyFilter selects the objects that match all of its rules.
type KeyFilter struct {
	Rules []FilterRule `xml:"S3Key>FilterRule"`
}

// FilterRule is a "prefix" or a "suffix" of keys.
type FilterRule struct{ Name, Value string }

// Replication says where the objects of a bucket are copied to.
type Replication struct {
	Role  string
	Rules []ReplicationRule `xml:"Rule"`
	// Servers has the endpoints of the destinations on other servers, by bucket. It is only read.
	Servers url.Values `xml:"-"`
}

// ReplicationRule is the gateway's rule, with a field Markers that other packages can set.
type ReplicationRule struct {
	replication.Rule
	Markers *Switch `xml:"DeleteMarkerReplication"`
}

// Switch is Enabled or Disabled.
type Switch struct{ Status string }
