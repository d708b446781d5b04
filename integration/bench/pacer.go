package main

import (
	"sync/atomic"
	"time"
)

// Real hosts bring their own processors, so each host of a larger cluster does as much as before.
// On one machine, the hosts share the processors. At full speed each of twelve hosts would get a
// fraction of the requests, and pay for as many heartbeats. So clusters of different sizes are
// compared at a rate for each host that the largest one can keep up.

var pacedRows = []row{
	{op: "PUT", size: 4 << 10, conns: 16, pace: 30},
	{op: "GET", size: 4 << 10, conns: 16, objects: 500, pace: 100},
	{op: "PUT", size: 1 << 20, conns: 8, pace: 6},
	{op: "GET", size: 1 << 20, conns: 8, objects: 1021, pace: 10},
	{op: "PUT", size: 16 << 20, conns: 4, pace: 0.5},
	{op: "GET", size: 16 << 20, conns: 4, objects: 67, pace: 1},
	// These requests cost next to nothing, so the row shows what an idle host does in a second.
	{op: "HEAD", size: 4 << 10, conns: 1, objects: 67, pace: 1},
}

// pacer lets the requests of all connections begin at even intervals.
type pacer struct {
	perSecond float64 // 0 = no request waits
	given     atomic.Int64
}

// await waits for the next turn. It reports whether there is one within length after begin.
func (p *pacer) await(begin time.Time, length time.Duration) bool {
	if p.perSecond == 0 {
		return true
	}
	due := time.Duration(float64(p.given.Add(1)-1) / p.perSecond * float64(time.Second))
	time.Sleep(time.Until(begin.Add(min(due, length))))
	return due < length
}
