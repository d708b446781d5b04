package compat

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
)

// metricExcuse is a difference from a release that is meant.
type metricExcuse struct {
	release string
	metrics string // regular expression of whole names
	change  string // as in metricChange
	series  string // regular expression that the labels must contain
	wiring  string // name in metricWirings; "" = all
	since   string // the step of metricSteps from which on it holds; "" = the first
	reason  string
}

// typedLater are the metrics of servers that have kept their names of 0.1.0.
const typedLater = `ostor_ns_guards|ostor_os_(objects|live_bytes|damaged_objects)|` +
	`ostor_(ns|os)_store_((memtable|frozen|log)_bytes|tree_(entries|pages|files))`

const ofGateways = `ostor_s3gw_.*|ostor_req_server_err_total`

var metricExcuses = []metricExcuse{
	{release: "0.1.0", metrics: typedLater, change: "is a gauge and was untyped",
		reason: "0.2.0 has the type, and queries do not see it"},
	{release: "0.1.0", metrics: typedLater + "|" + ofGateways, change: "has the new label volume",
		reason: "0.2.0 has the label, and it splits no series"},
	{release: "0.1.0", wiring: "serve", metrics: ofGateways, change: "has the new label service",
		reason: "0.2.0 has the label in ostor serve too, and it splits no series"},
	{release: "0.1.0", wiring: "agent", metrics: `ostor_s3gw_((bucket_|user_)?req_total|req_latency_ms)`,
		change: otherValue, series: `operation=None|(bucket|user)=_other`,
		reason: "0.1.0 counted the pings of the agent as refused S3 requests"},
	{release: "0.1.0", since: "copy", metrics: `ostor_os_(reads|(read|created|live)_bytes|allocated)`,
		change: otherValue, reason: "a copy shares the blocks of its source"},
	{release: "0.1.0", since: "small object", metrics: `ostor_os_(objects|creates)`, change: otherValue,
		reason: "name servers store objects of up to 2 KiB"},
}

// unsteadyMetrics have values that depend on the time, the machine or the layout of files. For the
// old names among them, TestOldMetricValues in package daemon checks the values.
var unsteadyMetrics = regexp.MustCompile(`^(go|process)_|^ostor_(mount|(ns|os)_store|os_pools?)_|` +
	`^ostor_(commit|ns_req|os_req)_latency|^ostor_s3gw_bucket_cache|^ostor_agent_heartbeats|^ostor_job_|` +
	`^ostor_os_(scrubs|scrub_passes|scrubbed|swept|pinned|cached|punched|orphan_(passes|searches)|orphans_examined)`)

// TestMetrics gives the programs of each release and today's the same work. After each step, each
// metric of the release must be there with the same meaning.
func TestMetrics(t *testing.T) {
	longtest.Only(t, "it runs the programs of all releases")
	t.Parallel()
	all := releases.All(t)
	for _, e := range metricExcuses {
		if !slices.ContainsFunc(all, func(r releases.Release) bool { return r.Version == e.release }) {
			t.Errorf("metricExcuses has a row for %s, which is not a release", e.release)
		}
	}
	for _, r := range all {
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			c := &metricComparison{release: r, seen: map[string]bool{}, used: map[metricExcuse]bool{}}
			old, now, compared := r.Bin(t), today(t), 0
			for _, w := range metricWirings {
				t.Run(w.name, func(t *testing.T) {
					c.run(t, w.name, w.start(t, old), w.start(t, now))
					compared++
				})
			}
			if compared < len(metricWirings) {
				return
			}
			c.compareUnseen(t)
			for _, e := range metricExcuses {
				if e.release == r.Version && !c.used[e] {
					t.Errorf("the row %q of metricExcuses excuses nothing: remove it", e.reason)
				}
			}
		})
	}
}

// TestOldMetricNamesOff checks that the setting reaches the servers of each wiring.
func TestOldMetricNamesOff(t *testing.T) {
	longtest.Only(t, "it runs programs")
	t.Parallel()
	for _, w := range metricWirings {
		t.Run(w.name, func(t *testing.T) {
			s := w.start(t, today(t), "--old-metric-names=false")
			found := map[string]bool{}
			s.await(t, "the metrics of both servers", func() bool {
				for process := range s.sockets {
					for name, f := range s.scrape(t, process) {
						found[name] = true
						if f.GetType() == dto.MetricType_UNTYPED {
							t.Fatalf("%s exports the old name %s", process, name)
						}
					}
				}
				return found["ostor_ns_garbage_queued_total"] && found["ostor_os_creates_total"]
			})
			if !found["ostor_build_info"] {
				t.Error("there is no ostor_build_info")
			}
		})
	}
}

// metricComparison compares today's metrics with one release's metrics.
type metricComparison struct {
	release releases.Release
	seen    map[string]bool // metrics that the programs of the release have exported
	used    map[metricExcuse]bool
}

// run takes all steps with both stores.
func (c *metricComparison) run(t *testing.T, wiring string, old, now *metricStore) {
	old.makeUser(t)
	now.makeUser(t)
	for i, step := range metricSteps {
		if step.needs != "" && !old.hasAdminCommand(t, step.needs) {
			continue
		}
		step.do(t, old)
		step.do(t, now)
		// Programs count some things after they have replied.
		harness.Within(metricPatience).Every(200*time.Millisecond).For(t, "equal metrics", func() error {
			faults, excuses := c.compare(t, wiring, old, now, metricSteps[:i+1])
			if len(faults) > 0 {
				return fmt.Errorf("after the step %q, metrics differ from release %s:\n%s\n%s", step.name,
					c.release.Version, strings.Join(faults, "\n"), metricAdvice)
			}
			maps.Copy(c.used, excuses)
			return nil
		})
	}
}

