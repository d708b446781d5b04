package compat

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	dto "github.com/prometheus/client_model/go"

	"ostor/internal/testkit/longtest"
)

// metricExcuse describes an intended difference between the metrics of a release and today's.
type metricExcuse struct {
	release string
	metrics string // a regular expression for the whole names of the metrics
	change  string // the kind of difference, in the exact words of metricDifference.what
	wiring  string // the wiring in which the excuse applies, or "" for all wirings
	since   string // the name of the step from which on the excuse applies, or "" for all steps
	reason  string
}

// typedLater matches the metrics of name servers and object servers that were untyped in 0.1.0, and
// have kept their names.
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
	{release: "0.1.0", since: "copy", metrics: `ostor_os_(reads|(read|created|live)_bytes|allocated)`,
		change: otherValue, reason: "a copy shares the blocks of its source"},
	{release: "0.1.0", since: "small object", metrics: `ostor_os_(objects|creates)`, change: otherValue,
		reason: "name servers store objects of up to 2 KiB"},
	{release: "0.5.0", since: "documents", metrics: `ostor_s3gw_sender_bytes_total`, change: otherValue,
		reason: "the reply of ListBuckets is longer, because it has BucketArn"},
}

// TestMetrics runs on today's programs the same steps that each release ran for its record. After
// each step, every metric of the release must exist, with the same type, labels and values.
func TestMetrics(t *testing.T) {
	longtest.Only(t, "it runs programs")
	t.Parallel()
	c := &metricComparison{records: maps.Collect(metricsTopic.records(t))}

	// The steps in each release's record must be the same as the first steps of metricSteps.
	for release, record := range c.records {
		for i, name := range record.Steps {
			if i >= len(metricSteps) || metricSteps[i].name != name {
				t.Fatalf("%s has taken other steps than metricSteps: run %s", release, recordCommand(release))
			}
		}
	}
	c.compareUnseen(t)
	var compared atomic.Int32
	t.Run("wiring", func(t *testing.T) {
		for _, w := range metricWirings {
			t.Run(w.name, func(t *testing.T) {
				t.Parallel()
				c.run(t, w)
				compared.Add(1)
			})
		}
	})

	// Each intended difference must have occurred. That cannot be checked if a wiring was skipped
	// or has stopped early.
	if int(compared.Load()) < len(metricWirings) {
		return
	}
	for _, e := range metricExcuses {
		if _, used := c.used.Load(e); !used {
			t.Errorf("the row %q of metricExcuses excuses nothing: remove it", e.reason)
		}
	}
}

// TestOldMetricNamesOff checks that --old-metric-names=false reaches the servers in each wiring, so
// that they export no old names.
func TestOldMetricNamesOff(t *testing.T) {
	longtest.Only(t, "it runs programs")
	t.Parallel()
	for _, w := range metricWirings {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			s := w.start(t, today(t), "--old-metric-names=false")
			found := map[string]bool{}
			metricWait.Until(t, "the metrics of both servers", func() bool {
				for process := range s.services {
					for name, f := range s.scrape(t, process) {
						found[name] = true
						// A metric has no type only if it is exported under an old name.
						if f.GetType() == dto.MetricType_UNTYPED {
							t.Fatalf("%s exports the old name %s", process, name)
						}
					}
				}
				// These two metrics show that a name server and an object server were scraped.
				return found["ostor_ns_garbage_queued_total"] && found["ostor_os_creates_total"]
			})
			if !found["ostor_build_info"] {
				t.Error("there is no ostor_build_info")
			}
		})
	}
}

// metricComparison compares today's metrics with the records of all releases.
type metricComparison struct {
	records map[string]metricRecord // by release
	used    sync.Map                // the rows of metricExcuses that have matched a difference, as keys
}

// run starts a store in one wiring, and compares its metrics with the records after each of
// metricSteps.
func (c *metricComparison) run(t *testing.T, w metricWiring) {
	s := w.start(t, today(t))
	for i, step := range metricSteps {
		step.do(t, s)
		// Retry the comparison, because programs update some metrics only after they have replied.
		metricWait.For(t, "equal metrics", func() error {
			var changes []metricChange
			for program := range s.services {
				changes = append(changes, c.changesOf(program, s.scrape(t, program), i)...)
			}
			if err := c.judge(changes, w.name, metricSteps[:i+1]); err != nil {
				return fmt.Errorf("after the step %q, %w", step.name, err)
			}
			return nil
		})
	}
}

// changesOf compares the metrics that a program exports after a step with the record of each
// release that has run that step.
func (c *metricComparison) changesOf(program string, now map[string]*dto.MetricFamily, step int) (all []metricChange) {
	for release, record := range c.records {
		if step >= len(record.Steps) {
			continue
		}
		for name, byPrograms := range record.Metrics {
			for programs, was := range byPrograms {
				if !slices.Contains(strings.Fields(programs), program) {
					continue
				}
				for _, difference := range was.differencesTo(now[name], step) {
					all = append(all, metricChange{release, program, name, difference})
				}
			}
		}
	}
	return all
}

const metricAdvice = "Keep them as they were: package exporter has the old names. If a quantity does not exist " +
	"any more, or was wrong, add a row with the reason to metricExcuses."

