package inventory

import (
	"net/http"
	"regexp"
	"slices"
	"time"

	"ostor/gateway/s3"
)

// Configuration is the document of PutBucketInventoryConfiguration.
type Configuration struct {
	ID          string      `xml:"Id"`
	Destination destination `xml:"Destination>S3BucketDestination"`
	Enabled     *bool       `xml:"IsEnabled"`
	Prefix      *string     `xml:"Filter>Prefix"` // nil: all objects
	Versions    string      `xml:"IncludedObjectVersions"`
	Fields      []string    `xml:"OptionalFields>Field,omitempty"`
	Frequency   string      `xml:"Schedule>Frequency"`
}

type destination struct {
	Account    string      `xml:"AccountId,omitempty"`
	Bucket     string      `xml:"Bucket"` // the ARN of the target bucket
	Format     string      `xml:"Format"`
	Prefix     string      `xml:"Prefix,omitempty"`
	Encryption *encryption `xml:"Encryption"`
}

type encryption struct {
	Managed *struct{} `xml:"SSE-S3"`
	KMS     *struct {
		KeyID string `xml:"KeyId"`
	} `xml:"SSE-KMS"`
}

const (
	allVersions = "All"
	weekly      = "Weekly"
)

var bucketARN = regexp.MustCompile(`^arn:[a-z0-9-]+:s3:::(.+)$`)

// Check returns an error when the document is not valid for the id in the URL.
func (c *Configuration) Check(id string) error {
	d := &c.Destination
	// A value that the schema does not allow gets the error MalformedXML.
	if !slices.Contains([]string{"CSV", "ORC", "Parquet"}, d.Format) || c.Enabled == nil ||
		!slices.Contains([]string{"Daily", weekly}, c.Frequency) ||
		!slices.Contains([]string{allVersions, "Current"}, c.Versions) {
		return s3.ErrMalformedXML
	}
	if c.Prefix != nil && *c.Prefix == "" {
		return s3.MalformedXML("The Prefix of a Filter cannot be empty. Leave out the Filter for all objects.")
	}
	if e := d.Encryption; e != nil && (e.Managed == nil) == (e.KMS == nil) { // exactly one must be set
		return s3.ErrMalformedXML
	}
	for _, name := range c.Fields {
		known := slices.ContainsFunc(columns, func(f column) bool { return f.name == name && f.optional })
		if !known {
			return s3.ErrMalformedXML
		}
	}
	switch {
	case c.ID == "" || c.ID != id:
		return &s3.Error{Code: "IdMismatch", Status: http.StatusBadRequest,
			Message: "Document ID does not match the specified configuration ID."}
	case !bucketARN.MatchString(d.Bucket) || s3.CheckExistingBucketName(c.Target()) != nil:
		return &s3.Error{Code: "InvalidS3DestinationBucket", Status: http.StatusBadRequest,
			Message: "Invalid bucket ARN."}
	case d.Format != "CSV":
		return s3.ErrNotImplemented.With("Inventories are only written as CSV.")
	case len(d.Prefix)+len(c.ID)+addedToKey > s3.MaxKeyBytes:
		return s3.ErrInvalidRequest.With("The Prefix of the destination leaves no room for the keys of the inventory.")
	case c.Prefix != nil:
		return s3.CheckRulePrefix(*c.Prefix)
	}
	return nil
}

// addedToKey is the least number of bytes that the key of a data file has besides the destination's
// prefix and the configuration's id. "abc" stands for the shortest bucket name.
const addedToKey = len("abc//data/00000000-0000-0000-0000-000000000000.csv.gz")

// Target returns the name of the bucket that gets the inventory.
func (c *Configuration) Target() string { return bucketARN.FindStringSubmatch(c.Destination.Bucket)[1] }

// due reports whether there is an inventory on a day. Weekly ones are made on Sundays.
func (c *Configuration) due(day time.Time) bool {
	if !*c.Enabled {
		return false
	}
	return c.Frequency != weekly || day.Weekday() == time.Sunday
}
