package s3api

import (
	"net/url"

	"ostor/gateway/replication"
	"ostor/gateway/s3"
)

// This file has the XML documents for which the gateway's types do not suit a client: the gateway
// only writes them, or reads them into types that a client cannot fill. All other documents use the
// gateway's types.

// These are the values of Status for versioning, object lock and rules.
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
	Default *s3.DefaultRetention `xml:"Rule>DefaultRetention"` // nil if there is no default retention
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
	Filter *KeyFilter // nil selects all objects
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
	// Servers maps each destination bucket on another server to the endpoint of that server.
	// GetBucketReplication fills it, and PutBucketReplication ignores it.
	Servers url.Values `xml:"-"`
}

// ReplicationRule is the gateway's rule, with a field Markers that other packages can set.
type ReplicationRule struct {
	replication.Rule
	Markers *Switch `xml:"DeleteMarkerReplication"`
}

// Switch is an XML element whose Status is Enabled or Disabled.
type Switch struct{ Status string }
