package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
)

// metricStep is a group of requests. TestMetrics compares the metrics after each step.
type metricStep struct {
	name      string
	since     string         // the first release that can run the step, or "" if all can
	unsettles *regexp.Regexp // matches the metrics whose values differ between runs or versions from this step on
	do        func(*testing.T, *metricStore)
}

// metricSteps are the steps of TestMetrics, in order. If a step makes the metrics of releases
// differ, that difference remains in all later steps. So the steps that cause no difference come
// first. Steps that need a newer release come last.
var metricSteps = []metricStep{
	{name: "objects", do: func(t *testing.T, s *metricStore) {
		s.request(t, 200, "PUT /watched", "")
		for i, size := range []int{5000, 70_000, 300_000, 9000, 11_000} {
			s.request(t, 200, fmt.Sprint("PUT /watched/", i), strings.Repeat("x", size))
		}
		s.request(t, 200, "GET /watched/0", "")
		s.request(t, 200, "GET /watched/2", "")
		s.request(t, 206, "GET /watched/1", "", "Range", "bytes=100-299")
		s.request(t, 200, "HEAD /watched/1", "")
		s.request(t, 404, "HEAD /watched/missing", "")
		s.request(t, 304, "GET /watched/1", "", "If-None-Match", "*")
		wrong := harness.Keys{AccessKey: s.Keys.AccessKey, SecretKey: "wrong"}
		s.As(harness.Keys{}).Want(403, harness.Request{Method: "HEAD", URL: "/watched/0"})
		s.As(wrong).Want(403, harness.Request{Method: "HEAD", URL: "/watched"})
		s.request(t, 204, "DELETE /watched/3", "")
		s.request(t, 204, "DELETE /watched/4", "")
		// Three of the five objects remain once the deleted ones are collected.
		metricWait.Until(t, "garbage collection", func() bool { return s.value(t, "ostor_os_objects") == 3 })
	}},
	{name: "documents",
		// The counts of bytes are not compared, because later versions may add elements to the XML.
		unsettles: regexp.MustCompile(`^ostor_s3gw_(out|bucket|user|sender)_bytes_total$`),
		do: func(t *testing.T, s *metricStore) {
			for _, target := range []string{"/", "/watched", "/watched?list-type=2", "/watched?versions",
				"/watched?uploads", "/watched?acl", "/watched?location", "/watched?versioning", "/watched/0?acl",
				"/watched/0?tagging"} {
				s.request(t, 200, "GET "+target, "")
			}
			s.request(t, 200, "HEAD /watched", "")
			s.request(t, 200, "GET /watched/0?attributes", "", "X-Amz-Object-Attributes", "ETag")
			s.request(t, 200, "POST /watched?delete", "<Delete><Object><Key>missing</Key></Object></Delete>")
			s.request(t, 404, "GET /missing/0", "")

			upload := s.beginUpload(t, "/watched/parts")
			etag := s.request(t, 200, "PUT "+upload+"&partNumber=1", strings.Repeat("x", 20_000)).Header.Get("ETag")
			s.request(t, 200, "GET "+upload, "")
			s.request(t, 200, "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
				"</ETag></Part></CompleteMultipartUpload>")
			s.request(t, 204, "DELETE "+s.beginUpload(t, "/watched/aborted"), "")
		}},
	{name: "copy", do: func(t *testing.T, s *metricStore) {
		s.request(t, 200, "PUT /watched/copy", "", "X-Amz-Copy-Source", "/watched/2")
	}},
	{name: "small object", do: func(t *testing.T, s *metricStore) {
		s.request(t, 200, "PUT /watched/small", "small")
	}},
	{name: "event", since: "0.2.0", do: func(t *testing.T, s *metricStore) {
		hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(hook.Close)
		s.Run("ostor-s3-admin", "add-target", "-n", "hook", "--url", hook.URL)
		s.request(t, 200, "PUT /watched?notification", "<NotificationConfiguration><TopicConfiguration>"+
			"<Topic>arn:aws:sns:::hook</Topic><Event>s3:ObjectCreated:*</Event>"+
			"</TopicConfiguration></NotificationConfiguration>")
		// Count the events so far, because storing the configuration may have sent a test event.
		// The count is -1 if the metric does not exist yet.
		tests := s.value(t, "ostor_s3gw_events_total")
		s.request(t, 200, "PUT /watched/event", "small")
		metricWait.Until(t, "the event", func() bool { return s.value(t, "ostor_s3gw_events_total") > max(tests, 0) })
	}},
}

// beginUpload starts a multipart upload of the object at path, and returns that path with the
// upload's id as its query.
func (s *metricStore) beginUpload(t *testing.T, path string) string {
	t.Helper()
	_, id, _ := strings.Cut(s.request(t, 200, "POST "+path+"?uploads", "").Body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	return path + "?uploadId=" + id
}

// request sends a request without retries, and checks its status. line has the method and the
// target. header is empty, or has the name and the value of one header.
func (s *metricStore) request(t *testing.T, status int, line, body string, header ...string) harness.Reply {
	t.Helper()
	method, target, _ := strings.Cut(line, " ")
	req := harness.Request{Method: method, URL: target, Body: body,
		Header: []string{"X-Amz-Content-Sha256: UNSIGNED-PAYLOAD"}}
	if body != "" {
		req.Header = append(req.Header, harness.ContentMD5(body))
	}
	if header != nil {
		req.Header = append(req.Header, header[0]+": "+header[1])
	}
	return s.Want(status, req)
}
