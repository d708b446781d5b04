package gateway

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/policy"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/internal/testkit/testhttp"
)

const (
	// tagsOfBox is the path of the tags of the bucket "box" in the API S3 Control.
	tagsOfBox = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abox"
	// accountHeader names alice's account. Each request for S3 Control has such a header.
	accountHeader = "X-Amz-Account-Id: 00000000000a11ce"
)

// tagList returns the XML element Tags. Each argument has the form key=value.
func tagList(tags ...string) string {
	list := "<Tags>"
	for _, t := range tags {
		key, value, _ := strings.Cut(t, "=")
		list += "<Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag>"
	}
	return list + "</Tags>"
}

// controlAsk returns a request for the API S3 Control. Its header X-Amz-Account-Id tells it apart
// from a request for S3.
func controlAsk(method, target string) ask {
	return ask{method: method, target: target, header: []string{accountHeader}}
}

// tagBox returns a TagResource request for the bucket "box". Each tag has the form key=value.
func tagBox(tags ...string) ask {
	a := controlAsk("POST", tagsOfBox)
	a.body = `<TagResourceRequest xmlns="http://awss3control.amazonaws.com/doc/2018-08-20/">` + tagList(tags...) +
		"</TagResourceRequest>"
	return a
}

// untagBox returns an UntagResource request for the bucket "box".
func untagBox(keys ...string) ask {
	return controlAsk("DELETE", tagsOfBox+"?tagKeys="+strings.Join(keys, "&tagKeys="))
}

// signedBy returns a copy of the request that the given access key will sign.
func (a ask) signedBy(key string) ask {
	a.key = key
	return a
}

// wantBoxTags checks that ListTagsForResource returns exactly these tags for the bucket "box". Each
// tag has the form key=value.
func (s *site) wantBoxTags(tags ...string) {
	s.t.Helper()
	want := xml.Header + `<ListTagsForResourceResult xmlns="http://awss3control.amazonaws.com/doc/2018-08-20/">` +
		tagList(tags...) + "</ListTagsForResourceResult>"
	if got := s.want(200, "", controlAsk("GET", tagsOfBox)); got.body != want {
		s.t.Errorf("got %s, want %s", got.body, want)
	}
}

