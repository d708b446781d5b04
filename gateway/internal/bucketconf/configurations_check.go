package bucketconf

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"ostor/gateway/inventory"
	"ostor/gateway/s3"
)

// selection has the fields with which a configuration begins: its id, and the filter for the
// objects that it applies to.
type selection struct {
	ID     string        `xml:"Id"`
	Filter *objectFilter `xml:"Filter"` // nil if the configuration applies to all objects
}

// objectFilter selects objects by prefix, by tag, or by several conditions under And. A document
// sets only one of the three.
type objectFilter struct {
	Prefix *string  `xml:"Prefix"`
	Tags   []s3.Tag `xml:"Tag"`
	And    *struct {
		Prefix *string  `xml:"Prefix"`
		Tags   []s3.Tag `xml:"Tag"`
	} `xml:"And"`
}

var configurationID = regexp.MustCompile(`^[a-zA-Z0-9\-_.]+$`)

// check validates the id and the filter of a configuration. id is the id in the request's URL.
func (s *selection) check(id string) error {
	switch {
	case s.ID == "" || len(s.ID) > 64:
		return invalidConfiguration("InvalidConfigId",
			"Config Id should be more than 1 character and less than 64 characters in length.")
	case !configurationID.MatchString(s.ID):
		return invalidConfiguration("InvalidConfigId", "Config Id does not match the pattern "+configurationID.String())
	case s.ID != id:
		return s3.MalformedXML("The element Id differs from the id in the URL.")
	case s.Filter == nil:
		return nil
	}

	// The conditions stand either directly in the filter, or in its And element.
	f := s.Filter
	prefix := f.Prefix
	tags := f.Tags
	if f.And != nil {
		prefix = f.And.Prefix
		tags = f.And.Tags
	}
	hasTwoConditions := len(tags) >= 2 || (len(tags) == 1 && prefix != nil)
	switch {
	case f.And != nil && !hasTwoConditions:
		return invalidConfiguration("InvalidAnd", "Number of Prefixes and Tags combined cannot be less than 2. "+
			"And cannot contain less than 2 elements.")
	case len(tags) > s3.MaxObjectTags:
		return invalidConfiguration("InvalidAnd",
			"Number of tags should not be less than 1 and more than 10 within And.")
	case prefix != nil && *prefix == "":
		return invalidConfiguration("InvalidPrefix",
			"Filter Prefix should be set to a valid non-empty value or not set at all.")
	}
	// Check each tag alone: a filter may have a key twice, which CheckTags refuses in a list.
	for i := range tags {
		if err := s3.CheckTags(tags[i:i+1], 1); err != nil {
			return err
		}
	}
	return nil
}

// MetricsConfiguration asks for metrics of requests.
type MetricsConfiguration struct{ selection }

func (*MetricsConfiguration) XMLRoot() string { return "MetricsConfiguration" }

func (m *MetricsConfiguration) check(id string) error {
	err := m.selection.check(id)
	if e, ok := errors.AsType[*s3.Error](err); ok && !errors.Is(err, s3.ErrMalformedXML) {
		// For metrics, Amazon reports every invalid document as MalformedXML.
		return s3.MalformedXML(e.Message)
	}
	return err
}

// AnalyticsConfiguration asks for an analysis of storage classes, and can export it.
type AnalyticsConfiguration struct {
	selection
	Analysis *struct {
		Export *struct {
			Version string  `xml:"OutputSchemaVersion"`
			Format  string  `xml:"Destination>S3BucketDestination>Format"`
			Account string  `xml:"Destination>S3BucketDestination>BucketAccountId,omitempty"`
			Bucket  string  `xml:"Destination>S3BucketDestination>Bucket"`
			Prefix  *string `xml:"Destination>S3BucketDestination>Prefix"`
		} `xml:"DataExport"`
	} `xml:"StorageClassAnalysis"`
}

func (*AnalyticsConfiguration) XMLRoot() string { return "AnalyticsConfiguration" }

func (a *AnalyticsConfiguration) check(id string) error {
	if err := a.selection.check(id); err != nil {
		return err
	}
	if a.Analysis == nil {
		return invalidConfiguration("MissingStorageClassAnalysis", "Storage Class Analysis cannot be null.")
	}
	e := a.Analysis.Export
	if e == nil {
		return nil
	}
	bucket, isARN := strings.CutPrefix(e.Bucket, "arn:aws:s3:::")
	switch {
	case !isARN || s3.CheckExistingBucketName(bucket) != nil:
		return invalidConfiguration("InvalidDestination", "Invalid bucket ARN.")
	case e.Prefix != nil && *e.Prefix == "":
		return invalidConfiguration("InvalidDestination",
			"S3BucketDestination Prefix should be set with a valid non-empty value or not set at all.")
	}
	return nil
}

// TieringConfiguration moves objects of the class INTELLIGENT_TIERING to an archive.
type TieringConfiguration struct {
	selection
	Status   string `xml:"Status"`
	Tierings []struct {
		Days int    `xml:"Days"`
		Tier string `xml:"AccessTier"`
	} `xml:"Tiering"`
}

func (*TieringConfiguration) XMLRoot() string { return "IntelligentTieringConfiguration" }

func (t *TieringConfiguration) check(id string) error {
	if err := t.selection.check(id); err != nil {
		return err
	}
	if t.Filter != nil && t.Filter.And != nil {
		keys := map[string]bool{}
		for _, tag := range t.Filter.And.Tags {
			if keys[tag.Key] {
				return invalidConfiguration("InvalidAnd",
					"All Tag Keys in an And must be unique. Found duplicate entry for "+tag.Key+".")
			}
			keys[tag.Key] = true
		}
	}

	// Each tier may appear once, and has a minimum number of days.
	const archive, deep = "ARCHIVE_ACCESS", "DEEP_ARCHIVE_ACCESS"
	minDays := map[string]int{archive: 90, deep: 180}
	days := map[string]int{}
	for _, tiering := range t.Tierings {
		switch {
		case days[tiering.Tier] != 0:
			return invalidTier("All Access Tiers in a configuration must be unique. Found duplicate entry for " +
				tiering.Tier + ".")
		case tiering.Days < minDays[tiering.Tier]:
			return invalidTier("Days specified in " + tiering.Tier + " tier should not be less than " +
				strconv.Itoa(minDays[tiering.Tier]) + ".")
		case tiering.Days > 730:
			return invalidTier("Days specified in " + tiering.Tier + " tier should not be more than 730.")
		}
		days[tiering.Tier] = tiering.Days
	}
	if days[deep] != 0 && days[deep] <= days[archive] {
		return invalidTier("Days specified in DEEP_ARCHIVE_ACCESS should be greater than days specified in " +
			"ARCHIVE_ACCESS")
	}
	return nil
}

func invalidTier(message string) error { return invalidConfiguration("InvalidAccessTier", message) }

// InventoryConfiguration asks for lists of the objects of a bucket.
type InventoryConfiguration struct{ inventory.Configuration }

func (*InventoryConfiguration) XMLRoot() string { return "InventoryConfiguration" }

func (c *InventoryConfiguration) check(id string) error { return c.Check(id) }
