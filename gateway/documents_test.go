package gateway

import (
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/testkit/must"
)

// TestDocumentsOfSDK parses each XML request document as the AWS SDK writes it when all of its
// fields are set. Each element and each value of an enumeration must reach the handler, unless
// refusedOfSDK or unreadOfSDK lists it. The test then misspells each element, repeats it, and gives
// it stray content, which the parser must refuse.
//
// TestRecordedDocuments in integration/s3 records the documents. In the recorded documents each
// list has two items, and each enumeration has all its values, joined by "|".
func TestDocumentsOfSDK(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/sdk-documents.txt")
	must.Succeed(t, err)

	// Each line of the file has the name of an operation, a space, and a document.
	recorded := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		operation, document, _ := strings.Cut(line, " ")
		recorded[operation] = append(recorded[operation], document)
	}
	got := slices.Sorted(maps.Keys(recorded))
	want := slices.Sorted(maps.Keys(documentsOfSDK))
	if !slices.Equal(got, want) {
		t.Fatalf("documents are recorded for %v, want %v", got, want)
	}
	for operation, d := range documentsOfSDK {
		t.Run(operation, func(t *testing.T) {
			for _, document := range recorded[operation] {
				parseNode(t, []byte(document)).walk(nil, func(path []*node) { d.check(t, path) })
			}
		})
	}
}

// documentsOfSDK has the Go type into which the gateway decodes the document of each operation.
var documentsOfSDK = map[string]sdkDocument{
	"CompleteMultipartUpload":                  documentOf[s3.CompleteMultipartUpload](),
	"CreateBucket":                             documentOf[s3.CreateBucketConfiguration](),
	"DeleteObjects":                            documentOf[s3.Delete](),
	"PutBucketAbac":                            documentOf[bucketconf.ABAC](),
	"PutBucketAccelerateConfiguration":         documentOf[bucketconf.Accelerate](),
	"PutBucketAcl":                             documentOf[anyACL](),
	"PutBucketAnalyticsConfiguration":          documentOf[bucketconf.AnalyticsConfiguration](),
	"PutBucketCors":                            documentOf[s3.CORSConfiguration](),
	"PutBucketEncryption":                      documentOf[s3.BucketEncryption](),
	"PutBucketIntelligentTieringConfiguration": documentOf[bucketconf.TieringConfiguration](),
	"PutBucketInventoryConfiguration":          documentOf[bucketconf.InventoryConfiguration](),
	"PutBucketLifecycleConfiguration":          documentOf[lifecycle.Configuration](),
	"PutBucketLogging":                         documentOf[s3.BucketLoggingStatus](),
	"PutBucketMetricsConfiguration":            documentOf[bucketconf.MetricsConfiguration](),
	"PutBucketNotificationConfiguration":       documentOf[bucketconf.Notification](),
	"PutBucketOwnershipControls":               documentOf[s3.OwnershipControls](),
	"PutBucketReplication":                     documentOf[replication.Configuration](),
	"PutBucketRequestPayment":                  documentOf[s3.RequestPaymentConfiguration](),
	"PutBucketTagging":                         documentOf[s3.Tagging](),
	"PutBucketVersioning":                      documentOf[s3.VersioningConfiguration](),
	"PutBucketWebsite":                         documentOf[s3.WebsiteConfiguration](),
	"PutObjectLegalHold":                       documentOf[s3.LegalHold](),
	"PutObjectLockConfiguration":               documentOf[s3.LockConfiguration](),
	"PutObjectRetention":                       documentOf[s3.ObjectRetention](),
	"PutPublicAccessBlock":                     documentOf[s3.PublicAccessBlock](),
	"RestoreObject":                            documentOf[restoreRequest](),
	"UpdateObjectEncryption":                   documentOf[objectEncryption](),
}