// TestResourceTags changes single tags of a bucket through S3 Control, and checks that the S3 API
// shows the same tags.
func TestResourceTags(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(404, "NoSuchResource", controlAsk("GET", tagsOfBox))
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.wantBoxTags() // A new bucket has no tags.

	// TagResource adds tags and replaces their values. UntagResource ignores a key that is missing.
	s.want(204, "", tagBox("team=red", "a b=", "a:b=1", "a-b=2"))
	s.want(204, "", tagBox("team=blue", "Team=x"))
	s.wantBoxTags("Team=x", "a b=", "a-b=2", "a:b=1", "team=blue")
	s.want(204, "", untagBox("missing", "a%20b", "Team"))
	s.wantBoxTags("a-b=2", "a:b=1", "team=blue")
	if got := s.want(200, "", ask{method: "GET", target: "/box?tagging"}); !strings.Contains(got.body, "blue") {
		t.Errorf("GetBucketTagging: %s", got.body)
	}

	// The bucket has three tags, so 48 more exceed the limit of 50. Refused requests must change
	// nothing.
	var fifty []string
	for i := range s3.MaxBucketTags {
		fifty = append(fifty, fmt.Sprint("k", i))
	}
	s.want(400, "TooManyTags", tagBox(fifty[2:]...))
	s.want(400, "TooManyTags", tagBox(append(fifty, "more")...))
	// The list of tags must not be empty or too long, and its keys must be valid and distinct.
	for _, a := range []ask{tagBox(), tagBox("x=1", "x=2"), tagBox("aws:x=1"), tagBox("ostor:etga=random"),
		untagBox(""), untagBox("team", "aws:x"), untagBox(append(fifty, "team")...), controlAsk("DELETE", tagsOfBox)} {
		s.want(400, "InvalidTag", a)
	}
	// The parameter tagKeys must not be repeated in another spelling.
	s.want(400, "InvalidArgument", controlAsk("DELETE", tagsOfBox+"?tagKeys=team&tag%4Beys=a-b"))
	s.wantBoxTags("a-b=2", "a:b=1", "team=blue")

	// The signer of the AWS SDK for Go sorts the values of a repeated parameter before it escapes
	// them, whereas other signers sort them afterwards. The gateway must accept both. The two tag
	// keys here sort differently in the two ways.
	req, err := http.NewRequestWithContext(t.Context(), "DELETE", s.url+untagBox("a%3Ab", "a-b").target, nil)
	if err != nil {
		t.Fatal(err)
	}
	empty := sha256.Sum256(nil)
	req.Header.Set("X-Amz-Account-Id", "1")
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(empty[:]))
	// Sign the request with the SDK's signer. The test's fake accounts know alice, so the lookup
	// cannot fail.
	cred, _ := s.gateway.lookup(t.Context(), alice)
	err = v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }).SignHTTP(t.Context(),
		aws.Credentials{AccessKeyID: alice, SecretAccessKey: cred.Secret}, req, hex.EncodeToString(empty[:]), "s3",
		"us-east-1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	resp, err := testhttp.Transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	s.wantBoxTags("team=blue")

	// Without its last tag, the bucket has no tag set for the S3 API.
	s.want(204, "", untagBox("a%3Ab", "a-b", "team"))
	s.want(404, "NoSuchTagSet", ask{method: "GET", target: "/box?tagging"})

	// Concurrent requests must not lose each other's tags.
	var wg sync.WaitGroup
	tags := []string{"a=1", "b=2", "c=3", "d=4", "e=5", "f=6", "g=7", "h=8"}
	for _, tag := range tags {
		wg.Go(func() { s.want(204, "", tagBox(tag)) })
	}
	wg.Wait()
	s.wantBoxTags(tags...)
}

// TestControlAddresses checks that only a request with the header X-Amz-Account-Id goes to the API
// S3 Control. Without that header, the same path names a bucket or a key.
func TestControlAddresses(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	front, err := NewFront([]string{"s3.example.com"}, []string{"web.example.com"}, proxies.Trusted{})
	if err != nil {
		t.Fatal(err)
	}
	// With domains for both S3 and websites, the gateway treats unknown host names as websites.
	s.gateway.settings.front = func() *Front { return front }
	boxHost := s.bucketHost("box")

	// Without the header X-Amz-Account-Id, the path of the tags names an object: in the bucket
	// "v20180820" in path style, and in "box" on that bucket's virtual host.
	s.want(200, "", ask{method: "PUT", target: "/v20180820"})
	for _, host := range []string{"", boxHost} {
		s.want(200, "", ask{method: "PUT", host: host, target: tagsOfBox, body: "an object"})
		if got := s.want(200, "", ask{method: "GET", host: host, target: tagsOfBox}); got.body != "an object" {
			t.Errorf("got %s", got.body)
		}
	}

	// Clients of S3 Control put the account id in front of the endpoint's host name.
	for _, host := range []string{"00000000000a11ce.s3.example.com", "00000000000a11ce.127.0.0.1:9000"} {
		a := tagBox("host=" + host)
		a.host = host
		s.want(204, "", a)
		s.wantBoxTags("host=" + host)
	}

	// The path must end in an ARN, which may be of another partition of AWS.
	s.want(200, "", controlAsk("GET", "/v20180820/tags/arn:aws-cn:s3:::box"))
	s.want(400, "InvalidURI", controlAsk("GET", "/v20180820/tags/box"))
	s.want(405, "MethodNotAllowed", controlAsk("PUT", tagsOfBox))

	// The other operations and resources of S3 Control are refused in that API's format of errors.
	for _, a := range []ask{
		controlAsk("PUT", "/v20180820/configuration/publicAccessBlock"), controlAsk("GET", "/v20180820/accesspoint"),
		controlAsk("GET", "/v20180820/tags/arn:aws:s3:us-east-1:123456789012:accesspoint/box"),
		controlAsk("DELETE", tagsOfBox+"/key?tagKeys=host"),
	} {
		got := s.want(501, "NotImplemented", a)
		if !strings.Contains(got.body, "<ErrorResponse><Error><Code>") || !strings.Contains(got.body, "S3 Control") {
			t.Errorf("%s: %s", a.target, got.body)
		}
	}
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/v20180820/configuration/publicAccessBlock"})
}

