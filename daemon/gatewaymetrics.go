package daemon

import (
	"crypto/x509"
	"encoding/pem"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// settingsCollector exports the settings of the cluster that are numbers, as a gateway uses them.
type settingsCollector struct{ settings func() discovery.Settings }

var configValue = prometheus.NewDesc("ostor_config_value",
	"Settings of the cluster (ostor ctl get-settings) that are numbers.", []string{"name"}, nil)

// Describe implements prometheus.Collector.
func (settingsCollector) Describe(ch chan<- *prometheus.Desc) { ch <- configValue }

// Collect implements prometheus.Collector.
func (c settingsCollector) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c.settings().All() {
		if v, err := strconv.ParseFloat(s.Value, 64); err == nil {
			ch <- prometheus.MustNewConstMetric(configValue, prometheus.GaugeValue, v, s.Key)
		}
	}
}

// certificateCollector exports when the certificates of a process end. It reads their files each
// time, because people and tools replace them.
type certificateCollector struct{ c *Config }

var certificateEnd = prometheus.NewDesc("ostor_certificate_end_seconds",
	"Unix time at which a certificate ends: of the S3 endpoint (use=s3), or of this host (use=host).",
	[]string{"use"}, nil)

const lifetimeMetric = "ostor_certificate_lifetime_seconds"

var certificateLifetime = prometheus.NewDesc(lifetimeMetric,
	"Time from the start of a certificate to its end.", []string{"use"}, nil)

// Describe implements prometheus.Collector.
func (certificateCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- certificateEnd
	ch <- certificateLifetime
}

// Collect implements prometheus.Collector.
func (c certificateCollector) Collect(ch chan<- prometheus.Metric) {
	for _, f := range []struct{ use, name string }{{"s3", c.c.HTTPSCert}, {"host", c.c.TLSCert}} {
		b, err := stall.Call(f.name, func() ([]byte, error) { return parse.PEMFile(f.name) })
		if err != nil { // also when there is none
			continue
		}
		block, rest := pem.Decode(b)
		for block != nil && block.Type != "CERTIFICATE" { // the key may be in the same file
			block, rest = pem.Decode(rest)
		}
		if block == nil {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			end := number(cert.NotAfter.Unix())
			ch <- prometheus.MustNewConstMetric(certificateEnd, prometheus.GaugeValue, end, f.use)
			lifetime := number(cert.NotAfter.Unix() - cert.NotBefore.Unix())
			ch <- prometheus.MustNewConstMetric(certificateLifetime, prometheus.GaugeValue, lifetime, f.use)
		}
	}
}

// GatewayRegisterer adds the label service to the metrics of a gateway that has no agent. Agents
// add it themselves.
func (e *Env) GatewayRegisterer(reg prometheus.Registerer) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{serviceLabel: gatewayID(e.Host.ID, 0).String()}, reg)
}

// volumeRegisterer adds the label volume to the metrics of a gateway.
func volumeRegisterer(reg prometheus.Registerer, volume cluster.ServiceID) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{volumeLabel: volume.String()}, reg)
}
