package report

import (
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/observe/live"
	"ostor/internal/testkit/must"
)

const (
	nameServer cluster.ServiceID = 0x0800000000000001
	gateway    cluster.ServiceID = 0x8000000000000001
)

// TestFactsArriveAsTheyAre checks that the facts of a process survive their trip as a metric. An
// agent must get that metric, and Prometheus must not.
func TestFactsArriveAsTheyAre(t *testing.T) {
	t.Parallel()
	want := health.Process{Version: "0.6.0", Stores: []health.Store{{Service: nameServer, Full: true}},
		Gateway:     &health.Gateway{ID: gateway, Awaited: []cluster.ServiceID{nameServer}},
		FailingJobs: []worker.Status{{Name: "scrub", Cause: worker.CauseUnavailable, LastError: `"a" \ b`}}}
	sources := new(Sources)
	sources.Add(func(p *health.Process) { *p = want })
	registry := prometheus.NewRegistry()
	registry.MustRegister(sources)
	a := Watcher{Metrics: registry}.askSelf(t.Context(), nil)[0]
	if !reflect.DeepEqual(a.Processes, []health.Process{want}) || len(a.Services) != 2 || a.Version != "0.6.0" {
		t.Errorf("got %+v", a)
	}
	if brief, err := sources.Brief(registry).Gather(); err != nil || len(brief) != 1 {
		t.Errorf("an agent gets %v, %v", brief, err)
	}
	if public, err := WithoutFacts(registry).Gather(); err != nil || len(public) > 0 {
		t.Errorf("Prometheus gets %v, %v", public, err)
	}
}

// TestHostInAnUpgrade decodes the reply of a host with mixed versions. Its agent and its gateway
// run release 0.5.0, while its name server was started after the upgrade, and runs a newer release.
func TestHostInAnUpgrade(t *testing.T) {
	t.Parallel()
	text := ""
	for _, name := range earlierMetrics {
		text += "# TYPE " + name + " gauge\n"
	}
	text += `ostor_build_info{version="0.5.0"} 1
ostor_s3gw_in_flight{service="8000000000000001"} 0
ostor_s3gw_held_requests{service="8000000000000001",waits_for="0800000000000001"} 2
ostor_s3gw_outlook{service="8000000000000001",state="connected"} 1
ostor_s3gw_outlook{service="8000000000000001",state="stalled"} 0
ostor_job_details{service="8000000000000001",status="{\"name\":\"replication\",\"state\":\"failing\"}"} 1
ostor_ns_guards{service="0800000000000001"} 0
ostor_process_facts{service="0800000000000001",facts="{\"version\":\"0.6.0\"}"} 1
`
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	must.Succeed(t, err)
	a := answerOf(live.Host{Families: families})
	// The processes are the name server, the agent and the gateway, in this order.
	want := []health.Process{{Version: "0.6.0"}, {Version: "0.5.0"}, {
		Gateway: &health.Gateway{ID: gateway, Awaited: []cluster.ServiceID{nameServer}},
		FailingJobs: []worker.Status{
			{Name: "replication", State: worker.StateFailing, Cause: worker.CauseUnavailable}}}}
	if !reflect.DeepEqual(a.Processes, want) || a.Version != "0.5.0 and 0.6.0" {
		t.Errorf("got %+v", a)
	}
}