// TestResourceTagsAccess checks that policies decide about the tag operations of S3 Control, also
// with conditions on the tags in the request and on the tags that the bucket has.
func TestResourceTagsAccess(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	statement := func(effect, action, condition string) string {
		return `{"Effect":"` + effect + `","Principal":"*","Action":"` + action +
			`","Resource":"arn:aws:s3:::box","Condition":{` + condition + `}}`
	}
	setPolicy := func(statements ...string) {
		s.want(204, "", ask{method: "PUT", target: "/box?policy",
			body: `{"Statement":[` + strings.Join(statements, ",") + `]}`})
	}
	// Terraform looks for the words "is not authorized to perform" in a refusal of S3 Control, and
	// then falls back to the tag operations of S3.
	for action, a := range map[string]ask{"TagResource": tagBox("a=b"), "UntagResource": untagBox("a"),
		"ListTagsForResource": controlAsk("GET", tagsOfBox)} {
		got := s.want(403, "AccessDenied", a.signedBy(bob))
		if !strings.Contains(got.body, "is not authorized to perform: s3:"+action) {
			t.Errorf("got %s", got.body)
		}
	}

	// Let bob set only the tag team=red, and remove only the key team.
	const onlyTeam = `"ForAllValues:StringEqualsIgnoreCase":{"aws:TagKeys":["team"]}`
	setPolicy(statement("Allow", "s3:TagResource", onlyTeam+`,"StringEquals":{"aws:RequestTag/team":"red"}`),
		statement("Allow", "s3:UntagResource", onlyTeam))
	s.want(403, "AccessDenied", tagBox("team=blue").signedBy(bob))
	s.want(403, "AccessDenied", tagBox("team=red", "a=b").signedBy(bob))
	s.want(400, "InvalidTag", tagBox("TEAM=red", "team=blue").signedBy(bob))
	s.want(403, "AccessDenied", untagBox("team", "a").signedBy(bob))
	s.want(204, "", untagBox("team").signedBy(bob))
	s.want(204, "", tagBox("team=red").signedBy(bob))

	// A condition on the bucket's own tags holds only once the bucket has turned ABAC on.
	const isRed = `"StringEquals":{"aws:ResourceTag/team":"red"}`
	setPolicy(statement("Allow", "s3:*", isRed))
	s.want(403, "AccessDenied", tagBox("a=b").signedBy(bob))
	s.want(200, "", ask{method: "PUT", target: "/box?abac", body: "<AbacStatus><Status>Enabled</Status></AbacStatus>"})
	s.want(204, "", tagBox("a=b").signedBy(bob))

	// A policy that denies s3:PutBucketTagging also denies changes of tags through S3 Control.
	setPolicy(statement("Allow", "s3:*", isRed), statement("Deny", "s3:PutBucketTagging", isRed))
	s.want(403, "AccessDenied", tagBox("team=blue").signedBy(bob))
	s.want(403, "AccessDenied", untagBox("team").signedBy(bob))

	// A Deny of s3:PutBucketTagging has the same effect in bob's own policy.
	setPolicy(statement("Allow", "s3:*", isRed))
	s.setIdentity(bob, `{"Effect":"Allow","Action":"s3:*","Resource":"*"},`+
		`{"Effect":"Deny","Action":"s3:PutBucketTagging","Resource":"*","Condition":{`+isRed+`}}`)
	s.want(200, "", controlAsk("GET", tagsOfBox).signedBy(bob))
	s.want(403, "AccessDenied", untagBox("team").signedBy(bob))

	// UntagResource refuses signature version 2, because that signature does not cover the tag keys
	// in the query.
	date := time.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte("alice's secret"))
	mac.Write([]byte("DELETE\n\n\n" + date + "\nx-amz-account-id:00000000000a11ce\n" + tagsOfBox))
	v2 := untagBox("team").signedBy(nobody)
	v2.header = append(v2.header, "Date: "+date,
		"Authorization: AWS "+alice+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	s.want(400, "InvalidRequest", v2)
	s.wantBoxTags("a=b", "team=red")
}

