package compat

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// metricRecord has the metrics that the programs of a release have exported, after each group of
// requests in metricSteps.
type metricRecord struct {
	Steps []string // the names of the metricSteps that the release has run

	// Metrics has each metric by its name, and then by the programs that export it. Programs that
	// export identical series share an entry, whose key is their names separated by spaces.
	Metrics map[string]map[string]*recordedMetric
}

// recordedMetric is one metric of a program, with its values over the steps of the test.
type recordedMetric struct {
	Type   string
	Labels []string `yaml:",omitempty"`
	Bounds string   `yaml:",omitempty"` // the bounds of a histogram's buckets, or a summary's quantiles

	// Series maps the labels of each series to its values: one for each of metricSteps, separated
	// by spaces. The last value also holds for all later steps.
	Series map[string]string
}

// In the record of a release, these words stand in for the value of a series where no particular
// number is expected.
const (
	noValue  = "absent" // the series need not exist
	anyValue = "any"    // the series exists, and its value differs from run to run
)

// after returns the recorded value of each series that exists after metricSteps[step], by the
// labels of the series.
func (m *recordedMetric) after(step int) map[string]string {
	series := map[string]string{}
	for labels, text := range m.Series {
		values := strings.Fields(text)
		// The last recorded value also holds for all later steps.
		if value := values[min(step, len(values)-1)]; value != noValue {
			series[labels] = value
		}
	}
	return series
}

// note records the value that a series has after metricSteps[step]. It stores nothing if the value
// has not changed, because the last stored value holds for all later steps.
func (m *recordedMetric) note(labels string, step int, value string) {
	values := strings.Fields(m.Series[labels])
	last := noValue
	if len(values) > 0 {
		last = values[len(values)-1]
	}
	if value == last {
		return
	}

	// Fill in the steps in which the value did not change.
	for len(values) < step {
		values = append(values, last)
	}
	m.Series[labels] = strings.Join(append(values, value), " ")
}

var metricsTopic = topic[metricRecord]{"metrics", "0.1.0", recordMetrics}

// recordMetrics runs all metricSteps that a release supports, once with each wiring, and records
// the metrics after each step.
func recordMetrics(t *testing.T, v *version) metricRecord {
	record := metricRecord{Metrics: map[string]map[string]*recordedMetric{}}
	for _, step := range metricSteps {
		if step.since == "" || v.has(t, step.since) {
			record.Steps = append(record.Steps, step.name)
		}
	}

	// The wirings run at the same time, each with its own store. The steps that the release can run
	// are the first ones of metricSteps.
	var mu sync.Mutex
	var running sync.WaitGroup
	for _, w := range metricWirings {
		running.Go(func() {
			t.Run(w.name, func(t *testing.T) {
				s := w.start(t, v)
				for i, step := range metricSteps[:len(record.Steps)] {
					step.do(t, s)
					settled := s.settle(t, v, i)
					mu.Lock()
					record.add(i, settled)
					mu.Unlock()
				}
			})
		})
	}
	running.Wait()
	// Let programs that have the same record of a metric share one entry.
	for name, byProgram := range record.Metrics {
		record.Metrics[name] = joinPrograms(byProgram)
	}
	return record
}

// metricSample has the metrics of a store at one moment. So each of their series has only one
// value.
type metricSample map[exportedMetric]recordedMetric

type exportedMetric struct{ program, name string }

// add records a sample that was taken after metricSteps[step].
func (r metricRecord) add(step int, sample metricSample) {
	for key, sampled := range sample {
		if r.Metrics[key.name] == nil {
			r.Metrics[key.name] = map[string]*recordedMetric{}
		}
		m := r.Metrics[key.name][key.program]
		if m == nil {
			m = &recordedMetric{sampled.Type, sampled.Labels, sampled.Bounds, map[string]string{}}
			r.Metrics[key.name][key.program] = m
		}
		for labels, value := range sampled.Series {
			m.note(labels, step, value)
		}
	}
}

// joinPrograms merges the entries of programs that export identical series of a metric. The key of
// a merged entry has their names, separated by spaces.
func joinPrograms(byProgram map[string]*recordedMetric) map[string]*recordedMetric {
	joined := map[string]*recordedMetric{}
	for _, m := range byProgram {
		differs := func(program string) bool { return !reflect.DeepEqual(byProgram[program], m) }
		programs := slices.DeleteFunc(slices.Sorted(maps.Keys(byProgram)), differs)
		joined[strings.Join(programs, " ")] = m
	}
	return joined
}

// settle samples the metrics until they have not changed for three seconds, and returns the last
// sample. This is needed because programs update some metrics only after they have replied.
func (s *metricStore) settle(t *testing.T, v *version, step int) metricSample {
	var last metricSample
	var changed time.Time
	metricWait.Every(time.Second).Until(t, "metrics that stay the same", func() bool {
		if sample := s.sample(t, v, step); !reflect.DeepEqual(sample, last) {
			last = sample
			changed = time.Now()
		}
		return time.Since(changed) > 3*time.Second
	})
	return last
}

// sample scrapes all programs of the store after metricSteps[step]. A series whose value would
// differ between runs gets the word anyValue instead of a number.
func (s *metricStore) sample(t *testing.T, v *version, step int) metricSample {
	sample := metricSample{}
	for program := range s.services {
		for name, family := range s.scrape(t, program) {
			key := exportedMetric{program, name}
			m := recordedMetric{Type: metricType(family), Labels: labelNamesOf(family), Series: map[string]string{}}
			for labels, series := range metricSeriesOf(family, m.Labels) {
				m.Bounds = series.bounds
				m.Series[labels] = anyValue
				if isSteady(name, step) && !countsPings(v, key, labels) {
					m.Series[labels] = series.text()
				}
			}
			sample[key] = m
		}
	}
	return sample
}

func metricType(f *dto.MetricFamily) string { return strings.ToLower(f.GetType().String()) }

// unsteadyMetrics matches the metrics whose values depend on timing, on the machine or on the
// layout of files, and so cannot be recorded. TestOldMetricValues in package daemon checks the
// values of those that have old names.
var unsteadyMetrics = regexp.MustCompile(`^(go|process)_|^ostor_(mount|(ns|os)_store|os_pools?)_|` +
	`^ostor_(commit|ns_req|os_req)_latency|^ostor_s3gw_bucket_cache|^ostor_agent_heartbeats|^ostor_job_|` +
	`^ostor_status_problems$|` +
	`^ostor_os_(scrubs|scrub_passes|scrubbed|swept|pinned|cached|punched|orphan_(passes|searches)|orphans_examined)`)

// isSteady reports whether a metric has the same values in each run of the test, after
// metricSteps[step].
func isSteady(name string, step int) bool {
	unsettles := func(s metricStep) bool { return s.unsettles != nil && s.unsettles.MatchString(name) }
	return !unsteadyMetrics.MatchString(name) && !slices.ContainsFunc(metricSteps[:step+1], unsettles)
}

var seriesOfPings = regexp.MustCompile(
	`^ostor_s3gw_((bucket_|user_)?req_total|req_latency_ms) .*(operation=None|(bucket|user)=_other)`)

// countsPings reports whether a series counts the agent's pings, so that its value grows with time.
// Release 0.1.0 counts these pings as refused S3 requests.
func countsPings(v *version, m exportedMetric, labels string) bool {
	return v.name == "0.1.0" && m.program == "ostor-agentd" && seriesOfPings.MatchString(m.name+" "+labels)
}
