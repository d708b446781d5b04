package bucketconf

import (
	"encoding/hex"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// TestTagsFormat checks the bytes in which tags are stored. These bytes must never change.
func TestTagsFormat(t *testing.T) {
	t.Parallel()
	tags := []s3.Tag{{Key: "color", Value: "blue"}, {Key: "é"}}
	b := EncodeTags(tags)
	// The value is the format byte, and then each key and each value after its length.
	if got, want := hex.EncodeToString(b), "0105636f6c6f7204626c756502c3a900"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, err := DecodeTags(b); err != nil || !slices.Equal(got, tags) {
		t.Errorf("got %v, %v", got, err)
	}

	// A truncated value must never decode to all tags.
	for n := 1; n < len(b); n++ {
		if got, err := DecodeTags(b[:n]); err == nil && len(got) >= len(tags) {
			t.Errorf("%d bytes decode to %v", n, got)
		}
	}
	const unknownFormat = 9
	if _, err := DecodeTags([]byte{unknownFormat}); err == nil {
		t.Error("an unknown format is read")
	}
}

// TestCORSFormat checks the bytes in which CORS rules are stored, and that a truncated value never
// decodes to all rules.
func TestCORSFormat(t *testing.T) {
	t.Parallel()
	age := int64(60)
	conf := &s3.CORSConfiguration{Rules: []s3.CORSRule{
		{
			ID: "a", Origins: []string{"*"}, Methods: []string{"GET"}, Headers: []string{"x"}, Expose: []string{"y"},
			MaxAge: &age,
		},
		{Origins: []string{"o"}, Methods: []string{"PUT"}},
	}}
	b := EncodeCORS(conf)
	// After the format byte, each rule has its id, its four lists, and MaxAge plus one. A list
	// begins with its count, and a string with its length.
	if got, want := hex.EncodeToString(b), "01016101012a01034745540101780101793d0001016f0103505554000000"; got != want {
		t.Errorf("got %s", got)
	}
	if got, err := DecodeCORS(b); err != nil || !reflect.DeepEqual(got, conf) {
		t.Errorf("got %+v, %v", got, err)
	}
	for n := range b {
		if got, err := DecodeCORS(b[:n]); err == nil && len(got.Rules) >= len(conf.Rules) {
			t.Errorf("%d bytes decode to %+v", n, got)
		}
	}
}

// TestWebsiteFormat checks the bytes in which a website configuration is stored.
func TestWebsiteFormat(t *testing.T) {
	t.Parallel()
	text := "t"
	code := "404"
	conf := &s3.WebsiteConfiguration{
		IndexDocument: &s3.IndexDocument{Suffix: "i"}, ErrorDocument: &s3.ErrorDocument{Key: &text},
		RoutingRules: &s3.RoutingRules{RoutingRule: []s3.RoutingRule{{
			Condition: &s3.RoutingCondition{KeyPrefix: &text, Status: &code},
			Redirect: &s3.Redirect{
				HostName: &text, Status: &code, Protocol: "http", ReplaceKeyPrefixWith: &text, ReplaceKeyWith: &text,
			},
		}}},
	}
	all := &s3.WebsiteConfiguration{RedirectAllRequestsTo: &s3.RedirectAll{HostName: &text, Protocol: "https"}}
	for want, conf := range map[string]*s3.WebsiteConfiguration{
		"\x01" + `{"IndexDocument":{"Suffix":"i"},"ErrorDocument":{"Key":"t"},"RoutingRules":{"RoutingRule":[{` +
			`"Condition":{"KeyPrefixEquals":"t","HttpErrorCodeReturnedEquals":"404"},"Redirect":{"HostName":"t",` +
			`"HttpRedirectCode":"404","Protocol":"http","ReplaceKeyPrefixWith":"t","ReplaceKeyWith":"t"}}]}}`: conf,
		"\x01" + `{"RedirectAllRequestsTo":{"HostName":"t","Protocol":"https"}}`: all,
	} {
		b, err := EncodeWebsite(conf)
		if err != nil || string(b) != want {
			t.Errorf("got %s, %v", b, err)
		}
		if got, err := DecodeWebsite(b); err != nil || !reflect.DeepEqual(got, conf) {
			t.Errorf("%s: got %+v, %v", want, got, err)
		}
		// A value that lacks its first byte, the format, must be refused.
		if _, err := DecodeWebsite(b[1:]); err == nil {
			t.Errorf("%s: a part is read", want)
		}
	}
}

// TestBucketLockFormat checks the bytes in which the default retention of a bucket is stored.
func TestBucketLockFormat(t *testing.T) {
	t.Parallel()
	n := int64(300)
	// Each value has the format, the mode, a byte that is 1 for years, and the number 300 in four
	// bytes.
	for want, d := range map[string]*s3.DefaultRetention{
		"01000000000000": nil, "0101002c010000": {Mode: s3.Governance, Days: &n},
		"0102012c010000": {Mode: s3.Compliance, Years: &n},
	} {
		b := EncodeLock(d)
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, err := DecodeLock(b); err != nil || !reflect.DeepEqual(got, d) {
			t.Errorf("%s: got %+v, %v", want, got, err)
		}
		// A value that lacks its first byte, the format, must be refused.
		if _, err := DecodeLock(b[1:]); err == nil {
			t.Errorf("%s: a part is read", want)
		}
	}
}

// TestConfigurationsFormat checks the bytes in which a list of configurations is stored, and that a
// truncated value never decodes to the whole list.
func TestConfigurationsFormat(t *testing.T) {
	t.Parallel()
	texts := []string{"<Id>a</Id>", "<Id>b</Id>"}
	b := encodeConfigurations(texts)
	if want := "\x01\x0a<Id>a</Id>\x0a<Id>b</Id>"; string(b) != want {
		t.Errorf("got %q", b)
	}
	if got, err := decodeConfigurations(b); err != nil || !slices.Equal(got, texts) {
		t.Errorf("got %q, %v", got, err)
	}
	for n := 1; n < len(b); n++ {
		if got, err := decodeConfigurations(b[:n]); err == nil && len(got) >= len(texts) {
			t.Errorf("%d bytes decode to %q", n, got)
		}
	}
}

// TestLogTargetFormat checks the bytes in which a log target is stored, and that truncated values
// are refused.
func TestLogTargetFormat(t *testing.T) {
	t.Parallel()
	grants := acl.ACL{{Grantee: acl.Grantee{Kind: acl.AllUsers}, Permission: acl.Read}}
	// Each value has a byte for the format and one for the format of keys. The bucket and the
	// prefix follow, each after its length, and then any grants.
	for want, l := range map[string]LogTarget{
		"0100046c6f677300":     {Bucket: "logs"},
		"0102046c6f677302702f": {Bucket: "logs", Prefix: "p/", Format: s3.LogKeyByEventTime},
		"0103046c6f6773000100010002010000000000000000": {
			Bucket: "logs", Format: s3.LogKeyByDeliveryTime, Grants: grants,
		},
	} {
		b := l.Encode()
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, err := DecodeLogTarget(b); err != nil || !reflect.DeepEqual(got, l) {
			t.Errorf("%s: got %+v, %v", want, got, err)
		}
		for n := range b {
			got, err := DecodeLogTarget(b[:n])
			// Grants are optional, so a value that is cut just before its grants is valid.
			cutBeforeGrants := l.Grants != nil && got.Grants == nil
			if err == nil && !cutBeforeGrants {
				t.Errorf("%x decodes to %+v", b[:n], got)
			}
		}
	}
}

// TestLogKeys checks the names of log objects.
func TestLogKeys(t *testing.T) {
	t.Parallel()
	source := &cluster.Bucket{Name: "box", Owner: 0xa11ce}
	day := time.Date(2026, 2, 28, 0, 0, 0, 0, time.UTC)
	now := time.Date(2026, 3, 1, 0, 5, 7, 0, time.UTC)
	for format, want := range map[s3.LogKeyFormat]string{
		s3.LogKeyDefault:        `^p/2026-03-01-00-05-07-[0-9A-F]{16}$`,
		s3.LogKeySimple:         `^p/2026-03-01-00-05-07-[0-9A-F]{16}$`,
		s3.LogKeyByEventTime:    `^p/00000000000a11ce/eu/box/2026/02/28/2026-02-28-00-00-00-[0-9A-F]{16}$`,
		s3.LogKeyByDeliveryTime: `^p/00000000000a11ce/eu/box/2026/03/01/2026-03-01-00-05-07-[0-9A-F]{16}$`,
	} {
		l := LogTarget{Prefix: "p/", Format: format}
		got := l.NewKey(source, "eu", day, now)
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("format %d: %s", format, got)
		}
	}
}
