//go:build linux

package guide

import (
	"errors"
	"fmt"
	"strings"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/rig"
)

// checkTrace lets one request fail at each gateway of the first two hosts. `ostor trace` on the
// third host, which has no gateway, must find both requests.
func (s *site) checkTrace(one, two *awss3.Client, bucket string) {
	s.t.Helper()
	for i, c := range []*awss3.Client{one, two} {
		key := fmt.Sprint("missing-", i)
		_, err := c.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		var failed interface{ ServiceRequestID() string }
		if !errors.As(err, &failed) {
			s.t.Fatalf("got %v, want an error with a request id", err)
		}
		rig.Wait.Until(s.t, "the trace of "+key, func() bool {
			out := s.Hosts[2].Run("ostor trace --id " + failed.ServiceRequestID() + " || true")
			return strings.Contains(out, bucket+"/"+key) && strings.Contains(out, "404 NoSuchKey")
		})
	}

	// A search for failed requests must find the same two requests.
	out := s.Hosts[2].Run("ostor trace --failed --since 1h --bucket s3://" + bucket + "/missing- || true")
	if strings.Count(out, "missing-") != 2 {
		s.t.Errorf("want the requests of both gateways, each once:\n%s", out)
	}
}