// setIdentity gives the owner of an access key an identity policy with these statements.
func (s *site) setIdentity(key, statements string) {
	s.t.Helper()
	p, err := policy.ParseIdentity([]byte(`{"Statement":[` + statements + `]}`))
	if err != nil {
		s.t.Fatal(err)
	}
	accounts := s.gateway.accounts.(fakeAccounts)
	cred := accounts[key]
	cred.Identity = &policy.Identity{Layers: []policy.Layer{{Policies: []policy.Named{{Policy: p}}}}}
	accounts[key] = cred
}

// TestTagsOfNewBucket checks that CreateBucket with tags needs the permission to tag a bucket, and
// that conditions in the user's policy see those tags.
func TestTagsOfNewBucket(t *testing.T) {
	t.Parallel()
	const red = `{"Effect":"Allow","Action":["s3:CreateBucket","s3:TagResource"],"Resource":"*",` +
		`"Condition":{"StringEquals":{"aws:RequestTag/team":"red"}}}`
	rule := func(effect, action string) string {
		return `{"Effect":"` + effect + `","Action":"` + action + `","Resource":"*"}`
	}
	s := newSite(t, 1)
	for i, tc := range []struct {
		statements, tag string
		refusal         string // a part of the error message; "" if the request is allowed
	}{
		{red, "team=red", ""},
		{red, "team=blue", "is not authorized to perform: s3:CreateBucket"},
		{rule("Allow", "s3:CreateBucket"), "a=b", "is not authorized to perform: s3:TagResource"},
		{rule("Allow", "s3:CreateBucket") + "," + rule("Allow", "s3:PutBucketTagging"), "a=b", ""},
		{rule("Allow", "s3:*") + "," + rule("Deny", "s3:TagResource"), "a=b", "s3:TagResource"},
		{rule("Allow", "s3:*") + "," + rule("Deny", "s3:PutBucketTagging"), "a=b", "s3:PutBucketTagging"},
	} {
		s.setIdentity(bob, tc.statements)
		got := s.do(ask{method: "PUT", target: fmt.Sprint("/box", i), key: bob,
			body: "<CreateBucketConfiguration>" + tagList(tc.tag) + "</CreateBucketConfiguration>"})
		isAllowed, wantAllowed := got.status == 200, tc.refusal == ""
		if isAllowed != wantAllowed || !strings.Contains(got.body, tc.refusal) {
			t.Errorf("%s with %s: %d %s", tc.tag, tc.statements, got.status, got.body)
		}
	}
}

// TestTagsAreDecodedAsTheyArrive sends a malformed document of tags with a wrong digest. The error
// must be MalformedXML, which shows that the gateway parses the body before it has read all of it.
func TestTagsAreDecodedAsTheyArrive(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key"})
	for _, a := range []ask{{method: "PUT", target: "/box/key?tagging"}, tagBox()} {
		a.body = "<<" + strings.Repeat(" ", 32<<10)
		a.header = append(a.header, "Content-Md5: AAAAAAAAAAAAAAAAAAAAAA==")
		s.want(400, "MalformedXML", a)
	}
}
