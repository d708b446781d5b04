package rates

import (
	"math"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// histogram has the requests by their time.
type histogram struct {
	count, sum float64
	upTo       map[float64]float64 // requests by the upper limit of their time in ms
}

func (h *histogram) add(o histogram) {
	h.count += o.count
	h.sum += o.sum
	for limit, n := range o.upTo {
		if h.upTo == nil {
			h.upTo = map[float64]float64{}
		}
		h.upTo[limit] += n
	}
}

// quantile returns the time that a share of the requests did not exceed. Between two limits it
// assumes that times are spread evenly, as Prometheus does.
func (h *histogram) quantile(share float64) float64 {
	limits := make([]float64, 0, len(h.upTo))
	for l := range h.upTo {
		limits = append(limits, l)
	}
	slices.Sort(limits)
	before := 0.0
	low := 0.0
	for _, l := range limits {
		if n := h.upTo[l]; n >= share*h.count && n > before {
			return low + (l-low)*(share*h.count-before)/(n-before)
		}
		before = h.upTo[l]
		low = l
	}
	return low
}

// difference returns what was added to a metric in a second. After a restart it begins at 0 again.
func difference(old, now *dto.Metric, seconds float64) (d histogram) {
	if h := now.GetHistogram(); h != nil {
		o := old.GetHistogram()
		if o.GetSampleCount() > h.GetSampleCount() {
			o = nil
		}
		d.count = float64(h.GetSampleCount()-o.GetSampleCount()) / seconds
		d.sum = (h.GetSampleSum() - o.GetSampleSum()) / seconds
		d.upTo = map[float64]float64{}
		for i, b := range h.Bucket {
			n := b.GetCumulativeCount()
			if o != nil && i < len(o.Bucket) {
				n -= o.Bucket[i].GetCumulativeCount()
			}
			if !math.IsInf(b.GetUpperBound(), 1) {
				d.upTo[b.GetUpperBound()] = float64(n) / seconds
			}
		}
		return d
	}
	was := old.GetCounter().GetValue()
	is := now.GetCounter().GetValue()
	if was > is {
		was = 0
	}
	d.count = (is - was) / seconds
	return d
}
