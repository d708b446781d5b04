package report

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/health/survey"
	"ostor/internal/observe/live"
	"ostor/internal/observe/metrics"
)

// AskFor is how long processes may take to answer. It includes the 2 s for which an agent waits for
// a frozen server.
const AskFor = 4 * time.Second

// Ask requests the facts of the agents whose heartbeats are in beats. If beats is empty, it asks
// the services that run without an agent. It serves as survey.Inquiry.Ask. It also returns the raw
// replies, which have the metrics about held requests.
func Ask(ctx context.Context, c live.Cluster, beats []discovery.Heartbeat) ([]survey.Answer, []live.Host) {
	ctx, cancel := context.WithTimeout(ctx, AskFor)
	defer cancel()
	var owners []discovery.Owner
	if len(beats) == 0 {
		// If the owners can't be read, nobody is asked, and so no service counts as having
		// answered.
		owners, _ = live.OwnersWithoutAgent(c.FS, nil)
	}
	replies := c.Ask(ctx, beats, owners, append([]string{envelope}, earlierMetrics...))
	var answers []survey.Answer
	for _, reply := range replies {
		answers = append(answers, answerOf(reply))
	}
	return answers, replies
}

// AskReplicas pings all replicas of the configuration at once, and returns an error or nil for
// each. It serves as survey.Inquiry.AskReplicas.
func AskReplicas(ctx context.Context, security *tls.Config, s *configuration.State) []error {
	ctx, cancel := context.WithTimeout(ctx, AskFor)
	defer cancel()
	errs := make([]error, len(s.Replicas))
	var wg sync.WaitGroup
	for i, r := range s.Replicas {
		wg.Go(func() { errs[i] = cfgd.Ping(ctx, r.Address, security) })
	}
	wg.Wait()
	return errs
}

// answerOf decodes the facts of a host's processes from the metrics in its reply.
func answerOf(reply live.Host) survey.Answer {
	a := survey.Answer{Host: reply.Host, Name: reply.Name, Err: reply.Err}
	if reply.Err != nil {
		return a
	}

	// described has the services that have sent their facts. The id 0 stands for the process that
	// was asked.
	described := map[cluster.ServiceID]bool{}
	// Each series of the metric "envelope" carries the facts of one process, as JSON in a label.
	for _, series := range reply.Families[envelope].GetMetric() {
		var p health.Process
		if json.Unmarshal([]byte(labelOf(series, factsLabel)), &p) != nil {
			// Skip facts that can't be decoded. earlierProcesses still uses the metrics of that
			// process.
			continue
		}
		// An agent labels the series of its child processes with their service ids.
		child := serviceOf(series)
		if child != 0 && p.Gateway != nil {
			p.Gateway.ID = child
		}
		for _, id := range append(p.Services(), child) {
			described[id] = true
		}
		a.Processes = append(a.Processes, p)
	}
	a.Processes = append(a.Processes, earlierProcesses(reply, described)...)

	// A host can run several versions, because a service that starts after an upgrade is newer than
	// its agent.
	var versions []string
	for _, p := range a.Processes {
		a.Services = append(a.Services, p.Services()...)
		if p.Version != "" {
			versions = append(versions, p.Version)
		}
	}
	slices.Sort(versions)
	// If no process reports a version, the host runs a release from before such reports.
	a.Version = cmp.Or(strings.Join(slices.Compact(versions), " and "), lastWithoutVersion)
	return a
}

// serviceOf returns the service that a series is about, or 0.
func serviceOf(series *dto.Metric) cluster.ServiceID {
	id, _ := cluster.ParseID(labelOf(series, metrics.ServiceLabel)) // id is 0 if the label is missing.
	return cluster.ServiceID(id)
}

// labelOf returns the value of a label of a series, or "" if the series lacks it.
func labelOf(series *dto.Metric, name string) string {
	for _, l := range series.Label {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}
