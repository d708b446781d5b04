package metrics

import (
	"maps"

	"github.com/prometheus/client_golang/prometheus"
)

// The kinds of samples. The names of counters end in _total.
const (
	Counter = prometheus.CounterValue
	Gauge   = prometheus.GaugeValue
)

// The labels of the metrics of services.
const (
	ServiceLabel = "service" // id of the service
	VolumeLabel  = "volume"  // id of the service's volume
)

// Sample is a metric with its value.
type Sample struct {
	Name, Help string
	Kind       prometheus.ValueType
	Value      float64
	Labels     prometheus.Labels // may be nil
}

// Collect sends samples to ch. Each sample gets the common labels, which may be nil, besides its
// own.
func Collect(ch chan<- prometheus.Metric, common prometheus.Labels, all ...Sample) {
	for _, s := range all {
		labels := prometheus.Labels{}
		maps.Copy(labels, s.Labels)
		maps.Copy(labels, common)
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(s.Name, s.Help, nil, labels), s.Kind, s.Value)
	}
}

// Flag returns 1 for true and 0 for false, as the value of a gauge.
func Flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// Func is a collector that describes no metric in advance. So it may export different metrics each
// time, such as the metrics of services that start later.
type Func func(chan<- prometheus.Metric)

// Describe implements prometheus.Collector.
func (Func) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (f Func) Collect(ch chan<- prometheus.Metric) { f(ch) }
