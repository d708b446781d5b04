package daemon

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/gateway/replication"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/live"
	"ostor/internal/observe/metrics"
	"ostor/internal/text/parse"
)

// ostor status, the console and the metric ostor_status_problems judge a cluster by the same
// inquiry. This file lets it ask the processes, whose metrics are their answers. So it understands
// the hosts of earlier releases too.

// AskFor is how long processes may take to answer. An agent waits 2 s for a frozen server.
const AskFor = 4 * time.Second

// HeartbeatWait is how long a host that seems to be silent may take for its next heartbeat.
const HeartbeatWait = 7 * time.Second

// healthMetrics are the metrics that answerOf reads. Each service has one of the first three.
var healthMetrics = []string{"ostor_ns_guards", "ostor_os_objects", "ostor_s3gw_in_flight", "ostor_build_info",
	"ostor_s3gw_held_requests", OutlookMetric, jobs.Details, "ostor_certificate_end_seconds",
	metrics.CertificateLifetime,
	"ostor_ns_store_damaged", "ostor_os_store_damaged", "ostor_ns_store_failed", "ostor_os_store_failed",
	"ostor_ns_store_full", "ostor_os_store_full", "ostor_cluster_key_missing", hazardMetric, lateNamesMetric}

// Inquiry returns an inquiry that asks all processes of the cluster. seen gets their metrics each
// time, and may be nil.
func (e *Env) Inquiry(wait time.Duration, seen func([]HostMetrics)) agent.Inquiry {
	s := e.Supervisor()
	return agent.Inquiry{Supervisor: s, Wait: wait, AskReplicas: e.askReplicas,
		Ask: func(ctx context.Context, beats []discovery.Heartbeat) (answers []agent.Answer) {
			ctx, cancel := context.WithTimeout(ctx, AskFor)
			defer cancel()
			var owners []discovery.Owner
			if len(beats) == 0 {
				owners, _ = live.OwnersWithoutAgent(e.FS, nil) // without them, no service has answered
			}
			hosts := e.liveCluster().Ask(ctx, beats, owners, healthMetrics)
			if seen != nil {
				seen(hosts)
			}
			for _, m := range hosts {
				answers = append(answers, answerOf(m, s))
			}
			return answers
		}}
}

// PackagedDir is where ostor.service of the packages keeps its store.
const PackagedDir = "/var/lib/ostor/data"

// Supervisor finds out what starts the processes of the store, also while none of them runs.
func (e *Env) Supervisor() agent.Supervisor {
	_, notMember := ReadMembership(e.Config.localDir())
	_, notEnabled := os.Lstat("/etc/systemd/system/multi-user.target.wants/ostor-agentd.service")
	_, noSystemd := os.Stat("/run/systemd/system")
	switch {
	case os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		return agent.Kubernetes
	case noSystemd == nil && strings.TrimSuffix(strings.TrimSuffix(e.Path, "/"), "/"+cli.DriveStore) == PackagedDir:
		return agent.SystemdServe
	case notMember == nil || notEnabled == nil:
		return agent.SystemdAgent
	}
	return agent.Shell
}

var dirInAdvice = regexp.MustCompile(`\bDIR\b`)

// AdviceFor puts the directory of a store into the commands of some advice.
func AdviceFor(advice, dir string) string {
	return dirInAdvice.ReplaceAllLiteralString(advice, cli.Quote(dir))
}

// askReplicas implements agent.Inquiry.AskReplicas. It asks a replica twice before it gives up.
func (e *Env) askReplicas(ctx context.Context, s *configuration.State) []error {
	security, err := MemberTLS(e.Config.Local)
	if err != nil || security == nil {
		return nil // then this host can't ask the agents either, which the inquiry reports
	}
	errs := make([]error, len(s.Replicas))
	var wg sync.WaitGroup
	for i, r := range s.Replicas {
		wg.Go(func() {
			for range 2 {
				ctx, cancel := context.WithTimeout(ctx, AskFor)
				errs[i] = cfgd.Ping(ctx, r.Address, security)
				cancel()
				if errs[i] == nil {
					return
				}
			}
		})
	}
	wg.Wait()
	return errs
}

