package s3

import (
	"encoding/xml"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/cors"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"
)

// schemaOnly is a Document without fields, so DecodeXML only checks the text against the schema.
type schemaOnly struct{ root string }

func (d *schemaOnly) XMLRoot() string { return d.root }

// checkSchema checks the document text against the schema whose root element is named root.
func checkSchema(root, text string) error {
	return DecodeXML(strings.NewReader(text), 1<<20, &schemaOnly{root})
}

// ruleWith returns lifecycle rules that have a filter in line 3 and an action in line 4.
func ruleWith(filter, action string) string {
	return "<LifecycleConfiguration>\r\n<Rule><Status>Enabled</Status>\r\n" + filter + "\r\n" + action +
		"\r\n</Rule></LifecycleConfiguration>"
}

// TestMistakesAreNamed checks that the error for an invalid document says what is wrong, and in
// which line.
func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	const logs, month = "<Filter><Prefix>logs/</Prefix></Filter>", "<Expiration><Days>30</Days></Expiration>"
	// filter and expire return a document with the given content in its Filter or its Expiration.
	filter := func(f string) string { return ruleWith("<Filter>"+f+"</Filter>", month) }
	expire := func(e string) string { return ruleWith(logs, "<Expiration>"+e+"</Expiration>") }
	good := ruleWith(logs, month)
	for _, tc := range []struct{ text, want string }{
		// If these mistakes were ignored, the rule would select more objects than its author meant.
		{filter("<prefix>logs/</prefix>"), "line 3: prefix is not an element of Filter. Write Prefix."},
		{filter("<Prefx>logs/</Prefx>"), "line 3: Prefx is not an element of Filter. It takes Prefix, Tag,"},
		{filter("\n\n logs/"), `line 5: Filter has the text "logs/"`},
		{filter("<![CDATA[logs/]]>"), `line 3: Filter has the text "logs/"`},
		{filter("<Prefix><Value>logs/</Value></Prefix>"), "line 3: Prefix has the element Value"},
		{filter(`<Prefix value="logs/"/>`), "line 3: Prefix has the attribute value"},
		{filter("<Prefix>logs/</Prefix><Prefix/>"), "line 3: Prefix is repeated"},
		{filter("<ObjectSizeGreaterThan/>"), `line 3: ObjectSizeGreaterThan is ""`},
		{filter("<And><Prefix/><Tags><Key>a</Key></Tags></And>"), "line 3: Tags is not an element of And"},
		{filter("<ArchiveZone/>"), "line 3: ArchiveZone is not an element of Filter"},
		{ruleWith("<Filter/><Tag><Key>a</Key></Tag>", month), "line 3: Tag is not an element of Rule"},
		{ruleWith(logs, "<Transition><Days/></Transition>"), `line 4: Days is ""`},

		{filter("<Prefix>a</Prefix><Tag><Key>a</Key></Tag>"), "line 3: Filter has both Prefix and Tag"},
		{expire(""), "line 4: Expiration needs one of Days, Date or ExpiredObjectDeleteMarker"},
		{expire("<Days>1<!-- --> 0</Days>"), `line 4: Days is "1 0"`},
		{expire("<Days>1.5</Days>"), `line 4: Days is "1.5"`},
		{expire("<Days>4294967297</Days>"), `line 4: Days is "4294967297"`},
		{expire("<Date>01/02/2030</Date>"), "Write a time such as"},
		{expire("<ExpiredObjectDeleteMarker>yes</ExpiredObjectDeleteMarker>"), "Write true or false"},
		{strings.Replace(good, "Enabled", "enabled", 1), `line 2: Status is "enabled". Write Enabled or Disabled.`},
		{strings.Replace(good, "<Status>Enabled</Status>", "", 1), "line 2: Rule needs the element Status"},
		{strings.Replace(good, "</Prefix>", "", 1), "line 3: Filter ends, but Prefix of line 3 is still open"},
		{strings.Replace(good, "logs/", "a&b", 1), "line 3: invalid character entity &b"},
		{strings.Replace(good, "logs/", "\xe9", 1), "line 3: the document must be in UTF-8"},
		{strings.TrimSuffix(good, "</LifecycleConfiguration>"), "LifecycleConfiguration of line 1 is still open"},
		{"rules:" + good, `line 1: the text "rules:" is outside`},
		{good + "\nEOF", `line 6: the text "EOF" is outside`},
		{"<!-- -->\n" + `<?xml version="1.0"?>` + good, "line 2: the XML declaration is not valid, or not at the"},
		{byteOrderMark, "the document has no element"},
		{"<Tagging/>", "line 1: the document is Tagging. This request takes LifecycleConfiguration"},
		{filter("<" + strings.Repeat("é", 5000) + "/>"), "é... is not an element"},
	} {
		err := checkSchema("LifecycleConfiguration", tc.text)
		if !errors.Is(err, ErrMalformedXML) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.300s\ngot %v\nwant %s", tc.text, err, tc.want)
		}
	}
	_, err := ParseACL([]byte("<AccessControlPolicy><AccessControlList>\n<grant/>"))
	if !errors.Is(err, ErrMalformedACL) || !strings.Contains(err.Error(), "line 2: grant") {
		t.Errorf("an ACL: %v", err)
	}
}

