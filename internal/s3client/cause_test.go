package s3client

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

func TestCauses(t *testing.T) {
	t.Parallel()
	const seeCaps = " See the Caps & Alerts page to increase your cap."
	for _, tc := range []struct {
		method        string
		status        int
		code, message string
		want          Cause
	}{
		{"PUT", 403, "AccessDenied", "Cannot upload files, storage cap exceeded." + seeCaps, Full}, // Backblaze B2
		{"GET", 403, "AccessDenied", "Cannot download file, download bandwidth or transaction (Class B) cap exceeded." +
			seeCaps, Capped},
		{"PUT", 403, "AccessDenied", "Transaction cap exceeded.", Capped},
		{"PUT", 403, "AccessDenied", "Forbidden: Bucket size quota is reached, maximum total size", Full}, // Garage
		{"PUT", 403, "QuotaExceeded", "", Full},                                                           // Ceph
		{"PUT", 400, "XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded", Full},
		{"PUT", 507, "XMinioStorageFull", "", Full},
		{"PUT", 400, "StorageQuotaExceeded", "", Full},
		{"GET", 403, "QuotaExceeded", "", Capped},
		{"PUT", 429, "TooManyRequests", "Quota exceeded", Throttled},
		{"PUT", 403, "RequestRateLimitExceeded", "", Throttled},
		{"PUT", 410, "ConnectionClosed", "", Failing},
		{"PUT", 403, "AccessDenied", "not authorized to perform s3:PutObject on arn:aws:s3:::quota-exceeded/k", Other},
		{"PUT", 403, "AccessDenied", `User: u is not authorized to perform: s3:PutObject on "b/quota exceeded"`, Other},
		{"PUT", 409, "OperationAborted", "", Conflict},
		{"GET", 403, "InvalidObjectState", "", Archived},
		{"GET", 403, "RequestTimeTooSkewed", "", WrongClock},
		{"GET", 400, "AuthorizationHeaderMalformed", "the region 'a' is wrong; expecting 'b'", WrongRegion},
		{"GET", 501, "NotImplemented", "", Other},
	} {
		e := &Refusal{Method: tc.method, Status: tc.status, Code: tc.code, Message: tc.message}
		if e.Cause() != tc.want {
			t.Errorf("%v has the cause %d, want %d", e, e.Cause(), tc.want)
		}
	}
}

// TestRetryAfter checks how long Wait pauses for each value of the header Retry-After. For a pause
// beyond MaxWait it must fail at once.
func TestRetryAfter(t *testing.T) {
	t.Parallel()
	const refused = -1
	for text, want := range map[string]time.Duration{
		"": 0, "15": 15 * time.Second, " 0.5": time.Second / 2, "-3": 0, "soon": 0, "NaN": 0,
		"Mon, 03 Feb 2020 04:06:00 GMT": time.Minute, "Mon, 03 Feb 2020 04:00:00 GMT": 0,
		"86400": refused, strings.Repeat("9", 400): refused, "Fri, 31 Dec 9999 23:59:59 GMT": refused,
	} {
		synctest.Test(t, func(t *testing.T) {
			h := http.Header{"Retry-After": {text}, "Date": {"Mon, 03 Feb 2020 04:05:00 GMT"}}
			begun := time.Now()
			err := new(Retry).Wait(t.Context(), &Refusal{RetryAfter: parseRetryAfter(h, begun)})
			if errors.Is(err, fault.Unavailable) != (want == refused) || time.Since(begun) != max(want, 0) {
				t.Errorf("%.30q: %v after %v", text, err, time.Since(begun))
			}
		})
	}
}

func TestAcceptEncodingIsNotSigned(t *testing.T) {
	t.Parallel()
	const followRegion = true
	c, got := inRegion(followRegion)
	// A repeated parameter selects the SDK's signer, so the two queries cover both signers.
	for _, query := range []string{"", "events=a&events=b"} {
		reply, err := c.Do(t.Context(), Request{Method: "PUT", Bucket: "b", Query: query, Data: []byte("x"),
			Header: http.Header{"Accept-Encoding": {"identity"}, "Content-Md5": {"x"}}})
		if err != nil {
			t.Fatal(err)
		}
		reply.Body.Close()
	}
	for _, r := range *got {
		signature := r.Header.Get("Authorization")
		signedRight := strings.Contains(signature, "content-md5") && !strings.Contains(signature, "accept-encoding")
		if !signedRight || r.Header.Get("Accept-Encoding") != "identity" {
			t.Errorf("the request has %v", r.Header)
		}
	}
}
