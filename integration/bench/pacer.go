package main

import (
	"sync/atomic"
	"time"
)

// This file limits the rate of requests, so that clusters of different sizes can be compared on one
// machine. Real hosts bring their own processors, so each host of a larger cluster serves as many
// requests as a host of a small one. Here the hosts share the processors: at full speed, each of
// twelve hosts would get a fraction of the requests, but still pay for all its heartbeats. So each
// host gets the same fixed rate, which even the largest cluster can sustain.

var pacedRows = []row{
	{op: "PUT", size: 4 << 10, conns: 16, pace: 30},
	{op: "GET", size: 4 << 10, conns: 16, objects: 500, pace: 100},
	{op: "PUT", size: 1 << 20, conns: 8, pace: 6},
	{op: "GET", size: 1 << 20, conns: 8, objects: 1021, pace: 10},
	{op: "PUT", size: 16 << 20, conns: 4, pace: 0.5},
	{op: "GET", size: 16 << 20, conns: 4, objects: 67, pace: 1},
	// These requests cost next to nothing, and each host gets one per second. So the cost per
	// request in this row is what an idle host costs in a second.
	{op: "HEAD", size: 4 << 10, conns: 1, objects: 67, pace: 1},
}

// pacer lets the requests of all connections begin at even intervals.
type pacer struct {
	perSecond float64      // with 0, no request waits
	given     atomic.Int64 // how many starting times were handed out
}

// await sleeps until the next request is due, and returns true. The row lasts for length from the
// time begin. If it ends before the request is due, await sleeps until its end, and returns false.
func (p *pacer) await(begin time.Time, length time.Duration) bool {
	if p.perSecond == 0 {
		return true
	}
	// Take the next request number, counted from 0, and compute how long after begin that request
	// is due.
	due := time.Duration(float64(p.given.Add(1)-1) / p.perSecond * float64(time.Second))
	time.Sleep(time.Until(begin.Add(min(due, length))))
	return due < length
}