// datedRules is a lifecycle document from which a text, a number and a time are decoded.
type datedRules struct {
	Prefix string    `xml:"Rule>Filter>Prefix"`
	Days   int       `xml:"Rule>Transition>Days"`
	Date   time.Time `xml:"Rule>Expiration>Date"`
}

func (*datedRules) XMLRoot() string { return "LifecycleConfiguration" }

// TestSpellingsOfXML checks that equivalent ways to write a document give the same values.
func TestSpellingsOfXML(t *testing.T) {
	t.Parallel()
	const date = "2030-01-31T00:00:00.000Z"
	good := ruleWith("<Filter><Prefix> a&amp;b</Prefix></Filter>",
		"<Transition><Days>30</Days></Transition><Expiration><Date>"+date+"</Date></Expiration>")
	// with returns the good document after replacements, which are given as pairs of old and new
	// text.
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(good) }
	const root = "<LifecycleConfiguration"
	// Besides a byte order mark, a declaration and comments, the spellings have white space around
	// values, CDATA, namespaces, another name of the root, and elements of MinIO that ask for
	// nothing.
	for _, text := range []string{
		byteOrderMark + good, byteOrderMark + "\n" + good,
		byteOrderMark + `<?xml version="1.0" encoding="UTF-8" standalone="yes"?>` + good,
		`<?xml version='1.0' encoding='us-ascii'?>` + good, `<?xml version='1.0' encoding='utf8'?>` + good,
		"<!-- a -->\n" + good + "\n<!-- b -->\n",
		with("30<", "\n\t+030\n<", date, "\n "+date+"\n"),
		with(">30<", ">3<!-- a -->0<", "Enabled", "En<![CDATA[abl]]>&#101;d", " a&amp;b", "<![CDATA[ a&b]]>"),
		with(root, `<s3:LifecycleConfiguration xmlns:s3="`+Namespace+`"`, "</", "</s3:", "<", "<s3:"),
		with(root, root+` xmlns="http://doc.s3.amazonaws.com/2006-03-01" xmlns:xsi="`+schemaInstance+
			`" xsi:schemaLocation="a b"`, "<Rule", `<Rule xmlns=""`, "<Prefix", `<Prefix xml:space="preserve"`),
		with("LifecycleConfiguration", "BucketLifecycleConfiguration"),
		with("</Date>", "</Date><ExpiredObjectAllVersions>false</ExpiredObjectAllVersions>",
			"</Rule>", "<DelMarkerExpiration> </DelMarkerExpiration></Rule>"),
	} {
		var got datedRules
		err := DecodeXML(strings.NewReader(text), 1<<20, &got)
		if err != nil || got.Prefix != " a&b" || got.Days != 30 || got.Date.Format(time.DateOnly) != "2030-01-31" {
			t.Errorf("%s\ngot %+v, %v", text, got, err)
		}
	}
}

// TestNamesOfRoots checks under which other names the root element of a document is accepted.
func TestNamesOfRoots(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		root, text string
		ok         bool
	}{
		{"Delete", "<DeleteRequest><Object><Key>a</Key></Object></DeleteRequest>", true},
		{"Tagging", "<tagging><TagSet/></tagging>", true},
		{"Retention", "<ObjectLockRetention/>", true},
		{"Retention", "<x/>", false}, // an empty root would remove the retention, so its name must be right
		{"VersioningConfiguration", "<AccelerateConfiguration><Status>Suspended</Status></AccelerateConfiguration>",
			false},
		{"AccessControlPolicy", "<Policy><AccessControlList/></Policy>", false},
	} {
		if err := checkSchema(tc.root, tc.text); (err == nil) != tc.ok {
			t.Errorf("%s as %s: %v", tc.text, tc.root, err)
		}
	}
}

