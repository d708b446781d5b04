//go:build linux

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/testkit/testhttp"
)

// jobs runs ostor-ctl jobs, and returns its output and its exit code.
func (s *remote) jobs(flags ...string) (string, int) {
	out, err := s.store.Command("ostor-ctl", append([]string{"jobs", s.store.Dir}, flags...)...).Output()
	return string(out), harness.ExitCode(err)
}

// awaitJobs repeats ostor-ctl jobs until its exit code is code, and returns the jobs that it lists.
// The exit code is 0 if all is well, and 1 if a job is failing.
func (s *remote) awaitJobs(t *testing.T, code int, flags ...string) (list daemon.JobList) {
	t.Helper()
	rig.Wait.For(t, "the jobs", func() error {
		out, got := s.jobs(append(flags, "--json")...)
		if got != code {
			return fmt.Errorf("exit code %d:\n%s", got, out)
		}
		return json.Unmarshal([]byte(out), &list)
	})
	return list
}

// sendOK sends a request that must succeed, and returns the body of the reply.
func sendOK(t *testing.T, q harness.Request) string {
	t.Helper()
	reply, err := q.Send(t.Context(), testhttp.Transport)
	if err != nil || reply.Status/100 != 2 {
		t.Fatalf("%s %s: %v, %+v", q.Method, q.URL, err, reply)
	}
	return reply.Body
}

// TestFailingJob lets the webhook of the audit log fail and recover. ostor-ctl jobs, the management
// API and the metrics of ostor serve must all report the failure, and none of them may show the
// secret in the webhook's URL.
func TestFailingJob(t *testing.T) {
	t.Parallel()
	var works atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !works.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(hook.Close)
	address := harness.FreeAddress(t)
	s := serve(t, "--audit-webhook", hook.URL+"/?key=hush",
		"--metrics", address)
	const allWell, someFailing = 0, 1 // the exit codes of ostor-ctl jobs
	s.awaitJobs(t, allWell)

	// Create a user. That makes an audit entry, which the webhook refuses.
	api := s.endpoint + "/-/admin/v1"
	sendOK(t, harness.Request{Method: "POST", URL: api + "/users", Keys: s.keys(), SignBody: true,
		Header: []string{"Content-Type: application/json"}, Body: `{"email":"ann@example.com"}`})
	failing := s.awaitJobs(t, someFailing, "--failing").Jobs
	if len(failing) != 1 || failing[0].Name != "audit-webhook" || failing[0].Service.Type() != cluster.TypeGateway {
		t.Fatalf("failing jobs: %+v", failing)
	}
	table, _ := s.jobs()
	for pattern, text := range map[string]string{
		`audit-webhook +failing +entries: 0 .*answers 503`: table,
		`"name":"audit-webhook","state":"failing"`: sendOK(t,
			harness.Request{Method: "GET", URL: api + "/jobs", Keys: s.keys()}),
		`ostor_job_failing{name="audit-webhook",.*} 1`: sendOK(t,
			harness.Request{Method: "GET", URL: "http://" + address + "/metrics"}),
	} {
		if !regexp.MustCompile(pattern).MatchString(text) || strings.Contains(text, "hush") {
			t.Errorf("want %s and no secret in\n%s", pattern, text)
		}
	}

	// When the webhook works, the job must recover, but must still show its last error.
	works.Store(true)
	all := s.awaitJobs(t, allWell).Jobs
	j := all[slices.IndexFunc(all, func(j daemon.Job) bool { return j.Name == "audit-webhook" })]
	if j.State == worker.StateFailing || j.Progress.Done == 0 {
		t.Errorf("the job has not recovered: %+v", j)
	}
	if j.Failures == 0 || !strings.Contains(j.LastError, "503") {
		t.Errorf("after the recovery, the job has forgotten its failure: %+v", j)
	}
}

// TestFailingTargets stops the webhook that gets event notifications, and deletes the destination
// bucket of a replication. The background jobs for these do not return an error then, because the
// changes just wait in their queues. The jobs must still be reported as failing.
func TestFailingTargets(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	s := onServe(t)
	put := func(path, body string, header ...string) {
		t.Helper()
		sendOK(t, harness.Request{Method: "PUT", URL: s.endpoint + path, Keys: s.keys(), SignBody: true, Body: body,
			Header: append(header, harness.ContentMD5(body))})
	}
	for _, bucket := range []string{"/source", "/copy"} {
		put(bucket, "")
		put(bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	}
	put("/-/admin/v1/targets/hook", `{"url":"`+hook.URL+`"}`, "Content-Type: application/json")
	put("/source?notification", "<NotificationConfiguration><QueueConfiguration><Queue>arn:ostor:sqs:::hook</Queue>"+
		"<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>")
	put("/source?replication", "<ReplicationConfiguration><Role>role</Role><Rule><Status>Enabled</Status><Prefix/>"+
		"<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>")

	// Take both targets away, and write an object that each of them should get.
	hook.Close()
	sendOK(t, harness.Request{Method: "DELETE", URL: s.endpoint + "/copy", Keys: s.keys()})
	put("/source/key", "text")
	want := regexp.MustCompile(`(?s)events +failing .*event target hook: .*replication +failing .*NoSuchBucket`)
	rig.Wait.For(t, "the failing jobs", func() error {
		if table, code := s.jobs("--failing"); code != 1 || !want.MatchString(table) {
			return fmt.Errorf("exit code %d:\n%s", code, table)
		}
		return nil
	})
}

// TestJobsOfAgent checks that ostor-ctl jobs lists the jobs of an agent, and of each process that
// the agent runs.
func TestJobsOfAgent(t *testing.T) {
	t.Parallel()
	s, address, _ := onAgent(t)
	rig.Wait.For(t, "the jobs of all processes", func() (err error) {
		const allWell = 0 // the exit code if no job is failing
		all := s.awaitJobs(t, allWell).Jobs
		// The agent's own jobs belong to no service.
		const noService cluster.ServiceType = 0
		for name, owner := range map[string]cluster.ServiceType{"garbage": cluster.TypeName,
			"lifecycle": cluster.TypeName, "scrub": cluster.TypeObject, "growth": cluster.TypeObject,
			"replication": cluster.TypeGateway, "inventory": cluster.TypeGateway, "configuration-relay": noService} {
			wanted := func(j daemon.Job) bool { return j.Name == name && j.Service.Type() == owner }
			if !slices.ContainsFunc(all, wanted) {
				err = errors.Join(err, fmt.Errorf("no job %s", name))
			}
		}
		return err
	})

	// onAgent protects the metrics with the token "secret".
	metrics := sendOK(t, harness.Request{Method: "GET", URL: "http://" + address + "/metrics?agent",
		Header: []string{"Authorization: Bearer secret"}})
	if !strings.Contains(metrics, `ostor_job_rounds_total{name="garbage"`) || strings.Contains(metrics, "job_details") {
		t.Errorf("the metrics lack the jobs, or have their details:\n%s", metrics)
	}
}
