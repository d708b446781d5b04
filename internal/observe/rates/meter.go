package rates

import (
	"context"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/observe/live"
)

// A measurement starts from the last sample of the previous one, unless that is older than
// maxSampleAge. Then it takes two new samples, with sampleGap between them.
const (
	maxSampleAge = 30 * time.Second
	sampleGap    = 500 * time.Millisecond
)

// Meter measures the load whenever somebody asks, and costs nothing in between. Its zero value is
// ready. Its calls must not overlap.
type Meter struct {
	last []live.Host
	at   time.Time // when the samples in the field "last" were taken
}

// Sampler returns the present metrics of all hosts.
type Sampler func(context.Context) ([]live.Host, error)

// Measure returns the load of the last seconds.
func (m *Meter) Measure(ctx context.Context, sample Sampler) (Report, error) {
	// Without a recent sample to start from, take one and let some time pass.
	if time.Since(m.at) > maxSampleAge {
		if err := m.renew(ctx, sample); err != nil {
			return Report{}, err
		}
		if err := pause.For(ctx, sampleGap); err != nil {
			return Report{}, err
		}
	}
	before := m.last
	if err := m.renew(ctx, sample); err != nil {
		return Report{}, err
	}
	return Between(before, m.last), nil
}

// renew takes a new sample, and keeps it as the last one.
func (m *Meter) renew(ctx context.Context, sample Sampler) error {
	hosts, err := sample(ctx)
	if err != nil {
		return err
	}
	m.last = hosts
	m.at = time.Now()
	return nil
}
