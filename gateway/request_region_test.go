package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/gateway/sigv4"
)

// TestRegions checks that a gateway without a region accepts signatures and buckets for any region.
// A gateway with a region refuses other regions, and tells clients its own.
func TestRegions(t *testing.T) {
	t.Parallel()
	const unsigned, malformed = "-", "AuthorizationHeaderMalformed"
	// in returns the body of a CreateBucket for a location, and topic returns a notification
	// configuration with a topic in a region.
	in := func(location string) string {
		return "<CreateBucketConfiguration><LocationConstraint>" + location +
			"</LocationConstraint></CreateBucketConfiguration>"
	}
	topic := func(region string) string {
		return "<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:" + region + "::t</Topic>" +
			"<Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>"
	}
	g := newSite(t, 1).gateway

	// The cases run in order on one gateway, so later ones use the buckets of earlier ones.
	for _, tc := range []struct {
		gatewayRegion, signedRegion string // a gatewayRegion of "" means that the gateway has none
		request, body               string
		status                      int
		header                      string // the reply's x-amz-bucket-region
		shows                       string // a part of the reply's body
	}{
		{"", "auto", "PUT /plain", "", 200, "", ""},
		{"", "", "PUT /plain", "", 200, "", ""},
		{"", "garage", "HEAD /plain", "", 200, "us-east-1", ""},
		{"", "us-west-2", "PUT /west", in("us-west-2"), 200, "", ""},
		{"", "us-west-2", "PUT /west", in("us-west-2"), 409, "", "BucketAlreadyOwnedByYou"},
		{"", "auto", "GET /west?location", "", 200, "", ">us-west-2<"},
		{"", "auto", "GET /?bucket-region=us-west-2", "", 200, "", "<Name>west</Name>"},
		{"", unsigned, "HEAD /west", "", 403, "us-west-2", ""},
		// A placement target of Ceph is no region, so the bucket gets the default region.
		{"", "auto", "PUT /ceph", in(":placement"), 200, "", ""},
		{"", "auto", "HEAD /ceph", "", 200, "us-east-1", ""},

		{"eu-1", "eu-1", "HEAD /west", "", 200, "eu-1", ""},
		{"eu-1", "eu-1", "GET /west", "", 200, "eu-1", "<ListBucketResult"},
		{"eu-1", "us-east-1", "GET /plain?location", "", 200, "", ">eu-1<"},
		{"eu-1", "us-east-1", "HEAD /plain", "", 400, "eu-1", ""},
		{"eu-1", "us-east-1", "GET /plain/key", "", 400, "eu-1", "<Region>eu-1</Region>"},
		{"eu-1", "", "GET /", "", 400, "eu-1", malformed},
		{"eu-1", unsigned, "HEAD /plain", "", 403, "eu-1", ""},
		{"eu-1", unsigned, "GET /plain?list-type=2", "", 403, "eu-1", "AccessDenied"},
		{"eu-1", unsigned, "HEAD /missing", "", 404, "", ""},
		{"eu-1", "eu-1", "PUT /new", in("us-west-2"), 400, "", "InvalidLocationConstraint"},
		{"eu-1", "eu-1", "PUT /new", in("eu-1"), 200, "", ""},
		{"eu-1", "eu-1", "PUT /new?notification", topic("us-west-2"), 400, "", "region is not valid"},
	} {
		g.regions = newRegions(tc.gatewayRegion)
		method, target, _ := strings.Cut(tc.request, " ")
		r := httptest.NewRequest(method, "http://localhost"+target, strings.NewReader(tc.body))
		if tc.signedRegion != unsigned {
			if err := sigv4.Sign(r, alice, "alice's secret", tc.signedRegion, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		header := ""
		// Header.Get would miss the header, because the gateway does not write its name in
		// canonical case.
		for name, values := range w.Header() {
			if strings.EqualFold(name, "x-amz-bucket-region") {
				header = values[0]
			}
		}
		if w.Code != tc.status || header != tc.header || !strings.Contains(w.Body.String(), tc.shows) {
			t.Errorf("%+v: got %d with the region %q: %s", tc, w.Code, header, w.Body)
		}
	}
}