// These lists say where ostor's parser differs from the SDK's model of the XML documents. Each item
// matches the end of an element's path. An item of the form PATH=VALUE matches only that value.
var (
	// refusedOfSDK has the elements and values that the parser refuses. The algorithms aws:fsx and
	// aws:backup are for objects of other Amazon services.
	refusedOfSDK = []string{"/AccessPointArn", "/DefaultEventHold", "/EventHold", "/EventHoldDuration",
		"RestoreRequest/Type", "/SelectParameters", "/OutputLocation", "/Not", "/UseSourceMultiRegionKey",
		"/SSEAlgorithm=aws:fsx", "/SSEAlgorithm=aws:backup"}

	// unreadOfSDK has the elements whose values need not reach the handler. The handler of
	// CreateBucket refuses Location and Bucket without reading their values.
	unreadOfSDK = []string{"/DisplayName", "RestoreRequest", "AccessControlPolicy",
		"CreateBucketConfiguration/Location", "CreateBucketConfiguration/Bucket"}

	// emptyOfSDK has the elements that may be empty.
	emptyOfSDK = []string{"/Quiet", "/MaxAgeSeconds", "/Priority", "/BucketKeyEnabled", "/ExpiredObjectDeleteMarker",
		"PublicAcls", "/BlockPublicPolicy", "/RestrictPublicBuckets"}

	// lenientOfSDK has the elements in which the parser accepts unknown child elements.
	lenientOfSDK = []string{"/Part", "AccessControlPolicy/Owner", "/Grantee"}

	// singleOfSDK has the lists that may have only one item.
	singleOfSDK = []string{"OwnershipControls/Rule", "ServerSideEncryptionConfiguration/Rule"}

	// exclusiveOfSDK has, for each parent element, the children that exclude each other. The SDK's
	// model lacks this information, so it comes from Amazon's API reference.
	exclusiveOfSDK = map[string][]string{
		"Filter":                        {"Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan", "And"},
		"ReplicationConfiguration/Rule": {"Filter", "Prefix"},
		"Expiration":                    {"Days", "Date", "ExpiredObjectDeleteMarker"},
		"/Transition":                   {"Days", "Date"},
		"DefaultRetention":              {"Days", "Years"},
		"TargetObjectKeyFormat":         {"SimplePrefix", "PartitionedPrefix"},
		"Destination/Encryption":        {"SSE-S3", "SSE-KMS"},
	}
)

// anyACL stands for the document that [s3.ParseACL] reads. It has no fields, so decoding it only
// checks the document against the schema.
type anyACL struct{}

func (*anyACL) XMLRoot() string { return "AccessControlPolicy" }

// sdkDocument stands for one kind of request document. Its function empty returns a new value of
// the type into which the gateway decodes that document.
type sdkDocument struct{ empty func() s3.Document }

// documentOf returns the sdkDocument for the type Doc. *Doc must implement s3.Document.
func documentOf[Doc any]() sdkDocument {
	return sdkDocument{empty: func() s3.Document { return any(new(Doc)).(s3.Document) }}
}

// check tests how the parser treats valid and malformed variants of one element. path leads from
// the root of a recorded document to that element.
func (d sdkDocument) check(t *testing.T, path []*node) {
	if isLeaf := len(path[len(path)-1].Children) == 0; isLeaf {
		d.checkValues(t, path)
	}
	if !within(path, refusedOfSDK) {
		d.checkWrongForms(t, path)
	}
}

// decodeWith renders a valid document, replaces the last element of path with the XML in element,
// and decodes the result. line is the text, such as "line 3:", with which an error should point to
// the replaced element.
func (d sdkDocument) decodeWith(path []*node, element string) (doc s3.Document, line string, err error) {
	// render leaves a NUL byte where the last element of path would be.
	before, after, _ := strings.Cut(render(path[:1], path), "\x00")
	line = fmt.Sprintf("line %d:", 1+strings.Count(before, "\n"))
	doc = d.empty()
	err = s3.DecodeXML(strings.NewReader(before+element+after), maxSmallXML, doc)
	return doc, line, err
}

