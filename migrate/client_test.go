package migrate

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/s3client"
)

// TestRefusalsOfSource lets a source refuse the first request for an object.
func TestRefusalsOfSource(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		status                    int
		code, message, retryAfter string
		advice                    string // "" = the request is repeated
		waits                     time.Duration
	}{
		{503, "SlowDown", "", "200", "", 200 * time.Second},
		{409, "OperationAborted", "", "", "", 250 * time.Millisecond},
		{403, "RequestRateLimitExceeded", "", "", "", 250 * time.Millisecond},
		{503, "SlowDown", "", "86400", "Retry-After", 0},
		{403, "InvalidObjectState", "", "", "restore it", 0},
		{403, "AccessDenied", "Transaction cap exceeded.", "", "raise the cap", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, refused, begun := &Store{}, false, time.Now()
			s.client.Send = func(*http.Request) (*http.Response, error) {
				if refused {
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
				}
				refused = true
				doc := "<Error><Code>" + tc.code + "</Code><Message>" + tc.message + "</Message></Error>"
				return &http.Response{StatusCode: tc.status, Header: http.Header{"Retry-After": {tc.retryAfter}},
					Body: io.NopCloser(strings.NewReader(doc))}, nil
			}
			err := retry(t.Context(), func() error {
				from, err := s.open(t.Context(), &object{bucket: "b", key: "k"})
				if err == nil {
					from.close()
				}
				return err
			})
			if (err == nil) != (tc.advice == "") || time.Since(begun) != tc.waits ||
				err != nil && !strings.Contains(err.Error(), tc.advice) {
				t.Errorf("%+v: %v after %v", tc, err, time.Since(begun))
			}
			if lacksListing(err) || s3client.IsForbidden(err) || errors.Is(err, errGone) {
				t.Errorf("%v passes for a missing right or a deleted object", err)
			}
		})
	}
}
