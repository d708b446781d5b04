package bucketconf

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
)

// codeOf returns the S3 error code of err, "" for nil.
func codeOf(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		return ""
	}
	e, ok := errors.AsType[*s3.Error](err)
	if !ok {
		t.Fatalf("not an error of S3: %v", err)
	}
	return e.Code
}

// decode wraps the XML text content in the root element of doc, and decodes it into doc.
func decode(t *testing.T, doc s3.Document, content string) {
	t.Helper()
	text := "<" + doc.XMLRoot() + ">" + content + "</" + doc.XMLRoot() + ">"
	if err := s3.DecodeXML(strings.NewReader(text), 1<<20, doc); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
}

// withIA is a volume that has one storage class besides STANDARD: STANDARD_IA.
type withIA struct{ cluster.StorageClasses }

func (withIA) HasClass(class uint8) bool { return s3.StorageClasses[class] == "STANDARD_IA" }

// TestCheckLifecycle checks which actions a lifecycle rule may have on a volume whose only extra
// storage class is STANDARD_IA, and that CheckLifecycle fills in the values that were left out.
func TestCheckLifecycle(t *testing.T) {
	t.Parallel()
	const expire = "<Expiration><Days>30</Days></Expiration>"
	move := func(days, class string) string {
		return "<Transition><Days>" + days + "</Days><StorageClass>" + class + "</StorageClass></Transition>"
	}
	for _, tc := range []struct {
		actions  string // the XML of the rule's actions
		anyClass bool   // whether the rule may name storage classes that the volume lacks
		want     string // the S3 error code; "" if the rule is valid
	}{
		{expire, false, ""},
		{"", false, "InvalidRequest"},
		{move("10", "STANDARD_IA") + expire, false, ""},
		{move("30", "STANDARD_IA") + expire, false, "InvalidArgument"}, // expires too early
		{move("10", "GLACIER"), false, "InvalidArgument"},
		{move("10", "GLACIER"), true, ""},
		{move("10", "GLACIER") + move("20", "STANDARD_IA"), true, "InvalidArgument"}, // wrong order of classes
	} {
		var conf lifecycle.Configuration
		decode(t, &conf, "<Rule><Filter/><Status>Enabled</Status>"+tc.actions+"</Rule>")
		if got := codeOf(t, CheckLifecycle(&conf, withIA{}, tc.anyClass)); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.actions, got, tc.want)
		}
		if conf.Rules[0].ID == "" || conf.MinimumSize == "" {
			t.Errorf("%s: the id or the minimum size is not filled in", tc.actions)
		}
	}
}

// TestParseNotification checks the error codes for notification documents on a gateway that accepts
// only the region "eu".
func TestParseNotification(t *testing.T) {
	t.Parallel()
	queue := func(arn string) string {
		return "<QueueConfiguration><Queue>" + arn + "</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>"
	}
	good := queue("arn:aws:sqs:eu:1:q")
	for content, want := range map[string]string{
		good:                          "",
		good + good:                   "InvalidArgument", // the two rules overlap
		queue("arn:aws:sqs:us:1:q"):   "InvalidArgument", // the region is wrong
		queue("arn:aws:sns:eu:1:q"):   "InvalidArgument", // a queue's service must be sqs
		"<EventBridgeConfiguration/>": "NotImplemented",
	} {
		var doc Notification
		decode(t, &doc, content)
		_, err := doc.Parse(func(region string) bool { return region == "eu" })
		if got := codeOf(t, err); got != want {
			t.Errorf("%s: got %q, want %q", content, got, want)
		}
	}
}

// TestConfigurations fills a bucket with configurations, replaces one and deletes one.
func TestConfigurations(t *testing.T) {
	t.Parallel()
	var b cluster.Bucket
	// put stores a metrics configuration in the bucket. It returns the S3 error code, or "" on
	// success.
	put := func(id string) string {
		doc := Metrics.NewDocument()
		decode(t, doc, "<Id>"+id+"</Id>")
		text, err := Metrics.Check(id, doc)
		if err != nil {
			t.Fatal(err)
		}
		return codeOf(t, Metrics.Put(&b, id, text))
	}
	for i := range maxConfigurations {
		if got := put(strconv.Itoa(i)); got != "" {
			t.Fatalf("configuration %d: %s", i, got)
		}
	}
	expect := func(step, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	expect("add to a full bucket", put("more"), "TooManyConfigurations")
	expect("replace", put("1"), "")
	expect("delete", codeOf(t, Metrics.Delete(&b, "1")), "")
	expect("delete again", codeOf(t, Metrics.Delete(&b, "1")), "NoSuchConfiguration")
	expect("delete from another kind", codeOf(t, Analytics.Delete(&b, "2")), "NoSuchConfiguration")
	expect("add after the deletion", put("more"), "")
}

// TestOwnTags checks that only the exact tag ostor:etag=random turns on random ETags, and that a
// misspelled value is refused.
func TestOwnTags(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		tag    s3.Tag
		want   string // the error code of CheckTags; "" if the tag is valid
		random bool   // the expected result of RandomETags
	}{
		{s3.Tag{Key: "ostor:etag", Value: "random"}, "", true},
		{s3.Tag{Key: "ostor:etag", Value: "randon"}, "InvalidTag", false},
		{s3.Tag{Key: "note", Value: "ostor:etag"}, "", false},
	} {
		tags := []s3.Tag{tc.tag}
		got := codeOf(t, CheckTags(tags))
		random := RandomETags(EncodeTags(tags))
		if got != tc.want || random != tc.random {
			t.Errorf("%v: got %q, %t", tc.tag, got, random)
		}
	}
}