// checkValues tries each recorded value of the last element of path. The parser must refuse the
// value if refusedOfSDK says so, and otherwise pass it on to the handler.
func (d sdkDocument) checkValues(t *testing.T, path []*node) {
	n := path[len(path)-1]
	// The recorded text of an enumeration has all its values, joined by "|".
	for value := range strings.SplitSeq(n.Text, "|") {
		doc, _, err := d.decodeWith(path, xmlElement(n.XMLName.Local, value))
		switch at := pathName(path) + "=" + value; {
		case within(path, refusedOfSDK) || endsWith(at, refusedOfSDK):
			// An empty value or OFF does not ask for the missing feature, so the parser may accept
			// it.
			asksForNothing := value == "" || value == "OFF"
			if err == nil && !asksForNothing {
				t.Errorf("%s is accepted", at)
			}
		case err != nil:
			t.Errorf("%s: %v", at, err)
		case !within(path, unreadOfSDK) && !hasValue(t, doc, path, value):
			t.Errorf("%s is accepted, but the handler does not get it", at)
		}
	}
}

// checkWrongForms tries malformed variants of the last element of path. Each must cause
// MalformedXML with the line and the cause, unless emptyOfSDK or lenientOfSDK allows the variant.
func (d sdkDocument) checkWrongForms(t *testing.T, path []*node) {
	name := path[len(path)-1].XMLName.Local
	// harmless says whether the parser accepts the empty element, and the element with an unknown
	// child. Its keys are those that wrongForms gives to these two variants.
	harmless := map[string]bool{
		name + ` is ""`: endsWith(pathName(path), emptyOfSDK),
		"Stray":         endsWith(pathName(path), lenientOfSDK),
	}
	for cause, element := range wrongForms(path) {
		_, line, err := d.decodeWith(path, element)
		if harmless[cause] {
			if err != nil {
				t.Errorf("%s as %s: %v", pathName(path), element, err)
			}
			continue
		}
		if !errors.Is(err, s3.ErrMalformedXML) || !strings.Contains(err.Error(), line) ||
			!strings.Contains(err.Error(), cause) {
			t.Errorf("%s as %s: got %v, want %s and %s", pathName(path), element, err, line, cause)
		}
	}
}

// wrongForms returns malformed variants of the last element of path. The key of each variant is a
// text that the parser's error must contain.
func wrongForms(path []*node) map[string]string {
	n := path[len(path)-1]
	name := n.XMLName.Local
	content := n.content(path, nil) // the valid XML inside the element
	isRoot := len(path) == 1

	// Add an unknown child, a name in lower case, an unknown attribute, and unexpected text.
	wrong := map[string]string{"Stray": xmlElement(name, "<Stray/>"+content)}
	// Root elements are not misspelled here, because TestNamesOfRoots in package s3 does that.
	if !isRoot {
		wrong[strings.ToLower(name)] = xmlElement(strings.ToLower(name), content)
	}
	if name != "Grantee" { // Only a Grantee may have XML attributes.
		wrong["attribute stray"] = "<" + name + ` stray="1">` + content + "</" + name + ">"
	}
	if n.Text == "" {
		wrong[`text "stray"`] = xmlElement(name, "stray"+content)
	}

	// Give a number or boolean an empty and an invalid value. In the recorded documents, every
	// number is 7 and every boolean is true. The parser reads SSE-KMS/BucketKeyEnabled as text, and
	// leaves the check to the handler.
	isNumberOrBool := n.Text == "7" || n.Text == "true"
	if isNumberOrBool && !strings.HasSuffix(pathName(path), "KMS/BucketKeyEnabled") {
		wrong[name+` is ""`] = xmlElement(name, "")
		wrong[name+` is "7d"`] = xmlElement(name, "7d")
	}

	// Repeat the element, unless it is an item of a list. A recorded list has two items. Both
	// copies are on one line, so that the error names the expected line.
	mayRepeat := !isRoot && path[len(path)-2].count(name) != 1 && !endsWith(pathName(path), singleOfSDK)
	if !mayRepeat {
		oneLine := xmlElement(name, strings.ReplaceAll(content, "\n", ""))
		wrong[name] = oneLine + oneLine
	}
	return wrong
}

func xmlElement(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }

