package gateway

import (
	"encoding/xml"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// configurations is a kind of configuration of which a bucket can have several, each with an id.
// The gateway checks, stores and shows them, so that tools that manage buckets work. They have no
// effect: see docs/s3.md.
type configurations struct {
	attr     uint16
	element  string // name of the XML element of one configuration
	list     string // root element of the list
	document func() configuration
}

// configuration is the document of one configuration. encoding/xml reads and writes it.
type configuration interface {
	s3.Document
	// check returns an error when the document is not valid for the id in the URL.
	check(id string) error
}

var (
	requestMetrics = &configurations{cluster.AttrMetrics, "MetricsConfiguration", "ListMetricsConfigurationsResult",
		func() configuration { return new(metricsConfiguration) }}
	classAnalytics = &configurations{cluster.AttrAnalytics, "AnalyticsConfiguration",
		"ListBucketAnalyticsConfigurationsResult", func() configuration { return new(analyticsConfiguration) }}
	autoTiering = &configurations{cluster.AttrTiering, "IntelligentTieringConfiguration",
		"ListIntelligentTieringConfigurationsResult", func() configuration { return new(tieringConfiguration) }}
)

// Limits of one kind. Amazon allows 1000 configurations. Here they are in the record of the bucket,
// which has 60 KiB for everything. A hundred is also what Amazon lists at a time, so a list never
// needs a second page.
const (
	maxConfigurations      = 100
	maxConfigurationsBytes = 8 << 10
)

// invalidConfiguration returns an error with a code that only these configurations have.
func invalidConfiguration(code, message string) error {
	return &s3.Error{Code: code, Message: message, Status: http.StatusBadRequest}
}

// put answers PutBucket...Configuration.
func (k *configurations) put(g *Gateway, c *call) error {
	id, err := c.configurationID()
	if err != nil {
		return err
	}
	doc := k.document()
	if err := c.readDocument(maxSmallXML, doc); err != nil {
		return err
	}
	if err := doc.check(id); err != nil {
		return err
	}
	var b strings.Builder
	if err := xml.NewEncoder(&b).EncodeElement(doc, xml.StartElement{Name: xml.Name{Local: k.element}}); err != nil {
		return err
	}
	text := strings.TrimSuffix(strings.TrimPrefix(b.String(), "<"+k.element+">"), "</"+k.element+">")
	return k.change(g, c, func(list []string) ([]string, error) {
		if i := indexOfID(list, id); i >= 0 {
			list[i] = text
			return list, nil
		}
		return append(list, text), nil
	})
}

// delete answers DeleteBucket...Configuration.
func (k *configurations) delete(g *Gateway, c *call) error {
	id, err := c.configurationID()
	if err != nil {
		return err
	}
	return k.change(g, c, func(list []string) ([]string, error) {
		i := indexOfID(list, id)
		if i < 0 {
			return nil, s3.ErrNoSuchConfiguration
		}
		return slices.Delete(list, i, i+1), nil
	})
}

// change replaces the configurations of the bucket by those that edit returns.
func (k *configurations) change(g *Gateway, c *call, edit func(list []string) ([]string, error)) error {
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		list, err := decodeConfigurations(attr(b.Attrs, k.attr))
		if err != nil {
			return err
		}
		if list, err = edit(list); err != nil {
			return err
		}
		slices.Sort(list)
		value := encodeConfigurations(list)
		if len(list) > maxConfigurations || len(value) > maxConfigurationsBytes {
			return invalidConfiguration("TooManyConfigurations", "A bucket can have "+strconv.Itoa(maxConfigurations)+
				" configurations of this kind, with "+strconv.Itoa(maxConfigurationsBytes)+" bytes together.")
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, k.attr, value)
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// get answers GetBucket...Configuration.
func (k *configurations) get(_ *Gateway, c *call) error {
	list, err := decodeConfigurations(attr(c.bkt.Attrs, k.attr))
	if err != nil {
		return err
	}
	i := indexOfID(list, c.query.get("id"))
	if i < 0 {
		return s3.ErrNoSuchConfiguration
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin(k.element)
		x.Raw(list[i])
		x.Close(k.element)
	})
}

// getAll answers ListBucket...Configurations.
func (k *configurations) getAll(_ *Gateway, c *call) error {
	if c.query.get("continuation-token") != "" {
		return invalidConfiguration("MalformedContinuationToken", "The continuation-token you provided is invalid.")
	}
	list, err := decodeConfigurations(attr(c.bkt.Attrs, k.attr))
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin(k.list)
		x.Bool("IsTruncated", false)
		for _, text := range list {
			x.Open(k.element)
			x.Raw(text)
			x.Close(k.element)
		}
		x.Close(k.list)
	})
}

