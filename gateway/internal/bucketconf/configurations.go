package bucketconf

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/inventory"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

// Kind is a kind of configuration of which a bucket can have several, each with an id. Only
// inventories have an effect. The others are checked, stored and shown, so that tools that manage
// buckets work: see docs/reference/s3.md.
type Kind struct {
	attr     uint16
	element  string // name of the XML element of one configuration
	list     string // name of the root element in the reply that lists the configurations
	document func() Document
}

// Document is the document of one configuration. encoding/xml reads and writes it.
type Document interface {
	s3.Document
	// check returns an error if the document is invalid, or if its id differs from the id in the
	// URL.
	check(id string) error
}

// The kinds of configurations.
var (
	Metrics = &Kind{cluster.AttrMetrics, "MetricsConfiguration", "ListMetricsConfigurationsResult",
		func() Document { return new(MetricsConfiguration) }}
	Analytics = &Kind{cluster.AttrAnalytics, "AnalyticsConfiguration", "ListBucketAnalyticsConfigurationsResult",
		func() Document { return new(AnalyticsConfiguration) }}
	Tiering = &Kind{cluster.AttrTiering, "IntelligentTieringConfiguration",
		"ListIntelligentTieringConfigurationsResult", func() Document { return new(TieringConfiguration) }}
	Inventory = &Kind{cluster.AttrInventory, "InventoryConfiguration", "ListInventoryConfigurationsResult",
		func() Document { return new(InventoryConfiguration) }}
)

// These limits apply to each kind of configuration separately, as at Amazon.
const (
	maxConfigurations  = 1000 // the most configurations in a bucket
	pageConfigurations = 100  // the most configurations in one page of a listing
)

// Attribute returns the id of the bucket attribute that stores the configurations of this kind. A
// large value is stored outside of the bucket's record (see package overflow). The caller must load
// the whole value into the bucket before it calls Put, Delete, Get or List.
func (k *Kind) Attribute() uint16 { return k.attr }

// CheckID refuses a request that changes a configuration if the configuration id in its URL is
// empty.
func CheckID(id string) error {
	if id == "" {
		return invalidConfiguration("InvalidConfigurationId", "The specified configuration id is invalid.")
	}
	return nil
}

// NewDocument returns an empty document of this kind, to decode into.
func (k *Kind) NewDocument() Document { return k.document() }

// Check validates a document against the id in the request's URL. It returns the XML inside of the
// document's root element, which is the text that Put stores.
func (k *Kind) Check(id string, doc Document) (text string, err error) {
	if err := doc.check(id); err != nil {
		return "", err
	}
	var b strings.Builder
	if err := xml.NewEncoder(&b).EncodeElement(doc, xml.StartElement{Name: xml.Name{Local: k.element}}); err != nil {
		return "", err
	}
	inner := strings.TrimPrefix(b.String(), "<"+k.element+">")
	return strings.TrimSuffix(inner, "</"+k.element+">"), nil
}

// Put adds a configuration to the record of a bucket, or replaces the one with this id. text is the
// XML that Check has returned for the configuration.
func (k *Kind) Put(b *cluster.Bucket, id, text string) error {
	list, err := k.texts(b)
	if err != nil {
		return err
	}
	if i := indexOfID(list, id); i >= 0 {
		list[i] = text
		return k.store(b, list)
	}
	return k.store(b, append(list, text))
}

// Delete removes a configuration from the record of a bucket.
func (k *Kind) Delete(b *cluster.Bucket, id string) error {
	list, i, err := k.find(b, id)
	if err != nil {
		return err
	}
	return k.store(b, slices.Delete(list, i, i+1))
}

// Get returns a function that writes the configuration with this id as the reply of a request such
// as GetBucketMetricsConfiguration.
func (k *Kind) Get(b *cluster.Bucket, id string) (func(*s3.XML), error) {
	list, i, err := k.find(b, id)
	if err != nil {
		return nil, err
	}
	return func(x *s3.XML) {
		x.Begin(k.element)
		x.Raw(list[i])
		x.Close(k.element)
	}, nil
}

