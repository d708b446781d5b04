package exporter

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/observe/metrics"
	"ostor/internal/ops/loss"
)

// Losses exports how many objects of a gateway's volume are known to be lost.
func Losses(lossDir loss.Dir, servers loss.Servers) *metrics.Slow {
	return &metrics.Slow{Read: func() ([]metrics.Sample, error) {
		lost, err := lossDir.Recheck(context.Background(), servers)
		return []metrics.Sample{{Name: "ostor_lost_objects", Kind: metrics.Gauge, Value: float64(loss.Count(lost)),
			Help: "objects of the volume whose contents are known to be lost or damaged; there may be more: see " +
				"ostor status"}}, err
	}}
}

// Repairs exports in which files, and on which hosts, a volume had damage. The number of label
// values is bounded, because the lists in discovery.Repairs are bounded.
func Repairs(fsys fsbackend.FS, volume cluster.ServiceID) *metrics.Slow {
	return &metrics.Slow{Read: func() ([]metrics.Sample, error) {
		r, err := discovery.ReadRepairs(fsys, volume, time.Now())
		return RepairSamples(r), err
	}}
}

// RepairSamples returns the metrics that [Repairs] exports.
func RepairSamples(r discovery.Repairs) (all []metrics.Sample) {
	type location struct{ host, file string }
	// add appends a gauge for each location, with the name and the help text of s.
	add := func(values map[location]int64, s metrics.Sample) {
		for at, value := range values {
			s.Kind = gauge
			s.Value = number(value)
			s.Labels = prometheus.Labels{"host": at.host, "file": at.file}
			all = append(all, s)
		}
	}

	// Sum up the records by host and file.
	repaired := map[location]int64{}
	last := map[location]int64{}
	unrepaired := map[location]int64{}
	for _, f := range r.Files {
		at := location{f.HostName(), f.File}
		repaired[at] += f.Objects
		last[at] = max(last[at], f.Time.Unix())
	}
	for _, o := range r.Unrepaired {
		unrepaired[location{o.HostName(), o.File}]++
	}

	add(repaired, metrics.Sample{Name: "ostor_repaired_objects",
		Help: "objects whose damage in a file was repaired; shown for 30 days"})
	add(last, metrics.Sample{Name: "ostor_repair_time_seconds",
		Help: "Unix time of the last repair of damage in a file"})
	add(unrepaired, metrics.Sample{Name: "ostor_unrepairable_objects",
		Help: "objects whose damage in a file could not be repaired; there may be more"})
	return all
}
