package rates

import (
	"math"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// histogram counts requests by their latency.
type histogram struct {
	count, sum float64
	upTo       map[float64]float64 // cumulative: for each limit in ms, the requests that took no longer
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

// quantile returns the latency that the given share of the requests did not exceed. Within a bucket
// it interpolates linearly, as Prometheus does.
func (h *histogram) quantile(share float64) float64 {
	limits := make([]float64, 0, len(h.upTo))
	for l := range h.upTo {
		limits = append(limits, l)
	}
	slices.Sort(limits)

	// Find the bucket in which the request of that rank lies.
	rank := share * h.count
	lowerCount := 0.0
	lowerLimit := 0.0
	for _, limit := range limits {
		// h.upTo has the cumulative count of requests for each upper limit.
		count := h.upTo[limit]
		if count >= rank && count > lowerCount {
			return lowerLimit + (limit-lowerLimit)*(rank-lowerCount)/(count-lowerCount)
		}
		lowerCount = count
		lowerLimit = limit
	}
	return lowerLimit // the quantile lies beyond the highest finite limit
}

// difference returns the increase of a counter or histogram per second. For a counter, only the
// result's count is set. If the metric has decreased, its process was restarted, and the increase
// counts from 0.
func difference(old, now *dto.Metric, seconds float64) (d histogram) {
	if current := now.GetHistogram(); current != nil {
		previous := old.GetHistogram()
		if previous.GetSampleCount() > current.GetSampleCount() {
			previous = nil // the getters of a nil histogram return 0
		}
		d.count = float64(current.GetSampleCount()-previous.GetSampleCount()) / seconds
		d.sum = (current.GetSampleSum() - previous.GetSampleSum()) / seconds
		// upTo maps each finite upper bound to the new observations per second that are within that
		// bound.
		d.upTo = map[float64]float64{}
		for i, b := range current.Bucket {
			n := b.GetCumulativeCount()
			if previous != nil && i < len(previous.Bucket) {
				n -= previous.Bucket[i].GetCumulativeCount()
			}
			if !math.IsInf(b.GetUpperBound(), 1) {
				d.upTo[b.GetUpperBound()] = float64(n) / seconds
			}
		}
		return d
	}

	// The metric is a counter.
	was := old.GetCounter().GetValue()
	is := now.GetCounter().GetValue()
	if was > is {
		was = 0
	}
	d.count = (is - was) / seconds
	return d
}
