package exporter

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
)

// Settings exports the numeric settings of the cluster, with the values that a gateway uses.
type Settings func() discovery.Settings

var configValue = prometheus.NewDesc("ostor_config_value",
	"Settings of the cluster (ostor ctl get-settings) that are numbers.", []string{"name"}, nil)

// Describe implements prometheus.Collector.
func (Settings) Describe(ch chan<- *prometheus.Desc) { ch <- configValue }

// Collect implements prometheus.Collector.
func (c Settings) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c().All() {
		if v, err := strconv.ParseFloat(s.Value, 64); err == nil {
			ch <- prometheus.MustNewConstMetric(configValue, prometheus.GaugeValue, v, s.Key)
		}
	}
}