// hasValue reports whether the decoded document doc has value in the element at path. It finds out
// by encoding doc as XML again.
func hasValue(t *testing.T, doc s3.Document, path []*node, value string) (found bool) {
	var b strings.Builder
	if err := xml.NewEncoder(&b).EncodeElement(doc, xml.StartElement{Name: path[0].XMLName}); err != nil {
		t.Fatal(err)
	}
	parseNode(t, []byte(b.String())).walk(nil, func(p []*node) {
		if pathName(p) == pathName(path) && p[len(p)-1].Text == value {
			found = true
		}
	})
	return found
}

// node is an element of any XML document, with the elements that it contains.
type node struct {
	XMLName  xml.Name
	Text     string  `xml:",chardata"`
	Children []*node `xml:",any"`
}

// parseNode parses an XML document, and returns its root element.
func parseNode(t *testing.T, doc []byte) *node {
	n := new(node)
	if err := xml.Unmarshal(doc, n); err != nil {
		t.Fatal(err)
	}
	return n
}

// walk calls visit with the path to n, and with the path to each element below n. The parameter
// "above" has the ancestors of n, beginning with the root. Of adjacent elements with the same name,
// walk visits only the first.
func (n *node) walk(above []*node, visit func(path []*node)) {
	path := append(slices.Clip(above), n)
	visit(path)
	for i, c := range n.Children {
		if i == 0 || n.Children[i-1].XMLName != c.XMLName {
			c.walk(path, visit)
		}
	}
}

// count returns how many children of n have the given name.
func (n *node) count(name string) (count int) {
	for _, c := range n.Children {
		if c.XMLName.Local == name {
			count++
		}
	}
	return count
}

// render returns the XML of the last element of path. target is the path to an element that the
// caller wants to replace, or nil. The XML has a NUL byte in place of that element.
func render(path, target []*node) string {
	n := path[len(path)-1]
	if len(target) > 0 && n == target[len(target)-1] {
		return "\x00"
	}
	return "<" + n.XMLName.Local + ">" + n.content(path, target) + "</" + n.XMLName.Local + ">"
}

// content returns the XML between the tags of n: the first of its recorded values, and then each
// child on a new line. path leads from the root to n. content leaves out the children that would
// make the document invalid, unless they are in target, the path to the element under test.
func (n *node) content(path, target []*node) string {
	text, _, _ := strings.Cut(n.Text, "|")
	var exclusive []string
	for parent, names := range exclusiveOfSDK {
		if strings.HasSuffix(pathName(path), parent) {
			exclusive = names
		}
	}
	isExclusive := func(c *node) bool { return slices.Contains(exclusive, c.XMLName.Local) }

	// Only one of the children that exclude each other may appear. That is the child which leads to
	// the element under test, or else the first of them.
	exclusiveChosen := slices.ContainsFunc(n.Children, func(c *node) bool {
		return isExclusive(c) && slices.Contains(target, c)
	})
	for i, c := range n.Children {
		below := append(slices.Clip(path), c)
		second := i > 0 && n.Children[i-1].XMLName == c.XMLName
		excluded := exclusiveChosen && isExclusive(c)
		refused := endsWith(pathName(below), refusedOfSDK)
		oneTooMany := second && endsWith(pathName(below), singleOfSDK)
		valid := !excluded && !refused && !oneTooMany
		if valid || slices.Contains(target, c) {
			text += "\n" + render(below, target)
			exclusiveChosen = exclusiveChosen || isExclusive(c)
		}
	}
	return text
}

// pathName joins the names of the elements in path, as in "/Tagging/TagSet/Tag".
func pathName(path []*node) (name string) {
	for _, n := range path {
		name += "/" + n.XMLName.Local
	}
	return name
}

func endsWith(name string, ends []string) bool {
	return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(name, end) })
}

// within reports whether the last element of a path, or one of its ancestors, is listed in names.
func within(path []*node, names []string) bool {
	if len(path) == 0 {
		return false
	}
	return endsWith(pathName(path), names) || within(path[:len(path)-1], names)
}