// configurationID returns the id in the URL of a change.
func (c *call) configurationID() (string, error) {
	id := c.query.get("id")
	if id == "" {
		return "", invalidConfiguration("InvalidConfigurationId", "The specified configuration id is invalid.")
	}
	return id, nil
}

// indexOfID returns the index of the configuration with this id, -1 if there is none.
func indexOfID(list []string, id string) int {
	return slices.IndexFunc(list, func(text string) bool { return strings.HasPrefix(text, "<Id>"+id+"</Id>") })
}

// selection begins each configuration: its id, and the objects that it is about.
type selection struct {
	ID     string        `xml:"Id"`
	Filter *objectFilter `xml:"Filter"` // nil: all objects
}

// objectFilter has one member.
type objectFilter struct {
	Prefix *string  `xml:"Prefix"`
	Tags   []s3.Tag `xml:"Tag"`
	And    *struct {
		Prefix *string  `xml:"Prefix"`
		Tags   []s3.Tag `xml:"Tag"`
	} `xml:"And"`
}

var configurationID = regexp.MustCompile(`^[a-zA-Z0-9\-_.]+$`)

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
	f := s.Filter
	prefix, tags := f.Prefix, f.Tags
	if f.And != nil {
		prefix, tags = f.And.Prefix, f.And.Tags
	}
	switch {
	case f.And != nil && (len(tags) == 0 || len(tags) == 1 && prefix == nil):
		return invalidConfiguration("InvalidAnd", "Number of Prefixes and Tags combined cannot be less than 2. "+
			"And cannot contain less than 2 elements.")
	case len(tags) > s3.MaxObjectTags:
		return invalidConfiguration("InvalidAnd",
			"Number of tags should not be less than 1 and more than 10 within And.")
	case prefix != nil && *prefix == "":
		return invalidConfiguration("InvalidPrefix",
			"Filter Prefix should be set to a valid non-empty value or not set at all.")
	}
	for i := range tags { // one by one, because a key may be there twice
		if err := s3.CheckTags(tags[i:i+1], 1); err != nil {
			return err
		}
	}
	return nil
}

// metricsConfiguration asks for metrics of requests.
type metricsConfiguration struct{ selection }

func (*metricsConfiguration) XMLRoot() string { return "MetricsConfiguration" }

func (m *metricsConfiguration) check(id string) error {
	err := m.selection.check(id)
	if err != nil && !errors.Is(err, s3.ErrMalformedXML) {
		return s3.MalformedXML(errorFor(err).Message) // Amazon has no other error here
	}
	return err
}

// analyticsConfiguration asks for an analysis of storage classes, and can export it.
type analyticsConfiguration struct {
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

func (*analyticsConfiguration) XMLRoot() string { return "AnalyticsConfiguration" }

func (a *analyticsConfiguration) check(id string) error {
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
	case !isARN || s3.CheckBucketName(bucket) != nil:
		return invalidConfiguration("InvalidDestination", "Invalid bucket ARN.")
	case e.Prefix != nil && *e.Prefix == "":
		return invalidConfiguration("InvalidDestination",
			"S3BucketDestination Prefix should be set with a valid non-empty value or not set at all.")
	}
	return nil
}

// tieringConfiguration moves objects of the class INTELLIGENT_TIERING to an archive.
type tieringConfiguration struct {
	selection
	Status   string `xml:"Status"`
	Tierings []struct {
		Days int    `xml:"Days"`
		Tier string `xml:"AccessTier"`
	} `xml:"Tiering"`
}

func (*tieringConfiguration) XMLRoot() string { return "IntelligentTieringConfiguration" }

func (t *tieringConfiguration) check(id string) error {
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
	const archive, deep = "ARCHIVE_ACCESS", "DEEP_ARCHIVE_ACCESS"
	least, days := map[string]int{archive: 90, deep: 180}, map[string]int{}
	for _, to := range t.Tierings {
		switch {
		case days[to.Tier] != 0:
			return invalidTier("All Access Tiers in a configuration must be unique. Found duplicate entry for " +
				to.Tier + ".")
		case to.Days < least[to.Tier]:
			return invalidTier("Days specified in " + to.Tier + " tier should not be less than " +
				strconv.Itoa(least[to.Tier]) + ".")
		case to.Days > 730:
			return invalidTier("Days specified in " + to.Tier + " tier should not be more than 730.")
		}
		days[to.Tier] = to.Days
	}
	if days[deep] != 0 && days[deep] <= days[archive] {
		return invalidTier("Days specified in DEEP_ARCHIVE_ACCESS should be greater than days specified in " +
			"ARCHIVE_ACCESS")
	}
	return nil
}

func invalidTier(message string) error { return invalidConfiguration("InvalidAccessTier", message) }
