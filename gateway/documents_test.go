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

// TestDocumentsOfSDK parses each request document as the AWS SDK writes it, with every member of
// the SDK's model. Each element and each value of an enumeration must reach the handler, unless
// refusedOfSDK lists it. The test then misspells each element, repeats it, and gives it stray
// content.
//
// TestRecordedDocuments in integration/s3 records the documents. In these records each list has two
// items, and each enumeration has all its values, joined by "|".
func TestDocumentsOfSDK(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/sdk-documents.txt")
	must.Succeed(t, err)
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

// These lists say where ostor differs from the SDK's model. Each item is the end of an element's
// path, and may be followed by "=" and a value.
var (
	// refusedOfSDK has the elements and values that the parser refuses. The last two describe
	// objects of other Amazon services.
	refusedOfSDK = []string{"/AccessPointArn", "/DefaultEventHold", "/EventHold", "/EventHoldDuration",
		"RestoreRequest/Type", "/SelectParameters", "/OutputLocation", "/Not", "/UseSourceMultiRegionKey",
		"/SSEAlgorithm=aws:fsx", "/SSEAlgorithm=aws:backup"}

	// unreadOfSDK has the elements whose values need not reach the handler. The handler of
	// CreateBucket refuses the last two.
	unreadOfSDK = []string{"/DisplayName", "RestoreRequest", "AccessControlPolicy",
		"CreateBucketConfiguration/Location", "CreateBucketConfiguration/Bucket"}

	// emptyOfSDK has the elements that may be empty.
	emptyOfSDK = []string{"/Quiet", "/MaxAgeSeconds", "/Priority", "/BucketKeyEnabled", "/ExpiredObjectDeleteMarker",
		"PublicAcls", "/BlockPublicPolicy", "/RestrictPublicBuckets"}

	// lenientOfSDK has the elements that may contain unknown elements.
	lenientOfSDK = []string{"/Part", "AccessControlPolicy/Owner", "/Grantee"}

	// singleOfSDK has the lists that may have only one item.
	singleOfSDK = []string{"OwnershipControls/Rule", "ServerSideEncryptionConfiguration/Rule"}
	// exclusiveOfSDK has the members that exclude each other. The SDK's model does not say that, so
	// they come from Amazon's API reference.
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

// anyACL has the schema of the document that [s3.ParseACL] reads.
type anyACL struct{}

func (*anyACL) XMLRoot() string { return "AccessControlPolicy" }

// sdkDocument is the type into which the gateway reads the document of an operation.
type sdkDocument struct{ empty func() s3.Document }

func documentOf[Doc any]() sdkDocument {
	return sdkDocument{empty: func() s3.Document { return any(new(Doc)).(s3.Document) }}
}

// check tests how the parser treats right and wrong forms of the last element of a path.
func (d sdkDocument) check(t *testing.T, path []*node) {
	n := path[len(path)-1]
	name := n.XMLName.Local
	decode := func(element string) (doc s3.Document, line string, err error) {
		before, after, _ := strings.Cut(render(path[:1], path), "\x00")
		doc = d.empty()
		return doc, fmt.Sprintf("line %d:", 1+strings.Count(before, "\n")),
			s3.DecodeXML(strings.NewReader(before+element+after), maxSmallXML, doc)
	}
	tag := func(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }
	content := n.content(path, nil)
	for value := range strings.SplitSeq(n.Text, "|") {
		if len(n.Children) > 0 {
			break
		}
		doc, _, err := decode(tag(name, value))
		switch at := pathName(path) + "=" + value; {
		case within(path, refusedOfSDK) || endsWith(at, refusedOfSDK):
			if err == nil && value != "" && value != "OFF" {
				t.Errorf("%s is accepted", at)
			}
		case err != nil:
			t.Errorf("%s: %v", at, err)
		case !within(path, unreadOfSDK) && !hasValue(t, doc, path, value):
			t.Errorf("%s is accepted, but the handler does not get it", at)
		}
	}
	if within(path, refusedOfSDK) {
		return
	}
	flat := strings.ReplaceAll(content, "\n", "")
	wrong := map[string]string{
		strings.ToLower(name): tag(strings.ToLower(name), content),
		"Stray":               tag(name, "<Stray/>"+content),
		"attribute stray":     "<" + name + ` stray="1">` + content + "</" + name + ">",
	}
	if name == "Grantee" {
		delete(wrong, "attribute stray")
	}
	if n.Text == "" {
		wrong[`text "stray"`] = tag(name, "stray"+content)
	}
	if slices.Contains([]string{"7", "true"}, n.Text) && !endsWith(pathName(path), []string{"KMS/BucketKeyEnabled"}) {
		wrong[name+` is ""`] = tag(name, "")
		wrong[name+` is "7d"`] = tag(name, "7d")
	}
	if len(path) == 1 || path[len(path)-2].count(name) == 1 || endsWith(pathName(path), singleOfSDK) {
		wrong[name] = tag(name, flat) + tag(name, flat)
	}
	harmless := map[string]bool{name + ` is ""`: endsWith(pathName(path), emptyOfSDK),
		"Stray": endsWith(pathName(path), lenientOfSDK)}
	if len(path) == 1 { // TestNamesOfRoots tests the root elements.
		delete(wrong, strings.ToLower(name))
	}
	for cause, element := range wrong {
		_, line, err := decode(element)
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

// hasValue reports whether a decoded document has a value at a path.
func hasValue(t *testing.T, doc s3.Document, path []*node, value string) (found bool) {
	var b strings.Builder
	if err := xml.NewEncoder(&b).EncodeElement(doc, xml.StartElement{Name: path[0].XMLName}); err != nil {
		t.Fatal(err)
	}
	parseNode(t, []byte(b.String())).walk(nil, func(p []*node) {
		found = found || (pathName(p) == pathName(path) && p[len(p)-1].Text == value)
	})
	return found
}

// node is an element of any document.
type node struct {
	XMLName  xml.Name
	Text     string  `xml:",chardata"`
	Children []*node `xml:",any"`
}

func parseNode(t *testing.T, doc []byte) *node {
	n := new(node)
	if err := xml.Unmarshal(doc, n); err != nil {
		t.Fatal(err)
	}
	return n
}

// walk calls visit with the path to n, and with the path to each element below n. In a list, it
// visits only the first item.
func (n *node) walk(above []*node, visit func(path []*node)) {
	path := append(slices.Clip(above), n)
	visit(path)
	for i, c := range n.Children {
		if i == 0 || n.Children[i-1].XMLName != c.XMLName {
			c.walk(path, visit)
		}
	}
}

func (n *node) count(name string) (count int) {
	for _, c := range n.Children {
		if c.XMLName.Local == name {
			count++
		}
	}
	return count
}

// render returns the XML of the last element of path. The last element of target appears in it as a
// NUL, so that the caller can put its own text there.
func render(path, target []*node) string {
	n := path[len(path)-1]
	if len(target) > 0 && n == target[len(target)-1] {
		return "\x00"
	}
	return "<" + n.XMLName.Local + ">" + n.content(path, target) + "</" + n.XMLName.Local + ">"
}

// content returns the XML of the children of n, each on a line. It leaves out the children that
// would make the document invalid, unless they are on the path target.
func (n *node) content(path, target []*node) string {
	text, _, _ := strings.Cut(n.Text, "|")
	var exclusive []string
	for parent, names := range exclusiveOfSDK {
		if strings.HasSuffix(pathName(path), parent) {
			exclusive = names
		}
	}
	excludes := func(c *node) bool { return slices.Contains(exclusive, c.XMLName.Local) }
	taken := slices.ContainsFunc(n.Children, func(c *node) bool { return excludes(c) && slices.Contains(target, c) })
	for i, c := range n.Children {
		below := append(slices.Clip(path), c)
		second := i > 0 && n.Children[i-1].XMLName == c.XMLName
		excluded := taken && excludes(c)
		refused := endsWith(pathName(below), refusedOfSDK)
		oneTooMany := second && endsWith(pathName(below), singleOfSDK)
		valid := !excluded && !refused && !oneTooMany
		if valid || slices.Contains(target, c) {
			text += "\n" + render(below, target)
			taken = taken || excludes(c)
		}
	}
	return text
}

func pathName(path []*node) (name string) {
	for _, n := range path {
		name += "/" + n.XMLName.Local
	}
	return name
}

func endsWith(name string, ends []string) bool {
	return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(name, end) })
}

// within reports whether an element of a path has one of the names.
func within(path []*node, names []string) bool {
	if len(path) == 0 {
		return false
	}
	return endsWith(pathName(path), names) || within(path[:len(path)-1], names)
}