// answerOf reads the metrics of a host.
func answerOf(m HostMetrics, s agent.Supervisor) agent.Answer {
	a := agent.Answer{Host: m.Host, Name: m.Name, Err: m.Err, Jobs: map[string]agent.Problem{}}
	if m.Err != nil {
		return a
	}
	var versions []string // a service that starts after an upgrade is newer than its agent
	for _, x := range m.Families["ostor_build_info"].GetMetric() {
		versions = append(versions, labelOf(x, "version"))
	}
	slices.Sort(versions)
	a.Version = cmp.Or(strings.Join(slices.Compact(versions), " and "), "0.2.0") // the last without the metric
	host := "host " + cmp.Or(m.Name, m.Host.String())
	for _, name := range healthMetrics {
		for _, x := range m.Families[name].GetMetric() {
			if id, err := cluster.ParseID(labelOf(x, metrics.ServiceLabel)); err == nil {
				a.Services = append(a.Services, cluster.ServiceID(id))
			}
			if p := problemIn(&m, name, x, host, s); p.What != "" {
				a.Problems = append(a.Problems, p)
			}
		}
	}
	for _, j := range jobs.Of(m) {
		if j.State == worker.StateFailing && !isUpToCustomers(&j.Status) {
			known := jobProblems[j.Name]
			a.Jobs[j.Name] = agent.Problem{
				What: fmt.Sprintf("%s on %s: %s", cmp.Or(known.What, "the job "+j.Name+" fails"), host, j.LastError),
				Advice: cmp.Or(known.Advice,
					"remove the cause of this error. The job then tries again by itself. To see when, run "+
						"ostor ctl jobs DIR --failing")}
		}
	}
	return a
}

// isUpToCustomers reports whether a customer's settings can make a job fail in this way, such as a
// policy that refuses their own access logs. An operator could not mend that. If the store is the
// cause, it has another problem too.
func isUpToCustomers(j *worker.Status) bool {
	return j.Name == "bucket-logs" || j.Name == "inventory" || strings.HasPrefix(j.LastError, replication.LocalTrouble)
}

// jobProblems has the words for some jobs that fail.
var jobProblems = map[string]agent.Problem{
	"events": {What: "events cannot be delivered",
		Advice: "repair the target. ostor keeps the events, and delivers them when the target works again"},
	accesslog.Job: {What: "the access log loses lines",
		Advice: "repair the file that the setting access-log names, or its file system. By default it is in " +
			serviceLogs + ". No restart is needed"},
	startFilesJob: {What: "a file that the next start needs is damaged",
		Advice: "keep ostor running until you have followed the steps above. docs/reference/repair.md has the details"},
	"audit-webhook": {What: "the audit webhook fails",
		Advice: "repair the server that the setting audit-webhook names. No restart is needed"},
	"download-reports": {What: "long downloads are not protected from deletion",
		Advice: "check the network between the gateway and that name server: all TCP ports must be open"},
	"replication": {What: "replication fails",
		Advice: "repair the destination. Replication then continues by itself, and this report ends 3 minutes after " +
			"the last failure. To find the objects that the destination has refused, see ostor admin " +
			"list-failed-copies --help"},
}

// certificateWarning is how long before its end a certificate is a problem, as in the alert.
// Tools renew a short-lived one when a third is left. Earlier releases don't report the lifetime.
func certificateWarning(m *HostMetrics, use string) time.Duration {
	warning := (14 * parse.Day).Seconds()
	for _, x := range m.Families[metrics.CertificateLifetime].GetMetric() {
		if labelOf(x, "use") == use {
			warning = min(warning, max(x.GetGauge().GetValue()/3, 0))
		}
	}
	return time.Duration(warning) * time.Second
}