// List returns a function that writes one page of the reply of a request such as
// ListBucketMetricsConfigurations. token is the continuation token, or "" for the first page.
func (k *Kind) List(b *cluster.Bucket, token string) (func(*s3.XML), error) {
	list, err := k.texts(b)
	if err != nil {
		return nil, err
	}
	// A continuation token is the Id element of the last configuration on the previous page.
	if token != "" {
		last, err := base64.RawURLEncoding.DecodeString(token)
		if err != nil || !strings.HasPrefix(string(last), "<Id>") || !strings.HasSuffix(string(last), "</Id>") {
			return nil, invalidConfiguration("MalformedContinuationToken",
				"The continuation-token you provided is invalid.")
		}
		list = slices.DeleteFunc(list, func(text string) bool { return idElement(text) <= string(last) })
	}
	next := ""
	if len(list) > pageConfigurations {
		list = list[:pageConfigurations]
		next = base64.RawURLEncoding.EncodeToString([]byte(idElement(list[len(list)-1])))
	}
	return func(x *s3.XML) {
		x.Begin(k.list)
		x.Bool("IsTruncated", next != "")
		x.Optional("ContinuationToken", token)
		x.Optional("NextContinuationToken", next)
		for _, text := range list {
			x.Open(k.element)
			x.Raw(text)
			x.Close(k.element)
		}
		x.Close(k.list)
	}, nil
}

// idElement returns the Id element, with which the text of each configuration begins. Stored lists
// of configurations are sorted by this element.
func idElement(text string) string {
	start, _, _ := strings.Cut(text, "</Id>")
	return start + "</Id>"
}

// Inventories returns the inventory configurations of a bucket.
func Inventories(b *cluster.Bucket) ([]*inventory.Configuration, error) {
	list, err := Inventory.texts(b)
	if err != nil {
		return nil, err
	}
	all := make([]*inventory.Configuration, len(list))
	for i, text := range list {
		all[i] = new(inventory.Configuration)
		// The stored text has no root element, so wrap it in one. The name of that element does not
		// matter.
		if err := xml.Unmarshal([]byte("<I>"+text+"</I>"), all[i]); err != nil {
			return nil, errAttr
		}
	}
	return all, nil
}

// texts returns the XML text of each configuration of this kind that the bucket has.
func (k *Kind) texts(b *cluster.Bucket) ([]string, error) {
	return decodeConfigurations(cluster.GetAttribute(b.Attrs, k.attr))
}

// find returns all configurations, and the index of the one with this id.
func (k *Kind) find(b *cluster.Bucket, id string) (list []string, i int, err error) {
	list, err = k.texts(b)
	if err != nil {
		return nil, 0, err
	}
	i = indexOfID(list, id)
	if i < 0 {
		return nil, 0, s3.ErrNoSuchConfiguration
	}
	return list, i, nil
}

// store sorts the configurations, checks their number and size, and writes them to the bucket's
// record.
func (k *Kind) store(b *cluster.Bucket, list []string) error {
	slices.Sort(list)
	value := encodeConfigurations(list)
	switch {
	case len(list) > maxConfigurations:
		return invalidConfiguration("TooManyConfigurations", "You are attempting to create a new configuration but "+
			"have already reached the "+strconv.Itoa(maxConfigurations)+"-configuration limit.")
	case len(value) > overflow.MaxDeferredBytes:
		return invalidConfiguration("TooManyConfigurations", "The configurations of this kind can have "+
			strconv.Itoa(overflow.MaxDeferredBytes>>20)+" MiB together in a bucket.")
	}
	b.Attrs = cluster.SetAttribute(b.Attrs, k.attr, value)
	return nil
}

// indexOfID returns the index of the configuration with this id, -1 if there is none.
func indexOfID(list []string, id string) int {
	var escaped strings.Builder
	_ = xml.EscapeText(&escaped, []byte(id)) // a Builder never fails
	start := "<Id>" + escaped.String() + "</Id>"
	return slices.IndexFunc(list, func(text string) bool { return strings.HasPrefix(text, start) })
}

// invalidConfiguration returns an error with a code that only these configurations have.
func invalidConfiguration(code, message string) error {
	return &s3.Error{Code: code, Message: message, Status: http.StatusBadRequest}
}

const formatConfigurations = 1

// encodeConfigurations returns the value of the bucket attribute that stores the configurations of
// one Kind, or nil if there are none. Each text is the XML inside of a configuration's root
// element.
func encodeConfigurations(texts []string) []byte {
	if len(texts) == 0 {
		return nil
	}
	size := 1
	for _, text := range texts {
		size += binary.MaxVarintLen32 + len(text)
	}
	b := append(make([]byte, 0, size), formatConfigurations)
	for _, text := range texts {
		b = appendString(b, text)
	}
	return b
}

// decodeConfigurations is the inverse of encodeConfigurations.
func decodeConfigurations(b []byte) (texts []string, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != formatConfigurations {
		return nil, fault.Undecodable("gateway: the list of configurations", b, formatConfigurations)
	}
	for b = b[1:]; len(b) > 0; {
		var text string
		text, b, err = cutString(b)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}
