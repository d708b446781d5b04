package keepalive

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func from(agent string) http.Header { return http.Header{"User-Agent": {agent}} }

func sleeping(d time.Duration) func() { return func() { time.Sleep(d) } }

// TestSigns checks how many times keep-alive bytes are sent during steps of various lengths.
func TestSigns(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		agent string
		steps []time.Duration
		signs int // how often bytes are sent, including the XML declaration
	}{
		// Most clients get the first bytes after 10 s, and more every 5 s. The SDK for C++ gets
		// them after 2 s, and then every second.
		{"Boto3/1.43", []time.Duration{9 * time.Second}, 0},
		{"Boto3/1.43", []time.Duration{11 * time.Second}, 1},
		{"Boto3/1.43", []time.Duration{61 * time.Second}, 11},
		{"Boto3/1.43", []time.Duration{6 * time.Second, 6 * time.Second, 4 * time.Second}, 2},
		{"aws-sdk-cpp/1.11", []time.Duration{4500 * time.Millisecond}, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := httptest.NewRecorder()
			r := New(w, from(tc.agent))
			for _, step := range tc.steps {
				r.During(sleeping(step))
			}
			time.Sleep(time.Minute) // nothing may be sent between the steps or after them

			want := ""
			if tc.signs > 0 {
				want = Declaration + strings.Repeat(filler, tc.signs-1)
			}
			sent := r.Sent()
			if got := w.Body.String(); got != want || sent.Bytes != int64(len(want)) {
				t.Errorf("%s, steps %s: sent %q and counted %d bytes, want %q",
					tc.agent, tc.steps, got, sent.Bytes, want)
			}
			begun := tc.signs > 0
			hasHeader := sent.Header != nil
			if w.Flushed != begun || hasHeader != begun {
				t.Errorf("%s, steps %s: flushed %t with the headers %v", tc.agent, tc.steps, w.Flushed, sent.Header)
			}
		})
	}
}

// TestOutlive checks that work goes on after its client has left only if the reply had begun by
// then.
func TestOutlive(t *testing.T) {
	t.Parallel()
	// The reply begins after 10 s, so only the client that leaves after a minute has got the status
	// 200.
	for leavesAfter, goesOn := range map[time.Duration]time.Duration{time.Second: 0, time.Minute: unattendedTime} {
		synctest.Test(t, func(t *testing.T) {
			client, leave := context.WithTimeout(t.Context(), leavesAfter)
			defer leave()
			r := New(httptest.NewRecorder(), from("curl"))
			ctx, cancel := r.Outlive(client)
			defer cancel()
			begin := time.Now()
			r.During(func() { <-ctx.Done() })
			if got := time.Since(begin) - leavesAfter; got != goesOn {
				t.Errorf("the client left after %s, and the work went on for %s, want %s", leavesAfter, got, goesOn)
			}
		})
	}
}

// TestSeesError checks which clients notice an error that follows the status 200. The later the
// error comes, the more white space precedes it, and some clients look only at the first bytes.
func TestSeesError(t *testing.T) {
	t.Parallel()
	browser := http.Header{"User-Agent": {"Mozilla/5.0"}, "X-Amz-User-Agent": {"aws-sdk-js/3.900.0"}}
	for _, tc := range []struct {
		request http.Header
		after   time.Duration // how long keep-alive bytes were sent before the error
		code    string
		sees    bool
	}{
		{from("Boto3/1.43"), 3 * time.Hour, "PreconditionFailed", true},
		{from("MinIO (linux; amd64) minio-go/v7.0.70"), time.Minute, "InternalError", false},
		{from("object_store/0.12.0"), time.Minute, "SlowDown", true},
		{from("object_store/0.12.0"), time.Minute, "ServiceUnavailable", false},
		// The SDK for PHP looks only at the first 64 bytes, and that for JavaScript at 3,000.
		{from("aws-sdk-php/3.350"), 30 * time.Second, "InternalError", true},
		{from("aws-sdk-php/3.350"), time.Minute, "InternalError", false},
		{browser, time.Hour, "InternalError", true},
		{browser, 2 * time.Hour, "InternalError", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := New(httptest.NewRecorder(), tc.request)
			r.During(sleeping(tc.after + time.Millisecond))
			const errorBytes = 300
			if got := r.SeesError(tc.code, errorBytes); got != tc.sees {
				t.Errorf("%s, %s after %s: got %t, want %t", r.agent, tc.code, tc.after, got, tc.sees)
			}
		})
	}
}
