//go:build linux

package fuse

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/observe/trace/tracetest"
)

// These are the spans that the traces of requests must contain. Each line is a path from the root
// span to one span, and each element names a process and a span.
const (
	putSteps = `
s3gw PutObject > s3gw CREATE_OBJECT > os CREATE_OBJECT > os write pool files
s3gw PutObject > s3gw CREATE_OBJECT > os CREATE_OBJECT > os sync pool files
s3gw PutObject > s3gw CREATE_OBJECT > os CREATE_OBJECT > os group commit > os write and fdatasync
s3gw PutObject > s3gw CREATE > ns CREATE > ns group commit > ns write and fdatasync`
	getSmallSteps = `
s3gw GetObject > s3gw READ_ENTRY > ns READ_ENTRY
s3gw GetObject > s3gw READ > os READ > os read pool files`
	// For a large object, the gateway asks the object server where the bytes are, and reads the
	// pool files itself.
	getLargeSteps = `
s3gw GetObject > s3gw LOCATE > os LOCATE
s3gw GetObject > s3gw read pool files`
)

// TestTraces uploads and downloads objects through real processes, which an agent runs. The request
// id of each reply must lead to a trace with all spans from the gateway down to the files. This
// also shows that the agent passes --traces on to its services.
func TestTraces(t *testing.T) {
	long(t)
	collector := tracetest.New(t)
	hosts := rig.PlainCluster(t, rig.SharedDirectory(t, 1))
	h := hosts.Hosts[0]
	accessLog := h.Plain.Path("access.log")
	h.Plain.Env = append(h.Plain.Env, "OTEL_BSP_SCHEDULE_DELAY=50") // in milliseconds
	h.Plain.AgentFlags = []string{"--traces", collector.URL, "--access-log", accessLog}
	const nameServers, objectServers = 1, 1
	hosts.Start(nameServers, objectServers)
	h.Client().Put("/"+bucket, "")
	c := h.Client().SDK(harness.NoRetries)
	want := map[string]string{} // the expected spans, by request id
	expect := func(m middleware.Metadata, steps string) {
		id, _ := awsmiddleware.GetRequestIDMetadata(m)
		want[id] = steps
	}

	// Write a small and a large object, whose keys end in their sizes. Only the trace of the large
	// PUT is checked.
	small := "customer-4096"
	large := "customer-300000"
	for key, steps := range map[string]string{small: "", large: putSteps} {
		var size int
		// Take the size from the end of the key. Both keys have this form, so the scan cannot fail.
		_, _ = fmt.Sscanf(key, "customer-%d", &size)
		put, err := c.PutObject(t.Context(),
			&awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(make([]byte, size))})
		if err != nil {
			t.Fatal(err)
		}
		expect(put.ResultMetadata, steps)
	}

	// Restart the services, so that the reads cannot come from a cache.
	h.StopAgent()
	h.StartAgent()
	hosts.AwaitServing()
	c = h.Client().SDK(harness.NoRetries)
	for key, steps := range map[string]string{small: getSmallSteps, large: getLargeSteps} {
		got, err := c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, got.Body); err != nil {
			t.Fatal(err)
		}
		_ = got.Body.Close()
		expect(got.ResultMetadata, steps)
	}

	// Wait until the collector has all expected spans. After a failure, show which ones were
	// missing.
	missing := ""
	defer func() {
		if t.Failed() {
			t.Log("missing: " + missing)
		}
	}()
	all := collector.Wait("all steps", func(all []tracetest.Span) bool {
		missing = ""
		for id, steps := range want {
			have := spanPaths(all, id)
			for step := range strings.Lines(strings.TrimSpace(steps)) {
				step = strings.TrimSpace(step)
				if !slices.Contains(have, step) {
					missing += id + ": " + step + "\n"
				}
			}
		}
		return missing == ""
	})

	// No span may reveal the key of an object or an access key.
	for _, s := range all {
		if text := s.String(); strings.Contains(text, "customer") || strings.Contains(text, hosts.Keys.AccessKey) {
			t.Errorf("a span names a key: %s", text)
		}

		// The access log must name the trace of each checked request. It collects lines for a
		// moment before it writes them, so wait.
		if id := s.Text("aws.request_id"); want[id] != "" {
			rig.Wait.Until(t, "the trace of request "+id+" in the access log", func() bool {
				return strings.Contains(harness.ReadFile(t, accessLog), "trace_id="+s.Trace())
			})
		}
	}
}

// spanPaths returns the path from the root span to each span of a request. id is the request id in
// the S3 reply.
func spanPaths(all []tracetest.Span, id string) (paths []string) {
	var walk func(s tracetest.Span, path string)
	walk = func(s tracetest.Span, path string) {
		path += strings.TrimPrefix(s.Service, "ostor-") + " " + s.Name
		paths = append(paths, path)
		for _, child := range all {
			if bytes.Equal(child.ParentSpanId, s.SpanId) && bytes.Equal(child.TraceId, s.TraceId) {
				walk(child, path+" > ")
			}
		}
	}

	// The root span of the request is the one without a parent.
	for _, s := range all {
		if s.Text("aws.request_id") == id && hex.EncodeToString(s.ParentSpanId) == "" {
			walk(s, "")
		}
	}
	return paths
}
