package migrate

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/s3client"
)

// TestRefusalsOfSource checks which refusals of a source are retried, after what pause, and which
// advice the others give.
func TestRefusalsOfSource(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		status                    int
		code, message, retryAfter string
		advice                    string // part of the final error; "" if the request is retried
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
			// The store refuses the first request, and accepts the second.
			s := &Store{}
			refused := false
			begun := time.Now()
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
			if waited := time.Since(begun); waited != tc.waits {
				t.Errorf("%+v: %v after %v", tc, err, waited)
			}
			if wantRetry := tc.advice == ""; (err == nil) != wantRetry {
				t.Errorf("%+v: got the error %v", tc, err)
			}
			if err != nil && !strings.Contains(err.Error(), tc.advice) {
				t.Errorf("%+v: %v lacks the advice", tc, err)
			}
			if lacksListing(err) || s3client.IsForbidden(err) || errors.Is(err, errGone) {
				t.Errorf("%v passes for a missing right or a deleted object", err)
			}
		})
	}
}

// TestUntrustedCertificate checks that a certificate error is retried only if the server has
// answered before.
func TestUntrustedCertificate(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	trusting := server.Client().Transport.(*http.Transport).TLSClientConfig
	doubting := &tls.Config{}
	transport := &http.Transport{DisableKeepAlives: true}
	s := &Store{client: s3client.Client{Endpoint: url.URL{Scheme: "https", Host: server.Listener.Addr().String()},
		Send: sender(transport)}}
	try := func(c *tls.Config) error {
		transport.TLSClientConfig = c
		_, err := s.do(t.Context(), request{method: http.MethodGet})
		return err
	}
	if err := try(doubting); !isFinal(err) {
		t.Errorf("the first request is repeated after %v", err)
	}
	if err := try(trusting); !s3client.HasStatus(err, http.StatusNotFound) {
		t.Fatal(err)
	}
	if err := try(doubting); err == nil || isFinal(err) {
		t.Errorf("a later request is not repeated after %v", err)
	}
}
