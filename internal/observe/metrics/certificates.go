package metrics

import (
	"crypto/x509"
	"encoding/pem"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/base/stall"
	"ostor/internal/text/parse"
)

// Certificates exports when the certificates of a process expire. It reads their files for each
// scrape, because people and tools replace them.
type Certificates struct {
	S3, Host string // the paths of the certificate files; "" if there is no such certificate
}

var certificateEnd = prometheus.NewDesc("ostor_certificate_end_seconds",
	"Unix time at which a certificate ends: of the S3 endpoint (use=s3), or of this host (use=host).",
	[]string{"use"}, nil)

// CertificateLifetime is the name of the metric with the whole lifetime of a certificate.
const CertificateLifetime = "ostor_certificate_lifetime_seconds"

var certificateLifetime = prometheus.NewDesc(CertificateLifetime,
	"Time from the start of a certificate to its end.", []string{"use"}, nil)

// Describe implements prometheus.Collector.
func (Certificates) Describe(ch chan<- *prometheus.Desc) {
	ch <- certificateEnd
	ch <- certificateLifetime
}

// Collect implements prometheus.Collector.
func (c Certificates) Collect(ch chan<- prometheus.Metric) {
	for _, f := range []struct{ use, name string }{{"s3", c.S3}, {"host", c.Host}} {
		cert := ReadCertificate(f.name)
		if cert == nil {
			continue
		}
		end := float64(cert.NotAfter.Unix())
		ch <- prometheus.MustNewConstMetric(certificateEnd, prometheus.GaugeValue, end, f.use)
		lifetime := float64(cert.NotAfter.Unix() - cert.NotBefore.Unix())
		ch <- prometheus.MustNewConstMetric(certificateLifetime, prometheus.GaugeValue, lifetime, f.use)
	}
}

// ReadCertificate returns the first certificate in a file. It returns nil if there is none, or if
// the file hangs.
func ReadCertificate(name string) *x509.Certificate {
	b, err := stall.Call(name, func() ([]byte, error) { return parse.PEMFile(name) })
	if err != nil {
		return nil
	}
	block, rest := pem.Decode(b)
	for block != nil && block.Type != "CERTIFICATE" { // the key may be in the same file
		block, rest = pem.Decode(rest)
	}
	if block == nil {
		return nil
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return cert
}