// TestDocumentsOfMinIO checks the documents that minio-go and mc send. The error for an extension
// of MinIO must name that extension.
func TestDocumentsOfMinIO(t *testing.T) {
	t.Parallel()
	rule := func(r lifecycle.Rule) *lifecycle.Configuration {
		r.Status = "Enabled"
		return &lifecycle.Configuration{Rules: []lifecycle.Rule{r}}
	}
	month := lifecycle.Expiration{Days: 30}
	const ofObject = true
	tagged, _ := tags.NewTags(map[string]string{"a": ""}, ofObject)
	untagged, _ := tags.NewTags(nil, ofObject)
	events := notification.NewConfig(notification.NewArn("aws", "sqs", "", "1", "queue"))
	events.AddEvents(notification.ObjectCreatedAll)
	var queue notification.Configuration
	queue.AddQueue(events)
	var restore minio.RestoreRequest
	restore.SetDays(1)
	restore.SetGlacierJobParameters(minio.GlacierJobParameters{Tier: minio.TierBulk})
	for _, tc := range []struct {
		doc     any
		refused string // the element that the error must name; empty if the document is valid
	}{
		{doc: rule(lifecycle.Rule{Expiration: month})},
		{doc: rule(lifecycle.Rule{Prefix: "a", Expiration: lifecycle.Expiration{DeleteMarker: true}})},
		{doc: rule(lifecycle.Rule{Expiration: month, RuleFilter: lifecycle.Filter{And: lifecycle.And{
			Tags: []lifecycle.Tag{{Key: "a"}}, ObjectSizeLessThan: 5}}})},
		{doc: rule(lifecycle.Rule{Transition: lifecycle.Transition{Days: 1, StorageClass: "STANDARD_IA"},
			NoncurrentVersionExpiration:    lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1},
			AbortIncompleteMultipartUpload: lifecycle.AbortIncompleteMultipartUpload{DaysAfterInitiation: 1}})},
		{doc: tagged}, {doc: untagged}, {doc: queue}, {doc: notification.Configuration{}}, {doc: restore},
		{doc: sse.NewConfigurationSSES3()}, {doc: sse.NewConfigurationSSEKMS("key")},
		{doc: cors.NewConfig([]cors.Rule{{AllowedOrigin: []string{"*"}, AllowedMethod: []string{"GET"}}})},
		{doc: minio.BucketVersioningConfiguration{Status: "Enabled"}},

		{rule(lifecycle.Rule{Expiration: lifecycle.Expiration{Days: 1, DeleteAll: true}}), "ExpiredObjectAllVersions"},
		{rule(lifecycle.Rule{DelMarkerExpiration: lifecycle.DelMarkerExpiration{Days: 1}}), "DelMarkerExpiration"},
		{rule(lifecycle.Rule{AllVersionsExpiration: lifecycle.AllVersionsExpiration{Days: 1}}),
			"AllVersionsExpiration"},
		{rule(lifecycle.Rule{Compression: &lifecycle.Compression{Days: 1}}), "Compression"},
		{minio.BucketVersioningConfiguration{Status: "Enabled", ExcludeFolders: true}, "ExcludeFolders"},
		{minio.BucketVersioningConfiguration{Status: "Enabled",
			ExcludedPrefixes: []minio.ExcludedPrefix{{Prefix: "a"}}}, "ExcludedPrefixes"},
	} {
		// Encode the document as minio-go does, and read the name of its root to select the schema.
		text, err := xml.Marshal(tc.doc)
		var root struct{ XMLName xml.Name }
		if err := errors.Join(err, xml.Unmarshal(text, &root)); err != nil {
			t.Fatal(err)
		}
		err = checkSchema(root.XMLName.Local, string(text))
		if tc.refused == "" {
			if err != nil {
				t.Errorf("%s: %v", text, err)
			}
			continue
		}
		want := tc.refused + " is not supported. It is an extension of MinIO"
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// TestOriginsAsPeopleWriteThem checks that an AllowedOrigin of CORS may have capitals, the default
// port or a final slash, and still matches only that origin. A pattern with a path, a comma or
// quotes is refused.
func TestOriginsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	const shop = "https://shop.example.com"
	rules := func(pattern string) *CORSConfiguration {
		return &CORSConfiguration{Rules: []CORSRule{{Origins: []string{pattern}, Methods: []string{"GET"}}}}
	}
	for _, pattern := range []string{shop + "/", shop + "/*", shop + ":443", shop + ":443/",
		"HTTPS://Shop.Example.com", "https://*.example.com/", "https://*.example.com:443"} {
		c := rules(pattern)
		if err := c.Check(); err != nil {
			t.Errorf("%s: %v", pattern, err)
		}
		for origin, want := range map[string]bool{shop: true, shop + ":8443": false, shop + ".example.net": false,
			"http://shop.example.com": false, "null": false} {
			if rule, _ := c.Match(origin, "GET", nil); (rule != nil) != want {
				t.Errorf("%s matches %s: %v", pattern, origin, !want)
			}
		}
	}
	for _, pattern := range []string{shop + "/cart", shop + "/cart/*", shop + ",https://example.net", `"*"`} {
		if err := rules(pattern).Check(); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