// problemIn returns the problem that a series shows. Its What is "" if there is none.
func problemIn(m *HostMetrics, name string, x *dto.Metric, host string, s agent.Supervisor) (p agent.Problem) {
	value, service := x.GetGauge().GetValue(), "service "+labelOf(x, metrics.ServiceLabel)+" on "+host
	switch {
	case value == 0:
	case name == "ostor_certificate_end_seconds":
		end, setting := time.Unix(int64(value), 0), "https-cert"
		if labelOf(x, "use") == "host" {
			setting = "tls-cert"
		}
		if left := time.Until(end); left < certificateWarning(m, labelOf(x, "use")) {
			p = agent.Problem{Down: left < 0,
				What: fmt.Sprintf("the certificate of %s is valid only until %s", host,
					end.Local().Format(time.DateTime)),
				Advice: "put a new certificate into the file that the setting " + setting +
					" names. No restart is needed"}
		}
	case name == "ostor_s3gw_held_requests" && !waitsForSlots(x):
		p = agent.Problem{Unknown: true,
			What: "the gateway on " + host + " holds requests, because a server or the file system does not answer",
			Advice: "wait for 40 s, because a service may be moving to another host. If the problem stays, check the " +
				"mount and the network of that host. Between the hosts, all TCP ports must be open"}
	case name == OutlookMetric && labelOf(x, "state") != discovery.Connected.String():
		p = agent.Problem{Unknown: true, What: "the gateway on " + host + " can't reach the storage or the servers",
			Advice: "check the mount and the network of that host"}
	case name == hazardMetric:
		p = hazardProblem(labelOf(x, "hazard"), host, m.Name, s)
	case name == lateNamesMetric:
		p = lateNamesProblem(host)
	case name == "ostor_cluster_key_missing":
		p = agent.Problem{What: "the cluster key is missing or damaged for " + host + ": no gateway can start there",
			Advice: "put a copy back before ostor restarts. The file is control/cluster.key in DIR, and " +
				"docs/reference/repair.md says where to find a copy"}
	case strings.HasSuffix(name, "_store_damaged"):
		p = agent.Problem{Down: true, What: service + " has a damaged page: requests for its keys fail",
			Advice: "restore a name server (its id begins with 08) from a backup, or rebuild an object server (its " +
				"id begins with 10). docs/reference/repair.md has the steps"}
	case strings.HasSuffix(name, "_store_failed"):
		p = agent.Problem{Down: true, What: service + " has stopped answering, because it could not write to its files",
			Advice: "repair the file system. For the error, see " + s.Log(m.Name)}
	case strings.HasSuffix(name, "_store_full"):
		p = agent.Problem{Down: true, What: "the storage is full for " + host + ": clients can't write",
			Advice: "delete objects, or add disks or quota. No restart is needed afterwards"}
	}
	return p
}

// waitsForSlots reports whether held requests wait for slots that move, which is routine.
func waitsForSlots(x *dto.Metric) bool {
	id, err := cluster.ParseID(labelOf(x, "waits_for"))
	return err == nil && cluster.ServiceID(id).Type() == cluster.TypeVolume
}

func labelOf(x *dto.Metric, name string) string {
	for _, l := range x.Label {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// newStatusCollector exports how many problems ostor status has. Prometheus asks each host itself,
// so the inquiry reads the mount and the metrics of this host, and asks no other agent.
func newStatusCollector(e *Env) prometheus.Collector {
	return &metrics.Slow{Read: func() ([]metrics.Sample, error) {
		q := e.Inquiry(HeartbeatWait, nil)
		q.Partial, q.Ask = true, func(context.Context, []discovery.Heartbeat) []agent.Answer {
			m := HostMetrics{Families: map[string]*dto.MetricFamily{}}
			families, _ := e.metrics.Gather() // the scrape reports the error
			for _, f := range families {
				m.Families[f.GetName()] = f
			}
			return []agent.Answer{answerOf(m, q.Supervisor)}
		}
		h, err := q.Health(context.Background(), e.FS, time.Now())
		counts := map[string]int{agent.Degraded: 0, agent.Unknown: 0, agent.Down: 0}
		if err == nil {
			var free, size uint64
			free, size, err = ReadSpace(e.Path)
			h.AddSpace(free, size)
		}
		if err != nil {
			counts[agent.Unknown]++
		}
		for _, p := range h.Problems {
			counts[p.State()]++
		}
		var all []metrics.Sample
		for state, n := range counts {
			all = append(all, metrics.Sample{Name: "ostor_status_problems", Kind: metrics.Gauge, Value: float64(n),
				Labels: prometheus.Labels{"state": state},
				Help: "problems that ostor status would report, as this host sees them, by state: degraded, " +
					"unknown or down"})
		}
		return all, nil
	}}
}
