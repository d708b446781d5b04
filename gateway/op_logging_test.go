package gateway

import (
	"strings"
	"testing"
	"time"

	"ostor/gateway/bucketlog"
)

// TestLogsNeedConsentOfTarget checks that access logs reach a target bucket only if its ACL or
// policy admits the logging service. Logging can be turned on without that permission. The error of
// a refused delivery names the service that the target must admit.
func TestLogsNeedConsentOfTarget(t *testing.T) {
	t.Parallel()

	// The helpers "policy" and "grant" return requests that change the policy or the ACL of the
	// target bucket. The policy allows or denies a service to write certain keys, on behalf of the
	// bucket that the parameter "source" names.
	policy := func(effect, service, keys, source string) ask {
		return ask{target: "/logs?policy", body: `{"Statement":[{"Effect":"` + effect + `","Principal":{"Service":"` +
			service + `.amazonaws.com"},"Action":"s3:PutObject","Resource":"arn:aws:s3:::logs/` + keys +
			`","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::` + source + `"}}}]}`}
	}
	grant := func(header string) ask { return ask{target: "/logs?acl", header: []string{header}} }
	byACL := grant("X-Amz-Acl: log-delivery-write")
	for _, tc := range []struct {
		name     string
		settings []ask
		admits   bool
	}{
		{"nothing", nil, false},
		{"ACL", []ask{byACL}, true},
		{"ACL without READ_ACP",
			[]ask{grant("X-Amz-Grant-Write: uri=http://acs.amazonaws.com/groups/s3/LogDelivery")}, false},
		{"ACL and Deny", []ask{byACL, policy("Deny", "logging.s3", "*", "box")}, false},
		{"policy", []ask{policy("Allow", "logging.s3", "access/*", "box")}, true},
		{"other prefix", []ask{policy("Allow", "logging.s3", "other/*", "box")}, false},
		{"other source", []ask{policy("Allow", "logging.s3", "*", "other")}, false},
		{"other service", []ask{policy("Allow", "cloudtrail", "*", "box")}, false},
	} {
		s := newSite(t, 1)
		s.want(200, "", ask{method: "PUT", target: "/box"})
		s.want(200, "", ask{method: "PUT", target: "/logs"})
		s.want(200, "", ask{method: "PUT", target: "/box?logging", body: "<BucketLoggingStatus><LoggingEnabled>" +
			"<TargetBucket>logs</TargetBucket><TargetPrefix>access/</TargetPrefix></LoggingEnabled>" +
			"</BucketLoggingStatus>"})
		for _, a := range tc.settings {
			a.method = "PUT"
			// A status above 204 is a failure.
			if s.do(a).status > 204 {
				t.Fatalf("%s: %s failed", tc.name, a.target)
			}
		}

		// Deliver a line of the log of "box".
		source, err := s.gateway.freshBucket(t.Context(), "box")
		if err != nil {
			t.Fatal(err)
		}
		err = s.gateway.deliverLog(t.Context(), bucketlog.Batch{Source: source, Day: time.Now(), Lines: []byte("x\n")})
		namesService := err == nil || strings.Contains(err.Error(), "logging.s3.amazonaws.com")
		if (err == nil) != tc.admits || !namesService {
			t.Errorf("%s: got %v", tc.name, err)
		}

		// Make the target bucket private again. It must have a log file only if its ACL or policy
		// has allowed the logging service to write.
		s.want(200, "", ask{method: "PUT", target: "/logs?acl", header: []string{"X-Amz-Acl: private"}})
		if got := s.do(ask{method: "GET", target: "/logs"}); strings.Contains(got.body, "<Key>") != tc.admits {
			t.Errorf("%s: the target has %s", tc.name, got.body)
		}
	}
}