// judge returns an error that lists the changes of metrics which metricExcuses does not list as
// intended. The parameter "done" has the steps that have run so far. If all changes are intended,
// judge remembers the matching rows of metricExcuses as used.
func (c *metricComparison) judge(changes []metricChange, wiring string, done []metricStep) error {
	var faults []string
	var used []metricExcuse
	for _, change := range changes {
		i := slices.IndexFunc(metricExcuses, func(e metricExcuse) bool { return e.allows(change, wiring, done) })
		if i < 0 {
			faults = append(faults, change.String())
		} else {
			used = append(used, metricExcuses[i])
		}
	}
	if len(faults) > 0 {
		slices.Sort(faults)
		return fmt.Errorf("metrics differ from releases:\n%s\n%s", strings.Join(faults, "\n"), metricAdvice)
	}
	for _, e := range used {
		c.used.Store(e, true)
	}
	return nil
}

// allows reports whether the excuse covers a change that was found in this wiring, after the steps
// in done.
func (e metricExcuse) allows(change metricChange, wiring string, done []metricStep) bool {
	switch {
	case e.release != change.release, e.change != change.what:
		return false
	case e.wiring != "" && e.wiring != wiring:
		return false
	case e.since != "" && !slices.ContainsFunc(done, func(s metricStep) bool { return s.name == e.since }):
		return false
	}
	return regexp.MustCompile(`^(` + e.metrics + `)$`).MatchString(change.metric)
}

// metricChange is a difference between a metric of a release and today's.
type metricChange struct {
	release string
	where   string // the name of the program that exports the metric, or "the source"
	metric  string
	metricDifference
}

type metricDifference struct {
	what   string // the words that follow the metric's name in a message, such as "is gone"
	detail string
}

const (
	metricGone = "is gone"
	otherValue = "has another value"
)

func (c metricChange) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s of %s: %s %s: %s", c.where, c.release, c.metric, c.what, c.detail), ": ")
}

// differencesTo compares a recorded metric, as it was after metricSteps[step], with today's metric,
// which is nil if today's programs do not export it. Additional series do not count as a
// difference.
func (m *recordedMetric) differencesTo(current *dto.MetricFamily, step int) (all []metricDifference) {
	before := m.after(step)
	if len(before) == 0 {
		return nil
	}
	if current == nil {
		return []metricDifference{{what: metricGone}}
	}
	if m.Type != metricType(current) {
		all = append(all, metricDifference{what: fmt.Sprintf("is a %s and was %s", metricType(current), m.Type)})
	}
	newLabels := labelNamesOf(current)
	for _, l := range newLabels {
		if !slices.Contains(m.Labels, l) {
			all = append(all, metricDifference{what: "has the new label " + l})
		}
	}
	for _, l := range m.Labels {
		if !slices.Contains(newLabels, l) {
			return append(all, metricDifference{what: "has lost the label " + l})
		}
	}

	// Group today's series by the old labels, so that a new label does not split them.
	now := metricSeriesOf(current, m.Labels)
	for labels, value := range before {
		switch series, ok := now[labels]; {
		case !ok:
			all = append(all, metricDifference{"has lost a series", labels})
		case series.bounds != m.Bounds:
			return append(all, metricDifference{"has other buckets", series.bounds + ", was " + m.Bounds})
		case value != anyValue && value != series.text():
			all = append(all, metricDifference{otherValue, labels + " is " + series.text() + ", was " + value})
		}
	}
	return all
}

// labelNamesOf returns the sorted names of the labels that any series of a metric has.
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
	value  float64 // the value, or the number of observations of a histogram or a summary
	bounds string  // the bounds of a histogram's buckets, or a summary's quantiles
}

func (s metricSeries) text() string { return strconv.FormatFloat(s.value, 'f', -1, 64) }

// noLabels is the key that stands in for the labels of a series which has none.
const noLabels = "total"

// chosenLabelValues has, by label name, a pattern for the values that differ between stores or
// builds, such as ids. metricSeriesOf replaces such values with "*".
var chosenLabelValues = map[string]*regexp.Regexp{
	"service":   regexp.MustCompile(`^80[0-9a-f]{14}$`), // the id of a gateway
	"sender":    regexp.MustCompile(`^[0-9a-f]{16}$`),
	"user":      regexp.MustCompile(`^[0-9a-f]{16}$`),
	"volume":    regexp.MustCompile(`^[0-9a-f]{16}$`),
	"version":   regexp.MustCompile(`.+`),
	"goversion": regexp.MustCompile(`.+`),
}

// metricSeriesOf returns the series of a metric, grouped by the labels in by. It sums the series
// that differ only in other labels. Each key has the labels as name=value, separated by spaces.
func metricSeriesOf(f *dto.MetricFamily, by []string) map[string]metricSeries {
	all := map[string]metricSeries{}
	for _, m := range f.Metric {
		// Build the key. Values that differ between stores, such as ids, become "*".
		var labels []string
		for _, l := range m.Label {
			name := l.GetName()
			value := l.GetValue()
			if chosen := chosenLabelValues[name]; chosen != nil && chosen.MatchString(value) {
				value = "*"
			}
			if slices.Contains(by, name) {
				labels = append(labels, name+"="+value)
			}
		}
		slices.Sort(labels)
		key := cmp.Or(strings.Join(labels, " "), noLabels)

		// A series is only one of counter, gauge, untyped, histogram and summary. The getters of
		// the other types return 0.
		own := m.Counter.GetValue() + m.Gauge.GetValue() + m.Untyped.GetValue() +
			float64(m.Histogram.GetSampleCount()+m.Summary.GetSampleCount())
		s := metricSeries{value: all[key].value + own}
		var bounds []float64
		for _, b := range m.Histogram.GetBucket() {
			bounds = append(bounds, b.GetUpperBound())
		}
		for _, q := range m.Summary.GetQuantile() {
			bounds = append(bounds, q.GetQuantile())
		}
		s.bounds = strings.Trim(fmt.Sprint(bounds), "[]")
		all[key] = s
	}
	return all
}