const metricAdvice = "Keep them as they were: daemon/oldmetrics.go has the old names. If a quantity does not exist " +
	"any more, or was wrong, add a row with the reason to metricExcuses."

// compare scrapes both stores. It returns the changes that have no excuse, and the excuses of the
// others.
func (c *metricComparison) compare(t *testing.T, wiring string, old, now *metricStore, done []metricStep) (
	faults []string, used map[metricExcuse]bool) {
	used = map[metricExcuse]bool{}
	for process := range old.sockets {
		is := now.scrape(t, process)
		for name, was := range old.scrape(t, process) {
			c.seen[name] = true
			steady := !unsteadyMetrics.MatchString(name) && !slices.ContainsFunc(done, func(s metricStep) bool {
				return s.unsettles != nil && s.unsettles.MatchString(name)
			})
			for _, change := range metricChanges(was, is[name], steady) {
				if e, ok := c.excuse(name, change, wiring, done); ok {
					used[e] = true
				} else {
					faults = append(faults, fmt.Sprintf("%s: %s %s", process, name, change))
				}
			}
		}
	}
	slices.Sort(faults)
	return faults, used
}

// excuse returns the row that allows a change after some steps.
func (c *metricComparison) excuse(name string, change metricChange, wiring string, done []metricStep) (
	metricExcuse, bool) {
	for _, e := range metricExcuses {
		if e.release == c.release.Version && e.change == change.what && (e.wiring == "" || e.wiring == wiring) &&
			(e.since == "" || slices.ContainsFunc(done, func(s metricStep) bool { return s.name == e.since })) &&
			regexp.MustCompile(`^(`+e.metrics+`)$`).MatchString(name) &&
			regexp.MustCompile(e.series).MatchString(change.detail) {
			return e, true
		}
	}
	return metricExcuse{}, false
}

// metricChange is one way in which a metric differs from the metric of a release.
type metricChange struct {
	what   string // completes a sentence that begins with the name of the metric
	detail string
}

const (
	metricGone = "is gone"
	otherValue = "has another value"
)

func (c metricChange) String() string { return strings.TrimSuffix(c.what+": "+c.detail, ": ") }

// metricChanges compares a metric of a release with today's, which may be nil. New series are no
// change. Values count only if the metric is steady.
func metricChanges(was, is *dto.MetricFamily, steady bool) (all []metricChange) {
	if is == nil {
		return []metricChange{{what: metricGone}}
	}
	if was.GetType() != is.GetType() {
		all = append(all, metricChange{what: strings.ToLower(fmt.Sprintf("is a %s and was %s", is.Type, was.Type))})
	}
	oldLabels, newLabels := labelNamesOf(was), labelNamesOf(is)
	for _, l := range newLabels {
		if !slices.Contains(oldLabels, l) {
			all = append(all, metricChange{what: "has the new label " + l})
		}
	}
	for _, l := range oldLabels {
		if !slices.Contains(newLabels, l) {
			return append(all, metricChange{what: "has lost the label " + l})
		}
	}
	before, after := metricSeriesOf(was, oldLabels), metricSeriesOf(is, oldLabels)
	for _, labels := range slices.Sorted(maps.Keys(before)) {
		b := before[labels]
		switch a, ok := after[labels]; {
		case !ok:
			all = append(all, metricChange{"has lost a series", labels})
		case !slices.Equal(a.bounds, b.bounds):
			return append(all, metricChange{"has other buckets", fmt.Sprint(a.bounds, ", was ", b.bounds)})
		case steady && a.value != b.value:
			all = append(all, metricChange{otherValue, fmt.Sprint(labels, " is ", a.value, ", was ", b.value)})
		}
	}
	return all
}

func labelNamesOf(f *dto.MetricFamily) (names []string) {
	for _, m := range f.Metric {
		for _, l := range m.Label {
			names = append(names, l.GetName())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// metricSeries is a metric with one set of labels.
type metricSeries struct {
	value  float64   // of a histogram or summary: its count
	bounds []float64 // of buckets or quantiles
}

// chosenLabelValues match, by the name of the label, the values that each store or build chooses.
var chosenLabelValues = map[string]*regexp.Regexp{
	"service":   regexp.MustCompile(`^80[0-9a-f]{14}$`), // a gateway
	"sender":    regexp.MustCompile(`^[0-9a-f]{16}$`),
	"user":      regexp.MustCompile(`^[0-9a-f]{16}$`),
	"volume":    regexp.MustCompile(`^[0-9a-f]{16}$`),
	"version":   regexp.MustCompile(`.+`),
	"goversion": regexp.MustCompile(`.+`),
}

// metricSeriesOf returns the series of a metric, summed by some labels.
func metricSeriesOf(f *dto.MetricFamily, by []string) map[string]metricSeries {
	all := map[string]metricSeries{}
	for _, m := range f.Metric {
		var labels []string
		for _, l := range m.Label {
			name, value := l.GetName(), l.GetValue()
			if chosen := chosenLabelValues[name]; chosen != nil && chosen.MatchString(value) {
				value = "*"
			}
			if slices.Contains(by, name) {
				labels = append(labels, name+"="+value)
			}
		}
		slices.Sort(labels)
		key := "{" + strings.Join(labels, ",") + "}"
		s := metricSeries{value: all[key].value + m.Counter.GetValue() + m.Gauge.GetValue() + m.Untyped.GetValue() +
			float64(m.Histogram.GetSampleCount()+m.Summary.GetSampleCount())}
		for _, b := range m.Histogram.GetBucket() {
			s.bounds = append(s.bounds, b.GetUpperBound())
		}
		for _, q := range m.Summary.GetQuantile() {
			s.bounds = append(s.bounds, q.GetQuantile())
		}
		all[key] = s
	}
	return all
}
